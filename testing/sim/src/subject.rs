use core::{fmt::Debug, time::Duration};

use quorate_machine::{Durable, InputOf, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Time};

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

/// The system under test: a state machine with its configuration, application, workload and invariants.
///
/// Implement it for a type of your own, usually a unit struct, so that you can also test state machines from
/// other crates.
#[doc(alias("SUT", "harness", "workload"))]
pub trait Subject: Sync + Sized {
    /// The state machine to test.
    type Machine: Durable<
            Message: Clone + Debug,
            Command: Clone + Debug,
            Record: Clone + Debug,
            Event: Clone + Debug,
            Error: Debug,
        > + Clone;
    /// The simulated application on each node. Use `()` if nothing has to respond to the state machine's
    /// events.
    type App: App<Self::Machine>;

    /// The configuration of node `id`, for its first start and for every restart.
    fn config(&self, id: NodeId, plan: &Plan, app: &Self::App) -> ConfigOf<Self>;

    /// Creates a node's state machine at each start in a simulation or an exploration, by default with
    /// [`Durable::recover`]. Override it to use another constructor, such as a builder's.
    ///
    /// # Errors
    /// If the state machine rejects the configuration or the image, which fails the run.
    fn build_machine(
        &self,
        _plan: &Plan,
        config: ConfigOf<Self>,
        image: ImageOf<Self>,
        seed: Seed,
        now: Time,
    ) -> Result<Self::Machine, <Self::Machine as Durable>::Error> {
        Self::Machine::recover(config, image, seed, now)
    }

    /// What the disk of node `id` holds at its first start, by default nothing. Override it to begin with a cluster that
    /// has been created already.
    fn first_image(&self, _id: NodeId, _plan: &Plan) -> ImageOf<Self> {
        Default::default()
    }

    /// Passes an input to a state machine in a simulation or a property test. An override can call a method of the
    /// state machine in place of a command. For `quorate-subjects`; not part of the public API.
    #[doc(hidden)]
    #[inline]
    fn step_machine(
        &self,
        _plan: &Plan,
        machine: &mut Self::Machine,
        now: Time,
        input: InputOf<Self::Machine>,
        out: &mut OutboxOf<Self::Machine>,
    ) {
        machine.step(now, input, out);
    }

    /// Creates the application of node `id`. It survives restarts of the state machine.
    fn app(&self, id: NodeId, plan: &Plan) -> Self::App;

    /// Creates the plan's client command number `k`. The random numbers depend only on the plan's seed and
    /// `k`.
    fn command(&self, k: u64, rng: &mut Rng) -> CommandOf<Self>;

    /// The tag of the command that this event responds to, if any. The simulator checks that an instance of
    /// the state machine responds to each command at most once, and that in the end the [core](Subject::core)
    /// has responded to all of its commands.
    fn tag_of(&self, event: &EventOf<Self>) -> Option<Tag>;

    /// For state machines that reach peers by address, such as gossip. If this returns an id and a node, that
    /// step's later messages to the id go to the node, in simulations and explorations. By default, every
    /// message goes to the node with its receiver's id.
    ///
    /// It takes the same function as [`Lab::resolve`](quorate_machine::Lab::resolve), but the application still
    /// gets the event. Invariants and traces show the resolved receivers. A message that resolves to its own
    /// sender is dropped. "Combining state machines" in `quorate-machine` has an example.
    fn resolve(&self, _event: &EventOf<Self>) -> Option<(NodeId, NodeId)> {
        None
    }

