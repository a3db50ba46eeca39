//! A deterministic network with ordered links, and disks with group commit. A node's id is its position.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use quorate_machine::{Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Seed, Tag, Ticket, Time};

use crate::meter::{Kind, Meter};

/// The time of a message, and of a sync. It is so short that 1,000 commands form no larger batches than 100.
const DELAY: Duration = Duration::from_micros(20);

pub(crate) const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) struct Host<M: Machine> {
    pub(crate) machine: M,
    /// It gets no inputs, and keeps its state.
    pub(crate) is_down: bool,
    /// Its disk begins no syncs.
    pub(crate) is_stalled: bool,
    out: OutboxOf<M>,
    deadline: Time,
    is_syncing: bool,
    unsynced: Option<Ticket>,
}

impl<M: Machine> Host<M> {
    fn new(machine: M) -> Self {
        Self {
            deadline: machine.deadline().unwrap_or(Time::MAX),
            machine,
            is_down: false,
            is_stalled: false,
            out: Outbox::new(),
            is_syncing: false,
            unsynced: None,
        }
    }

    fn step(&mut self, now: Time, input: InputOf<M>) {
        self.machine.step(now, input, &mut self.out);
        self.deadline = self.machine.deadline().unwrap_or(Time::MAX);
    }
}

/// Reacts to an event of a node, and returns the number of waiting commands that the event ends.
pub(crate) type Application<M> = fn(&mut Net<M>, usize, <M as Machine>::Event) -> usize;

/// The node whose inputs are counted.
pub(crate) struct Watch<'a, 'b> {
    pub(crate) node: usize,
    pub(crate) meter: &'a mut Meter<'b>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Due {
    at: Time,
    serial: u64,
}

struct Delivery<M: Machine> {
    node: usize,
    input: InputOf<M>,
}

pub(crate) struct Net<M: Machine> {
    pub(crate) hosts: Vec<Host<M>>,
    pub(crate) application: Application<M>,
    /// Whether to lose a message, given its receiver.
    pub(crate) is_lost: fn(usize, &M::Message) -> bool,
    /// For each node, the nodes behind the temporary ids that it has given to addresses.
    pub(crate) contacts: Vec<BTreeMap<NodeId, usize>>,
    /// An event that the application has kept for the case.
    pub(crate) kept: Option<M::Event>,
    /// The requests that have not ended.
    pub(crate) waiting: usize,
    now: Time,
    serial: u64,
    deliveries: BTreeMap<Due, Delivery<M>>,
    events: VecDeque<(usize, M::Event)>,
}

impl<M: Machine> Net<M> {
    /// Starts the nodes, and lets them settle.
    pub(crate) fn new(nodes: u64, start: impl Fn(NodeId) -> M, application: Application<M>) -> Self {
        let hosts: Vec<_> = (0..nodes).map(|id| Host::new(start(NodeId(id)))).collect();
        let mut net = Self {
            contacts: vec![BTreeMap::new(); hosts.len()],
            hosts,
            application,
            is_lost: |_, _| false,
            kept: None,
            waiting: 0,
            now: Time::ZERO,
            serial: 0,
            deliveries: BTreeMap::new(),
            events: VecDeque::new(),
        };
        net.run(ms(3_000));
        net
    }

    /// Submits the command that creates a cluster of the nodes, and lets them settle again.
    pub(crate) fn created_by(mut self, new_cluster: M::Command) -> Self {
        self.request(0, new_cluster);
        self.run(ms(3_000));
        self
    }

    pub(crate) fn submit(&mut self, node: usize, command: M::Command) {
        self.schedule(Duration::ZERO, node, Input::Submit { tag: Tag(self.serial), command });
    }

    /// Submits a command that counts as waiting until the application reports its end.
    pub(crate) fn request(&mut self, node: usize, command: M::Command) {
        self.waiting += 1;
        self.submit(node, command);
    }

    pub(crate) fn end_faults(&mut self) {
        self.is_lost = |_, _| false;
        for host in &mut self.hosts {
            host.is_down = false;
            host.is_stalled = false;
        }
    }

    pub(crate) fn run(&mut self, time: Duration) {
        self.run_watched(time, None);
    }

    pub(crate) fn run_watched(&mut self, time: Duration, mut watch: Option<&mut Watch<'_, '_>>) {
        let end = self.now + time;
        loop {
            self.handle_events();
            self.begin_syncs();

            let Some(delivery) = self.next_delivery(end) else { break };
            self.deliver(delivery, watch.as_deref_mut());
        }
        self.now = end;
    }

