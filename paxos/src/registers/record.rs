use alloc::collections::BTreeMap;

use bytes::Bytes;
use thiserror::Error;

use super::message::Cell;
use crate::{
    shared::identity::Identity,
    synod::{Acceptor, Ballot, Outdated, Vote},
};

/// A record for the node's write-ahead log (WAL).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record {
    /// The node has started for the n-th time, and may use ballots up to a round.
    Incarnation {
        /// How many times the node has started.
        number: u64,
        /// The highest round that this incarnation may use. The next one begins above it, so that no ballot
        /// is used twice.
        rounds: u64,
        /// The [`Config::voters_hash`](super::Config::voters_hash) of this incarnation.
        voters: u64,
    },
    /// A promise for one register.
    Promise {
        /// The register.
        key: Bytes,
        /// The node rejects all ballots below this one.
        ballot: Ballot,
    },
    /// A vote for one register. It includes a promise of the same ballot.
    Vote {
        /// The register.
        key: Bytes,
        /// The vote.
        vote: Vote<Cell>,
    },
    /// Replaces [`Image::identity`].
    Identity(Identity),
}

/// The state that results from replaying a WAL's records, from which a node recovers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Image {
    /// The id of this WAL, and its cluster. `None` if the WAL is empty, or has the id zero and has not recorded its owner yet.
    pub identity: Option<Identity>,
    /// How many times the node has started.
    pub incarnation: u64,
    /// No incarnation so far has used a ballot above this round.
    pub rounds: u64,
    /// The [`Config::voters_hash`](super::Config::voters_hash) of the latest incarnation.
    pub voters: u64,
    /// What the node has promised and voted, by register.
    pub registers: BTreeMap<Bytes, Acceptor<Cell>>,
}

/// Why a record does not fit the image built so far. The WAL belongs to another node, or is corrupt.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The number of the incarnation or its highest round is lower than before.
    #[error("a record of incarnation {number} with rounds up to {rounds} follows a later one")]
    Incarnation {
        /// The number in the record.
        number: u64,
        /// The highest round in the record.
        rounds: u64,
    },
    /// The record has a ballot below one that an earlier record promises.
    #[error("a record is about ballot {ballot}, but {promised} is promised")]
    Outdated {
        /// The ballot in the record.
        ballot: Ballot,
        /// The ballot that an earlier record promises.
        promised: Ballot,
    },
}

impl Image {
    pub(crate) fn absorb(&mut self, record: Record) -> Result<(), RecordError> {
        match record {
            Record::Identity(identity) => self.identity = Some(identity),
            Record::Incarnation { number, rounds, voters } => {
                if number < self.incarnation || rounds < self.rounds {
                    return Err(RecordError::Incarnation { number, rounds });
                }
                self.incarnation = number;
                self.rounds = rounds;
                self.voters = voters;
            }
            Record::Promise { key, ballot } => {
                let acceptor = self.registers.entry(key).or_default();
                acceptor.prepare(ballot).map_err(rejected(ballot))?;
            }
            Record::Vote { key, vote: Vote { ballot, value } } => {
                let acceptor = self.registers.entry(key).or_default();
                acceptor.accept(ballot, value).map_err(rejected(ballot))?;
            }
        }
        Ok(())
    }

    /// Calls `record` with records that add up to this image, except for the identity.
    pub(crate) fn describe(&self, record: &mut dyn FnMut(Record)) {
        let Self { incarnation: number, rounds, voters, .. } = *self;
        record(Record::Incarnation { number, rounds, voters });

        for (key, Acceptor { promised, vote }) in &self.registers {
            if let Some(vote) = vote {
                record(Record::Vote { key: key.clone(), vote: vote.clone() });
            }
            if vote.as_ref().is_none_or(|vote| vote.ballot < *promised) {
                record(Record::Promise { key: key.clone(), ballot: *promised });
            }
        }
    }
}

const fn rejected(ballot: Ballot) -> impl Fn(Outdated) -> RecordError {
    move |Outdated { promised }| RecordError::Outdated { ballot, promised }
}
