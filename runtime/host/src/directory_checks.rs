//! Decides from the notices of the peers whether this node and each peer may take part in the cluster with their
//! data directories. `docs/design/lost-data-directories.md` explains the rules.
//!
//! A state machine rejects a lost directory by itself if its write-ahead log (WAL) [has an id](Wal), and also another
//! cluster if its own has one. The host checks only the rest.

mod files;
mod leftover;
pub(crate) mod marks;
mod trust;
mod wal;

use std::{
    collections::BTreeSet,
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_journal::FolderId;
use quorate_machine::NodeId;
use tokio::sync::watch;

use self::leftover::History;
pub use self::wal::Wal;
pub(crate) use self::{files::Files, marks::Marks, trust::Trust};
use crate::{
    FolderError,
    cluster::Cluster,
    peer_folders::{FolderIds, PeerFolders, Verdict},
    stored::Stamps,
    transport::{Members, Notice, SourceList, Status},
};

/// A node at its start.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) node: NodeId,
    /// The id of its data directory.
    pub(crate) folder: FolderId,
    /// The initial members, as this node lists them.
    pub(crate) founders: BTreeSet<NodeId>,
    pub(crate) wal: Wal,
}

/// What a node knows about its cluster and about the data directories of its members.
#[derive(Debug)]
pub(crate) struct DirectoryChecks {
    node: NodeId,
    founders: BTreeSet<NodeId>,
    files: Files,
    pub(crate) cluster: Cluster,
    pub(crate) folders: PeerFolders,
    pub(crate) marks: Arc<Marks>,
    /// Locked while a notice is checked and stored, so that a new node cannot meet two clusters first.
    state: Mutex<State>,
    /// This node's WAL. It also counts as changed when the stamps have, because the peers then need a new notice before the
    /// next message.
    wal: watch::Sender<Wal>,
    lacks_members: AtomicBool,
}

#[derive(Debug)]
struct State {
    stamps: Stamps,
    /// The connected peers that know this node by another directory, and that it knows by another one.
    conflicting: BTreeSet<NodeId>,
}

impl DirectoryChecks {
    /// Reads what earlier runs have stored.
    pub(crate) fn open(files: Files, settings: Settings, marks: Marks) -> Result<Self, FolderError> {
        Ok(Self {
            cluster: Cluster::open(files.clone(), &settings)?,
            folders: PeerFolders::open(files.clone(), &settings)?,
            state: Mutex::new(State { stamps: Stamps::read(&files)?, conflicting: BTreeSet::new() }),
            marks: Arc::new(marks),
            wal: watch::Sender::new(settings.wal),
            lacks_members: AtomicBool::new(false),
            node: settings.node,
            founders: settings.founders,
            files,
        })
    }

    pub(crate) fn wal(&self) -> Wal {
        *self.wal.borrow()
    }

    pub(crate) fn set_wal(&self, wal: Wal) {
        self.wal.send_replace(wal);
    }

    /// See [`Application::lacks_members`](crate::Application::lacks_members).
    pub(crate) fn lacks_members(&self) -> bool {
        self.lacks_members.load(Ordering::Relaxed)
    }

    pub(crate) fn set_lacks_members(&self, lacks_members: bool) {
        self.lacks_members.store(lacks_members, Ordering::Relaxed);
    }

