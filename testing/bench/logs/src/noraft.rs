//! Drives three nodes of noraft.

use noraft::{Action, LogIndex, Message, Node, NodeId};

use crate::{Applied, Cluster, KEEP, NODES};

const IDS: [NodeId; NODES] = [NodeId::new(0), NodeId::new(1), NodeId::new(2)];

/// Three nodes of noraft. It keeps no payloads, limits no windows and does not track durability.
pub(crate) struct Noraft {
    nodes: [Member; NODES],
    messages: u64,
}

struct Member {
    raft: Node,
    applied: Applied,
    /// The index of the last applied entry.
    last: LogIndex,
}

impl Noraft {
    pub(crate) fn new() -> Self {
        let member = |id| Member { raft: Node::start(id), applied: Applied::default(), last: LogIndex::ZERO };
        let mut cluster = Self { nodes: IDS.map(member), messages: 0 };
        cluster.nodes[0].raft.create_cluster(&IDS);
        cluster.deliver_all();
        cluster.settle();
        assert!(cluster.nodes[0].raft.role().is_leader(), "the first node is not the leader");

        // The entries so far are not proposals, so they do not count.
        for node in &mut cluster.nodes {
            node.applied = Applied::default();
        }
        cluster
    }

    /// Performs all actions of a node. Returns whether there were any.
    fn perform(&mut self, index: usize) -> bool {
        let has_work = !self.nodes[index].raft.actions().is_empty();
        while let Some(action) = self.nodes[index].raft.actions_mut().next() {
            match action {
                Action::BroadcastMessage(message) => {
                    for peer in 0..NODES {
                        if peer != index {
                            self.deliver(peer, &message);
                        }
                    }
                }
                Action::SendMessage(to, message) => self.deliver(index_of(to), &message),
                Action::InstallSnapshot(_) => unreachable!("no node is behind"),
                Action::SetElectionTimeout
                | Action::SaveCurrentTerm
                | Action::SaveVotedFor
                | Action::AppendLogEntries(_) => {}
            }
        }
        has_work
    }

    fn deliver(&mut self, index: usize, message: &Message) {
        self.messages += 1;
        let node = &mut self.nodes[index];
        node.raft.handle_message(message).expect("a message of a peer");
        node.apply();
    }
}

impl Member {
    fn apply(&mut self) {
        let committed = self.raft.commit_index();
        self.applied.apply_indices(committed.get() - self.last.get());
        self.last = committed;
    }
}

impl Cluster for Noraft {
    fn propose(&mut self, count: usize) {
        for _ in 0..count {
            self.nodes[0].raft.propose_command();
        }
    }

    fn deliver_all(&mut self) {
        while self.perform(0) | self.perform(1) | self.perform(2) {}
    }

    fn settle(&mut self) {
        self.nodes[0].raft.heartbeat();
        self.deliver_all();
    }

    fn compact(&mut self) {
        for node in &mut self.nodes {
            let upto = LogIndex::new(node.last.get().saturating_sub(KEEP));
            let (position, config) = node.raft.log().get_position_and_config(upto).expect("it is in the log");
            let config = config.clone();
            assert!(node.raft.handle_snapshot_installed(position, config), "it is committed");
        }
    }

    fn applied(&self) -> [Applied; NODES] {
        [0, 1, 2].map(|index| self.nodes[index].applied)
    }

    fn messages(&self) -> u64 {
        self.messages
    }
}

fn index_of(id: NodeId) -> usize {
    usize::try_from(id.get()).expect("one of three")
}
