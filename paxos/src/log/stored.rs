//! What the WALs of earlier releases need.
//!
//! **A WAL without an identity** has the id zero, unless it is empty. Its next start records that identity, which names its
//! owner. Voters that all have that id are encoded as plain `Voters`.
//! Any others are encoded as a joint set without new voters, which is no valid value of that type.
//! The list of its old voters has each node and then its WAL.
//!
//! The rest of this file is only for WALs with the id zero, since an identity has the initial voters of any other.
//! Releases up to 0.1.0 stored a fetched snapshot with the contacts of the node that took it, in place of the initial
//! voters. So a start must find out whether the stored voters are right, and record what it has found.
//!
//! A new kind of record would break the programs that keep an [`Image`] in their own tables. So the finding is in the two
//! highest bits of the incarnation, which a count of starts never reaches. Each start and each checkpoint writes the
//! incarnation, no snapshot replaces it, and no message has these bits.
//!
//! | highest bits | the voters in a snapshot from before the first membership change |
//! |---|---|
//! | `00` | follow from the snapshot and the configuration |
//! | `01` | are [confirmed](InitialVoters::Confirmed) |
//! | `10` | are [in doubt](InitialVoters::InDoubt) |

use alloc::sync::Arc;

use quorate_machine::{NodeId, OutboxOf, Seed};

use super::{
    config::Config,
    epoch::Epochs,
    id::{Index, LogId},
    initial_voters::InitialVoters,
    members::Members,
    record::{Image, Record, Vote},
    snapshot::Snapshot,
    state::Log,
};
use crate::{
    shared::identity::{Identity, Peer, WalId},
    synod::Ballot,
};

const FINDING_MASK: u64 = 0b11 << 62;
const CONFIRMED: u64 = 0b01 << 62;
const IN_DOUBT: u64 = 0b10 << 62;

/// The identity of a WAL that has no record of one.
pub(crate) fn assume_identity(image: &Image, id: NodeId, seed: &Seed) -> Identity {
    if *image == Image::default() { Identity::empty(id, seed) } else { Identity::unrecorded(id) }
}

/// Whether the identity of a WAL has been dropped, for example by tables that were written for an earlier release.
///
/// A WAL with the id zero may hold epochs that name any others. But it votes only in those that name it, and its first
/// epoch names no other id.
pub(crate) fn lacks_identity(own: Peer, epochs: &Epochs, vote: Vote) -> bool {
    let epoch = epochs.at(vote.epoch);
    let names_id = epoch.voters.wal(own.node).is_some_and(|named| named != WalId::ZERO);
    own.wal == WalId::ZERO && epoch.since == vote.epoch && names_id
}

/// The number of the node's starts.
pub(crate) const fn incarnation(image: &Image) -> u64 {
    image.incarnation & !FINDING_MASK
}

impl Log {
    #[inline]
    pub(crate) fn has_wal_id(&self) -> bool {
        self.admission.own().wal != WalId::ZERO
    }

    pub(crate) const fn incarnation_record(&self) -> Record {
        let finding = match self.initial_voters {
            InitialVoters::Evident => 0,
            InitialVoters::Confirmed => CONFIRMED,
            InitialVoters::InDoubt => IN_DOUBT,
        };
        Record::Incarnation(finding | self.incarnation.number())
    }

    /// Call it before a start records its incarnation. If the two lists agree, most WALs need no finding, because no
    /// later list could count. That of a node without a promise does, or it could pass for the WAL of a joining node.
    pub(crate) fn confirm_without_promise(&mut self) {
        let Some(snapshot) = self.snapshots.latest() else { return };
        let has_entries = snapshot.last != LogId::ZERO;
        let agrees = names_initial_voter(snapshot, &self.config)
            && *snapshot.epoch.voters.voters() == self.config.voters;
        if !self.has_wal_id() && has_entries && agrees && self.ballots.promised() == Ballot::ZERO {
            self.initial_voters = InitialVoters::Confirmed;
        }
    }

    /// The record of this snapshot follows, and replaces the one from which the node knows its initial voters. These
    /// records need no ticket, because a crash that loses them also loses the snapshot.
    pub(crate) fn keep_finding(&mut self, snapshot: &Snapshot, out: &mut OutboxOf<Self>) {
        if self.has_wal_id() || !names_initial_voter(snapshot, &self.config) {
            return;
        }

        let needs_finding = is_ambiguous(snapshot) || self.ballots.promised() == Ballot::ZERO;
        if self.initial_voters == InitialVoters::Evident && needs_finding {
            self.initial_voters = InitialVoters::Confirmed;
            out.note(self.incarnation_record());
        } else if self.initial_voters != InitialVoters::Evident && !self.incarnation.has_started() {
            out.note(self.incarnation_record());
        }
    }
}

