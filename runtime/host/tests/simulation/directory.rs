//! A data directory in memory.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_host::{
    FolderError,
    admission::{Environment, FolderId},
};
use quorate_machine::{Durable as _, NodeId, Rng, Seed, Time};
use quorate_raft::{Builder, Image, RaftNode, Record};

/// The text files of a directory, with the clock and the randomness of its host.
#[derive(Debug)]
pub(super) struct Files {
    texts: Mutex<BTreeMap<String, String>>,
    now: Arc<Mutex<Time>>,
    rng: Mutex<Rng>,
}

impl Environment for Files {
    fn path(&self, name: &str) -> PathBuf {
        name.into()
    }

    fn read(&self, name: &str) -> Result<Option<String>, FolderError> {
        Ok(self.texts.lock().unwrap().get(name).cloned())
    }

    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        self.texts.lock().unwrap().insert(name.to_owned(), text.to_owned());
        Ok(())
    }

    fn clock(&self) -> Duration {
        Duration::from_nanos(self.now.lock().unwrap().as_nanos())
    }

    fn random(&self) -> u64 {
        self.rng.lock().unwrap().draw()
    }
}

/// How a directory came to take part in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Undecided,
    /// By a bootstrap or a restore.
    Initial,
    Stamped(u64),
    /// It belongs to an earlier cluster.
    Leftover,
}

pub(super) struct Directory {
    pub(super) node: NodeId,
    pub(super) id: FolderId,
    /// The list of nodes with which it was first started.
    pub(super) list: BTreeSet<NodeId>,
    pub(super) files: Arc<Files>,
    pub(super) starts: u64,
    pub(super) image: Image,
    pub(super) has_records: bool,
    pub(super) origin: Origin,
    pub(super) is_destroyed: bool,
}

impl Directory {
    pub(super) fn new(node: NodeId, list: BTreeSet<NodeId>, now: Arc<Mutex<Time>>, rng: &mut Rng) -> Self {
        let files = Files { texts: Mutex::default(), now, rng: Mutex::new(Rng::new(rng.draw())) };
        Self {
            node,
            id: FolderId::from_bytes(rng.draw().to_le_bytes()).unwrap(),
            list,
            files: Arc::new(files),
            starts: 0,
            image: Image::default(),
            has_records: false,
            origin: Origin::Undecided,
            is_destroyed: false,
        }
    }

    /// Gives it the cluster id of a backup. The data of that backup does not matter here.
    pub(super) fn restore(&mut self) {
        let cluster = FolderId::from_bytes([7; 8]).unwrap();
        self.files.write("CLUSTER", &cluster.to_string()).unwrap();
        self.has_records = true;
        self.origin = Origin::Initial;
    }

    pub(super) fn builder(&self) -> Builder {
        Builder::new(self.node, self.list.iter().map(|node| (*node, ""))).unwrap()
    }

    pub(super) fn append(&mut self, record: Record) {
        RaftNode::absorb(&mut self.image, record).unwrap();
        self.has_records = true;
    }

    /// The Raft node that would start from this directory.
    pub(super) fn recovered(&self) -> RaftNode {
        self.builder().start(self.image.clone(), Seed::from_parts(0, 0), Time::ZERO).unwrap()
    }

    /// Whether its node may vote, or might if the directory still existed.
    pub(super) fn is_complete(&self) -> bool {
        self.has_records && !self.recovered().is_rejoining()
    }

    pub(super) const fn stamp(&self) -> Option<u64> {
        if let Origin::Stamped(stamp) = self.origin { Some(stamp) } else { None }
    }

    /// The highest stamp of a node that this directory has stored.
    pub(super) fn stored_stamp(&self, node: NodeId) -> Option<u64> {
        let text = self.files.read("REJOIN").unwrap()?;
        let prefix = format!("node {} ", node.0);
        text.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())
    }
}
