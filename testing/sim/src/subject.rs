use core::{fmt::Debug, time::Duration};

use quorate_machine::{Durable, Machine, NodeId, Rng, Tag, Time};

use crate::{
    bandwidth::Bandwidth,
    endurance::Endurance,
    fault::NodeSet,
    history::{History, Kind},
    invariant::{Invariant, Step, View},
    plan::Plan,
    recording::Portrait,
    report::Marks,
};

/// Describes what to test: a machine, its configuration, its surroundings, and its invariants.
///
/// Implement it for a type of your own, usually a unit struct, so that you can also test machines of other crates.
pub trait Subject: Sync + Sized {
    /// The machine to test.
    type Machine: Durable<
            Message: Clone + Debug,
            Command: Clone + Debug,
            Record: Clone + Debug,
            Event: Clone + Debug,
            Error: Debug,
        > + Clone;
    /// The application beside each machine. Use `()` if the events need no answers.
    type App: App<Self::Machine>;

    /// The configuration of node `id`, for its first start and for every restart.
    fn config(&self, id: NodeId, plan: &Plan, app: &Self::App) -> ConfigOf<Self>;

    /// The application of node `id`. It survives restarts of the machine.
    fn app(&self, id: NodeId, plan: &Plan) -> Self::App;

    /// Creates the plan's command number `k`. The random numbers depend only on the plan's seed and `k`.
    fn command(&self, k: u64, rng: &mut Rng) -> CommandOf<Self>;

    /// The command that this event answers, if any. The simulator demands at most one answer per command and
    /// instance. At the end, the core must have answered all its commands.
    fn tag_of(&self, event: &EventOf<Self>) -> Option<Tag>;

    /// The invariants. Each run creates new ones.
    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        Vec::new()
    }

    /// Whether this event says that its node now leads. [`Trigger::AfterLeader`](crate::Trigger::AfterLeader) counts
    /// these events.
    fn is_leader_event(&self, _event: &EventOf<Self>) -> bool {
        false
    }

    /// Names of rare situations that a test suite must reach. [`Subject::mark`] detects them.
    fn marks(&self) -> &'static [&'static str] {
        &[]
    }

    /// Checks a step for rare situations and counts them in `marks`. Only called if [`Subject::marks`] declares any.
    fn mark(&self, _view: &View<'_, Self>, _step: &Step<'_, Self>, _marks: &mut Marks) {}

    /// The machine's role and state as text, for pictures.
    fn portrait(&self, _machine: &Self::Machine) -> Portrait {
        Portrait::default()
    }

    /// Encodes a record, for faults that damage bytes. If this returns `None`, disks only lose complete records.
    fn encode(&self, _record: &RecordOf<Self>) -> Option<Vec<u8>> {
        None
    }

    /// Encodes a message, for `corruption`: the message is framed and damaged, and its checksum must reveal that. If
    /// this returns `None`, a damaged message is just lost.
    fn encode_message(&self, _message: &MessageOf<Self>) -> Option<Vec<u8>> {
        None
    }

    /// How fast links and disks are in this plan.
    fn bandwidth(&self, _plan: &Plan) -> Bandwidth {
        Bandwidth::default()
    }

    /// How many bytes a message takes on a link with finite [bandwidth](Subject::bandwidth). By default those of its
    /// encoding. Report more to simulate a large state that takes no real memory.
    fn message_bytes(&self, message: &MessageOf<Self>) -> usize {
        self.encode_message(message).map_or(0, |bytes| bytes.len())
    }

    /// How many bytes a record takes on a disk with finite [bandwidth](Subject::bandwidth). By default those of its
    /// encoding.
    fn record_bytes(&self, record: &RecordOf<Self>) -> usize {
        self.encode(record).map_or(0, |bytes| bytes.len())
    }

    /// The settings of this plan's endurance phase, if it has one.
    fn endurance(&self, _plan: &Plan) -> Option<Endurance> {
        None
    }

    /// Whether this event says that a client's command has succeeded. The endurance phase demands such events.
    fn is_success(&self, _event: &EventOf<Self>) -> bool {
        false
    }

    /// Checks what the healthy nodes must reach while the faults and the load of the endurance phase go on, such as
    /// that a joining node catches up.
    ///
    /// # Errors
    /// Returns what is missing. This is called repeatedly in the last quarter of the phase, until it succeeds.
    fn under_load(&self, _view: &View<'_, Self>) -> Result<(), String> {
        Ok(())
    }

    /// Whether a node recovers equally well from its checkpoint and from its records. They are equal, unless the machine was told to
    /// [expect checkpoints](Durable::expect_checkpoints).
    fn are_equivalent(&self, checkpoint: &ImageOf<Self>, records: &ImageOf<Self>) -> bool {
        checkpoint == records
    }

    /// Whether a node may return with the same id and an empty disk after its disk was wiped.
    fn survives_wipe(&self) -> bool {
        false
    }

    /// How many nodes may lose acknowledged records because their disks are wiped or damaged. By default this is a
    /// minority. A plan that destroys more must expect to be [unrecoverable](crate::Expect::Unrecoverable).
    fn disks_lost_max(&self, plan: &Plan) -> usize {
        usize::from(plan.nodes.saturating_sub(1)) / 2
    }

    /// The nodes that are healed for the liveness phase, by default a random majority. Nodes whose disks were
    /// destroyed are not `healthy`.
    fn core(&self, plan: &Plan, healthy: NodeSet, rng: &mut Rng) -> NodeSet {
        let mut core = healthy;
        let majority = usize::from(plan.nodes) / 2 + 1;
        let spared = rng.below(u64::try_from(core.len().saturating_sub(majority)).unwrap_or(0) + 1);
        for _ in 0..spared {
            let pick = usize::try_from(rng.below(core.len() as u64)).unwrap_or(0);
            core = core.iter().nth(pick).map_or(core, |node| core.without(node));
        }
        core
    }

    /// Checks whether the healed core has recovered.
    ///
    /// # Errors
    /// Returns what is missing. This is called repeatedly during the liveness phase, and only the last answer counts.
    fn at_rest(&self, _view: &View<'_, Self>) -> Result<(), String> {
        Ok(())
    }
}

