//! The cluster id, which is stored in the file `CLUSTER`. The name alone is not enough: two clusters get the
//! same name if an operator bootstraps new nodes with a longer list instead of having them join. Messages
//! between the two would destroy the data of one of them.
//!
//! A directory whose write-ahead log (WAL) [has an id](crate::Wal) needs this only if it joins a cluster of WALs without ids. It
//! adopts the id of the first such cluster that it meets, in the file `JOINED`.

use std::{
    collections::BTreeSet,
    hash::Hasher as _,
    io,
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
};

use quorate_journal::FolderId;
use quorate_machine::NodeId;
use siphasher::sip::SipHasher24;
use tokio::sync::watch;

use crate::{
    Folder, FolderError,
    directory_checks::{Files, Settings},
    peer_folders::PEERS,
};

const CLUSTER: &str = "CLUSTER";
const JOINED: &str = "JOINED";
/// The content of [`JOINED`] without an id.
const NONE: &str = "none";

/// A number that nodes of one cluster share.
pub(crate) type ClusterId = FolderId;

/// The cluster that this node belongs to.
#[derive(Debug)]
pub(crate) struct Cluster {
    files: Files,
    /// `None` for a node that adopts the id and has not contacted a member yet, and for a directory of the first
    /// releases, which stored no cluster id.
    id: Mutex<Option<ClusterId>>,
    /// The file in which this node stores the first id that a member reports, if it adopts one.
    adopts_in: Option<&'static str>,
    /// Whether this node is an initial member of a cluster that began [from data](begin_from).
    is_restored: bool,
    /// The id of a cluster with the same initial members that began without data.
    plain_id: ClusterId,
    /// Peers that belong to another cluster.
    foreign: watch::Sender<BTreeSet<NodeId>>,
}

impl Cluster {
    /// At the first start of an initial member, stores the id that all of them compute from their list.
    pub(crate) fn create(
        folder: &Folder,
        node: NodeId,
        founders: &BTreeSet<NodeId>,
    ) -> Result<(), FolderError> {
        if folder.incarnation() > 1 || !founders.contains(&node) || folder.read_text(CLUSTER)?.is_some() {
            return Ok(());
        }

        let unwritable = |source| FolderError::Unwritable { path: folder.path().join(CLUSTER), source };
        begin_from(folder, founders, []).map_err(unwritable)?;
        Ok(())
    }

    pub(crate) fn open(files: Files, settings: &Settings) -> Result<Self, FolderError> {
        let is_joining = !settings.founders.contains(&settings.node);
        let plain_id = derive_id(&settings.founders, []);
        let mut id = read_id(&files, CLUSTER)?;
        // With an id of its WAL, a node may list other members than at its first start.
        let first_list = Folder::founders(&files.path(""))?.unwrap_or_else(|| settings.founders.clone());
        let is_restored =
            first_list.contains(&settings.node) && id.is_some_and(|id| id != derive_id(&first_list, []));
        let mut adopts_in = is_joining.then_some(CLUSTER);

        if settings.wal.has_id() {
            if files.read(JOINED)?.is_none() {
                let unwritable = |source| FolderError::Unwritable { path: files.path(JOINED), source };
                files.write(JOINED, &format!("{NONE}\n")).map_err(unwritable)?;
            }
            id = read_id(&files, JOINED)?;
            adopts_in = Some(JOINED);
        }
        Ok(Self {
            files,
            id: Mutex::new(id),
            adopts_in,
            is_restored,
            plain_id,
            foreign: watch::Sender::default(),
        })
    }

    pub(crate) const fn is_restored(&self) -> bool {
        self.is_restored
    }

    /// Whether this node shares and compares the directories of the initial members. One whose WAL has an id may have
    /// taken the place of a restored one.
    pub(crate) fn compares_restores(&self) -> bool {
        if self.adopts_in == Some(JOINED) {
            return self.id().is_some_and(|id| id != self.plain_id);
        }
        self.is_restored
    }

    pub(crate) fn id(&self) -> Option<ClusterId> {
        *self.lock_id()
    }

    /// Whether a peer that reports this id may be in the same cluster. A joining node adopts the id, which
    /// blocks once.
    pub(crate) fn on_report(&self, peer: NodeId, peer_id: Option<ClusterId>) -> io::Result<bool> {
        let mut id = self.lock_id();
        if let (Some(file), None, Some(peer_id)) = (self.adopts_in, *id, peer_id) {
            self.files.write(file, &text_of(peer_id))?;
            *id = Some(peer_id);
        }

        let is_foreign = match (*id, peer_id) {
            (Some(own), Some(peer_id)) => peer_id != own,
            _ => false,
        };
        if is_foreign {
            self.reject(peer);
        } else {
            self.accept(peer);
        }
        Ok(!is_foreign)
    }

