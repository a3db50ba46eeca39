//! A simulated Multi-Paxos cluster (`quorate_paxos::log`), with the same register service as Raft's.

mod acceptors;
mod changes;
#[path = "../cluster/mod.rs"]
mod cluster;
#[cfg(feature = "paxos")]
mod draw;
mod durability;
mod explored;
mod invariants;
pub mod joins;
mod marks;
mod readiness;
mod rejections;
#[cfg(feature = "paxos")]
pub mod samples;
#[cfg(feature = "paxos")]
mod script;
pub(crate) mod spec;
pub mod wals;

use core::time::Duration;

use quorate_machine::{Lab, NodeId, Rng};
use quorate_paxos::log::{Command, Config, Entry, Event, Image, Index, Log, Members, Payload};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Plan, View};

pub use self::cluster::Service;
use self::cluster::{Protocol, adaptive::Stage};
#[doc(hidden)]
pub use self::durability::is_durable;
use super::identities::{SHARED_WAL, founded, founded_with};
pub use crate::plans::{self, DISK_TIMEOUT, ELECTION_TIMEOUT, HEARTBEAT};
use crate::streams;

/// The interface of the replicated log, for the files that several clusters share.
mod api {
    use quorate_machine::{NodeId, Tag};
    #[cfg(feature = "paxos")]
    pub(super) use quorate_paxos::log::Message;
    pub(super) use quorate_paxos::{
        log::{
            Command, Config, Entry, Event, Image, Index, Log, LogId, Payload, Record, Refusal, Role, Status,
        },
        synod::Ballot as Term,
    };
    use quorate_sim::View;

    pub(super) fn has_quorum(
        log: &Log,
        _: &View<'_, super::Cluster>,
        is_in: impl Fn(NodeId) -> bool,
    ) -> bool {
        log.voters().has_quorum(is_in)
    }

    /// What a node is recovered from.
    pub(super) type Setup = Config;

    pub(super) const fn setup(config: Config) -> Setup {
        config
    }

    #[cfg(feature = "paxos")]
    pub(super) fn config_of(setup: &Setup) -> Config {
        setup.clone()
    }

    pub(super) const fn rejection(event: &Event) -> Option<(Tag, Refusal)> {
        if let Event::Refused { tag, refusal, .. } = event { Some((*tag, *refusal)) } else { None }
    }

    /// The log splits the state again, into chunks of the same size.
    #[expect(clippy::needless_pass_by_value, reason = "Raft keeps the chunks")]
    pub(super) fn compaction(upto: Index, chunks: Vec<bytes::Bytes>) -> Command {
        Command::Compact { upto, state: chunks.concat().into() }
    }

    pub(super) const fn term(status: &Status) -> Term {
        status.ballot
    }

    pub(super) const fn term_of(entry: &Entry) -> Term {
        entry.ballot
    }

    pub(super) fn term_at(log: &Log, index: Index) -> Option<Term> {
        log.ballot_at(index)
    }

    pub(super) const fn id_of(index: Index, entry: &Entry) -> LogId {
        LogId { ballot: entry.ballot, index }
    }

    /// Every entry comes after the record of the first voters.
    pub(super) const fn names_voters(_: &Entry) -> bool {
        true
    }

    /// A distinct number for each ballot, for hashing. No simulated node has an id of 64 or more.
    pub(super) const fn number(ballot: Term) -> u64 {
        ballot.round * 64 + ballot.node.0
    }
}

/// The limit on the chunks of a snapshot, on the nodes with the longest chunks. All nodes have the same limit in bytes.
const CHUNKS_MAX: u32 = 21;

/// The log with one register service per node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cluster {
    /// Whether clients also submit membership changes.
    pub changes_voters: bool,
}

impl Cluster {
    /// The initial voters: all nodes, or the first one or three if the voters change.
    fn first_voters(self, plan: &Plan) -> Voters {
        let all = u64::from(plan.nodes);
        let before_changes = if plan.seed.is_multiple_of(4) { 1 } else { 3 };
        let voters = if self.changes_voters { all.min(before_changes) } else { all };
        Voters::majority((1..=voters).map(NodeId)).expect("distinct ids")
    }
}