    /// Returns a receiver that sees a change when a peer needs a new notice before the next message.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Wal> {
        self.wal.subscribe()
    }

    /// The directory for a handshake. Only a WAL with an id names it.
    pub(crate) fn introduced_directory(&self) -> Option<FolderId> {
        self.wal().has_id().then(|| self.folders.own())
    }

    /// The incarnation for a handshake. With a stamp, it is above those of the lost directories.
    pub(crate) fn incarnation(&self, starts: u64) -> u64 {
        starts.saturating_add(self.lock().stamps.own.unwrap_or(0))
    }

    /// The notice for a peer, without a clock and a protocol. `members` are the other nodes that this one knows.
    pub(crate) fn notice_to(&self, peer: NodeId, members: Members, version: u32) -> Notice {
        let stamps = self.lock().stamps.clone();
        Notice {
            folder: self.folders.own(),
            known: self.folders.of(peer),
            clock: Duration::ZERO,
            cluster: self.cluster.id(),
            shared: self.shared_folders(),
            rejected: self.folders.rejected(),
            protocol: Vec::new(),
            version,
            status: Status { stamps, directories: self.folders.of_all(members.keys()) },
            members,
            sources: SourceList::new(),
            wal: self.wal(),
            marks: self.marks.report_to(peer),
        }
    }

    /// The directory ids that a restored node shares. A notice must announce a change before the next message.
    pub(crate) fn shared_folders(&self) -> FolderIds {
        if self.cluster.compares_restores() { self.folders.shared() } else { FolderIds::new() }
    }

    /// Returns the trust in a peer after its notice. This blocks if the notice has something to store.
    pub(crate) fn on_notice(&self, peer: NodeId, notice: &Notice) -> io::Result<Trust> {
        // Without a WAL id, nothing shows that an unlisted node is of the same cluster, so nothing is stored about it.
        if self.lacks_members() && !self.wal().has_id() {
            return Ok(Trust::Deferred);
        }

        let trust = self.compare_clusters(peer, notice)?;
        if !matches!(trust, Trust::Accepted { .. }) {
            return Ok(trust);
        }
        if let Some(distrust) = self.marks.compare(peer, notice.folder, &notice.marks) {
            return Ok(distrust);
        }

        // Starts with a wrong path must neither displace the marks of the right one, nor vouch for this node.
        if notice.wal != Wal::Waiting {
            self.marks.record(peer, notice.folder, &notice.marks);
        }
        Ok(trust)
    }

    fn compare_clusters(&self, peer: NodeId, notice: &Notice) -> io::Result<Trust> {
        match (self.wal().cluster(), notice.wal.cluster()) {
            (Some(own), Some(other)) if own != other => {
                self.cluster.reject(peer);
                Ok(Trust::OtherCluster)
            }
            (Some(0), _) | (_, Some(0)) => self.compare_histories(peer, notice),
            _ => {
                self.cluster.accept(peer);
                Ok(Trust::Accepted { stamp: None })
            }
        }
    }

    /// Ends the trust in a directory that another peer has reported as replaced. Its next notice says why.
    pub(crate) fn recheck(&self, peer: NodeId, wal: Wal, trust: Trust) -> Trust {
        let Trust::Accepted { stamp } = trust else { return trust };
        if wal.has_id() || self.lock().stamps.is_latest(peer, stamp) { trust } else { Trust::Deferred }
    }

    /// Forgets what a peer has reported on its connection.
    pub(crate) fn on_disconnect(&self, peer: NodeId) {
        self.cluster.accept(peer);
        self.lock().conflicting.remove(&peer);
    }

    /// The checks in a cluster without an id of its own, or between it and a node that waits.
    fn compare_histories(&self, peer: NodeId, notice: &Notice) -> io::Result<Trust> {
        let mut state = self.lock();
        let is_known_by_other = self.is_known_by_other(&state.stamps, notice);
        let knows_other = !notice.wal.has_id() && self.folders.of(peer).is_some_and(|id| id != notice.folder);
        if is_known_by_other && knows_other {
            state.conflicting.insert(peer);
        }

        let is_related = self.is_related(&state.stamps, peer, notice);
        if !is_related && !is_known_by_other {
            // A node that waits learns the stamps from this one.
            return Ok(if notice.wal == Wal::Waiting { Trust::Deferred } else { Trust::Unrelated });
        }
        if !self.cluster.on_report(peer, notice.cluster)? {
            return Ok(Trust::OtherCluster);
        }

        let exempt = self.exempt_nodes(&state.stamps, peer, notice, is_related);
        let is_of_same_backup = self.cluster.compares_restores() && notice.cluster == self.cluster.id();
        if is_of_same_backup && self.folders.on_restored_report(peer, notice, &exempt)? == Verdict::Rejected {
            return Ok(Trust::OtherRestore);
        }

        // No directory is stored for such a peer, so only what it knows of others shows its history. It stops no node.
        if notice.wal.has_id() && (is_known_by_other || self.folders.contradicts(notice, &exempt)) {
            return Ok(Trust::OtherBootstrap);
        }
        if is_known_by_other {
            let Self { node, founders, folders, .. } = self;
            let history = History { node: *node, founders, folders, conflicts: state.conflicting.len() };
            return Ok(if history.excludes(peer, notice) {
                Trust::OtherBootstrap
            } else {
                Trust::OwnIsOutdated
            });
        }
        self.compare_directories(&mut state.stamps, peer, notice)
    }

    /// Whether the peer knows this node by another directory, and neither a stamp nor the id of a WAL explains that.
    fn is_known_by_other(&self, stamps: &Stamps, notice: &Notice) -> bool {
        let is_other = notice.known.is_some_and(|known| known != self.folders.own());
        is_other && stamps.own.is_none() && !self.wal().has_id()
    }

    /// Whether the peer's stamps apply to this node's cluster, or neither node has any. Those of another cluster with the
    /// same initial members would let its nodes in, and stop those of this one.
    fn is_related(&self, stamps: &Stamps, peer: NodeId, notice: &Notice) -> bool {
        let reported = &notice.status.stamps;
        if stamps.highest.is_empty() && reported.highest.is_empty() {
            return true;
        }

        let knows_peer = self.folders.of(peer) == Some(notice.folder);
        let is_known_by_peer = notice.known == Some(self.folders.own());
        // A new node belongs to the cluster that it meets first.
        let is_new = self.folders.is_empty() && stamps.highest.is_empty();
        let may_join = self.wal().has_id() || !reported.highest.contains_key(&self.node);
        knows_peer || is_known_by_peer || stamps.overlap(reported) || (is_new && may_join)
    }

    /// The nodes whose directories are not compared by id, because they have a stamp or their WAL has an id.
    fn exempt_nodes(
        &self,
        stamps: &Stamps,
        peer: NodeId,
        notice: &Notice,
        is_related: bool,
    ) -> BTreeSet<NodeId> {
        let mut exempt = BTreeSet::new();
        if is_related {
            exempt.extend(stamps.highest.keys().chain(notice.status.stamps.highest.keys()));
        }
        if self.wal().has_id() {
            exempt.insert(self.node);
        }
        if notice.wal.has_id() {
            exempt.insert(peer);
        }
        exempt
    }

    /// Compares both directories with the known ones: by stamp if they have one, and otherwise by id.
    fn compare_directories(&self, stamps: &mut Stamps, peer: NodeId, notice: &Notice) -> io::Result<Trust> {
        if stamps.merge(&notice.status.stamps, &self.files)? {
            self.wal.send_modify(|_| {});
        }
        if !self.wal().has_id() && !stamps.is_latest(self.node, stamps.own) {
            return Ok(Trust::OwnIsOutdated);
        }
        if notice.wal.has_id() {
            return Ok(Trust::Accepted { stamp: None });
        }

        let stamp = notice.status.stamps.own;
        if !stamps.is_latest(peer, stamp) {
            return Ok(Trust::PeerIsOutdated);
        }
        if stamp.is_some() {
            self.folders.replace(peer, notice.folder)?;
            return Ok(Trust::Accepted { stamp });
        }
        match self.folders.on_report(peer, notice.folder)? {
            Verdict::Accepted => Ok(Trust::Accepted { stamp }),
            Verdict::Rejected => Ok(Trust::PeerIsOutdated),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
