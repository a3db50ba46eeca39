//! A group with the default timing whose processes, ids and addresses are independent, so that tests can
//! reuse ids and addresses.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_gossip::{Command, Config, Event, Gossip, Message, Refusal, message::Body};
use quorate_machine::{Chance, Durable, NodeId, Rng, Seed, Tag, Time};
use quorate_sim::{Around, Crowd};
use quorate_subjects::gossip::Driven;

pub(crate) const SECOND: Duration = Duration::from_secs(1);

/// Routes messages by address, and records what the tests ask about.
#[derive(Default)]
pub(crate) struct Network {
    /// The process that listens at each address.
    listeners: BTreeMap<u64, usize>,
    /// One side of a partition. All other processes are the other side.
    pub(crate) cut_off: BTreeSet<usize>,
    /// The round-trip time grows by twice this.
    pub(crate) delay: Duration,
    /// The processes that got `Event::Replaced`.
    pub(crate) replaced: Vec<usize>,
    /// The requester and target of each indirect probe.
    pub(crate) relays: BTreeSet<(usize, NodeId)>,
    /// How many messages went to an address without a listener, and how many updates they carried.
    pub(crate) undelivered: (usize, usize),
    /// Each `Event::Up` and `Event::Gone`, with its time and process.
    pub(crate) changes: Vec<(Time, usize, Event)>,
    /// How often a process has reported `Event::Full`.
    pub(crate) full_tables: usize,
    refusal: Option<Refusal>,
}

impl Around<Driven> for Network {
    fn on_send(&mut self, _: Time, from: usize, to: NodeId, message: &Message) -> Option<(usize, Duration)> {
        if let Body::PingReq { target, .. } = message.body {
            self.relays.insert((from, target));
        }
        let Some(&to) = self.listeners.get(&to.0) else {
            self.undelivered = (self.undelivered.0 + 1, self.undelivered.1 + message.updates.len());
            return None;
        };
        (self.cut_off.contains(&from) == self.cut_off.contains(&to)).then_some((to, self.delay))
    }

    fn on_event(&mut self, now: Time, process: usize, event: Event) {
        if let Event::Refused { refusal, .. } = event {
            self.refusal = Some(refusal);
        } else if event == Event::Full {
            self.full_tables += 1;
        } else if matches!(event, Event::Replaced { .. }) {
            self.replaced.push(process);
        } else if matches!(event, Event::Up(_) | Event::Gone { .. }) {
            self.changes.push((now, process, event));
        }
    }
}

/// A process that was started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Process {
    pub(crate) number: usize,
    pub(crate) id: u64,
    pub(crate) address: u64,
}

pub(crate) struct Fleet {
    pub(crate) crowd: Crowd<Driven, Network>,
    /// The processes that are expected to be members.
    pub(crate) members: Vec<Process>,
    pub(crate) rng: Rng,
    adjust: fn(&mut Config),
    is_checked: bool,
    last_name: u64,
}

impl Fleet {
    pub(crate) fn new(seed: u64, size: u64, adjust: fn(&mut Config)) -> Self {
        Self::empty(seed, adjust).with_members(size)
    }

    /// A fleet in which the reference model checks each step. It takes about twice as long.
    pub(crate) fn checked(seed: u64, size: u64, adjust: fn(&mut Config)) -> Self {
        Self { is_checked: true, ..Self::empty(seed, adjust) }.with_members(size)
    }

    fn empty(seed: u64, adjust: fn(&mut Config)) -> Self {
        let latency = Duration::from_millis(1)..Duration::from_millis(10);
        let crowd = Crowd::new(seed, latency, Chance::NEVER, Network::default());
        let rng = Rng::new(seed).fork(1);
        Self { crowd, members: Vec::new(), rng, adjust, is_checked: false, last_name: 0 }
    }

    fn with_members(mut self, size: u64) -> Self {
        for _ in 0..size {
            let name = self.unused();
            self.start(name, name);
        }
        self.run(10);
        self
    }

    /// A number that has been neither an id nor an address.
    pub(crate) const fn unused(&mut self) -> u64 {
        self.last_name += 1;
        self.last_name
    }

    pub(crate) fn any_member(&mut self) -> Process {
        self.members[usize::try_from(self.rng.below(self.members.len() as u64)).expect("an index")]
    }

