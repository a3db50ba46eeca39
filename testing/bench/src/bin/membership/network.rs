//! A simulated datagram network. It carries encoded bytes, and knows a member's view only from its events.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_bench::gossip::{Change, Command, Member, SEEDS, Settings};
use quorate_machine::{Effect, Input, InputOf, NodeId, Outbox, OutboxOf, Rng, Tag, Time};

/// A place in the network, with one address. Successive processes may run on it, and have its number as their id.
pub(crate) type Host = usize;

/// Starts a process, given its id, the settings, a random seed and the time.
pub(crate) type Start<M> = fn(u64, Settings, u64, Time) -> M;

/// The number of datagrams that a socket buffers for a process that does not read.
const BACKLOG_MAX: usize = 256;
/// The headers of IPv4 and UDP.
const HEADER_BYTES: u64 = 28;

fn host_of(id: u64) -> Host {
    Host::try_from(id).expect("the id of a member")
}

pub(crate) struct Process<M> {
    /// `None` after it has ended.
    pub(crate) member: Option<M>,
    /// The hosts that it considers up, including itself.
    pub(crate) view: BTreeSet<Host>,
    /// The numbers that others have published, each with the time when it learned of it.
    pub(crate) published: Vec<(Duration, usize)>,
    /// During a partition, datagrams stay on their side.
    pub(crate) side: u8,
    /// Whether the scenario harms it, so that it may rightly be declared dead.
    pub(crate) is_sick: bool,
    /// Until then, its datagrams are held back in both directions, but its timers run.
    pub(crate) held_until: Duration,
    /// Until then, it does not run at all.
    pub(crate) frozen_until: Duration,
    backlog: usize,
    wake_at: Duration,
}

#[derive(Clone, Default)]
pub(crate) struct Counts {
    /// The bytes sent in each kind of message, including headers.
    pub(crate) bytes: BTreeMap<&'static str, u64>,
    /// How often a healthy member reported another healthy one on its side as down.
    pub(crate) false_deaths: u64,
    /// How often a healthy member reported a sick one that still runs as down.
    pub(crate) sick_deaths: u64,
    /// How often a member reported a host as up whose process had ended at least a minute before.
    pub(crate) revivals: u64,
}

enum Action<M: Member> {
    Arrive(Host, InputOf<M>),
    /// A datagram is read from the backlog of a socket.
    Read(Host, InputOf<M>),
    Wake(Host),
    Exit(Host),
}

pub(crate) struct Network<M: Member> {
    pub(crate) now: Duration,
    /// A WAN has three regions, 40 to 120 ms apart.
    pub(crate) settings: Settings,
    pub(crate) rng: Rng,
    pub(crate) processes: BTreeMap<Host, Process<M>>,
    /// The right view: the hosts that run, and have not left.
    pub(crate) live: BTreeSet<Host>,
    pub(crate) loss_per_mille: u64,
    pub(crate) is_partitioned: bool,
    /// The sender and the receiver of each link that loses all datagrams.
    pub(crate) broken_links: BTreeSet<(Host, Host)>,
    pub(crate) counts: Counts,
    start: Start<M>,
    ended_at: BTreeMap<Host, Duration>,
    /// By time, and then in the order of scheduling.
    agenda: BTreeMap<(Duration, u64), Action<M>>,
    scheduled: u64,
}

impl<M: Member<Command = Command>> Network<M> {
    pub(crate) fn new(start: Start<M>, settings: Settings, seed: u64) -> Self {
        Self {
            now: Duration::ZERO,
            settings,
            rng: Rng::new(seed),
            processes: BTreeMap::new(),
            live: BTreeSet::new(),
            loss_per_mille: 1,
            is_partitioned: false,
            broken_links: BTreeSet::new(),
            counts: Counts::default(),
            start,
            ended_at: BTreeMap::new(),
            agenda: BTreeMap::new(),
            scheduled: 0,
        }
    }

    /// Starts a process on a new host, or restarts one. It joins through the seeds.
    pub(crate) fn start(&mut self, host: Host) {
        let member =
            (self.start)(host as u64, self.settings, self.rng.below(u64::MAX), Time::ZERO + self.now);
        let process = Process {
            member: Some(member),
            view: BTreeSet::from([host]),
            published: Vec::new(),
            side: 0,
            is_sick: self.processes.contains_key(&host), // its predecessor may still be reported
            held_until: Duration::ZERO,
            frozen_until: Duration::ZERO,
            backlog: 0,
            wake_at: Duration::MAX,
        };
        self.processes.insert(host, process);
        self.live.insert(host);
        self.ended_at.remove(&host);
        self.submit(host, Command::Join);
    }

    pub(crate) fn unused_host(&self) -> Host {
        self.processes.last_key_value().map_or(0, |(host, _)| host + 1)
    }

    pub(crate) fn process(&mut self, host: Host) -> &mut Process<M> {
        self.processes.get_mut(&host).expect("a process was started there")
    }

    pub(crate) fn crash(&mut self, host: Host) {
        self.live.remove(&host);
        self.ended_at.insert(host, self.now);
        self.process(host).member = None;
        self.process(host).view.clear();
    }

    /// The process leaves gracefully, and exits a second later.
    pub(crate) fn leave(&mut self, host: Host) {
        self.live.remove(&host);
        self.submit(host, Command::Leave);
        self.schedule(self.now + Duration::from_secs(1), Action::Exit(host));
    }

    /// Some random live hosts that are not seeds.
    pub(crate) fn pick(&mut self, count: usize) -> Vec<Host> {
        let mut hosts: Vec<Host> = self.live.range(SEEDS..).copied().collect();
        let mut picked = Vec::new();
        for _ in 0..count {
            let index = usize::try_from(self.rng.below(hosts.len() as u64)).expect("an index");
            picked.push(hosts.swap_remove(index));
        }
        picked
    }

