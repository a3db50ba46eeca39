//! The ids of the peers' data directories, which are stored in the file `PEERS`.
//!
//! A member that returns with an empty directory has forgotten its votes and the records that it has
//! acknowledged. Together with a lagging node, it could elect a leader that lacks acknowledged writes. So the
//! other members reject it, unless its write-ahead log [has an id](crate::Wal). Such a directory is never stored here.
//!
//! Two restores from one backup have the same cluster id, so only these ids distinguish their nodes. Restored
//! nodes therefore share the ids of all initial members. Otherwise a node that has contacted neither cluster
//! could become a member of both.
//!
//! They also share the ids that they have rejected. Otherwise a member that lost its directory and was
//! restored again could form a majority with one that was down, and has therefore never met the lost
//! directory.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    sync::{Mutex, MutexGuard, PoisonError},
};

use quorate_journal::FolderId;
use quorate_machine::NodeId;

use crate::{
    FolderError,
    directory_checks::{Files, Settings},
    transport::Notice,
};

pub(crate) const PEERS: &str = "PEERS";

/// The ids of some nodes' data directories.
pub(crate) type FolderIds = BTreeMap<NodeId, FolderId>;

/// The result of checking the directory ids that a peer reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Accepted,
    Rejected,
}

/// The id of this node's directory, and those of the peers that it has been in contact with.
pub(crate) struct PeerFolders {
    node: NodeId,
    own: FolderId,
    files: Files,
    known: Mutex<FolderIds>,
    /// The initial members. A restored cluster shares their ids.
    shared: BTreeSet<NodeId>,
    /// The latest directory of each peer that turned out to belong to another restore. Not stored: such a
    /// peer keeps connecting while it runs.
    rejected: Mutex<FolderIds>,
}

impl PeerFolders {
    pub(crate) fn open(files: Files, settings: &Settings) -> Result<Self, FolderError> {
        let text = files.read(PEERS)?.unwrap_or_default();
        let known = parse(&text).ok_or_else(|| FolderError::Damaged { path: files.path(PEERS) })?;
        Ok(Self {
            node: settings.node,
            own: settings.folder,
            files,
            known: Mutex::new(known),
            shared: settings.founders.clone(),
            rejected: Mutex::default(),
        })
    }

    pub(crate) const fn own(&self) -> FolderId {
        self.own
    }

    pub(crate) fn of(&self, peer: NodeId) -> Option<FolderId> {
        lock(&self.known).get(&peer).copied()
    }

    /// The known ids that a restored node shares with its peers.
    pub(crate) fn shared(&self) -> FolderIds {
        self.of_all(&self.shared)
    }

