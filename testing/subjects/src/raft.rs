//! A Raft cluster with a register service on each node, and its invariants.

#[path = "cluster/mod.rs"]
mod cluster;
#[cfg(feature = "raft")]
pub mod draw;
mod elections;
pub mod explored;
mod invariants;
#[cfg(feature = "raft")]
mod lab;
mod marks;
#[cfg(feature = "raft")]
pub mod members;
#[cfg(feature = "raft")]
#[doc(hidden)]
pub mod node;
mod reads;
#[cfg(feature = "raft")]
pub mod samples;
#[cfg(feature = "raft")]
mod script;
mod timing;
#[cfg(feature = "raft")]
#[doc(hidden)]
pub mod wals;

use core::time::Duration;

use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::{Config, Image, Index, RaftNode, WalId};
use quorate_sim::{Invariant, Plan, View};

use self::cluster::Protocol;
pub use self::cluster::Service;
#[cfg(feature = "raft")]
pub use self::lab::{create_cluster, started_lab};
pub use crate::plans::{self, DISK_TIMEOUT, ELECTION_TIMEOUT, HEARTBEAT};
pub use crate::raft_spec::founded_image;
use crate::raft_spec::{self, Report, Settings, image_with_wals};

/// The interface of the replicated log, for the files that several clusters share.
mod api {
    use bytes::Bytes;
    use quorate_machine::{NodeId, Tag};
    use quorate_sim::View;

    #[cfg(feature = "raft")]
    pub(super) use quorate_raft::Message;
    pub(super) use quorate_raft::{
        Builder as Setup, Command, Config, Entry, Event, Image, Index, LogId, Payload, RaftNode as Log,
        Record, Refusal, Role, Status, Term,
    };

    /// What a node with this configuration is recovered from.
    pub(super) fn setup(config: Config) -> Setup {
        Setup::from(config)
    }

    #[cfg(feature = "raft")]
    pub(super) fn config_of(setup: &Setup) -> Config {
        let mut copy = None;
        let _ = setup.clone().configure(|config| copy = Some(config.clone()));
        copy.expect("the closure is called")
    }

    /// A state in one chunk is submitted as a whole.
    pub(super) fn compaction(upto: Index, chunks: Vec<Bytes>) -> Command {
        match chunks.as_slice() {
            [state] => Command::Compact { upto, state: state.clone() },
            _ => Command::CompactChunks { upto, chunks },
        }
    }

    pub(super) const fn rejection(event: &Event) -> Option<(Tag, Refusal)> {
        if let Event::Rejected { tag, error } = event { Some((*tag, error.reason)) } else { None }
    }

    pub(super) fn has_quorum(
        _: &Log,
        view: &View<'_, super::Cluster>,
        is_in: impl Fn(NodeId) -> bool,
    ) -> bool {
        view.nodes().iter().filter(|node| is_in(node.id())).count() > view.nodes().len() / 2
    }

    pub(super) const fn uses_leases(_: &quorate_sim::Plan) -> bool {
        false
    }

    pub(super) const fn term(status: &Status) -> Term {
        status.term
    }

    pub(super) const fn term_of(entry: &Entry) -> Term {
        entry.term
    }

    pub(super) fn term_at(log: &Log, index: Index) -> Option<Term> {
        log.term_at(index)
    }

    pub(super) const fn id_of(index: Index, entry: &Entry) -> LogId {
        LogId { term: entry.term, index }
    }

    /// Whether the entry is a membership. This cluster has none, because none fits into its chunks.
    pub(super) const fn names_voters(_: &Entry) -> bool {
        false
    }

    pub(super) const fn number(term: Term) -> u64 {
        term.0
    }
}

/// Raft with one register service per node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cluster;

/// The limit on the chunks of a snapshot, on all nodes.
const CHUNKS_MAX: u32 = 20;

/// In each interval, an idle leader sends a peer a heartbeat. If the peer's log has a gap, it responds with a rejection
/// and the missing range.
const MESSAGES_PER_HEARTBEAT: u32 = 2;

