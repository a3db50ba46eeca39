//! Drives three nodes of raft-io.

use core::{mem, ops::Range};
use std::collections::VecDeque;

use bytes::Bytes;
use raft_io::{Action, Event, RaftConfig, RaftNode};

use crate::{
    Applied, Cluster, KEEP, NODES, Served,
    cluster::{Submitting, payload},
};

const IDS: [u64; NODES] = [0, 1, 2];
const LEADER: usize = 0;

/// Three nodes of raft-io with its `MemoryLog`. It sends each proposal and each read by itself.
pub(crate) struct RaftIo {
    nodes: [Node; NODES],
    /// The results of the steps whose actions have not been performed yet, oldest first.
    outputs: VecDeque<Output>,
    /// How reads are submitted. There is no call for a list of proposals.
    submitting: Submitting,
    payload: Bytes,
    /// The number of reads that each request stands for.
    reads_per_request: u64,
    served: Served,
    messages: u64,
}

struct Node {
    raft: RaftNode,
    applied: Applied,
    /// The index of the last applied entry.
    last: u64,
}

struct Output {
    node: usize,
    actions: Vec<Action>,
}

impl RaftIo {
    pub(crate) fn new(payload_bytes: usize, submitting: Submitting) -> Self {
        let node = |id| {
            // A heartbeat is due at every tick. Only the election and `settle` let time pass.
            let config = RaftConfig::new(id, IDS).with_heartbeat_interval(1);
            Node { raft: RaftNode::new(config), applied: Applied::default(), last: 0 }
        };
        let mut cluster = Self {
            nodes: IDS.map(node),
            outputs: VecDeque::new(),
            submitting,
            payload: payload(payload_bytes),
            reads_per_request: 1,
            served: Served::default(),
            messages: 0,
        };

        while !cluster.nodes[LEADER].raft.is_leader() {
            cluster.settle();
        }
        cluster
    }

    #[inline]
    fn step(&mut self, node: usize, event: Event) {
        let actions = self.nodes[node].raft.step(event).expect("the node accepts the event");
        if !actions.is_empty() {
            self.outputs.push_back(Output { node, actions });
        }
    }

    #[inline]
    fn perform(&mut self, node: usize, action: Action) {
        let node = &mut self.nodes[node];
        match action {
            Action::Send { to, message } => {
                self.messages += 1;
                self.step(usize::try_from(to).expect("one of three"), Event::Message(message));
            }
            Action::Apply { index, command, .. } => {
                node.applied.apply(&command);
                node.last = index;
            }
            Action::ReadReady { id, index } => {
                self.served.serve(id..id + self.reads_per_request, index, node.last);
            }
            Action::Snapshot { .. }
            | Action::RestoreSnapshot { .. }
            | Action::MembershipChanged { .. }
            | _ => {
                unreachable!("no node is behind, and the membership does not change")
            }
        }
    }
}

impl Cluster for RaftIo {
    fn propose(&mut self, count: usize) {
        for _ in 0..count {
            self.step(LEADER, Event::Propose(self.payload.to_vec()));
        }
    }

    fn read(&mut self, ids: Range<u64>) {
        match self.submitting {
            Submitting::Singly => {
                for id in ids {
                    self.step(LEADER, Event::Read { id });
                }
            }
            Submitting::AsList => {
                self.reads_per_request = ids.end - ids.start;
                self.step(LEADER, Event::Read { id: ids.start });
            }
        }
    }

    fn deliver_all(&mut self) {
        while let Some(Output { node, actions }) = self.outputs.pop_front() {
            for action in actions {
                self.perform(node, action);
            }
        }
    }

    fn settle(&mut self) {
        self.step(LEADER, Event::Tick);
        self.deliver_all();
    }

    fn compact(&mut self) {
        for node in 0..NODES {
            let index = self.nodes[node].last.saturating_sub(KEEP);
            self.step(node, Event::Snapshot { index, data: b"state".to_vec() });
        }
    }

    fn applied(&self) -> [Applied; NODES] {
        [0, 1, 2].map(|index| self.nodes[index].applied)
    }

    fn take_served(&mut self) -> Served {
        mem::take(&mut self.served)
    }

    fn messages(&self) -> u64 {
        self.messages
    }
}
