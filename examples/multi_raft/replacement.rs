//! Replaces a node that has lost its database: each group removes it, and then adds it again.

use std::collections::BTreeMap;

use quorate_machine::{Fleet, Keyed};
use quorate_raft::{Change, Command, NodeId, RaftNode};

use super::Group;

pub(super) struct Replacement {
    pub(super) id: NodeId,
    /// The groups that have not completed it.
    steps: BTreeMap<Group, Step>,
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Remove,
    Add,
    Done,
}

impl Replacement {
    pub(super) fn new(id: NodeId, groups: impl Iterator<Item = Group>) -> Self {
        Self { id, steps: groups.map(|group| (group, Step::Remove)).collect() }
    }

    pub(super) fn is_done(&self) -> bool {
        self.steps.is_empty()
    }

    /// Call this a few times a second, and submit the result. That retries a change that was rejected or lost.
    pub(super) fn next_commands(&mut self, fleet: &Fleet<Group, RaftNode>) -> Vec<Keyed<Group, Command>> {
        let id = self.id;
        let mut commands = Vec::new();
        for (&group, step) in &mut self.steps {
            // An addition would cancel a removal that has not settled, and the node would keep its lost WAL.
            let Some(raft) = fleet.get(&group) else { continue };
            if raft.leader().is_none() || !raft.are_members_settled() {
                continue;
            }

            let change = if !raft.members().voters().contains(id) {
                *step = Step::Add;
                Change::AddVoter { id, address: "".into() }
            } else if *step == Step::Remove {
                Change::Remove { id }
            } else {
                *step = Step::Done;
                continue;
            };
            commands.push(Keyed { key: group, inner: Command::ChangeMembership(vec![change]) });
        }

        self.steps.retain(|_, step| *step != Step::Done);
        commands
    }
}
