use core::time::Duration;

use quorate_machine::{Durable, Input, Machine, NodeId, Rng, Seed, Tag, Ticket, Time};

use crate::{
    bandwidth::Bandwidth,
    clock::LocalClock,
    contract,
    corrupt::{framed_and_corrupted, is_accepted},
    disk::Disk,
    explore::Breach,
    fault::NodeSet,
    fingerprint::Fingerprint,
    history::History,
    invariant::{Invariant, Observer, View},
    network::{Envelope, LinkSet, Network},
    node::{Node, node_index},
    plan::{Plan, PlannedCommand},
    queue::Queue,
    recording::{Fate, Happening, NO_MESSAGE, Recorder},
    report::{Counters, Marks, Verdict},
    subject::{App, CommandOf, MessageOf, OpOf, Subject, Wanted},
    timed_events::{Planned, TimedEvents},
    trigger::Triggers,
    wal_bytes::WalBytes,
};

/// The simulated cluster of one run, with everything that is going to happen.
pub(crate) struct World<'a, S: Subject> {
    pub(crate) subject: &'a S,
    pub(crate) plan: &'a Plan,
    pub(crate) now: Time,
    /// The plan's timed faults and commands. They are not in the queue, so that it stays small and fast.
    timed_events: TimedEvents,
    pub(crate) queue: Queue<ScheduledEvent<S::Machine>>,
    pub(crate) nodes: Vec<Node<S>>,
    pub(crate) network: Network<MessageOf<S>>,
    pub(crate) invariants: Vec<Box<dyn Invariant<S>>>,
    pub(crate) history: History<OpOf<S>>,
    pub(crate) rng: Rng,
    pub(crate) triggers: Triggers,
    /// The nodes that have lost acknowledged records.
    pub(crate) lost: NodeSet,
    /// The healed nodes. Empty in the safety phase.
    pub(crate) core: NodeSet,
    /// When a command last succeeded in the core.
    pub(crate) succeeded_at: Time,
    pub(crate) bandwidth: Bandwidth,
    /// How many inputs the state machines have processed.
    pub(crate) events: u64,
    pub(crate) counters: Counters,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) marks: Marks,
    /// Whether to update marks or call an observer.
    pub(crate) is_watched: bool,
    pub(crate) recorder: Recorder,
    /// The detailed explanation of a failed end-of-run check.
    pub(crate) explanation: Option<String>,
    pub(crate) observer: Option<&'a mut dyn Observer<S>>,
    /// Whether a machine is being called. A panic is then a violation by the machine.
    pub(crate) in_machine: bool,
    /// The tag of the next command, whether a client or an application submits it.
    pub(crate) next_tag: u64,
    /// The commands and timers that an application has requested in the current step, each with its delay.
    pub(crate) wanted: Vec<(Duration, Wanted<CommandOf<S>>)>,
}

/// A future event. `node` is the index of a node. An event with an `incarnation` concerns that instance of
/// the process, and later instances ignore it.
pub(crate) enum ScheduledEvent<M: Machine> {
    Deliver(Envelope<M::Message>),
    Wake {
        node: usize,
        wake_generation: u64,
    },
    /// The disk acknowledges a ticket to the state machine.
    Persisted {
        node: usize,
        incarnation: u64,
        ticket: Ticket,
    },
    /// The application submits a command.
    Submit {
        node: usize,
        incarnation: u64,
        tag: Tag,
        command: M::Command,
    },
    /// A timer of the application fires.
    Timer {
        node: usize,
        incarnation: u64,
        note: u64,
    },
    /// A client submits a command of the plan.
    Client {
        command: PlannedCommand,
    },
    Synced {
        node: usize,
        incarnation: u64,
    },
    Checkpointed {
        node: usize,
        incarnation: u64,
    },
    Restart {
        node: usize,
        incarnation: u64,
    },
    /// The plan's fault with this index begins.
    Fault {
        fault: usize,
    },
    HealPartition(LinkSet),
}