    /// Creates the invariants. Called once per run.
    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        Vec::new()
    }

    /// Whether this event means that its node became leader.
    /// [`Trigger::AfterLeader`](crate::Trigger::AfterLeader) counts these events.
    fn is_leader_event(&self, _event: &EventOf<Self>) -> bool {
        false
    }

    /// Declares coverage marks: the names of rare situations that a test suite must reach. [`Subject::mark`]
    /// detects them.
    fn marks(&self) -> &'static [&'static str] {
        &[]
    }

    /// Checks a step for rare situations and counts them in `marks`. Only called if [`Subject::marks`]
    /// declares any.
    fn mark(&self, _view: &View<'_, Self>, _step: &Step<'_, Self>, _marks: &mut Marks) {}

    /// The state machine's role and state as text, for diagrams.
    fn portrait(&self, _machine: &Self::Machine) -> Portrait {
        Portrait::default()
    }

    /// Encodes a record, for faults that corrupt bytes on disk. If this returns `None`, disks only lose whole
    /// records.
    fn encode(&self, _record: &RecordOf<Self>) -> Option<Vec<u8>> {
        None
    }

    /// Encodes a message, for the `corruption` fault: the simulator frames the message, flips bits, and
    /// checks that the checksum detects it. If this returns `None`, a corrupted message is simply lost.
    fn encode_message(&self, _message: &MessageOf<Self>) -> Option<Vec<u8>> {
        None
    }

    /// The bandwidth of links and disks in this plan.
    fn bandwidth(&self, _plan: &Plan) -> Bandwidth {
        Bandwidth::default()
    }

    /// The size of a message on a link with finite [bandwidth](Subject::bandwidth), by default that of its
    /// encoding. Return more to simulate a large state without allocating it.
    fn message_bytes(&self, message: &MessageOf<Self>) -> usize {
        self.encode_message(message).map_or(0, |bytes| bytes.len())
    }

    /// The size of a record on a disk with finite [bandwidth](Subject::bandwidth), by default that of its
    /// encoding.
    fn record_bytes(&self, record: &RecordOf<Self>) -> usize {
        self.encode(record).map_or(0, |bytes| bytes.len())
    }

    /// The settings of this plan's endurance phase, if it has one.
    fn endurance(&self, _plan: &Plan) -> Option<Endurance> {
        None
    }

    /// Whether this event means that a client's command succeeded. The endurance phase measures progress by
    /// these events.
    fn is_success(&self, _event: &EventOf<Self>) -> bool {
        false
    }

    /// Checks a goal that the healthy nodes must reach during the endurance phase, despite its faults and
    /// load. For example, a joining node must catch up.
    ///
    /// # Errors
    /// Returns what is missing. This is called repeatedly in the last quarter of the phase, until it
    /// succeeds.
    fn under_load(&self, _view: &View<'_, Self>) -> Result<(), String> {
        Ok(())
    }

    /// Whether recovering from the checkpoint is equivalent to recovering from the records. The two images
    /// are equal unless the driver called [`expect_checkpoints`](Durable::expect_checkpoints).
    fn are_equivalent(&self, checkpoint: &ImageOf<Self>, records: &ImageOf<Self>) -> bool {
        checkpoint == records
    }

    /// Whether a node may return with the same id and an empty disk after its disk was wiped.
    fn survives_wipe(&self) -> bool {
        false
    }

    /// Resets the application of a node whose disk was wiped. For `quorate-subjects`; not part of the public API.
    #[doc(hidden)]
    fn on_wipe(&self, _app: &mut Self::App) {}

    /// The id under which a node runs in a simulation. If several have the same, each message for that id goes to one of
    /// them that is up. For `quorate-subjects`; not part of the public API.
    #[doc(hidden)]
    #[inline]
    fn id_of(&self, node: NodeId, _plan: &Plan) -> NodeId {
        node
    }

    /// How many nodes may lose acknowledged records to disk loss or corruption, by default a minority. A plan
    /// that destroys more disks must expect to be [unrecoverable](crate::Expect::Unrecoverable).
    fn disks_lost_max(&self, plan: &Plan) -> usize {
        usize::from(plan.nodes.saturating_sub(1)) / 2
    }

    /// Chooses the *core*: the nodes that are healed for the liveness phase, by default a random majority.
    /// `healthy` contains the nodes whose disks are intact.
    fn core(&self, plan: &Plan, healthy: NodeSet, rng: &mut Rng) -> NodeSet {
        let mut core = healthy;
        let majority = usize::from(plan.nodes) / 2 + 1;
        let left_broken = rng.below(u64::try_from(core.len().saturating_sub(majority)).unwrap_or(0) + 1);
        for _ in 0..left_broken {
            let pick = usize::try_from(rng.below(core.len() as u64)).unwrap_or(0);
            core = core.iter().nth(pick).map_or(core, |node| core.without(node));
        }
        core
    }

    /// The liveness check: whether the healed core has recovered.
    ///
    /// # Errors
    /// Returns what is missing. This is called repeatedly during the liveness phase, and only the last result
    /// counts.
    #[doc(alias("liveness", "eventually"))]
    fn at_rest(&self, _view: &View<'_, Self>) -> Result<(), String> {
        Ok(())
    }
}

