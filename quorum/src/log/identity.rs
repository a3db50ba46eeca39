//! What a write-ahead log (WAL) records about itself: its id, and the cluster to which it belongs.

use alloc::vec::Vec;
use core::fmt;

use quorate_machine::{NodeId, Rng, Seed};

/// The id of a write-ahead log (WAL), which an empty WAL draws from its seed.
#[doc(alias("directory_id", "directory.id"))]
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
pub struct WalId(pub u64);

/// The id of a cluster: a hash of its initial members and their WALs.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
pub struct ClusterId(pub u64);

/// A node with one particular WAL. The same node with another WAL is another peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Peer {
    /// The node.
    pub node: NodeId,
    /// Its WAL.
    pub wal: WalId,
}

/// What a write-ahead log (WAL) records about itself. Store it unchanged: each record replaces the earlier one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Identity {
    /// The node and the id of this WAL.
    pub own: Peer,
    /// How far it is on its way into a cluster.
    pub stage: Stage,
    /// That cluster, from [`Stage::Pledged`] on. In [`Stage::Restored`], a hash of the backup and the initial members.
    pub cluster: ClusterId,
    /// The initial members of that cluster, sorted by id, if this WAL is one of them. Otherwise empty. In
    /// [`Stage::Restored`], their WALs are not known yet, and have the id zero.
    pub initial: Vec<Peer>,
}

/// How far a WAL is on its way into a cluster. From `Pledged` on, it never returns to an earlier stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Stage {
    /// It has promised nothing.
    Empty,
    /// It has promised nothing, and has been given the command to create a new cluster. It withdraws that request
    /// once it hears from a member of any cluster.
    Requested,
    /// It has promised to create only this cluster, and waits for the same promise of the other initial members.
    Pledged,
    /// It belongs to the cluster permanently. The cluster's membership decides whether it counts there.
    Admitted,
    /// It holds a backup, and has promised nothing. It can only create a new cluster, together with initial members that
    /// hold the same backup. This stage is ordered before all others.
    Restored = -1,
}

/// Separate the purposes for which ids are hashed.
const WAL: u64 = 0x0077_616c;
const CLUSTER: u64 = 0x0063_6c75_7374_6572;
const UPGRADED: u64 = 0x7570_6772_6164_6564;

impl WalId {
    /// The id of every WAL that was begun without an identity, as in releases before 0.2.
    pub const ZERO: Self = Self(0);
}

impl ClusterId {
    /// The id of every cluster that was created from WALs with the id zero.
    pub const ZERO: Self = Self(0);

    /// The id of the cluster with these initial members, which are sorted.
    #[doc(hidden)]
    pub fn of(initial: &[Peer]) -> Self {
        let mut hash = Rng::new(CLUSTER);
        for member in initial {
            hash = hash.fork(member.node.0).fork(member.wal.0);
        }
        Self(hash.draw().max(1))
    }

    /// The id of that cluster if all of them have reported that they run 0.3.
    #[doc(hidden)]
    pub fn of_upgraded(initial: &[Peer]) -> Self {
        Self(Rng::new(UPGRADED).fork(Self::of(initial).0).draw().max(1))
    }
}

#[doc(hidden)]
impl Identity {
    /// The identity of an empty WAL.
    pub fn empty(node: NodeId, seed: &Seed) -> Self {
        let mut rng = Rng::new(seed.number()).fork(WAL).fork(node.0).fork(seed.unix_nanos());
        let own = Peer { node, wal: WalId(rng.draw().max(1)) };
        Self { own, stage: Stage::Empty, cluster: ClusterId::ZERO, initial: Vec::new() }
    }

    /// The identity of a new WAL that is the only member of a new cluster.
    pub fn sole_member(node: NodeId, seed: &Seed) -> Self {
        let own = Self::empty(node, seed).own;
        Self { own, stage: Stage::Admitted, cluster: ClusterId::of(&[own]), initial: alloc::vec![own] }
    }

    /// The identity of a new WAL that holds a backup. The number `backup` is the same for each of its copies. The
    /// sorted `list` of initial members is recorded too, so that a restart with a shorter one creates no cluster.
    pub fn restored(node: NodeId, list: &[NodeId], backup: u64, seed: &Seed) -> Self {
        let initial: Vec<Peer> = list.iter().map(|&node| Peer { node, wal: WalId::ZERO }).collect();
        let cluster = ClusterId(Rng::new(backup).fork(ClusterId::of(&initial).0).draw());
        Self { stage: Stage::Restored, cluster, initial, ..Self::empty(node, seed) }
    }

    /// The identity of a WAL that has records, but none of an identity.
    pub const fn unrecorded(node: NodeId) -> Self {
        let own = Peer { node, wal: WalId::ZERO };
        Self { own, stage: Stage::Admitted, cluster: ClusterId::ZERO, initial: Vec::new() }
    }

    /// An upper bound of the encoded size in bytes, beyond that of a record without a payload.
    pub fn bytes_bound(&self) -> usize {
        self.initial.len() * 20
    }
}

impl fmt::Display for WalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for WalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "w{:x}", self.0)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{:x}", self.0)
    }
}