/// Names for the independent streams of random numbers, all derived from the plan's seed.
pub(crate) mod streams {
    pub(crate) const NETWORK: u64 = 1;
    pub(crate) const CLOCKS: u64 = 2;
    pub(crate) const NODES: u64 = 3;
    pub(crate) const COMMANDS: u64 = 4;
    pub(crate) const CORE: u64 = 5;
    pub(crate) const MACHINES: u64 = 6;
    pub(crate) const DISKS: u64 = 7;
    pub(crate) const CORRUPTION: u64 = 8;
    pub(crate) const ENDURANCE: u64 = 9;
    pub(crate) const AIM: u64 = 10;
}

/// The seed for a start of the node with this index. Its wall-clock time rises with each start, even within one instant.
pub(crate) fn seed_of_start(rng: &Rng, index: usize, incarnation: u64, now: Time) -> Seed {
    let number = rng.fork(streams::MACHINES).fork(index as u64).fork(incarnation).draw();
    Seed::from_parts(number, now.as_nanos().saturating_add(incarnation))
}

/// The client command number `k` of the plan with this seed.
pub(crate) fn command<S: Subject>(subject: &S, seed: u64, k: u64) -> CommandOf<S> {
    subject.command(k, &mut Rng::new(seed).fork(streams::COMMANDS).fork(k))
}

impl<'a, S: Subject> World<'a, S> {
    pub(crate) fn new(
        subject: &'a S,
        plan: &'a Plan,
        recorder: Recorder,
        observer: Option<&'a mut dyn Observer<S>>,
    ) -> Self {
        let rng = Rng::new(plan.seed);
        let keeps_bytes = plan.faults.iter().any(|(_, fault)| fault.corrupts_bytes());
        let clocks = rng.fork(streams::CLOCKS);
        let nodes: Vec<_> = (1..=u64::from(plan.nodes))
            .map(|id| {
                let app = subject.app(NodeId(id), plan);
                let clock = LocalClock::new(&plan.clocks, clocks.fork(id));
                let wal_bytes = keeps_bytes.then(|| WalBytes::new(rng.fork(streams::DISKS).fork(id).draw()));
                let disk = Disk::new(wal_bytes).with_image(subject.first_image(NodeId(id), plan));
                Node::new(NodeId(id), app, clock, disk, rng.fork(streams::NODES).fork(id))
            })
            .collect();

        Self {
            subject,
            plan,
            now: Time::ZERO,
            timed_events: TimedEvents::new(plan),
            queue: Queue::new(),
            network: Network::new(plan, nodes.len(), &rng.fork(streams::NETWORK)),
            triggers: Triggers::new(&plan.faults, nodes.len()),
            nodes,
            invariants: subject.invariants(),
            history: History::new(),
            rng,
            lost: NodeSet::EMPTY,
            core: NodeSet::EMPTY,
            succeeded_at: Time::ZERO,
            bandwidth: subject.bandwidth(plan),
            events: 0,
            counters: Counters::default(),
            fingerprint: Fingerprint::new(plan.seed),
            explanation: None,
            is_watched: observer.is_some() || !subject.marks().is_empty(),
            marks: Marks::new(subject.marks()),
            recorder,
            observer,
            in_machine: false,
            next_tag: 1,
            wanted: Vec::new(),
        }
    }

    /// Starts every node.
    pub(crate) fn begin(&mut self) -> Result<(), Verdict> {
        (0..self.nodes.len()).try_for_each(|node| self.start(node))
    }

    /// Runs the next event, unless it is after `end`. Returns whether there was one.
    pub(crate) fn advance(&mut self, end: Time) -> Result<bool, Verdict> {
        let Some((at, event)) = self.next_until(end) else { return Ok(false) };
        self.now = at;
        self.dispatch(event).map(|()| true)
    }

    /// Runs an event now, or when its process resumes.
    #[inline]
    pub(crate) fn dispatch(&mut self, event: ScheduledEvent<S::Machine>) -> Result<(), Verdict> {
        if let Some(until) = self.paused_until(&event) {
            self.queue.push(until, event);
            return Ok(());
        }
        self.handle(event)
    }