fn uncommitted_bytes(raft: &RaftNode) -> usize {
    let committed = raft.status().committed;
    let proposals =
        raft.entries().filter(|(index, entry)| *index > committed && entry.payload.data().is_some());
    proposals.map(|(_, entry)| entry.bytes_bound()).sum()
}

fn voters(plan: &Plan) -> Voters {
    Voters::majority((1..=u64::from(plan.nodes)).map(NodeId)).expect("distinct ids")
}

/// The WAL id of all initial members of a cluster that takes random messages, so that these fit any sender.
const SHARED_WAL: WalId = WalId(7);

impl Protocol for Cluster {
    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        image_with_wals(id, plan.nodes.into(), |_| SHARED_WAL)
    }

    fn configure(&self, id: NodeId, plan: &Plan, applied: Index) -> Config {
        let mut pick = plans::limits(plan);
        Config {
            election_timeout: ELECTION_TIMEOUT,
            heartbeat: HEARTBEAT,
            disk_timeout: DISK_TIMEOUT,
            outcome_timeout: Duration::from_secs(2),
            batch_entries_max: pick(&[1, 2, 3, 64]),
            batch_bytes_max: pick(&[400, 4096]),
            proposal_bytes_max: 64,
            inflight_messages_max: pick(&[1, 2, 16]),
            inflight_bytes_max: pick(&[1, 300, 100_000]),
            log_bytes_max: {
                let usual = pick(&[4_000, 1_000_000]);
                if plans::has_short_log(plan) { plans::SHORT_LOG_BYTES } else { usual }
            },
            outstanding_max: pick(&[4, 1_000]),
            snapshot_part_bytes_max: 24,
            // Enough memory for any state, but not for as many chunks as some nodes split it into.
            snapshot_parts_max: CHUNKS_MAX,
            log_keep_entries: pick(&[0, 1, 5]) as u64,
            catch_up_bytes_max: pick(&[0, 200, 1_000_000]),
            applied,
            ..Config::new(id, voters(plan))
        }
    }

    fn protocol_invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let settings = |plan: &Plan| Settings { voters: plan.nodes.into() };
        let spec = vec![raft_spec::invariant::<Self>(settings, |raft| raft, |event| Report::of(event))];
        [spec, invariants::all(), elections::all(), reads::all(), timing::all()]
            .into_iter()
            .flatten()
            .collect()
    }

    fn messages_per_heartbeat(&self) -> Option<u32> {
        Some(MESSAGES_PER_HEARTBEAT)
    }

    fn uncommitted_bytes(&self, raft: &RaftNode, plan: &Plan) -> Option<(usize, usize)> {
        Some((uncommitted_bytes(raft), self.configure(NodeId(1), plan, Index::ZERO).log_bytes_max))
    }

    fn deciding_voters(&self, view: &View<'_, Self>) -> Option<Voters> {
        Some(voters(view.plan()))
    }
}

/// Whether a node recovers equally well from these two images. The checkpoint may have a later snapshot than
/// the records, instead of the entries up to there.
#[cfg(feature = "raft")]
pub(crate) fn are_equivalent(checkpoint: &Image, records: &Image) -> bool {
    let has_same_vote = checkpoint.identity == records.identity
        && checkpoint.incarnation == records.incarnation
        && checkpoint.term == records.term
        && checkpoint.vote == records.vote
        && checkpoint.promise == records.promise;

    let compacted = checkpoint.base.index.distance_from(records.base.index);
    let remaining = records.entries.iter().skip(usize::try_from(compacted).unwrap_or(usize::MAX));
    let has_same_log = checkpoint.last() == records.last() && checkpoint.entries.iter().eq(remaining);

    let snapshot_end = |image: &Image| image.snapshot.as_ref().map(|snapshot| snapshot.last.index);
    has_same_vote && has_same_log && snapshot_end(checkpoint) >= snapshot_end(records)
}
