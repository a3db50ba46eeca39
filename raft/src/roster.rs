//! Which members are in force on this node: those of the last entry about members in its log, committed or not (Raft
//! §6; thesis §4.1).

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_quorum::Voters;

use crate::{
    entry::{Entries, Entry},
    id::Index,
    members::Members,
    notice::Follows,
    snapshot::Snapshot,
};

/// The members in force, and those that may come back.
#[derive(Clone, Debug)]
pub(crate) struct Roster {
    /// Whether this node takes part in membership changes: it was made for that, or its log has one.
    pub(crate) is_open: bool,
    /// Whether no node runs a version that does not know changes.
    pub(crate) all_follow_changes: bool,
    current: Members,
    /// The members before these, oldest first: a conflicting entry may remove the latest change, and a snapshot needs the
    /// members as of its last entry.
    earlier: Vec<Members>,
    /// The voters by slot, then the joining members and the learners. A leader keeps its progress with each in this order.
    receivers: Vec<NodeId>,
}

impl Roster {
    /// The slot of a node that is no member.
    pub(crate) const NOBODY: usize = usize::MAX;

    /// The initial members, until the log has others.
    fn fixed(voters: Voters) -> Self {
        let receivers = voters.ids().to_vec();
        Self {
            is_open: false,
            all_follow_changes: false,
            current: Members::founding(voters),
            earlier: Vec::new(),
            receivers,
        }
    }

    /// The members according to the snapshot and the log, which begins after `base`.
    pub(crate) fn recovered(
        founding: Voters,
        is_open: bool,
        snapshot: Option<&Snapshot>,
        base: Index,
        log: &VecDeque<Entry>,
    ) -> Self {
        let mut roster = Self { is_open, ..Self::fixed(founding) };
        // A snapshot that was rebuilt from `Snapshot::parts` has no members. Then the entries that it covers count, too.
        let mut covered = Index::ZERO;
        if let Some((snapshot, members)) = snapshot.zip(snapshot.and_then(Snapshot::members)) {
            covered = snapshot.last.index;
            roster.adopt(members);
        }
        let later = (0..).zip(log).map(|(nth, entry)| (base.plus(nth).next(), entry));
        for (index, entry) in later.filter(|(index, _)| *index > covered) {
            if let Some(members) = entry.payload.members(index) {
                roster.adopt(members);
            }
        }
        roster
    }

    /// Gives the initial members their addresses, which then reach the log with them.
    pub(crate) fn set_initial_addresses(&mut self, addresses: &BTreeMap<NodeId, Bytes>) {
        self.earlier.first_mut().unwrap_or(&mut self.current).set_initial_addresses(addresses);
    }

    /// The members in force, then those before them that the log still has.
    pub(crate) fn newest_first(&self) -> impl Iterator<Item = &Members> {
        core::iter::once(&self.current).chain(self.earlier.iter().rev())
    }

    pub(crate) const fn members(&self) -> &Members {
        &self.current
    }

    pub(crate) const fn voters(&self) -> &Voters {
        self.current.voters()
    }

    /// Everybody whom a leader sends the log, by slot.
    pub(crate) fn receivers(&self) -> &[NodeId] {
        &self.receivers
    }

    pub(crate) fn slot_of(&self, node: NodeId) -> usize {
        self.receivers.iter().position(|id| *id == node).unwrap_or(Self::NOBODY)
    }

    /// Whether this voter was found to follow such entries when the current members, or those before them, were accepted. A
    /// leader checks that for all voters that stay.
    pub(crate) fn was_found_to_follow(&self, node: NodeId, needed: Follows) -> bool {
        let stays = |members: &Members| members.voters().contains(node) && members.target().contains(&node);
        let mut accepted = self.earlier.iter().chain([&self.current]).filter(|it| it.at() > Index::ZERO);
        accepted.any(|members| members.needs() >= needed && stays(members))
    }

    /// Whether the entry with the current members may still be replaced, or a change is in progress.
    pub(crate) fn is_unsettled(&self, committed: Index) -> bool {
        self.is_open && (self.current.at() > committed || self.current.are_changing())
    }

    /// What the node at this slot must follow to be sent the log, which may have entries about members that are not settled. New members and learners can
    /// be of any version.
    pub(crate) fn needs(&self, slot: usize, committed: Index) -> Follows {
        let is_new = slot >= self.voters().len();
        if is_new || self.is_unsettled(committed) { self.current.needs() } else { Follows::Nothing }
    }

    /// Whether `node` may ask for votes. One that was removed may do so until that is committed: perhaps no other node has
    /// the entry that removes it, and without this node's log nobody could be elected (thesis §4.2.2).
    pub(crate) fn may_campaign(&self, node: NodeId, committed: Index) -> bool {
        let voted = || self.earlier.last().is_some_and(|members| members.voters().contains(node));
        self.voters().contains(node) || (self.current.at() > committed && voted())
    }

    /// These members are in force from now on, however the node was made: its own list would count other quorums than the
    /// rest of the cluster does.
    pub(crate) fn adopt(&mut self, members: Members) {
        self.is_open = true;
        let before = core::mem::replace(&mut self.current, members);
        self.earlier.push(before);
        self.list_receivers();
    }

    /// Adopts the members in entries that were appended from `first` on. Returns whether there were any.
    #[cold]
    pub(crate) fn read(&mut self, first: Index, entries: &Entries) -> bool {
        let before = self.current.at();
        for (nth, entry) in (0..).zip(entries.iter()) {
            if let Some(members) = entry.payload.members(first.plus(nth)) {
                self.adopt(members);
            }
        }
        self.current.at() != before
    }

    /// The log was truncated from `first` on: brings back the members before. Returns whether they are others.
    pub(crate) fn truncate(&mut self, first: Index) -> bool {
        let before = self.current.at();
        while self.current.at() >= first {
            let Some(members) = self.earlier.pop() else { break };
            self.current = members;
        }
        self.list_receivers();
        self.current.at() != before
    }

    /// The members as of an entry, for the snapshot that ends there. `None` if they were the founding ones.
    pub(crate) fn as_of(&self, upto: Index) -> Option<&Members> {
        self.newest_first().find(|members| members.at() <= upto).filter(|members| members.at() > Index::ZERO)
    }

    /// The log was compacted up to `upto`, so members before those as of then will not come back.
    pub(crate) fn compact(&mut self, upto: Index) {
        if self.current.at() <= upto {
            return self.earlier.clear();
        }
        let needed = self.earlier.iter().rposition(|members| members.at() <= upto);
        self.earlier.drain(..needed.unwrap_or_default());
    }

    /// A leader's snapshot has replaced the log.
    pub(crate) fn install(&mut self, snapshot: &Snapshot) {
        self.truncate(Index::ZERO.next());
        if let Some(members) = snapshot.members() {
            self.adopt(members);
        }
        self.compact(snapshot.last.index);
    }

    fn list_receivers(&mut self) {
        self.receivers = self.current.voters().ids().to_vec();
        self.receivers.extend(self.current.joining());
        let voters = self.current.voters();
        self.receivers.extend(self.current.learners().iter().filter(|id| !voters.contains(**id)));
    }
}