/// The configuration type of a subject's state machine.
pub type ConfigOf<S> = <<S as Subject>::Machine as Durable>::Config;
/// The image type (durable state) of a subject's state machine.
pub type ImageOf<S> = <<S as Subject>::Machine as Durable>::Image;
/// The message type of a subject's state machine.
pub type MessageOf<S> = <<S as Subject>::Machine as Machine>::Message;
/// The command type of a subject's state machine.
pub type CommandOf<S> = <<S as Subject>::Machine as Machine>::Command;
/// The record type of a subject's state machine.
pub type RecordOf<S> = <<S as Subject>::Machine as Machine>::Record;
/// The event type of a subject's state machine.
pub type EventOf<S> = <<S as Subject>::Machine as Machine>::Event;
/// The effect type of a subject's state machine.
pub type EffectOf<S> = quorate_machine::EffectOf<<S as Subject>::Machine>;
/// The type of the operations that a subject's application records in the history.
pub type OpOf<S> = <<S as Subject>::App as App<<S as Subject>::Machine>>::Op;

/// The simulated application on one node. It receives the state machine's events in order, and responds with
/// commands.
///
/// The value survives restarts of the state machine, so that it can simulate the application's own disk.
/// [`App::on_crash`] must discard everything that would only be in memory.
pub trait App<M: Machine> {
    /// The operations that it records in the [`History`].
    type Op: Clone + Debug;

    /// Called when a new instance of the state machine has started.
    fn on_start(&mut self, _answers: &mut Answers<'_, M::Command, Self::Op>) {}

    /// Called before the client command number `k` is submitted with this `tag`.
    fn on_client(
        &mut self,
        _k: u64,
        _tag: Tag,
        _command: &M::Command,
        _answers: &mut Answers<'_, M::Command, Self::Op>,
    ) {
    }

    /// Called when the state machine emits an event.
    fn on_event(&mut self, event: &M::Event, answers: &mut Answers<'_, M::Command, Self::Op>);

    /// Called after the events of each step in a simulation, but not in an exploration. For
    /// `quorate-subjects`; not part of the public API.
    #[doc(hidden)]
    fn after_step(&mut self, _machine: &M, _answers: &mut Answers<'_, M::Command, Self::Op>) {}

    /// Called when a timer set with [`Answers::later`] fires.
    fn on_timer(&mut self, _note: u64, _answers: &mut Answers<'_, M::Command, Self::Op>) {}

    /// Called when the process crashes. Keep only what the application had made durable.
    fn on_crash(&mut self) {}
}

impl<M: Machine> App<M> for () {
    type Op = ();

    fn on_event(&mut self, _: &M::Event, _: &mut Answers<'_, M::Command, ()>) {}
}

/// The context of an [`App`] callback. Use it to submit commands, set timers and record the history.
#[doc(alias = "context")]
#[derive(Debug)]
pub struct Answers<'a, C, Op> {
    pub(crate) node: NodeId,
    /// The global virtual time, which the history uses.
    pub(crate) world_now: Time,
    /// The time on the node's clock.
    pub(crate) now: Time,
    pub(crate) next_tag: &'a mut u64,
    pub(crate) rng: &'a mut Rng,
    /// The requested commands and timers, each with its delay.
    pub(crate) wanted: &'a mut Vec<(Duration, Wanted<C>)>,
    pub(crate) history: &'a mut History<Op>,
}

/// A request of an application: to submit a command, or to call [`App::on_timer`] with this note.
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

    /// The time on this node's clock.
    pub const fn now(&self) -> Time {
        self.now
    }

    /// Random numbers for this node's application.
    pub const fn rng(&mut self) -> &mut Rng {
        self.rng
    }

    /// Submits a command right after this step, and returns its tag. The command is lost if the process
    /// crashes first.
    pub fn submit(&mut self, command: C) -> Tag {
        self.submit_after(Duration::ZERO, command)
    }

    /// Submits a command after a delay. The command is lost if the process crashes first.
    pub fn submit_after(&mut self, span: Duration, command: C) -> Tag {
        let tag = Tag(*self.next_tag);
        *self.next_tag += 1;
        self.wanted.push((span, Wanted::Submit { tag, command }));
        tag
    }

    /// Sets a timer that calls [`App::on_timer`], for example to simulate the latency of the application's
    /// own disk. The timer is lost if the process crashes first.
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
