//! What a node stores: the records of all its groups in one write-ahead log, so that they share each sync.

use std::{collections::BTreeMap, mem};

use quorate_machine::{Durable as _, NodeId};
use quorate_raft::RaftNode;
use serde::{Deserialize, Serialize};

use super::RecoverError;
use crate::id::{DIRECTORY, GroupId};

/// A record for the node's write-ahead log (WAL).
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub struct Record(pub(super) Stored);

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(super) enum Stored {
    Raft(GroupId, quorate_raft::Record),
    /// The node has started for the n-th time.
    Started(u64),
    /// The node has a new, empty replica of a group.
    Created {
        group: GroupId,
        generation: u32,
        founders: Vec<NodeId>,
    },
    /// The replica has moved away. It must never be created again.
    Deleted {
        group: GroupId,
        generation: u32,
    },
    /// All replicas so far are from a backup, and wait until their new cluster exists.
    Restored,
    /// They replace the empty replica of the directory, whose identity stays.
    Founded,
    /// The cluster stores the user's values with names. This precedes the node's first replica of a shard.
    Names,
}

/// The state from which a node recovers: the result of folding all its records.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub struct Image {
    pub(super) starts: u64,
    pub(super) has_names: bool,
    pub(super) replicas: BTreeMap<GroupId, Replica>,
    /// The replicas from a backup, until their new cluster exists.
    pub(super) restored: BTreeMap<GroupId, Replica>,
    /// The generation of the latest deleted replica of each group.
    pub(super) deleted: BTreeMap<GroupId, u32>,
}

#[derive(Clone, Debug, PartialEq, Hash)]
pub(super) struct Replica {
    pub(super) generation: u32,
    pub(super) founders: Vec<NodeId>,
    pub(super) log: quorate_raft::Image,
}

impl Image {
    pub(super) fn absorb(&mut self, Record(record): Record) -> Result<(), RecoverError> {
        match record {
            Stored::Raft(group, record) => {
                let replica = self.replicas.get_mut(&group).ok_or(RecoverError::NoPart(group))?;
                RaftNode::absorb(&mut replica.log, record)?;
            }
            Stored::Started(starts) => self.starts = starts,
            Stored::Created { group, generation, founders } => {
                self.replicas
                    .insert(group, Replica { generation, founders, log: quorate_raft::Image::default() });
            }
            Stored::Deleted { group, generation } => {
                self.replicas.remove(&group);
                self.deleted.insert(group, generation);
            }
            Stored::Names => self.has_names = true,
            Stored::Restored => self.restored = mem::take(&mut self.replicas),
            Stored::Founded => {
                let empty = self.replicas.remove(&DIRECTORY).ok_or(RecoverError::NoPart(DIRECTORY))?;
                self.replicas = mem::take(&mut self.restored);
                let directory = self.replicas.get_mut(&DIRECTORY).ok_or(RecoverError::NoPart(DIRECTORY))?;
                directory.log.identity = empty.log.identity;
            }
        }
        Ok(())
    }
}