    /// Starts a process, which joins the oldest member.
    pub(crate) fn start(&mut self, id: u64, address: u64) -> Process {
        let process = self.start_alone(id, address);
        let contact = self.members[0].address.to_string();
        self.crowd.submit(process.number, Tag(0), Command::Join(vec![contact.into()]));
        process
    }

    pub(crate) fn start_alone(&mut self, id: u64, address: u64) -> Process {
        let mut config = Config::new(NodeId(id), address.to_string());
        (self.adjust)(&mut config);
        let seed = self.rng.below(u64::MAX);
        let machine = if self.is_checked {
            Driven::checked(config, None, Seed::from_parts(seed, 0), self.crowd.now())
        } else {
            Driven::recover(config, (), Seed::from_parts(seed, 0), self.crowd.now())
        };

        let number = self.crowd.start(NodeId(id), machine.expect("a valid configuration"));
        self.crowd.around.listeners.insert(address, number);
        self.members.push(Process { number, id, address });
        Process { number, id, address }
    }

    pub(crate) fn crash(&mut self, process: Process) {
        self.crowd.stop(process.number);
        self.crowd.around.listeners.remove(&process.address);
        self.members.retain(|member| *member != process);
    }

    /// Stops the processes, either after a `Leave` or without notice.
    pub(crate) fn stop(&mut self, processes: &[Process], leave: bool) {
        if leave {
            for process in processes {
                self.crowd.submit(process.number, Tag(0), Command::Leave);
            }
            self.run(1);
        }
        for process in processes {
            self.crash(*process);
        }
    }

    /// Lets `5 * batches` short-lived members join and stop.
    pub(crate) fn churn(&mut self, batches: u64, leave: bool) {
        for _ in 0..batches {
            let batch = [(); 5].map(|()| {
                let name = self.unused();
                self.start(name, name)
            });
            self.run(2);
            self.stop(&batch, leave);
            self.converge_within(300, "a batch of short-lived members");
        }
    }

    /// Restarts all members in place, one after the other.
    pub(crate) fn rolling_restart(&mut self) {
        for old in self.members.clone() {
            self.crash(old);
            self.start(old.id, old.address);
            self.run(5);
        }
    }

    /// Disconnects a member for this many seconds, and freezes it if `freeze`. The caller reconnects it.
    pub(crate) fn lose(&mut self, process: Process, seconds: u32, freeze: bool) {
        self.members.retain(|member| *member != process);
        self.crowd.around.cut_off.insert(process.number);
        if freeze {
            self.crowd.pause(process.number, seconds * SECOND);
        }
    }

    pub(crate) fn set(&mut self, process: Process, key: &str, value: Option<&str>) -> Result<(), Refusal> {
        let bytes = |text: &str| Bytes::from(text.to_owned());
        self.crowd.submit(process.number, Tag(0), Command::Set { key: bytes(key), value: value.map(bytes) });
        self.crowd.around.refusal.take().map_or(Ok(()), Err)
    }

    pub(crate) fn run(&mut self, seconds: u32) {
        self.crowd.run_for(seconds * SECOND);
    }

    pub(crate) fn gossip(&self, process: Process) -> &Gossip {
        self.crowd.machine(process.number).expect("a running process").gossip()
    }

    /// Whether `member` knows exactly the other members, with their current processes and keys.
    fn has_full_view(&self, member: Process) -> bool {
        let gossip = self.gossip(member);
        let knows = |other: &Process| {
            let id = NodeId(other.id);
            let it = self.gossip(*other);
            let is_it =
                |known: quorate_gossip::Member| (known.id, known.life) == (id, it.summary().version.life);
            gossip.peers().any(is_it) && gossip.published(id).eq(it.published(id))
        };
        gossip.summary().is_member
            && gossip.summary().live == self.members.len() - 1
            && self.members.iter().filter(|other| **other != member).all(knows)
    }

    /// Runs until all views are right, and fails if that takes more than `seconds`.
    #[expect(clippy::panic, reason = "the message says why the test failed")]
    pub(crate) fn converge_within(&mut self, seconds: u32, after: &str) {
        for _ in 0..seconds {
            self.run(1);
            if self.members.iter().all(|member| self.has_full_view(*member)) {
                return;
            }
        }
        let views: Vec<_> = self.members.iter().map(|member| self.gossip(*member).summary()).collect();
        panic!("views are wrong {seconds} s after {after}: {views:#?}");
    }
}
