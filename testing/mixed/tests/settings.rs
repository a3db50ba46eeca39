//! What a seed decides for a whole run.

use std::time::Duration;

use quorate_machine::{NodeId, Rng};

/// All nodes run from the start, even if they are not initial members.
pub const NODES: [NodeId; 5] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)];
pub const PROPOSAL_BYTES_MAX: usize = 400;
/// Small, so that a snapshot has many chunks.
pub const CHUNK_BYTES: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Raft,
    /// Raft as `on_leader` of `quorate-replica` uses it: the membership changes only to replace a WAL.
    FixedRaft,
    Paxos,
}

/// Which ids the cluster and the WALs of its initial members have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ids {
    Drawn,
    Zero,
}

/// The settings of all nodes. Most limits are small, so that runs reach them.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    pub protocol: Protocol,
    pub ids: Ids,
    /// The initial members are the nodes from 1 to this one.
    pub initial_members: u64,
    pub batch_bytes_max: usize,
    pub batch_entries_max: usize,
    pub inflight_messages_max: usize,
    pub inflight_bytes_max: usize,
    pub log_bytes_max: usize,
    pub log_keep_entries: u64,
    pub lease_reads: bool,
    /// Whether the application's state survives a restart.
    pub keeps_state: bool,
}

impl Settings {
    pub fn draw(protocol: Protocol, ids: Ids, rng: &mut Rng) -> Self {
        Self {
            protocol,
            ids,
            initial_members: if protocol == Protocol::FixedRaft { 5 } else { rng.pick(&[3, 3, 4, 5]) },
            batch_bytes_max: rng.pick(&[1_500, 8_000, 1 << 20]),
            batch_entries_max: rng.pick(&[4, 16, 4_096, 4_096]),
            inflight_messages_max: rng.pick(&[1, 2, 8, 64, 64]),
            inflight_bytes_max: rng.pick(&[1, 2_000, 1 << 22, 1 << 22]),
            log_bytes_max: rng.pick(&[3_000, 12_000, 1 << 28, 1 << 28]),
            log_keep_entries: rng.pick(&[0, 0, 3, 20]),
            lease_reads: protocol == Protocol::Raft && rng.percent(20),
            keeps_state: rng.percent(30),
        }
    }
}

/// Random choices.
pub trait Draw {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T;
    fn percent(&mut self, percent: u64) -> bool;
    /// A duration below one of these limits in milliseconds.
    fn millis_below(&mut self, limits: &[u64]) -> Duration;
}

impl Draw for Rng {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap()]
    }

    fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    fn millis_below(&mut self, limits: &[u64]) -> Duration {
        let limit = Duration::from_millis(self.pick(limits));
        self.span(Duration::ZERO..limit)
    }
}
