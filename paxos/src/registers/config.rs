use core::time::Duration;

use quorate_machine::{NodeId, Rng};
use quorate_quorum::Voters;
use thiserror::Error;

/// The settings of one node. Sizes are in bytes; the defaults suit a local network.
///
/// With the feature `serde`, you can read them from a [file](quorate_machine::driving#configuration-files), in
/// which only `id` and `voters` are required.
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Config {
    /// This node's id.
    pub id: NodeId,
    /// All nodes, of which a majority stores each register. Must be the same on every node, and never change:
    /// a node ignores messages from nodes with other voters, and rejects a WAL that was written with other
    /// voters.
    pub voters: Voters,
    /// When a request without enough responses is retransmitted. Set it to several times the round-trip time
    /// plus the time of a disk sync. While more than 64 KiB are in flight, a request may only be queued, so it
    /// is retransmitted once a later one has its responses, or else singly, with backoff if it is large.
    pub resend_after: Duration,
    /// The longest wait before a retry, after another node's command has preempted this one. Doubles with
    /// each further conflict, up to 64 times this value. Set it to about the time that a swap takes: with
    /// less, two nodes keep preempting each other (dueling proposers).
    pub backoff: Duration,
    /// How long a command may take. After that it ends as unknown if it may have changed the register, and is
    /// rejected otherwise.
    pub outcome_timeout: Duration,
    /// The longest key. Must be the same on every node.
    pub key_bytes_max: usize,
    /// The largest value. Must be the same on every node. If you lower it, a register with a larger value can be
    /// neither read nor replaced.
    pub value_bytes_max: usize,
    /// The maximum number of registers. Deleted ones count, because their version remains. Must be the same
    /// on every node. A node stores up to twice as many, to allow for registers that other nodes create
    /// concurrently, and for those that were prepared but never written. Those are never freed, and a node that
    /// has reached twice the limit counts as down for all other keys. So allow for every key that clients try to create.
    pub registers_max: usize,
    /// How many commands may wait for their outcome on this node.
    pub outstanding_max: usize,
    /// How many records may wait for the disk before this node begins no more swaps and ignores the requests
    /// of others (backpressure).
    pub unsynced_max: usize,
}

impl Config {
    /// The default settings for node `id`.
    pub const fn new(id: NodeId, voters: Voters) -> Self {
        Self {
            id,
            voters,
            resend_after: Duration::from_millis(100),
            backoff: Duration::from_millis(10),
            outcome_timeout: Duration::from_secs(3),
            key_bytes_max: 1024,
            value_bytes_max: 1 << 20,
            registers_max: 1 << 20,
            outstanding_max: 65_536,
            unsynced_max: 65_536,
        }
    }

    /// A hash of the voters, which is part of every message. Nodes that disagree about the voters must not
    /// count each other's votes, since their majorities may have no node in common.
    pub fn voters_hash(&self) -> u64 {
        let size = self.voters.incoming().count() as u64;
        let ids = self.voters.incoming().chain(self.voters.outgoing()).map(|id| id.0);
        ids.fold(Rng::new(size), |hash, id| hash.fork(id)).draw()
    }

    /// Checks that the settings are usable.
    ///
    /// # Errors
    /// The first rule that the settings break.
    pub fn validate(&self) -> Result<(), ConfigError> {
        if !self.voters.contains(self.id) {
            return Err(ConfigError::NotAVoter { id: self.id });
        }

        let settings = [
            ("resend_after", self.resend_after.is_zero()),
            ("backoff", self.backoff.is_zero()),
            ("outcome_timeout", self.outcome_timeout.is_zero()),
            ("key_bytes_max", self.key_bytes_max == 0),
            ("registers_max", self.registers_max == 0),
            ("outstanding_max", self.outstanding_max == 0),
            ("unsynced_max", self.unsynced_max == 0),
        ];
        for (field, is_zero) in settings {
            if is_zero {
                return Err(ConfigError::Zero { field });
            }
        }
        Ok(())
    }
}

/// Why a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// This node is not one of the voters.
    #[error("this node, {id}, is not one of the voters")]
    NotAVoter {
        /// This node's id.
        id: NodeId,
    },
    /// A limit or timeout is zero, which would prevent all progress.
    #[error("{field} must not be zero")]
    Zero {
        /// The name of the field.
        field: &'static str,
    },
}
