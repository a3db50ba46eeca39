//! The first start of a cluster. Only the directory's group goes through it, and all others inherit its identity.
//!
//! A cluster that starts from a backup does the same, so it gets a new identity. Its restored replicas wait meanwhile,
//! and an empty replica of the directory takes their place.

use std::{collections::BTreeMap, mem, time::Duration};

use quorate_machine::{OutboxOf, Tag};
use quorate_raft::{Body, Waiting, identity::Stage};

use super::{
    Event, Node, Record,
    record::{Replica, Stored},
};
use crate::{
    Error, group,
    id::{DIRECTORY, GroupId},
};

#[derive(Clone, Default)]
pub(super) struct Founding {
    /// The commands for a new cluster that wait until their record is durable.
    pub(super) requests: Vec<Tag>,
    /// The replicas from a backup, until the cluster exists.
    pub(super) restored: BTreeMap<GroupId, Replica>,
}

impl Founding {
    /// The empty replica must not vote or take entries in place of the restored one.
    pub(super) fn drops(&self, message: &group::Message) -> bool {
        let is_hello =
            matches!(message, group::Message::Raft(message) if matches!(message.body, Body::Hello(_)));
        !self.restored.is_empty() && !is_hello
    }
}

impl Node {
    /// Why this node takes no part in a cluster, if the cause is its write-ahead log (WAL) or that of a peer, and
    /// what an operator can do. Log a new result.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other texts also fit shards")]
    pub fn waiting(&self) -> Option<String> {
        let reason = self.groups.get(&DIRECTORY)?.raft.waiting()?;
        // Raft's remedies name its own commands, and keep the id of a node that has lost its WAL.
        let text = match reason {
            Waiting::NewCluster => {
                "this node has an empty data directory, and has found no cluster: if the cluster is \
                 new, call new_cluster on one initial member, and otherwise check the path"
                    .to_owned()
            }
            Waiting::Replacement => {
                "this node has a new data directory, but its cluster knows it with another one: \
                 correct the path, or, if that directory is lost, remove this node and add one with a new id"
                    .to_owned()
            }
            Waiting::OtherList { node, .. } => format!(
                "node {} lists other initial members than this node: start all of them again with the same list and \
                 empty data directories",
                node.0
            ),
            _ => reason.to_string(),
        };
        Some(text)
    }

    /// Whether this node belongs to a cluster.
    pub(super) fn is_admitted(&self) -> bool {
        self.groups
            .get(&DIRECTORY)
            .is_some_and(|directory| directory.raft.identity().stage == Stage::Admitted)
    }

    /// Whether this node could create a cluster without any other node.
    pub(crate) fn may_found_alone(&self) -> bool {
        self.view.config.nodes.keys().eq([&self.id]) && !self.is_admitted()
    }

    pub(crate) fn election_timeout(&self) -> Duration {
        self.view.config.settings.election_timeout
    }

    pub(super) fn request_cluster(&mut self, tag: Tag, out: &mut OutboxOf<Self>) {
        self.founding.requests.push(tag);
        self.submit(DIRECTORY, group::Command::NewCluster, out);
    }

    pub(super) fn end_requests(&mut self, result: &Result<(), Error>, out: &mut OutboxOf<Self>) {
        for tag in mem::take(&mut self.founding.requests) {
            out.emit(Event::Done { tag, result: result.clone().map(|()| Vec::new()) });
        }
    }

    /// A restore is the operator's request for a new cluster.
    pub(super) fn resume_restore(&mut self, out: &mut OutboxOf<Self>) {
        if self.is_admitted() {
            self.start_restored_replicas(out);
        } else if !self.founding.restored.is_empty() {
            self.submit(DIRECTORY, group::Command::NewCluster, out);
        }
    }

    /// Replaces the empty replica as soon as it is admitted, before it can start an election.
    pub(super) fn start_restored_replicas(&mut self, out: &mut OutboxOf<Self>) {
        if self.founding.restored.is_empty() || !self.is_admitted() {
            return;
        }

        let identity = self.remove_group(DIRECTORY).map(|empty| empty.raft.identity().clone());
        out.note(Record(Stored::Founded));
        for (group, mut replica) in mem::take(&mut self.founding.restored) {
            if group == DIRECTORY {
                replica.log.identity.clone_from(&identity);
            }
            if let Err(why) = self.open(group, replica) {
                self.fail(group, why.into(), out);
            }
        }
    }
}
