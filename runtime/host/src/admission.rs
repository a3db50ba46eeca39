//! Decides from the notices of the peers whether this node and each peer may take part in the cluster with their
//! data directories. It uses no sockets, and files only through an [`Environment`], so it can be simulated.
//!
//! For the tests of this crate; not part of the public API.

mod environment;
mod trust;

use std::{
    collections::BTreeSet,
    io,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use quorate_machine::NodeId;

pub(crate) use self::environment::System;
pub use self::{environment::Environment, trust::Trust};
use crate::{
    FolderError,
    cluster::Cluster,
    peer_folders::{FolderIds, PeerFolders, Verdict},
    rejoin::{Age, Relation},
    transport::{Members, SourceList},
};
pub use crate::{rejoin::Rejoin, transport::notice::Notice};
pub use quorate_journal::FolderId;

/// A node at its start.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The node's id.
    pub node: NodeId,
    /// The id of its data directory.
    pub folder: FolderId,
    /// How many times that directory has been opened, including this time.
    pub starts: u64,
    /// The initial members, as this node lists them.
    pub founders: BTreeSet<NodeId>,
    /// Whether the node rejoins if its directory is empty.
    pub rejoin: bool,
    /// Whether the node never starts a new cluster.
    pub no_bootstrap: bool,
}

/// What a node knows about its cluster and about the data directories of its members.
#[derive(Debug)]
pub struct Admission {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) folders: Arc<PeerFolders>,
    /// The part that concerns lost directories.
    pub rejoin: Arc<Rejoin>,
    /// Held while a notice is checked and stored, so that a new node cannot meet two clusters first.
    checking: Mutex<()>,
}

impl Admission {
    /// Reads what earlier runs have stored.
    ///
    /// # Errors
    /// If a file is corrupt, or cannot be read or written.
    pub fn open(environment: Arc<dyn Environment>, settings: &Settings) -> Result<Self, FolderError> {
        let cluster = Arc::new(Cluster::open(Arc::clone(&environment), settings)?);
        let folders = Arc::new(PeerFolders::open(Arc::clone(&environment), settings)?);
        let rejoin = Rejoin::open(environment, settings, Arc::clone(&cluster), Arc::clone(&folders))?;
        Ok(Self { cluster, folders, rejoin: Arc::new(rejoin), checking: Mutex::new(()) })
    }

    /// The notice for a peer, without a clock, a protocol and a version. `members` are the other nodes that this
    /// one knows.
    pub fn notice_to(&self, peer: NodeId, members: Members) -> Notice {
        // First, because a decision changes the other fields before it changes this one.
        let status = self.rejoin.status(peer, &members);
        Notice {
            folder: self.folders.own(),
            known: self.folders.of(peer),
            clock: Duration::ZERO,
            members,
            cluster: if status.is_undecided { None } else { self.cluster.id() },
            shared: self.shared_folders(),
            rejected: self.folders.rejected(),
            protocol: Vec::new(),
            version: 0,
            status,
            sources: SourceList::new(),
        }
    }

    /// The directory ids that a restored node shares. A notice must announce a change before the next message.
    pub fn shared_folders(&self) -> FolderIds {
        if self.cluster.is_restored() { self.folders.shared() } else { FolderIds::new() }
    }

    /// Returns the trust in a peer after its notice. This blocks if the notice has something to store.
    ///
    /// # Errors
    /// If that cannot be stored.
    pub fn on_notice(&self, peer: NodeId, notice: &Notice) -> io::Result<Trust> {
        let _checking = self.checking.lock().unwrap_or_else(PoisonError::into_inner);
        self.rejoin.on_notice(peer, notice)?;
        if self.rejoin.is_undecided() || notice.status.is_undecided {
            return Ok(Trust::Deferred);
        }

        let relation = self.rejoin.relation(peer, notice);
        if relation == Relation::Unknown {
            return Ok(Trust::Unrelated);
        }
        if self.is_of_other_restore(peer, notice, relation)? {
            return Ok(Trust::OtherRestore);
        }

        let is_same_cluster = self.cluster.on_report(peer, notice.cluster)?;
        if !is_same_cluster {
            return Ok(Trust::OtherCluster);
        }
        self.compare_directories(peer, notice)
    }

    /// Ends the trust in a directory that another peer has reported as replaced. Its next notice says why.
    pub fn recheck(&self, peer: NodeId, trust: Trust) -> Trust {
        let Trust::Accepted { stamp } = trust else { return trust };
        if self.rejoin.is_latest(peer, stamp) { trust } else { Trust::Deferred }
    }

    /// Forgets what a peer has reported on its connection.
    pub fn on_disconnect(&self, peer: NodeId) {
        self.cluster.on_disconnect(peer);
        self.rejoin.on_disconnect(peer);
    }

    fn is_of_other_restore(&self, peer: NodeId, notice: &Notice, relation: Relation) -> io::Result<bool> {
        let Self { cluster, folders, rejoin, .. } = self;
        if !cluster.is_restored() || notice.cluster != cluster.id() {
            return Ok(false);
        }

        let stamped = if relation == Relation::Related { rejoin.stamped(notice) } else { BTreeSet::new() };
        let verdict = folders.on_restored_report(peer, notice, &stamped)?;
        Ok(verdict == Verdict::Rejected)
    }

    /// Compares both directories with the known ones: by stamp if a node has rejoined, and otherwise by id.
    fn compare_directories(&self, peer: NodeId, notice: &Notice) -> io::Result<Trust> {
        let Self { folders, rejoin, .. } = self;
        // This includes each conflicting peer, so only the stamps of related ones are merged.
        let is_known_by_other = notice.known.is_some_and(|known| known != folders.own());
        if is_known_by_other && rejoin.own_stamp().is_none() {
            let is_leftover = rejoin.is_leftover(peer, notice);
            return Ok(if is_leftover { Trust::OtherBootstrap } else { Trust::OwnIsOutdated });
        }

        match rejoin.merge(peer, &notice.status)? {
            Age::OwnIsOutdated => return Ok(Trust::OwnIsOutdated),
            Age::PeerIsOutdated => return Ok(Trust::PeerIsOutdated),
            Age::Current => {}
        }

        let stamp = notice.status.stamp;
        if stamp.is_some() {
            folders.replace(peer, notice.folder)?;
            return Ok(Trust::Accepted { stamp });
        }
        match folders.on_report(peer, notice.folder)? {
            Verdict::Accepted => Ok(Trust::Accepted { stamp }),
            Verdict::Rejected => Ok(Trust::PeerIsOutdated),
        }
    }
}