    /// The known ids of these nodes.
    pub(crate) fn of_all<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeId>) -> FolderIds {
        let with_id = |node: &NodeId| self.of(*node).map(|id| (*node, id));
        nodes.into_iter().filter_map(with_id).collect()
    }

    /// The number of peers whose directories this node knows.
    pub(crate) fn len(&self) -> usize {
        lock(&self.known).len()
    }

    /// Whether this node knows no peer's directory.
    pub(crate) fn is_empty(&self) -> bool {
        lock(&self.known).is_empty()
    }

    /// The directories that this node knows to belong to another restore.
    pub(crate) fn rejected(&self) -> FolderIds {
        lock(&self.rejected).clone()
    }

    /// Whether the sender of `notice` knows a member that is not `exempt` by another directory than this node does.
    pub(crate) fn contradicts(&self, notice: &Notice, exempt: &BTreeSet<NodeId>) -> bool {
        let mut compared = notice.status.directories.iter().filter(|(node, _)| !exempt.contains(node));
        compared.any(|(node, id)| self.of(*node).is_some_and(|known| known != *id))
    }

    /// Accepts a peer's directory id if it matches the stored one. The id of a new peer is stored first,
    /// which blocks, but only once for each peer.
    pub(crate) fn on_report(&self, peer: NodeId, found: FolderId) -> io::Result<Verdict> {
        let mut known = lock(&self.known);
        match known.get(&peer) {
            Some(stored) if *stored == found => Ok(Verdict::Accepted),
            Some(_) => Ok(Verdict::Rejected),
            None => {
                let mut extended = known.clone();
                extended.insert(peer, found);
                self.store(&extended)?;
                *known = extended;
                Ok(Verdict::Accepted)
            }
        }
    }

    /// Stores the id of a directory that has replaced a lost one. This blocks if the id is new.
    pub(crate) fn replace(&self, peer: NodeId, found: FolderId) -> io::Result<()> {
        let mut known = lock(&self.known);
        let mut changed = known.clone();
        if changed.insert(peer, found) != Some(found) {
            self.store(&changed)?;
            *known = changed;
        }
        Ok(())
    }

    /// Accepts a peer if it is of the same restore as this node: it knows no node, this one included, by
    /// another directory, and neither of the two has accepted a directory that the other has rejected. If so,
    /// its ids are stored, so the verdict on a node of another restore is final.
    ///
    /// Peers may know the `exempt` nodes by different directories.
    pub(crate) fn on_restored_report(
        &self,
        peer: NodeId,
        notice: &Notice,
        exempt: &BTreeSet<NodeId>,
    ) -> io::Result<Verdict> {
        let mut known = lock(&self.known);
        let mut merged = known.clone();
        let agrees = self.merge_claims(&mut merged, peer, notice, exempt);

        let mut rejected = lock(&self.rejected);
        let is_disputed = contains_any(&merged, &rejected) || contains_any(&merged, &notice.rejected);
        if !agrees || is_disputed {
            // Rejecting a directory that was accepted before would turn this node against all its peers.
            let was_accepted = known.get(&peer) == Some(&notice.folder);
            if !was_accepted && !notice.wal.has_id() {
                rejected.insert(peer, notice.folder);
            }
            return Ok(Verdict::Rejected);
        }

        if merged != *known {
            self.store(&merged)?;
            *known = merged;
        }
        Ok(Verdict::Accepted)
    }

    /// Adds the ids in a peer's notice to `merged`. Returns `false` at the first one that conflicts.
    fn merge_claims(
        &self,
        merged: &mut FolderIds,
        peer: NodeId,
        notice: &Notice,
        exempt: &BTreeSet<NodeId>,
    ) -> bool {
        for (node, id) in &notice.shared {
            let is_compared = self.shared.contains(node) && !exempt.contains(node);
            if is_compared && !self.merge_claim(merged, *node, *id) {
                return false;
            }
        }
        if !exempt.contains(&peer) && !self.merge_claim(merged, peer, notice.folder) {
            return false;
        }

        // The directory by which the peer knows this node.
        exempt.contains(&self.node) || notice.known.is_none_or(|id| id == self.own)
    }

    /// Adds the id of another node to `merged`. Returns `false` if the node is known by a different one.
    fn merge_claim(&self, merged: &mut FolderIds, node: NodeId, id: FolderId) -> bool {
        if node == self.node {
            return id == self.own;
        }
        let expected = *merged.entry(node).or_insert(id);
        id == expected
    }

    fn store(&self, ids: &FolderIds) -> io::Result<()> {
        let lines: Vec<String> = ids.iter().map(|(peer, id)| format!("{} {id}\n", peer.0)).collect();
        self.files.write(PEERS, &lines.concat())
    }
}

/// Locks a mutex, even if it is poisoned.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether `ids` has the same directory as `others` for any node.
fn contains_any(ids: &FolderIds, others: &FolderIds) -> bool {
    others.iter().any(|(node, id)| ids.get(node) == Some(id))
}

fn parse(text: &str) -> Option<FolderIds> {
    let mut ids = FolderIds::new();
    for line in text.lines() {
        let (peer, id) = line.split_once(' ')?;
        let peer = NodeId(peer.parse().ok()?);
        ids.insert(peer, FolderId::parse(id)?);
    }
    Some(ids)
}

impl fmt::Debug for PeerFolders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerFolders").field("own", &self.own).finish_non_exhaustive()
    }
}