/// The disk of node `id` in a cluster that these nodes have just created. It is empty on any other node.
pub fn founded_image(id: NodeId, initial: &[NodeId]) -> Image {
    Image { identity: founded(id, initial), ..Image::default() }
}

/// A lab that runs these nodes, in a cluster that their voters have just created. No time has passed in it. A voter
/// without a configuration is down, and a node that is no voter has an empty disk.
///
/// # Panics
/// If a configuration is invalid.
pub fn started_lab(configs: impl IntoIterator<Item = Config>) -> Lab<Log> {
    let mut lab = Lab::new();
    for config in configs {
        let initial = config.voters.ids();
        for &id in initial {
            if lab.disk(id).is_none() {
                lab.replace_disk(id, founded_image(id, initial));
            }
        }
        lab.start(config.id, config).expect("a valid configuration");
    }
    lab
}

/// The disk of a node that a release before 0.2 has started once. Its WAL and its cluster have the id zero.
pub fn image_with_id_zero() -> Image {
    Image { incarnation: 1, ..Image::default() }
}

/// These voters, each with the WAL id zero.
pub fn unnamed(voters: Voters) -> std::sync::Arc<Members> {
    Members::without_wal_ids(voters).into()
}

impl Protocol for Cluster {
    /// In a third of the plans, the cluster has the id zero. Node 5 then still joins with an empty WAL.
    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        let initial = self.first_voters(plan);
        let is_upgraded = Rng::new(plan.seed).fork(streams::WALS).below(3) == 0;
        if is_upgraded && (initial.contains(id) || id != NodeId(5)) {
            image_with_id_zero()
        } else if self.changes_voters {
            founded_image(id, initial.ids())
        } else {
            Image { identity: founded_with(id, initial.ids(), |_| SHARED_WAL), ..Image::default() }
        }
    }

    fn configure(&self, id: NodeId, plan: &Plan, applied: Index) -> Config {
        let initial = self.first_voters(plan);
        let is_initial = initial.contains(id);
        let voters = if is_initial { initial } else { joins::contacts(id, &initial, plan) };
        let chunk_bytes = cluster::snapshot_chunk_bytes(id, plan);
        let mut pick = plans::limits(plan);

        // With tight limits, proposals must still be waiting when a partition ends.
        let outcome_millis =
            if plans::has_tight_limits(plan) { [2_000; 4] } else { [200, 2_000, 2_000, 2_000] };
        Config {
            election_timeout: ELECTION_TIMEOUT,
            heartbeat: HEARTBEAT,
            disk_timeout: DISK_TIMEOUT,
            batch_entries_max: pick(&[1, 2, 3, 64]),
            batch_bytes_max: pick(&[400, 4096]),
            inflight_bytes_max: pick(&[1, 300, 100_000]),
            log_bytes_max: {
                let usual = pick(&[4_000, 1_000_000]);
                if plans::has_short_log(plan) && !self.changes_voters {
                    plans::SHORT_LOG_BYTES
                } else {
                    usual
                }
            },
            outstanding_max: pick(if self.changes_voters { &[1, 4, 1_000, 1_000] } else { &[4, 1_000] }),
            snapshot_part_bytes_max: chunk_bytes,
            // Enough memory for any state, but not for as many chunks as some nodes split it into.
            snapshot_parts_max: CHUNKS_MAX * u32::try_from(24 / chunk_bytes).expect("a small number"),
            log_keep_entries: {
                let for_initial = pick(&[0, 1, 5, 4_096]);
                let for_joining = pick(&[0, 1, 5]);
                (if is_initial { for_initial } else { for_joining }) as u64
            },
            outcome_timeout: Duration::from_millis(pick(&outcome_millis) as u64),
            proposal_bytes_max: pick(&[8, 64]),
            applied,
            ..Config::new(id, voters)
        }
    }

    /// A joining node does not ignore its list of voters, because these are its contacts.
    fn voters_of<'a>(&self, config: &'a mut Config) -> Option<&'a mut Voters> {
        config.voters.contains(config.id).then_some(&mut config.voters)
    }

    fn deciding_voters(&self, view: &View<'_, Self>) -> Option<Voters> {
        // The core cannot act on a change that only other nodes know.
        let up = view.core().iter().filter_map(|id| view.node(id)?.machine());
        let latest = up.max_by_key(|log| log.status().epoch)?;
        // Before the first change, a joining node knows only its contacts.
        let has_changed = latest.status().epoch > Index::ZERO;
        let voters = if has_changed { latest.voters().clone() } else { self.first_voters(view.plan()) };
        voters.has_quorum(|id| view.core().contains(id)).then_some(voters)
    }

    fn protocol_invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        [
            invariants::all(*self),
            acceptors::all(),
            changes::all(),
            joins::all(*self),
            readiness::all(),
            rejections::all(*self),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    fn coverage_marks(&self) -> &'static [&'static str] {
        if self.changes_voters { marks::OF_CHANGES } else { marks::ALL }
    }

    fn changes_members(&self) -> bool {
        self.changes_voters
    }

    fn random_membership_change(&self, rng: &mut Rng) -> Option<Command> {
        (self.changes_voters && rng.below(16) == 0).then(|| change_voters(rng))
    }

    /// A membership change is followed by another change, or by a read that the old voters must not confirm.
    fn react(event: &Event, _: NodeId, rng: &mut Rng) -> Option<Command> {
        let reacts = matches!(event, Event::Voters { .. }) && rng.below(3) == 0;
        reacts.then(|| if rng.below(2) == 0 { change_voters(rng) } else { Command::Read })
    }

    fn stage(&self, log: &Log) -> Stage {
        let is_changing = next_voters(log).is_some();
        Stage {
            membership: log.status().epoch,
            is_settled: !is_changing,
            is_joint: is_changing,
            is_transferring: false,
        }
    }

    fn unfinished_change(&self, leader: &Log) -> Option<(Voters, Vec<NodeId>)> {
        Some((next_voters(leader)?.clone(), Vec::new()))
    }

    fn uncommitted_bytes(&self, log: &Log, plan: &Plan) -> Option<(usize, usize)> {
        let proposals = uncommitted(log).filter(|entry| entry.payload.data().is_some());
        let limit = self.configure(NodeId(1), plan, Index::ZERO).log_bytes_max;
        Some((proposals.map(Entry::bytes_bound).sum(), limit))
    }

    fn messages_per_heartbeat(&self) -> Option<u32> {
        Some(2)
    }
}