    pub(crate) fn submit(&mut self, host: Host, command: Command) {
        self.step(host, Input::Submit { tag: Tag(0), command });
    }

    pub(crate) fn run(&mut self, duration: Duration) {
        let end = self.now + duration;
        while let Some(entry) = self.agenda.first_entry().filter(|entry| entry.key().0 <= end) {
            let ((at, _), action) = entry.remove_entry();
            self.now = at;
            self.handle(action);
        }
        self.now = end;
    }

    pub(crate) fn are_views_right(&self) -> bool {
        let views = || self.live.iter().map(|host| &self.processes[host].view);
        views().all(|view| view.len() == self.live.len()) && views().all(|view| *view == self.live)
    }

    /// Runs until all views are right, and returns how long that took; `None` if it takes more than `limit`.
    pub(crate) fn settle(&mut self, limit: Duration) -> Option<Duration> {
        let began = self.now;
        while !self.are_views_right() {
            if self.now - began >= limit {
                return None;
            }
            let is_early = self.now - began < Duration::from_millis(100);
            self.run(Duration::from_millis(if is_early { 1 } else { 100 }));
        }
        Some(self.now - began)
    }

    fn schedule(&mut self, at: Duration, action: Action<M>) {
        self.scheduled += 1;
        self.agenda.insert((at, self.scheduled), action);
    }

    fn handle(&mut self, action: Action<M>) {
        let now = self.now;
        match action {
            Action::Arrive(host, datagram) => {
                let Some(process) = self.processes.get_mut(&host) else { return };
                let readable_at = process.held_until.max(process.frozen_until);
                if readable_at <= now {
                    self.step(host, datagram);
                } else if process.backlog < BACKLOG_MAX {
                    process.backlog += 1;
                    self.schedule(readable_at, Action::Read(host, datagram));
                }
            }
            Action::Read(host, datagram) => {
                self.process(host).backlog = 0;
                self.step(host, datagram);
            }
            Action::Wake(host) => {
                let process = self.process(host);
                if process.wake_at != now {
                    return; // an earlier wake has replaced this one
                }
                if process.frozen_until > now {
                    let at = process.frozen_until;
                    process.wake_at = at;
                    self.schedule(at, Action::Wake(host));
                } else {
                    process.wake_at = Duration::MAX;
                    self.step(host, Input::Wake);
                }
            }
            Action::Exit(host) if !self.live.contains(&host) => self.crash(host),
            Action::Exit(_) => {} // it was restarted meanwhile
        }
    }

    /// Gives an input to a process, if it runs.
    fn step(&mut self, host: Host, input: InputOf<M>) {
        let Some(member) = self.processes.get_mut(&host).and_then(|process| process.member.as_mut()) else {
            return;
        };
        let mut out = Outbox::new();
        member.step(Time::ZERO + self.now, input, &mut out);

        self.perform(host, &mut out);
        self.schedule_wake(host);
    }

    fn perform(&mut self, host: Host, out: &mut OutboxOf<M>) {
        let now = self.now;
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => self.send(host, host_of(to.0), message),
                Effect::Emit(Change::Up(other)) => self.note_up(host, host_of(other)),
                Effect::Emit(Change::Down(other)) => self.note_down(host, host_of(other)),
                Effect::Emit(Change::Published(number)) => self.process(host).published.push((now, number)),
                Effect::Persist { .. } => {}
            }
        }
    }

    fn schedule_wake(&mut self, host: Host) {
        let now = self.now;
        let process = self.process(host);
        let deadline = process.member.as_ref().and_then(M::deadline).map(|at| at.since(Time::ZERO).max(now));
        if let Some(at) = deadline.filter(|at| *at < process.wake_at) {
            process.wake_at = at;
            self.schedule(at, Action::Wake(host));
        }
    }

    fn send(&mut self, from: Host, to: Host, message: M::Message) {
        *self.counts.bytes.entry(M::kind(&message)).or_default() +=
            HEADER_BYTES + M::bytes(&message).len() as u64;

        let sender = &self.processes[&from];
        let is_cut = self.is_partitioned && self.processes.get(&to).is_some_and(|to| to.side != sender.side);
        if is_cut || self.broken_links.contains(&(from, to)) || self.rng.below(1_000) < self.loss_per_mille {
            return;
        }

        let is_far = self.settings.is_wan && from % 3 != to % 3;
        let base_micros = if is_far { 40_000 * (from % 3 + to % 3) as u64 } else { 250 };
        let delay = Duration::from_micros(base_micros + self.rng.below(250));
        let datagram = Input::Receive { from: NodeId(from as u64), message };
        self.schedule(sender.held_until.max(self.now) + delay, Action::Arrive(to, datagram));
    }

    fn note_up(&mut self, host: Host, other: Host) {
        self.process(host).view.insert(other);
        if self.ended_at.get(&other).is_some_and(|at| self.now - *at >= Duration::from_secs(60)) {
            self.counts.revivals += 1;
        }
    }

    fn note_down(&mut self, host: Host, other: Host) {
        self.process(host).view.remove(&other);
        if !self.live.contains(&host) || !self.live.contains(&other) {
            return;
        }

        let observer = &self.processes[&host];
        let reported = &self.processes[&other];
        if observer.is_sick || observer.side != reported.side {
            return;
        }
        if reported.is_sick {
            self.counts.sick_deaths += 1;
        } else {
            self.counts.false_deaths += 1;
        }
    }
}
