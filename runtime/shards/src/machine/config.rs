use std::collections::BTreeMap;

use quorate_machine::NodeId;
use quorate_raft::Voters;
use quorate_replica::{Encoding, Unreadable};

use super::{command::Call, encoded};
use crate::{
    Part, Settings,
    id::Member,
    read_back::check_initial_state,
    request::BYTES_MAX,
    settings::NODES_MAX,
    state::{self, State},
};

/// What a group sends to one follower before it waits for an acknowledgement.
pub(super) const INFLIGHT_MESSAGES_MAX: usize = 16;
pub(super) const INFLIGHT_BYTES_MAX: usize = 2 * BYTES_MAX;

/// The configuration of a [`Node`](super::Node).
#[derive(Clone, Debug)]
pub struct Config {
    /// This node.
    pub id: NodeId,
    /// The initial members of the cluster, the same on all of them. A joining node lists at least one member,
    /// and not itself. The addresses are opaque to the state machine.
    pub nodes: BTreeMap<NodeId, String>,
    /// The layout of the cluster, timeouts and limits.
    pub settings: Settings,
    /// The encoding that the shards' type asks for.
    pub(crate) encoding: Encoding,
    /// Creates the empty state of a shard, in a cluster with this encoding.
    pub(crate) empty: fn(Encoding) -> Box<dyn State>,
    check_initial_state: fn(Encoding) -> Result<(), Unreadable>,
    /// Converts a call from the first encoding to the second.
    pub(super) convert: fn(&Call, Encoding, Encoding) -> Result<Call, Unreadable>,
}

/// Why a node cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The configuration violates this rule.
    #[error("{0}")]
    Config(&'static str),
    /// The empty state cannot be written as a snapshot and read back.
    #[error("the state machine cannot be used: {0}")]
    State(String),
    /// A record belongs to a shard that the node has no replica of.
    #[error("the WAL has a record of shard {0}, which is not on this node; did another program write it?")]
    NoPart(u32),
    /// The Raft log of a shard cannot be recovered.
    #[error(transparent)]
    Raft(#[from] quorate_raft::RecoverError),
}

impl Config {
    /// Configures node `id` with shards of type `S`, the default settings, and these [`nodes`](Self::nodes)
    /// without addresses.
    pub fn new<S: Part>(id: NodeId, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let nodes = nodes.into_iter().map(|node| (node, String::new())).collect();
        Self {
            id,
            nodes,
            settings: Settings::default(),
            encoding: S::ENCODING,
            empty: state::empty::<S>,
            check_initial_state: check_initial_state::<S>,
            convert: encoded::convert::<S>,
        }
    }

    pub(crate) fn validate(&self) -> Result<(), RecoverError> {
        if !(1..=NODES_MAX).contains(&self.nodes.len()) {
            return Err(RecoverError::Config("a cluster has 1 to 48 nodes"));
        }
        if self.nodes.keys().chain([&self.id]).any(|node| node.0 > Member::NODE_MAX) {
            return Err(RecoverError::Config("the highest id of a node is 4294967295"));
        }

        // The cluster may be an old one, with a state that only positions can store.
        self.check_state(self.encoding)
            .or_else(|why| self.check_state(Encoding::Positions).map_err(|_| why))?;

        match self.settings.violated_rule() {
            Some(rule) => Err(RecoverError::Config(rule)),
            None => Ok(()),
        }
    }

    pub(super) fn check_state(&self, encoding: Encoding) -> Result<(), RecoverError> {
        (self.check_initial_state)(encoding).map_err(|why| RecoverError::State(why.to_string()))
    }

    /// The Raft configuration of a replica. The sizes of entries and chunks are not configurable, so that every node accepts
    /// what any other has written.
    pub(super) fn raft(
        &self,
        member: Member,
        founders: &[NodeId],
    ) -> Result<quorate_raft::Config, RecoverError> {
        let voters = Voters::majority(founders.iter().copied());
        let voters = voters.map_err(|_| RecoverError::Config("a group needs initial members"))?;
        let Settings { heartbeat, election_timeout, log_bytes_max, .. } = self.settings;
        Ok(quorate_raft::Config {
            heartbeat,
            election_timeout,
            disk_timeout: election_timeout * 3,
            outcome_timeout: election_timeout * 3,
            proposal_bytes_max: BYTES_MAX + (64 << 10),
            batch_bytes_max: BYTES_MAX + (128 << 10),
            snapshot_part_bytes_max: BYTES_MAX,
            inflight_messages_max: INFLIGHT_MESSAGES_MAX,
            inflight_bytes_max: INFLIGHT_BYTES_MAX,
            log_bytes_max,
            log_keep_entries: 0,
            ..quorate_raft::Config::new(member.in_raft(), voters)
        })
    }
}
