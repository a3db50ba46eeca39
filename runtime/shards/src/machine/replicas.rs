//! A node creates and deletes its replicas according to the directory.

use std::sync::Arc;

use quorate_machine::{Durable as _, NodeId, OutboxOf, Seed};
use quorate_raft::Builder;

use super::{
    Node, Record, RecoverError,
    record::Stored,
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
        let Some(table) = self.groups.get(&DIRECTORY).and_then(Group::table) else { return };
        if table.version <= self.view.table.version {
            return;
        }

        let table = Arc::clone(table);
        let old = Arc::clone(&self.view.table);
        self.update_view(Arc::clone(&table), self.view.health.clone(), out);
        for (group, placement) in table.parts.changed_since(&old.parts) {
            self.apply_placement(*group, placement, out);
        }
    }

    /// Gives a new view to the groups that it affects.
    pub(super) fn update_view(&mut self, table: Arc<Table>, health: Health, out: &mut OutboxOf<Self>) {
        let view = View::new(Arc::clone(&self.view.config), table, health);
        let affected = view.affected_since(&self.view).unwrap_or_else(|| self.group_ids());
        self.view = view;
        for group in affected {
            self.submit(group, group::Command::View(Arc::clone(&self.view)), out);
        }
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
            self.groups.remove(&group);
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
        match self.open(group, generation, founders.clone(), quorate_raft::Image::default()) {
            Ok(()) => out.note(Record(Stored::Created { group, generation, founders })),
            Err(why) => self.fail(group, why.into(), out),
        }
    }

    /// Starts a replica from its log.
    pub(super) fn open(
        &mut self,
        group: GroupId,
        generation: u32,
        founders: Vec<NodeId>,
        log: quorate_raft::Image,
    ) -> Result<(), RecoverError> {
        let config = self.view.config.raft(Member { node: self.id, generation }, &founders)?;
        let now = self.throttle.at(self.clock.latest());
        let seed = Seed::from_parts(self.rng.draw(), self.started_unix_nanos);
        let mut raft = Builder::from(config).start(log, seed, now)?;
        if self.expects_checkpoints {
            raft.expect_checkpoints();
        }
        self.groups.insert(group, Group::new(group, founders, raft, Arc::clone(&self.view), now));
        Ok(())
    }
}