/// Finds out what the WAL and the configuration together show about the initial voters. If the snapshot evidently has
/// contacts, the configured voters replace them.
pub(crate) fn find_initial_voters(image: &mut Image, config: &Config) -> InitialVoters {
    let recorded = match image.incarnation & FINDING_MASK {
        CONFIRMED => InitialVoters::Confirmed,
        IN_DOUBT => InitialVoters::InDoubt,
        _ => InitialVoters::Evident,
    };
    let has_promised = image.promised != Ballot::ZERO;
    let has_voted_at_first = image.vote.epoch == Index::ZERO && image.vote.ballot != Ballot::ZERO;
    let Some(snapshot) = &mut image.snapshot else { return recorded };

    if recorded == InitialVoters::Confirmed || !snapshot.epoch.is_initial() {
        return recorded;
    }
    if !snapshot.epoch.voters.contains(config.id) {
        // Contacts would exclude a node that has voted among the initial voters.
        if has_voted_at_first {
            snapshot.epoch.voters = Arc::new(Members::without_wal_ids(config.voters.clone()));
        }
        return InitialVoters::Evident;
    }
    if snapshot.last == LogId::ZERO {
        return InitialVoters::Evident; // the node's own record
    }

    // Contacts would make a voter of a joining node.
    if !has_promised && !config.voters.contains(config.id) {
        snapshot.epoch.voters = Arc::new(Members::without_wal_ids(config.voters.clone()));
        return InitialVoters::Evident;
    }

    let is_doubtful = recorded == InitialVoters::InDoubt || is_ambiguous(snapshot);
    if !is_doubtful {
        InitialVoters::Evident
    } else if *snapshot.epoch.voters.voters() == config.voters {
        InitialVoters::Confirmed
    } else {
        InitialVoters::InDoubt
    }
}

/// Whether the snapshot makes this node one of the initial voters.
fn names_initial_voter(snapshot: &Snapshot, config: &Config) -> bool {
    snapshot.epoch.is_initial() && snapshot.epoch.voters.contains(config.id)
}

/// An initial voter has written the snapshot's last entry, unless that was imported. So a list without that leader is
/// either one of contacts, or the right one of an imported log. A joint list is not one of contacts.
fn is_ambiguous(snapshot: &Snapshot) -> bool {
    let voters = &snapshot.epoch.voters;
    !voters.contains(snapshot.last.ballot.node) && !voters.is_joint()
}

/// The base after a record of the initial voters. Releases up to 0.1.11 did not record it.
pub(crate) fn base_after_initial_voters(image: &Image, recorded: LogId, keep: bool) -> LogId {
    if keep && recorded == LogId::ZERO { image.base } else { recorded }
}

/// The record of the initial voters takes precedence over a snapshot that replaces it, which may have contacts.
pub(crate) fn keep_initial_voters(before: Snapshot, snapshot: &mut Snapshot) {
    if before.last == LogId::ZERO && snapshot.epoch.is_initial() {
        snapshot.epoch = before.epoch;
    }
}

#[cfg(feature = "serde")]
mod encoding {
    use alloc::vec::Vec;

    use quorate_machine::NodeId;
    use quorate_quorum::{QuorumError, Voters};
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

    use crate::{
        log::members::Members,
        shared::identity::{Peer, WalId},
    };

    #[derive(Serialize, Deserialize)]
    #[serde(rename = "Voters", deny_unknown_fields)]
    struct Encoded {
        incoming: Vec<NodeId>,
        #[serde(default)]
        outgoing: Vec<NodeId>,
    }

    impl Serialize for Members {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            if !self.has_wal_ids() {
                return self.voters().serialize(serializer);
            }
            let outgoing = self.peers().flat_map(|peer| [peer.node, NodeId(peer.wal.0)]).collect();
            Encoded { incoming: Vec::new(), outgoing }.serialize(serializer)
        }
    }

    impl<'de> Deserialize<'de> for Members {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            decode(Encoded::deserialize(deserializer)?).map_err(D::Error::custom)
        }
    }

    fn decode(Encoded { incoming, outgoing }: Encoded) -> Result<Members, QuorumError> {
        if incoming.is_empty()
            && let (pairs, []) = outgoing.as_chunks()
        {
            return Members::new(pairs.iter().map(|&[node, wal]| Peer { node, wal: WalId(wal.0) }));
        }

        let voters = if outgoing.is_empty() {
            Voters::majority(incoming)?
        } else {
            Voters::joint(outgoing, incoming)?
        };
        Ok(Members::without_wal_ids(voters))
    }
}