/// The count of starts in a stored incarnation, without what its two highest bits say about the initial voters.
pub const fn starts(incarnation: u64) -> u64 {
    incarnation & (u64::MAX >> 2)
}

fn uncommitted(log: &Log) -> impl Iterator<Item = &Entry> {
    let committed = log.status().committed;
    log.entries().filter(move |(index, _)| *index > committed).map(|(_, entry)| entry)
}

/// The voters of a membership change that is in the log and not committed.
fn next_voters(log: &Log) -> Option<&Voters> {
    uncommitted(log).find_map(voters_in).map(Members::voters)
}

pub(crate) fn voters_in(entry: &Entry) -> Option<&Members> {
    if let Payload::Voters(voters) = &entry.payload { Some(voters) } else { None }
}

/// A command that changes the voters to a random set.
fn change_voters(rng: &mut Rng) -> Command {
    Command::ChangeVoters(voter_set(rng.below(VOTER_SETS)))
}

/// The number of non-empty sets of the first five nodes.
const VOTER_SETS: u64 = 31;

/// The `nth` of the [`VOTER_SETS`], counted from 0.
fn voter_set(nth: u64) -> Voters {
    let mask = nth + 1;
    let ids = (0..5).filter(|bit| mask & (1 << bit) != 0).map(|bit| NodeId(bit + 1));
    Voters::majority(ids).expect("distinct ids")
}
