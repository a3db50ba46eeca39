//! A replicated log with gigabytes of state, links and disks of finite bandwidth, a node that joins, and a
//! voter that stays broken while clients never pause.
//!
//! Not part of the public API: this module may change in any release.
//!
//! One byte of a proposal or snapshot represents a kibibyte, and the logs have their default limits in that
//! unit.

/// The methods of [`Log`] that read the same for Raft and Paxos, each with its own types.
macro_rules! shared_methods {
    () => {
        fn proposal(payload: Bytes) -> Command {
            Command::Propose(payload)
        }

        fn linearizable_read() -> Command {
            Command::Read
        }

        fn meaning(event: &Event) -> Meaning {
            match event {
                Event::Committed { first, entries } => {
                    let proposals = entries.iter().map(|entry| entry.payload.data().cloned());
                    Meaning::Committed(first.0, proposals.collect())
                }
                Event::Restore { snapshot } => Meaning::Restore(snapshot.parts()[0].clone()),
                Event::Proposed { tag, .. } => Meaning::Proposed(*tag),
                Event::SnapshotNeeded { .. } => Meaning::SnapshotNeeded,
                Event::Role { role: Role::Leader, .. } => Meaning::Leads,
                _ => event.tag().map_or(Meaning::Other, Meaning::Ended),
            }
        }

        fn message_content(message: &Message) -> usize {
            message.bytes_bound() - Message::OVERHEAD_BYTES
        }

        fn record_content(record: &Record) -> usize {
            record.bytes_bound() - Record::OVERHEAD_BYTES
        }
    };
}

mod invariants;
#[cfg(feature = "paxos")]
mod paxos;
#[cfg(feature = "raft")]
mod raft;
mod server;

use core::{fmt::Debug, marker::PhantomData, time::Duration};

use bytes::Bytes;
use quorate_machine::{Durable, NodeId, Rng, Seed, Tag, Time};
use quorate_sim::{
    Bandwidth, Bounds, Endurance, Invariant, Marks, NodeSet, Plan, Step, Subject, View, generate,
};

use crate::streams;

pub use self::server::{Request, Server};

/// How many simulated bytes one real byte of content stands for.
const SCALE: usize = 1_024;
/// The limit on a log. Scaled, it is the default of 256 MiB.
pub const LOG_BYTES_MAX: usize = 256 << 10;
/// The size of a snapshot's chunks, and of the largest proposal.
pub const CHUNK_BYTES: usize = 1_024;
/// The limit on a batch, which is one chunk and its overhead.
const BATCH_BYTES_MAX: usize = CHUNK_BYTES + 300;
/// The limit on what is in flight to one follower.
const INFLIGHT_BYTES_MAX: usize = 8 * CHUNK_BYTES;
/// The simulated size of a message or record without content.
const OVERHEAD_BYTES: usize = 100;
/// The sizes of the state that a plan can draw. Scaled, they are 64 MiB, 1 GiB and 2 GiB.
const STATE_BYTES: [usize; 3] = [64 << 10, 1 << 20, 2 << 20];
const LINK_BYTES_PER_SECOND: u64 = 100 << 20;
const DISK_BYTES_PER_SECOND: u64 = 1 << 30;
/// Nodes n1 to n3 are the initial members. This one joins during the endurance phase.
pub const JOINING: NodeId = NodeId(4);

/// What the cluster needs of Raft or the Paxos log.
pub trait Log:
    Durable<Message: Clone + Debug, Record: Clone + Debug, Event: Clone + Debug, Error: Debug> + Clone
{
    fn start(settings: &Settings, image: Self::Image, seed: Seed, now: Time) -> Result<Self, Self::Error>;

    /// The disk of a node once the nodes n1 to n3 have created the cluster.
    fn first_image(id: NodeId) -> Self::Image;

    fn proposal(payload: Bytes) -> Self::Command;

    fn linearizable_read() -> Self::Command;

    fn compaction(upto: u64, chunks: Vec<Bytes>) -> Self::Command;

    /// The command that makes [`JOINING`] a voter, if it is time for that.
    fn add_voter(&self) -> Option<Self::Command>;

    fn progress(&self) -> Progress;

    fn meaning(event: &Self::Event) -> Meaning;

    /// The bytes of proposals or snapshot in a message.
    fn message_content(message: &Self::Message) -> usize;

    /// The bytes of proposals or snapshot in a record.
    fn record_content(record: &Self::Record) -> usize;

    /// Whether a node recovers equally well from its checkpoint and from its records.
    fn are_equivalent(checkpoint: &Self::Image, records: &Self::Image) -> bool {
        checkpoint == records
    }

    /// The invariants that are specific to this log.
    fn rules() -> Vec<Box<dyn Invariant<Cluster<Self>>>>
    where
        Self: 'static,
    {
        Vec::new()
    }
}

/// The state of one node's log.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// The index of the first entry in memory.
    pub first: u64,
    /// The last index that the latest snapshot covers.
    pub snapshot: u64,
    pub log_bytes: usize,
    /// Whether [`JOINING`] votes, and no membership change is in progress.
    pub has_joined: bool,
}

/// An event of either log, reduced to what this cluster needs.
#[derive(Clone, Debug)]
pub enum Meaning {
    /// The index of the first entry, and each entry's proposal if it has one.
    Committed(u64, Vec<Option<Bytes>>),
    /// The first chunk of the snapshot.
    Restore(Bytes),
    /// The proposal with this tag has succeeded.
    Proposed(Tag),
    /// Any other outcome of a command.
    Ended(Tag),
    /// The log asks for a snapshot.
    SnapshotNeeded,
    /// The node has become the leader.
    Leads,
    Other,
}

