//! The initial voters start from the WAL of a release before 0.2, with imported entries. The operator edits their lists.

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_paxos::{
    log::{Config, Epoch, Image, Index, Log, LogId, RecoverError, Snapshot, Voters},
    synod::Ballot,
};
use quorate_subjects::paxos::log::{founded_image, starts, unnamed};

use super::{Cluster, Shape};

/// The last imported entry. Its leader is none of the nodes.
pub(super) const LAST: LogId = LogId { ballot: Ballot { round: 7, node: NodeId(9) }, index: Index(5) };

/// The disk with which a node first starts.
pub(super) fn first_disk(id: NodeId, shape: &Shape) -> Image {
    let voters = Voters::majority((1..=shape.voters).map(NodeId)).expect("distinct ids");
    if !shape.edits_lists || id.0 > shape.voters {
        return founded_image(id, voters.ids());
    }

    let epoch = Epoch { since: Index::ZERO, voters: unnamed(voters) };
    let snapshot = Some(Snapshot::new(LAST, epoch, vec!["imported".into()]));
    Image { promised: LAST.ballot, base: LAST, committed: LAST.index, snapshot, ..Image::default() }
}

impl Cluster<'_> {
    /// The operator tries to start the next node from a copy of this one's disk. Any WAL that has run must reject that.
    pub(super) fn start_from_copy(&self, at: usize) {
        let owner = &self.nodes[at];
        if starts(owner.disk.incarnation) == 0 {
            return;
        }

        let config = Config { id: NodeId(owner.id.0 % self.shape.nodes + 1), ..owner.load.config.clone() };
        let error = Log::recover(config, owner.disk.clone(), Seed::from_parts(0, 0), Time::ZERO).err();
        assert!(
            matches!(error, Some(RecoverError::OtherNode { .. })),
            "a copy of {} gives {error:?}",
            owner.id
        );
    }

    /// A node in doubt needs more than a bare majority, so it restarts with the right list.
    pub(super) fn correct_lists(&mut self) {
        self.shape.edits_lists = false;
        for node in &mut self.nodes {
            if node.log.machine().voters().is_joint() {
                node.crashes_at = Some(self.step);
            }
        }
    }
}