    /// Takes the next event, unless it is after `end`. At equal times, events of the plan come before queued
    /// ones.
    fn next_until(&mut self, end: Time) -> Option<(Time, ScheduledEvent<S::Machine>)> {
        let queued = self.queue.next_at();
        match self.timed_events.next_at(self.plan) {
            Some(at) if at <= end && queued.is_none_or(|queued| at <= queued) => {
                let event = match self.timed_events.pop(self.plan)? {
                    Planned::Fault(fault) => ScheduledEvent::Fault { fault },
                    Planned::Command(command) => {
                        ScheduledEvent::Client { command: self.plan.commands[command] }
                    }
                };
                Some((at, event))
            }
            _ if queued.is_some_and(|queued| queued <= end) => self.queue.pop(),
            _ => None,
        }
    }

    /// Until when the process that this event concerns is paused. Disks and the network are never paused.
    fn paused_until(&self, event: &ScheduledEvent<S::Machine>) -> Option<Time> {
        let node = match event {
            ScheduledEvent::Deliver(envelope) => envelope.to,
            ScheduledEvent::Client { command } => node_index(command.node),
            ScheduledEvent::Wake { node, .. }
            | ScheduledEvent::Persisted { node, .. }
            | ScheduledEvent::Submit { node, .. }
            | ScheduledEvent::Timer { node, .. } => *node,
            ScheduledEvent::Synced { .. }
            | ScheduledEvent::Checkpointed { .. }
            | ScheduledEvent::Restart { .. }
            | ScheduledEvent::Fault { .. }
            | ScheduledEvent::HealPartition(_) => return None,
        };
        self.nodes.get(node).map(|node| node.paused_until).filter(|until| *until > self.now)
    }

    fn handle(&mut self, event: ScheduledEvent<S::Machine>) -> Result<(), Verdict> {
        match event {
            ScheduledEvent::Deliver(envelope) => self.on_deliver(envelope),
            ScheduledEvent::Wake { node, wake_generation } => self.on_wake(node, wake_generation),
            ScheduledEvent::Persisted { node, incarnation, ticket } if self.is_running(node, incarnation) => {
                self.nodes[node].disk.acknowledge(ticket);
                self.feed(node, Input::Persisted(ticket), NO_MESSAGE)
            }
            ScheduledEvent::Submit { node, incarnation, tag, command }
                if self.is_running(node, incarnation) =>
            {
                self.nodes[node].open.insert(tag);
                self.feed(node, Input::Submit { tag, command }, NO_MESSAGE)
            }
            ScheduledEvent::Timer { node, incarnation, note } if self.is_running(node, incarnation) => {
                self.with_app(node, |app, answers| app.on_timer(note, answers));
                self.schedule_app_requests(node);
                Ok(())
            }
            ScheduledEvent::Client { command } => self.on_client(command),
            ScheduledEvent::Synced { node, incarnation } if self.is_running(node, incarnation) => {
                self.on_synced(node)
            }
            ScheduledEvent::Checkpointed { node, incarnation } if self.is_running(node, incarnation) => {
                self.on_checkpointed(node)
            }
            ScheduledEvent::Restart { node, incarnation } if self.nodes[node].incarnation == incarnation => {
                self.start(node)
            }
            ScheduledEvent::Fault { fault } => self.inject(self.plan.faults[fault].1, None),
            ScheduledEvent::HealPartition(links) => {
                // After the safety phase, the links that were not healed stay cut.
                if self.core.is_empty() {
                    self.network.undo_cut(links);
                }
                Ok(())
            }
            // These events concern an earlier instance of the process.
            ScheduledEvent::Persisted { .. }
            | ScheduledEvent::Submit { .. }
            | ScheduledEvent::Timer { .. }
            | ScheduledEvent::Synced { .. }
            | ScheduledEvent::Checkpointed { .. }
            | ScheduledEvent::Restart { .. } => Ok(()),
        }
    }

    fn is_running(&self, node: usize, incarnation: u64) -> bool {
        let node = &self.nodes[node];
        node.machine.is_some() && node.incarnation == incarnation
    }