/// What a plan's seed decides, for one node.
#[derive(Clone, Debug)]
pub struct Settings {
    pub id: NodeId,
    /// The initial members, or the contacts of the joining node.
    pub voters: Vec<NodeId>,
    /// The size of the application's state, and so of a snapshot.
    pub state_bytes: usize,
    pub log_keep_entries: u64,
    pub has_checkpoints: bool,
    /// The random bits for options that only one of the logs has. They are the same on all nodes.
    pub options: u64,
}

impl Settings {
    fn of(id: NodeId, plan: &Plan) -> Self {
        let mut rng = Rng::new(plan.seed).fork(streams::ENDURANCE_SETTINGS);
        let state_bytes = STATE_BYTES[usize::try_from(rng.below(3)).unwrap_or(0)];
        let log_keep_entries = 4 * rng.below(2);
        let contact = NodeId(1 + rng.below(3));
        let options = rng.draw();
        let voters =
            if id == JOINING && rng.below(2) == 0 { vec![contact] } else { [1, 2, 3].map(NodeId).into() };
        let has_checkpoints = plan.disk.checkpoint_every > 0;
        Self { id, voters, state_bytes, log_keep_entries, has_checkpoints, options }
    }
}

/// Random faults for three seconds, then the endurance phase. No disk is lost, so that one voter may be
/// broken.
pub fn plan(seed: u64) -> Plan {
    let bounds = Bounds {
        nodes: 4..=4,
        liveness: Duration::from_secs(160),
        latency_max: Duration::from_millis(15),
        sync_max: Duration::from_millis(15),
        disks_lost_max: 0,
        ..Bounds::default()
    };

    let mut plan = generate::mix(seed, &bounds);
    plan.disk.checkpoint_every = if seed.is_multiple_of(3) { 0 } else { 300 };
    plan
}

/// Three nodes with this log, and a fourth that joins.
#[derive(Clone, Copy, Debug)]
pub struct Cluster<L>(PhantomData<fn() -> L>);

impl<L> Default for Cluster<L> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

/// The number of the endurance phase's first command.
const FIRST_UNDER_LOAD: u64 = 1 << 32;
/// By then the initial members have compacted their logs.
const JOIN_AFTER_COMMANDS: u64 = 400;
/// A node has caught up if it lacks at most so many entries, which is a second of the load.
const LAG_MAX: u64 = 20;

impl<L: Log + 'static> Subject for Cluster<L> {
    type Machine = Server<L>;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> Settings {
        Settings::of(id, plan)
    }

    fn first_image(&self, id: NodeId, _: &Plan) -> L::Image {
        L::first_image(id)
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    /// About 10 MB of writes per second.
    fn command(&self, k: u64, rng: &mut Rng) -> Request {
        let may_join = k >= FIRST_UNDER_LOAD + JOIN_AFTER_COMMANDS;
        match rng.below(16) {
            0 if may_join => Request::Join,
            1 => Request::Read,
            _ => Request::Write { value: k, bytes: 200 + usize::try_from(rng.below(700)).unwrap_or(0) },
        }
    }

    fn tag_of(&self, event: &L::Event) -> Option<Tag> {
        match L::meaning(event) {
            Meaning::Proposed(tag) | Meaning::Ended(tag) if tag != server::INTERNAL_TAG => Some(tag),
            _ => None,
        }
    }

    fn is_success(&self, event: &L::Event) -> bool {
        matches!(L::meaning(event), Meaning::Proposed(tag) if tag != server::INTERNAL_TAG)
    }

    fn is_leader_event(&self, event: &L::Event) -> bool {
        matches!(L::meaning(event), Meaning::Leads)
    }

    fn are_equivalent(&self, checkpoint: &L::Image, records: &L::Image) -> bool {
        L::are_equivalent(checkpoint, records)
    }

    fn bandwidth(&self, _: &Plan) -> Bandwidth {
        Bandwidth::default().link(LINK_BYTES_PER_SECOND).disk(DISK_BYTES_PER_SECOND)
    }

    fn message_bytes(&self, message: &L::Message) -> usize {
        OVERHEAD_BYTES + SCALE * L::message_content(message)
    }

    fn record_bytes(&self, record: &L::Record) -> usize {
        OVERHEAD_BYTES + SCALE * L::record_content(record)
    }

    fn endurance(&self, _: &Plan) -> Option<Endurance> {
        let endurance = Endurance::new(Duration::from_secs(100), Duration::from_millis(50));
        Some(endurance.stall_max(Duration::from_secs(6)).breaking(1, NodeSet::first(3)))
    }

    /// The joining node votes, and all healthy nodes keep up.
    fn under_load(&self, view: &View<'_, Self>) -> Result<(), String> {
        caught_up(view, LAG_MAX)
    }

    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        caught_up(view, 0)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        [L::rules(), invariants::all()].into_iter().flatten().collect()
    }

    fn marks(&self) -> &'static [&'static str] {
        invariants::MARKS
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        invariants::mark(view, step, marks);
    }
}

/// Checks that every healthy node treats [`JOINING`] as a voter, and lacks at most `lag_max` entries.
fn caught_up<L: Log + 'static>(view: &View<'_, Cluster<L>>, lag_max: u64) -> Result<(), String> {
    let core = || view.core().iter().filter_map(|id| Some((id, view.node(id)?.machine()?)));
    let latest = core().map(|(_, server)| server.applied).max().unwrap_or(0);
    for (id, server) in core() {
        let progress = server.log.progress();
        if latest - server.applied > lag_max || !progress.has_joined {
            return Err(format!("{id} has applied {} of {latest} entries: {progress:?}", server.applied));
        }
    }
    Ok(())
}
