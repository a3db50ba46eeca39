//! A node creates and deletes its replicas according to the directory.

use std::sync::Arc;

use quorate_machine::{Durable as _, NodeId, OutboxOf};
use quorate_raft::Raft;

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
    pub(super) fn follow_directory(&mut self, out: &mut OutboxOf<Self>) {
        let table = self.groups.get(&DIRECTORY).and_then(Group::table);
        let Some(table) = table.filter(|table| table.version > self.view.table.version).cloned() else {
            return;
        };
        let old = Arc::clone(&self.view.table);
        self.update_view(Arc::clone(&table), self.view.health.clone(), out);
        for (group, part) in table.parts.changed_since(&old.parts) {
            self.place(*group, part, out);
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
    fn place(&mut self, group: GroupId, part: &Placement, out: &mut OutboxOf<Self>) {
        let wanted = part.replica_on(self.id).map(|replica| replica.generation);
        if let Some(generation) = self.groups.get(&group).map(|replica| replica.member.generation) {
            if wanted == Some(generation) || part.generation < generation {
                return;
            }
            self.groups.remove(&group);
            self.deleted.insert(group, generation);
            out.note(Record(Stored::Deleted { group, generation }));
        }

        if let Some(generation) = wanted.filter(|wanted| self.deleted.get(&group) < Some(wanted)) {
            self.create(group, generation, part.founders.clone(), out);
        }
    }

    /// `Created` needs no ticket: it reaches the disk before any later record of the replica.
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

    pub(super) fn open(
        &mut self,
        group: GroupId,
        generation: u32,
        founders: Vec<NodeId>,
        log: quorate_raft::Image,
    ) -> Result<(), RecoverError> {
        let config = self.view.config.raft(Member { node: self.id, generation }, &founders)?;
        let now = self.throttle.at(self.clock.latest());
        let mut raft = Raft::recover_member(config, log, self.rng.draw(), now)?;
        raft.all_follow_changes();
        if self.expects_checkpoints {
            raft.expect_checkpoints();
        }
        self.groups.insert(group, Group::new(group, founders, raft, Arc::clone(&self.view), now));
        Ok(())
    }
}
