//! What a state machine's own messages already say about its write-ahead log (WAL).

/// Whether a write-ahead log (WAL) has an id, by which its state machine rejects a lost directory and other clusters. For
/// `quorate-service` and `quorate-kv`; not part of the public API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wal {
    /// It has none, so the hosts compare its directory with the one that they know.
    #[default]
    Anonymous,
    /// It has one, and belongs to no cluster yet.
    Waiting,
    /// It has one, and belongs to the cluster with this id. All clusters that began with anonymous WALs have the id zero.
    InCluster(u64),
}

impl Wal {
    /// A WAL that belongs to `cluster`, if to any.
    pub const fn new(has_id: bool, cluster: Option<u64>) -> Self {
        match cluster {
            _ if !has_id => Self::Anonymous,
            Some(cluster) => Self::InCluster(cluster),
            None => Self::Waiting,
        }
    }

    pub(crate) const fn has_id(self) -> bool {
        !matches!(self, Self::Anonymous)
    }

    pub(super) const fn cluster(self) -> Option<u64> {
        match self {
            Self::Anonymous => Some(0),
            Self::Waiting => None,
            Self::InCluster(cluster) => Some(cluster),
        }
    }
}