/// The configuration of a subject's machine.
pub type ConfigOf<S> = <<S as Subject>::Machine as Durable>::Config;
/// The image of a subject's machine.
pub type ImageOf<S> = <<S as Subject>::Machine as Durable>::Image;
/// The messages of a subject's machine.
pub type MessageOf<S> = <<S as Subject>::Machine as Machine>::Message;
/// The commands of a subject's machine.
pub type CommandOf<S> = <<S as Subject>::Machine as Machine>::Command;
/// The records of a subject's machine.
pub type RecordOf<S> = <<S as Subject>::Machine as Machine>::Record;
/// The events of a subject's machine.
pub type EventOf<S> = <<S as Subject>::Machine as Machine>::Event;
/// The effects of a subject's machine.
pub type EffectOf<S> = quorate_machine::EffectOf<<S as Subject>::Machine>;
/// What a subject's application records in the history.
pub type OpOf<S> = <<S as Subject>::App as App<<S as Subject>::Machine>>::Op;

/// The application beside one node's machine. It receives the node's events in order, and answers with commands.
///
/// It survives restarts of the machine, so it also simulates its own disk: [`App::on_crash`] must forget everything
/// that was only in memory.
pub trait App<M: Machine> {
    /// The operations that it records in the [`History`].
    type Op: Clone + Debug;

    /// A new instance of the machine has started.
    fn on_start(&mut self, _answers: &mut Answers<'_, M::Command, Self::Op>) {}

    /// The client command number `k` is about to be submitted with this `tag`.
    fn on_client(
        &mut self,
        _k: u64,
        _tag: Tag,
        _command: &M::Command,
        _answers: &mut Answers<'_, M::Command, Self::Op>,
    ) {
    }

    /// The machine emitted an event.
    fn on_event(&mut self, event: &M::Event, answers: &mut Answers<'_, M::Command, Self::Op>);

    /// A timer that was set with [`Answers::later`] has fired.
    fn on_timer(&mut self, _note: u64, _answers: &mut Answers<'_, M::Command, Self::Op>) {}

    /// The process has ended. Keep only what the application had made durable.
    fn on_crash(&mut self) {}
}

impl<M: Machine> App<M> for () {
    type Op = ();

    fn on_event(&mut self, _: &M::Event, _: &mut Answers<'_, M::Command, ()>) {}
}

/// The actions of an [`App`] while it handles a call.
#[derive(Debug)]
pub struct Answers<'a, C, Op> {
    pub(crate) node: NodeId,
    pub(crate) world_now: Time,
    pub(crate) now: Time,
    pub(crate) next_tag: &'a mut u64,
    pub(crate) rng: &'a mut Rng,
    pub(crate) wanted: &'a mut Vec<(Duration, Wanted<C>)>,
    pub(crate) history: &'a mut History<Op>,
}

#[derive(Clone, Debug)]
pub(crate) enum Wanted<C> {
    Submit { tag: Tag, command: C },
    Timer(u64),
}

impl<C, Op> Answers<'_, C, Op> {
    /// The id of this node.
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// The time by this node's clock.
    pub const fn now(&self) -> Time {
        self.now
    }

    /// Random numbers for this node's application.
    pub const fn rng(&mut self) -> &mut Rng {
        self.rng
    }

    /// Submits a command right after this step, and returns its tag. The command is lost if the process ends first.
    pub fn submit(&mut self, command: C) -> Tag {
        self.submit_after(Duration::ZERO, command)
    }

    /// Submits a command after a delay. The command is lost if the process ends first.
    pub fn submit_after(&mut self, span: Duration, command: C) -> Tag {
        let tag = Tag(*self.next_tag);
        *self.next_tag += 1;
        self.wanted.push((span, Wanted::Submit { tag, command }));
        tag
    }

    /// Sets a timer that calls [`App::on_timer`]. An application can simulate its own disk with this. The timer is
    /// lost if the process ends first.
    pub fn later(&mut self, span: Duration, note: u64) {
        self.wanted.push((span, Wanted::Timer(note)));
    }

    /// Records that a client requested `op`.
    pub fn invoke(&mut self, process: Tag, op: Op) {
        self.history.push(process, Kind::Invoke, op, self.world_now);
    }

    /// Records that the operation succeeded.
    pub fn ok(&mut self, process: Tag, op: Op) {
        self.history.push(process, Kind::Ok, op, self.world_now);
    }

    /// Records that the operation certainly had no effect.
    pub fn fail(&mut self, process: Tag, op: Op) {
        self.history.push(process, Kind::Fail, op, self.world_now);
    }

    /// Records that the outcome is unknown.
    pub fn info(&mut self, process: Tag, op: Op) {
        self.history.push(process, Kind::Info, op, self.world_now);
    }
}
