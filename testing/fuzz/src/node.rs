//! One state machine with its disk, and the checks that hold for every protocol, whatever its peers send.

use core::{fmt::Debug, hash::Hasher as _};
use std::{
    collections::{BTreeSet, VecDeque},
    hash::DefaultHasher,
};

use quorate_machine::{
    Durable, Effect, EffectOf, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Ticket, Time,
};

/// The time at which a run begins.
pub(crate) const START: Time = Time::from_nanos(1 << 50);

/// More records than an input can produce.
const CHECKPOINT_RECORDS_MAX: u32 = 1 << 20;

pub(crate) type MessageOf<P> = <<P as Protocol>::Machine as Machine>::Message;
type RecordOf<P> = <<P as Protocol>::Machine as Machine>::Record;
type EventOf<P> = <<P as Protocol>::Machine as Machine>::Event;
pub(crate) type ImageOf<P> = <<P as Protocol>::Machine as Durable>::Image;

/// The configuration of one node, and the checks of its protocol. The value survives a crash.
pub(crate) trait Protocol {
    type Machine: Durable<Message: Debug, Record: Clone, Event: Debug, Image: Debug, Error: Debug>;

    /// Starts the state machine, and forgets what only the previous one knew.
    fn start(&mut self, image: ImageOf<Self>, seed: Seed, now: Time) -> Self::Machine;

    /// The tag of the command that this event responds to.
    fn tag_of(event: &EventOf<Self>) -> Option<Tag>;

    /// The node that receives a message for `to`.
    fn route(&self, to: NodeId) -> NodeId {
        to
    }

    /// Sees each message before the state machine does.
    fn on_receive(&mut self, _: NodeId, _message: &MessageOf<Self>) {}

    /// Checks each effect of a step. `durable` is the image of the acknowledged records.
    fn check_effect(&mut self, effect: &EffectOf<Self::Machine>, durable: &ImageOf<Self>);

    /// Checks the state after the effects of each step.
    fn check_state(&mut self, machine: &Self::Machine, durable: &ImageOf<Self>);
}

pub(crate) struct Node<P: Protocol> {
    id: NodeId,
    protocol: P,
    machine: P::Machine,
    out: OutboxOf<P::Machine>,
    /// The seed of the latest start.
    seed: u64,
    /// The latest time that the state machine was given.
    latest: Time,
    /// The image of the acknowledged records, and that of all records.
    durable: ImageOf<P>,
    written: ImageOf<P>,
    unsynced: VecDeque<(Option<Ticket>, RecordOf<P>)>,
    last_ticket: Option<Ticket>,
    submitted: u64,
    unanswered: BTreeSet<Tag>,
    /// The messages that no caller has taken yet, with their receivers.
    sent: Vec<(NodeId, MessageOf<P>)>,
}

impl<P: Protocol> Node<P> {
    /// Starts a node with an empty disk. Each restart uses the next seed.
    pub(crate) fn new(id: NodeId, protocol: P, seed: u64, now: Time) -> Self {
        Self::with_disk(id, protocol, ImageOf::<P>::default(), seed, now)
    }

    pub(crate) fn with_disk(id: NodeId, mut protocol: P, disk: ImageOf<P>, seed: u64, now: Time) -> Self {
        let machine = protocol.start(disk.clone(), Seed::from_parts(seed, 0), now);
        Self {
            id,
            protocol,
            machine,
            out: OutboxOf::<P::Machine>::new(),
            seed,
            latest: now,
            durable: disk.clone(),
            written: disk,
            unsynced: VecDeque::new(),
            last_ticket: None,
            submitted: 0,
            unanswered: BTreeSet::new(),
            sent: Vec::new(),
        }
    }

    pub(crate) const fn id(&self) -> NodeId {
        self.id
    }

    pub(crate) const fn protocol(&self) -> &P {
        &self.protocol
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.machine.deadline()
    }

    pub(crate) fn issued(&self) -> Ticket {
        self.out.issued()
    }

    pub(crate) fn awaits_disk(&self) -> bool {
        self.unsynced.iter().any(|(ticket, _)| ticket.is_some())
    }

    pub(crate) fn take_sent(&mut self) -> Vec<(NodeId, MessageOf<P>)> {
        core::mem::take(&mut self.sent)
    }

    pub(crate) fn receive(&mut self, now: Time, from: NodeId, message: MessageOf<P>) {
        self.protocol.on_receive(from, &message);
        self.step(now, Input::Receive { from, message });
    }

    pub(crate) fn receive_partial(&mut self, now: Time, from: NodeId) {
        self.machine.receive_partial(now, from, &mut self.out);
        self.finish_step(now);
    }

