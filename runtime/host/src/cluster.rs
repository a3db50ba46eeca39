//! The cluster id, which is stored in the file `CLUSTER`. The name alone is not enough: two clusters get the
//! same name if an operator bootstraps new nodes with a longer list instead of having them join. Messages
//! between the two would destroy the data of one of them.

use std::{
    collections::BTreeSet,
    hash::Hasher as _,
    io,
    path::Path,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use quorate_journal::FolderId;
use quorate_machine::NodeId;
use siphasher::sip::SipHasher24;
use tokio::sync::watch;

use crate::{
    Folder, FolderError,
    admission::{Environment, Settings},
};

const CLUSTER: &str = "CLUSTER";
/// The file with the directory's own id.
const ID: &str = "ID";

/// A number that nodes of one cluster share.
pub(crate) type ClusterId = FolderId;

/// The cluster that this node belongs to.
#[derive(Debug)]
pub(crate) struct Cluster {
    environment: Arc<dyn Environment>,
    /// `None` for a joining node that has not contacted a member yet, and for a directory of the first
    /// releases, which stored no cluster id.
    id: Mutex<Option<ClusterId>>,
    /// Whether this node adopts the first id that a member reports.
    is_joining: bool,
    /// Whether this node is an initial member of a cluster that began [from data](begin_from).
    is_restored: AtomicBool,
    /// The id of a cluster with the same initial members that began without data.
    plain_id: ClusterId,
    /// Peers that belong to another cluster.
    foreign: watch::Sender<BTreeSet<NodeId>>,
}

impl Cluster {
    /// The initial members of a cluster compute the same id from their list.
    pub(crate) fn open(environment: Arc<dyn Environment>, settings: &Settings) -> Result<Self, FolderError> {
        let Settings { node, founders, starts, .. } = settings;
        let is_joining = !founders.contains(node);
        let id = match environment.read(CLUSTER)? {
            Some(text) => {
                let damaged = || FolderError::Damaged { path: environment.path(CLUSTER) };
                Some(ClusterId::parse(text.trim()).ok_or_else(damaged)?)
            }
            None if *starts == 1 && !is_joining => {
                let id = derive_id(founders, []);
                let unwritable = |source| FolderError::Unwritable { path: environment.path(CLUSTER), source };
                environment.write(CLUSTER, &text_of(id)).map_err(unwritable)?;
                Some(id)
            }
            None => None,
        };

        let plain_id = derive_id(founders, []);
        let is_restored = !is_joining && id.is_some_and(|id| id != plain_id);
        Ok(Self {
            environment,
            id: Mutex::new(id),
            is_joining,
            is_restored: AtomicBool::new(is_restored),
            plain_id,
            foreign: watch::Sender::default(),
        })
    }

    pub(crate) fn is_restored(&self) -> bool {
        self.is_restored.load(Ordering::SeqCst)
    }

    /// Gives a node with an empty directory the id of its cluster. This blocks if the id changes.
    pub(crate) fn adopt(&self, adopted: ClusterId) -> io::Result<()> {
        let mut id = self.lock_id();
        if *id == Some(adopted) {
            return Ok(());
        }

        self.environment.write(CLUSTER, &text_of(adopted))?;
        *id = Some(adopted);
        self.is_restored.store(!self.is_joining && adopted != self.plain_id, Ordering::SeqCst);
        Ok(())
    }

    pub(crate) fn id(&self) -> Option<ClusterId> {
        *self.lock_id()
    }

    /// Whether a peer that reports this id may be in the same cluster. A joining node adopts the id, which
    /// blocks once.
    pub(crate) fn on_report(&self, peer: NodeId, peer_id: Option<ClusterId>) -> io::Result<bool> {
        let mut id = self.lock_id();
        if self.is_joining && id.is_none() {
            if let Some(peer_id) = peer_id {
                self.environment.write(CLUSTER, &text_of(peer_id))?;
                *id = Some(peer_id);
            }
        }

        let is_foreign = match (*id, peer_id) {
            (Some(own), Some(peer_id)) => peer_id != own,
            _ => false,
        };
        if is_foreign {
            self.reject(peer);
        } else {
            self.foreign.send_if_modified(|foreign| foreign.remove(&peer));
        }
        Ok(!is_foreign)
    }

    /// Records that a peer belongs to another cluster.
    pub(crate) fn reject(&self, peer: NodeId) {
        self.foreign.send_if_modified(|foreign| foreign.insert(peer));
    }

    /// A peer has disconnected. It may come back with another directory.
    pub(crate) fn on_disconnect(&self, peer: NodeId) {
        self.foreign.send_if_modified(|foreign| foreign.remove(&peer));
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

/// Records that the cluster of a new directory is bootstrapped from existing data, such as a backup. Nodes
/// that are bootstrapped from other data reject this one.
///
/// Two clusters that start from the same data distinguish their nodes by directory ids, and reject each
/// other's messages. Such a node does not stop with [`RunError::OtherFolder`](crate::RunError::OtherFolder),
/// since the peer that knows it by another directory may be left over from an earlier restore.
///
/// # Errors
/// If this cannot be written.
pub fn begin_from<'a>(
    folder: &Folder,
    founders: &BTreeSet<NodeId>,
    data: impl IntoIterator<Item = &'a [u8]>,
) -> io::Result<()> {
    folder.write_text(CLUSTER, &text_of(derive_id(founders, data)))
}

/// Whether the list of initial members (`MEMBERS`) is missing from a data directory that has been used. A
/// crash cannot cause this, since the list is written before the directory's id. A directory of the first
/// release has neither file, so it does not count.
///
/// # Errors
/// If the directory cannot be read.
pub fn lacks_founders(data: &Path) -> Result<bool, FolderError> {
    Ok(data.join(ID).exists() && Folder::founders(data)?.is_none())
}

pub(crate) fn derive_id<'a>(
    founders: &BTreeSet<NodeId>,
    data: impl IntoIterator<Item = &'a [u8]>,
) -> ClusterId {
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