    fn on_deliver(&mut self, envelope: Envelope<MessageOf<S>>) -> Result<(), Verdict> {
        self.network.arrived(&envelope);
        let Envelope { from, to, number, corrupt, message } = envelope;
        let to = self.receiver(to, number);
        let undelivered = if !self.network.is_open(from, to) {
            self.counters.cut += 1;
            Fate::Cut
        } else if self.nodes[to].machine.is_none() {
            self.counters.missed += 1;
            Fate::Missed
        } else if corrupt {
            self.counters.corrupted += 1;
            self.check_corruption(number, &message)?;
            Fate::Corrupted
        } else {
            self.counters.delivered += 1;
            let from = self.subject.id_of(self.nodes[from].id, self.plan);
            return self.feed(to, Input::Receive { from, message }, number);
        };

        let to = self.nodes[to].id;
        self.recorder.add(self.now, || Happening::Undelivered { letter: number, to, fate: undelivered });
        Ok(())
    }

    /// The node that gets a message for the id of node `to`. If another one runs under that id too, chance decides.
    fn receiver(&self, to: usize, number: u64) -> usize {
        let addressed = &self.nodes[to];
        let stands_in = |node: &Node<S>| {
            node.id != addressed.id
                && self.subject.id_of(node.id, self.plan) == addressed.id
                && node.machine.is_some()
        };

        match self.nodes.iter().position(stands_in) {
            Some(other) if addressed.machine.is_none() || self.rng.fork(number).below(2) == 0 => other,
            Some(_) | None => to,
        }
    }

    /// A frame with flipped bits must be rejected.
    fn check_corruption(&self, number: u64, message: &MessageOf<S>) -> Result<(), Verdict> {
        let Some(body) = self.subject.encode_message(message) else { return Ok(()) };
        let mut rng = self.rng.fork(streams::CORRUPTION).fork(number);
        if is_accepted(&body, &framed_and_corrupted(&body, &mut rng)) {
            return Err(self.violated(
                "corruption is noticed",
                format!("{message:?} arrived corrupted and was accepted"),
            ));
        }
        Ok(())
    }

    fn on_wake(&mut self, index: usize, wake_generation: u64) -> Result<(), Verdict> {
        let node = &mut self.nodes[index];
        if node.wake_generation != wake_generation {
            return Ok(());
        }

        node.next_wake = None;
        let Some(machine) = &node.machine else { return Ok(()) };
        let local = node.clock.local(self.now);
        if machine.deadline().is_none_or(|deadline| deadline > local) {
            self.schedule_wake(index);
            return Ok(());
        }

        self.feed(index, Input::Wake, NO_MESSAGE)?;
        let node = &self.nodes[index];
        let Some(machine) = &node.machine else { return Ok(()) };
        contract::deadline_moves(node.id, machine, local).map_err(|breach| self.breached(breach))
    }

    pub(crate) fn on_client(
        &mut self,
        PlannedCommand { node, k, .. }: PlannedCommand,
    ) -> Result<(), Verdict> {
        let node = node_index(node);
        if self.nodes.get(node).is_none_or(|node| node.machine.is_none()) {
            self.counters.unreachable += 1;
            return Ok(());
        }
        let command = command(self.subject, self.plan.seed, k);
        let tag = Tag(self.next_tag);
        self.next_tag += 1;
        self.counters.commands += 1;
        self.with_app(node, |app, answers| app.on_client(k, tag, &command, answers));
        self.nodes[node].open.insert(tag);
        self.feed(node, Input::Submit { tag, command }, NO_MESSAGE)
    }

    /// The nodes that still have their disks.
    pub(crate) fn healthy(&self) -> NodeSet {
        self.nodes.iter().filter(|node| !node.destroyed).map(|node| node.id).collect()
    }

    pub(crate) fn view(&self) -> View<'_, S> {
        View { nodes: &self.nodes, history: &self.history, plan: self.plan, now: self.now, core: self.core }
    }

    pub(crate) fn violated(&self, invariant: &'static str, why: String) -> Verdict {
        Verdict::Violated { invariant, at: self.events, why }
    }

    pub(crate) fn breached(&self, breach: Breach) -> Verdict {
        self.violated(breach.invariant, breach.why)
    }

    pub(crate) fn fold_failure(&self, index: usize, error: &<S::Machine as Durable>::Error) -> Verdict {
        self.breached(contract::fold_failure(self.nodes[index].id, error))
    }
}