    pub(crate) fn wake(&mut self, now: Time) {
        let latest = self.latest.max(now);
        let is_early = self.deadline().is_none_or(|due| due > latest);
        if is_early {
            let before = digest(&self.machine);
            self.machine.step(now, Input::Wake, &mut self.out);
            assert!(self.out.is_empty(), "an early wake has effects");
            assert_eq!(digest(&self.machine), before, "an early wake changes the state");
            self.finish_step(now);
        } else {
            self.step(now, Input::Wake);
        }

        let due = self.deadline();
        assert!(due.is_none_or(|due| due > latest), "after a wake at {latest:?}, the deadline is {due:?}");
    }

    /// Lets `submit` pass a command with a new tag to the state machine.
    pub(crate) fn submit(
        &mut self,
        now: Time,
        submit: impl FnOnce(&mut P, &mut P::Machine, Tag, &mut OutboxOf<P::Machine>),
    ) {
        self.submitted += 1;
        let tag = Tag(self.submitted);
        self.unanswered.insert(tag);

        submit(&mut self.protocol, &mut self.machine, tag, &mut self.out);
        self.finish_step(now);
    }

    /// Acknowledges a ticket, which may never have been issued.
    pub(crate) fn acknowledge(&mut self, now: Time, upto: Ticket) {
        if self.out.has_issued(upto) {
            let is_covered = |(ticket, _): &(Option<Ticket>, _)| ticket.is_some_and(|ticket| ticket <= upto);
            let count = self.unsynced.iter().rposition(is_covered).map_or(0, |last| last + 1);
            self.sync(count);
        }
        self.step(now, Input::Persisted(upto));
    }

    /// Restarts the node from its records. It loses at most `lost` of them, and no acknowledged ones.
    pub(crate) fn crash(&mut self, now: Time, lost: usize) {
        self.sync(self.unsynced.len().saturating_sub(lost));
        self.unsynced.clear();
        self.written = self.durable.clone();

        self.seed += 1;
        self.machine = self.protocol.start(self.durable.clone(), Seed::from_parts(self.seed, 0), now);
        assert_eq!(
            fold_of_checkpoint(&self.machine),
            self.durable,
            "the recovered node differs from its image"
        );

        self.out = OutboxOf::<P::Machine>::new();
        self.latest = now;
        self.last_ticket = None;
        self.unanswered.clear();
    }

    pub(crate) fn check_checkpoint(&self) {
        assert_eq!(fold_of_checkpoint(&self.machine), self.written, "checkpoint and records differ");
    }

    fn sync(&mut self, records: usize) {
        for (_, record) in self.unsynced.drain(..records) {
            P::Machine::absorb(&mut self.durable, record).expect("its own records fold");
        }
    }

    fn step(&mut self, now: Time, input: InputOf<P::Machine>) {
        self.machine.step(now, input, &mut self.out);
        self.finish_step(now);
    }

    /// Performs the effects of a step, and checks what must hold after it.
    fn finish_step(&mut self, now: Time) {
        self.latest = self.latest.max(now);
        let records = self.unsynced.len();

        let effects: Vec<_> = self.out.drain().collect();
        for effect in effects {
            self.protocol.check_effect(&effect, &self.durable);
            self.perform(effect);
        }

        self.protocol.check_state(&self.machine, &self.durable);
        if self.unsynced.len() > records {
            self.check_checkpoint();
        }
    }

    fn perform(&mut self, effect: EffectOf<P::Machine>) {
        match effect {
            Effect::Send { to, message } => {
                assert!(to != self.id, "{to} sends itself {message:?}");
                self.sent.push((self.protocol.route(to), message));
            }
            Effect::Persist { ticket, record } => {
                if ticket.is_some() {
                    assert!(self.last_ticket < ticket, "{ticket:?} after {:?}", self.last_ticket);
                    self.last_ticket = ticket;
                }
                P::Machine::absorb(&mut self.written, record.clone()).expect("its own records fold");
                self.unsynced.push_back((ticket, record));
            }
            Effect::Emit(event) => {
                if let Some(tag) = P::tag_of(&event) {
                    assert!(self.unanswered.remove(&tag), "{event:?} answers no outstanding command");
                }
            }
        }
    }
}

fn digest(machine: &impl Machine) -> u64 {
    let mut hasher = DefaultHasher::new();
    machine.digest(&mut hasher);
    hasher.finish()
}

pub(crate) fn fold_of_checkpoint<M: Durable<Error: Debug>>(machine: &M) -> M::Image {
    let mut image = M::Image::default();
    let mut count = 0_u32;
    machine.checkpoint(&mut |record| {
        count += 1;
        assert!(count < CHECKPOINT_RECORDS_MAX, "a checkpoint has no end");
        M::absorb(&mut image, record).expect("its own checkpoint folds");
    });
    image
}