    fn schedule(&mut self, after: Duration, node: usize, input: InputOf<M>) {
        self.serial += 1;
        self.deliveries.insert(Due { at: self.now + after, serial: self.serial }, Delivery { node, input });
    }

    fn handle_events(&mut self) {
        while let Some((node, event)) = self.events.pop_front() {
            let ended = (self.application)(self, node, event);
            self.waiting = self.waiting.saturating_sub(ended);
        }
    }

    fn begin_syncs(&mut self) {
        for node in 0..self.hosts.len() {
            let host = &mut self.hosts[node];
            if host.is_syncing || host.is_stalled || host.is_down {
                continue;
            }
            if let Some(ticket) = host.unsynced.take() {
                host.is_syncing = true;
                self.schedule(DELAY, node, Input::Persisted(ticket));
            }
        }
    }

    /// Advances the time to the next input, unless that is due after `end`. Wakes are the last inputs of an instant.
    fn next_delivery(&mut self, end: Time) -> Option<Delivery<M>> {
        let mut wake_at = Time::MAX;
        let mut woken = 0;
        for (node, host) in self.hosts.iter().enumerate() {
            if !host.is_down && host.deadline < wake_at {
                wake_at = host.deadline;
                woken = node;
            }
        }

        let delivery_at = self.deliveries.keys().next().map_or(Time::MAX, |due| due.at);
        let at = wake_at.min(delivery_at);
        if at > end {
            return None;
        }

        self.now = self.now.max(at);
        if delivery_at > self.now {
            return Some(Delivery { node: woken, input: Input::Wake });
        }
        self.deliveries.pop_first().map(|(_, delivery)| delivery)
    }

    fn deliver(&mut self, delivery: Delivery<M>, watch: Option<&mut Watch<'_, '_>>) {
        let Delivery { node, input } = delivery;
        let host = &mut self.hosts[node];
        if let Input::Persisted(ticket) = input {
            host.is_syncing = false;
            if host.is_down {
                // The sync is repeated when the node returns.
                host.unsynced = host.unsynced.or(Some(ticket));
            }
        }

        if !host.is_down {
            self.step(node, input, watch);
            self.perform_effects(node);
        }
    }

    /// An input includes the wake that it makes due immediately, unless more inputs for the node are due first.
    fn step(&mut self, node: usize, input: InputOf<M>, watch: Option<&mut Watch<'_, '_>>) {
        let now = self.now;
        let mut due_now = self.deliveries.iter().take_while(|(due, _)| due.at <= now);
        let has_more = due_now.any(|(_, delivery)| delivery.node == node);
        let host = &mut self.hosts[node];
        let may_wake = !has_more && host.deadline > now;

        let kind = match input {
            Input::Submit { .. } => Kind::Command,
            Input::Receive { .. } => Kind::Message,
            Input::Persisted(_) => Kind::Sync,
            Input::Wake => Kind::Wake,
        };
        let mut input = Some(input);
        let mut work = || {
            host.step(now, input.take().expect("it runs once"));
            if may_wake && host.deadline <= now {
                host.step(now, Input::Wake);
            }
            host.out.len()
        };

        match watch {
            Some(watch) if watch.node == node => watch.meter.count(kind, &mut work),
            _ => _ = work(),
        }
    }

    fn perform_effects(&mut self, node: usize) {
        let effects: Vec<_> = self.hosts[node].out.drain().collect();
        for effect in effects {
            match effect {
                Effect::Send { to, message } => self.send(node, to, message),
                Effect::Persist { ticket, .. } => {
                    let host = &mut self.hosts[node];
                    host.unsynced = ticket.or(host.unsynced);
                }
                Effect::Emit(event) => self.events.push_back((node, event)),
            }
        }
    }

    fn send(&mut self, from: usize, to: NodeId, message: M::Message) {
        let to = self.contacts[from].get(&to).copied().unwrap_or(position(to));
        if to < self.hosts.len() && !(self.is_lost)(to, &message) {
            self.schedule(DELAY, to, Input::Receive { from: NodeId(from as u64), message });
        }
    }
}

pub(crate) fn position(id: NodeId) -> usize {
    usize::try_from(id.0).unwrap_or(usize::MAX)
}

/// The seed of a node.
pub(crate) const fn seed(id: NodeId) -> Seed {
    Seed::from_parts(id.0 + 1, 0)
}
