//! A node creates and deletes its replicas according to the directory.

use std::sync::Arc;

use quorate_machine::{Durable as _, NodeId, OutboxOf, Seed};
use quorate_raft::{Builder, ClusterVersion, identity::ClusterId};
use quorate_replica::Encoding;

use super::{
    Node, Record, RecoverError,
    record::{Replica, Stored},
    view::{Health, View},
};
use crate::{
    directory::{Placement, Table},
    group::{self, Group},
    id::{DIRECTORY, GroupId, Member},
};

impl Node {
    /// If the directory's replica has a new table, adopts it, and creates and deletes replicas accordingly.
    pub(super) fn follow_directory(&mut self, out: &mut OutboxOf<Self>) {
        if self.cluster_version() != self.view.version {
            self.update_view(Arc::clone(&self.view.table), self.view.health.clone(), out);
        }

        let Some(table) = self.groups.get(&DIRECTORY).and_then(Group::table) else { return };
        if table.version <= self.view.table.version {
            return;
        }

        let table = Arc::clone(table);
        if table.encoding() == Some(Encoding::Names) && self.encoding != Encoding::Names {
            self.encoding = Encoding::Names;
            out.note(Record(Stored::Names));
        }

        let old = Arc::clone(&self.view.table);
        self.update_view(Arc::clone(&table), self.view.health.clone(), out);
        for (group, placement) in table.parts.changed_since(&old.parts) {
            self.apply_placement(*group, placement, out);
        }
    }

    /// Gives a new view to the groups that it affects.
    pub(super) fn update_view(&mut self, table: Arc<Table>, health: Health, out: &mut OutboxOf<Self>) {
        let view = View::new(Arc::clone(&self.view.config), table, health, self.cluster_version());
        let affected = view.affected_since(&self.view).unwrap_or_else(|| self.group_ids());
        self.view = view;
        for group in affected {
            self.submit(group, group::Command::View(Arc::clone(&self.view)), out);
        }
    }

    fn cluster_version(&self) -> ClusterVersion {
        let directory = self.groups.get(&DIRECTORY);
        directory.map_or(ClusterVersion::Unknown, |directory| directory.raft.cluster_version())
    }

    pub(super) fn group_ids(&self) -> Vec<GroupId> {
        self.groups.iter().map(|(id, _)| *id).collect()
    }

    /// After a restart, the table can be older than the replicas. It must neither delete a replica that it
    /// does not list yet, nor recreate a deleted one.
    fn apply_placement(&mut self, group: GroupId, placement: &Placement, out: &mut OutboxOf<Self>) {
        let wanted = placement.replica_on(self.id).map(|replica| replica.generation);
        if let Some(generation) = self.groups.get(&group).map(|replica| replica.member.generation) {
            if wanted == Some(generation) || placement.generation < generation {
                return;
            }
            self.remove_group(group);
            self.deleted.insert(group, generation);
            out.note(Record(Stored::Deleted { group, generation }));
        }

        let Some(generation) = wanted else { return };
        let was_deleted = self.deleted.get(&group).is_some_and(|deleted| *deleted >= generation);
        if !was_deleted {
            self.create(group, generation, placement.founders.clone(), out);
        }
    }

    /// Creates an empty replica. Its `Created` record needs no ticket, because it reaches the disk before any
    /// later record of the replica.
    pub(super) fn create(
        &mut self,
        group: GroupId,
        generation: u32,
        founders: Vec<NodeId>,
        out: &mut OutboxOf<Self>,
    ) {
        let empty = Replica { generation, founders: founders.clone(), log: quorate_raft::Image::default() };
        match self.open(group, empty) {
            Ok(()) => out.note(Record(Stored::Created { group, generation, founders })),
            Err(why) => self.fail(group, why.into(), out),
        }
    }

    /// Starts a replica from its log.
    pub(super) fn open(&mut self, group: GroupId, replica: Replica) -> Result<(), RecoverError> {
        let Replica { generation, founders, log } = replica;
        let member = Member { node: self.id, generation };
        let builder = if group == DIRECTORY {
            self.view.config.raft(member, &founders)?.into()
        } else {
            self.within_directory(member, &founders)?
        };

        let now = self.throttle.at(self.clock.latest());
        let seed = Seed::from_parts(self.rng.draw(), self.started_unix_nanos);
        let mut raft = builder.start(log, seed, now)?;
        if self.expects_checkpoints {
            raft.expect_checkpoints();
        }
        if group == DIRECTORY {
            raft.keep_cluster_version();

            // The shards need the version for their replay.
            let View { config, table, health, .. } = &*self.view;
            self.view =
                View::new(Arc::clone(config), Arc::clone(table), health.clone(), raft.cluster_version());
        }

        self.set_group(group, Group::new(group, founders, raft, self.encoding, Arc::clone(&self.view), now));
        Ok(())
    }

    /// Adds or replaces a replica.
    pub(super) fn set_group(&mut self, id: GroupId, group: Group) {
        self.remove_group(id);
        let inserted = self.groups.try_insert(id, group);
        debug_assert!(inserted.is_ok(), "the id has been released");
    }

    /// The id is free without a checkpoint, because the node's own records separate the generations of a replica.
    pub(super) fn remove_group(&mut self, id: GroupId) -> Option<Group> {
        let group = self.groups.remove(&id);
        self.groups.release(&id);
        group
    }

    /// The settings of a shard's replica. It belongs to the directory's cluster, and names the same WALs, so it needs
    /// no first start with all its initial members.
    ///
    /// The directory's latest membership is as good as that of the entry which has created the shard. A node gets
    /// shards only once it votes there. From then on its WAL is fixed, until it is removed permanently.
    fn within_directory(&self, member: Member, founders: &[NodeId]) -> Result<Builder, RecoverError> {
        let config = &self.view.config;
        let directory = &self.groups.get(&DIRECTORY).ok_or(RecoverError::NoPart(DIRECTORY))?.raft;
        if directory.identity().cluster == ClusterId::ZERO {
            return Ok(Builder::from(config.raft(member, founders)?).without_wal_ids());
        }

        // A node is removed only after all its shards have committed a membership without it. This replica then gets
        // the membership from its leader, as one that a move adds does.
        let are_all_named = founders.iter().all(|node| directory.members().wal(*node).is_some());
        let listed = if are_all_named { founders } else { &[Member::NONE.in_raft()] };

        let mut parent = directory.identity().clone();
        parent.own.node = member.in_raft();
        let builder = Builder::from(config.raft(member, listed)?).within(&parent, directory.members());
        builder.ok_or(RecoverError::Config("a shard's initial members must be members of the directory"))
    }
}