    /// Records that a peer belongs to another cluster.
    pub(crate) fn reject(&self, peer: NodeId) {
        self.foreign.send_if_modified(|foreign| foreign.insert(peer));
    }

    /// Forgets that a peer belongs to another cluster. After it has disconnected, it may come back with another directory.
    pub(crate) fn accept(&self, peer: NodeId) {
        self.foreign.send_if_modified(|foreign| foreign.remove(&peer));
    }

    /// The connected peers that belong to another cluster.
    pub(crate) fn strangers(&self) -> Vec<NodeId> {
        self.foreign.borrow().iter().copied().collect()
    }

    /// Waits until one of these nodes turns out to belong to another cluster.
    pub(crate) async fn stranger_among(&self, nodes: &BTreeSet<NodeId>) -> NodeId {
        let mut foreign = self.foreign.subscribe();
        let found = foreign.wait_for(|foreign| !foreign.is_disjoint(nodes)).await;
        let first = found.ok().and_then(|found| found.intersection(nodes).next().copied());
        first.unwrap_or_else(|| unreachable!("`self` keeps the sender"))
    }

    fn lock_id(&self) -> MutexGuard<'_, Option<ClusterId>> {
        self.id.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Records that the cluster of a new directory is bootstrapped from existing data, such as a backup. Returns a hash of
/// the initial members and that data.
///
/// If the write-ahead log has no id, nodes with another hash reject this one.
/// Two such clusters that start from the same data distinguish their nodes by directory ids, and reject each
/// other's messages. Such a node does not stop with [`RunError::OtherFolder`](crate::RunError::OtherFolder),
/// since the peer that knows it by another directory may be left over from an earlier restore.
///
/// # Errors
/// If this cannot be written, or the directory has other initial members.
pub fn begin_from<'a>(
    folder: &Folder,
    founders: &BTreeSet<NodeId>,
    data: impl IntoIterator<Item = &'a [u8]>,
) -> io::Result<u64> {
    folder.store_founders(founders).map_err(io::Error::other)?;

    let id = derive_id(founders, data);
    folder.write_text(CLUSTER, &text_of(id))?;
    Ok(u64::from_le_bytes(id.to_bytes()))
}

/// Whether the list of initial members (`MEMBERS`) was deleted from the data directory of a cluster's node. A crash cannot
/// cause this, since the list is written before these files. A directory of the first release has none of them, and neither
/// has one that was opened only with [`Folder::open`].
pub(crate) fn lacks_founders(data: &Path) -> Result<bool, FolderError> {
    let is_in_cluster = [CLUSTER, JOINED, PEERS].iter().any(|name| data.join(name).exists());
    Ok(is_in_cluster && Folder::founders(data)?.is_none())
}

/// The initial members with which a node must start from this data directory, whichever it lists. `None` if the directory
/// is new, or its write-ahead log has an id: the state machine has then recorded them. For `quorate-service` and
/// `quorate-kv`; not part of the public API.
///
/// # Errors
/// If the directory cannot be read.
pub fn fixed_founders(data: &Path) -> Result<Option<BTreeSet<NodeId>>, FolderError> {
    if has_wal_id(data) { Ok(None) } else { Folder::founders(data) }
}

/// Whether a host has found an id in the write-ahead log of this data directory.
pub(crate) fn has_wal_id(data: &Path) -> bool {
    data.join(JOINED).exists()
}

fn read_id(files: &Files, name: &str) -> Result<Option<ClusterId>, FolderError> {
    let Some(text) = files.read(name)? else { return Ok(None) };
    if name == JOINED && text.trim() == NONE {
        return Ok(None);
    }
    ClusterId::parse(text.trim()).map(Some).ok_or_else(|| FolderError::Damaged { path: files.path(name) })
}

fn derive_id<'a>(founders: &BTreeSet<NodeId>, data: impl IntoIterator<Item = &'a [u8]>) -> ClusterId {
    let mut hasher = SipHasher24::new_with_key(b"quorate cluster\0");
    for node in founders {
        hasher.write(&node.0.to_le_bytes());
    }
    for bytes in data {
        hasher.write(bytes);
    }
    let hash = hasher.finish();
    ClusterId::from_bytes(hash.max(1).to_le_bytes()).unwrap_or_else(|| unreachable!("it is at least 1"))
}

fn text_of(id: ClusterId) -> String {
    format!("{id}\n")
}
