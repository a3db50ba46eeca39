//! Drives three nodes of omnipaxos.

use std::{mem, sync::Arc};

use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, macros::Entry, messages::Message, util::LogEntry};
use omnipaxos_storage::memory_storage::MemoryStorage;

use crate::{Applied, Cluster, KEEP, NODES, cluster::payload};

/// The payload is shared, because reading the decided log clones every entry.
#[derive(Clone, Debug, Entry)]
struct Proposal(Arc<[u8]>);

/// Three nodes of omnipaxos. Its memory storage has no delay.
pub(crate) struct Omnipaxos {
    nodes: Vec<Node>,
    /// A buffer that is reused for each delivery.
    in_flight: Vec<Message<Proposal>>,
    leader: usize,
    payload: Proposal,
    messages: u64,
}

struct Node {
    paxos: OmniPaxos<Proposal, MemoryStorage<Proposal>>,
    applied: Applied,
    /// The number of decided entries that were read.
    read: usize,
}

impl Omnipaxos {
    /// A cluster that sends `batch` proposals at once. Proposals must come in batches of this size.
    pub(crate) fn new(payload_bytes: usize, batch: usize) -> Self {
        let mut cluster = Self {
            nodes: (1..=NODES as u64).map(|id| Node::new(id, batch)).collect(),
            in_flight: Vec::new(),
            leader: 0,
            payload: Proposal(payload(payload_bytes).as_ref().into()),
            messages: 0,
        };
        cluster.elect();
        cluster
    }

    /// Applies what a node has decided and delivers its messages. Returns whether there were any.
    fn deliver_from(&mut self, index: usize) -> bool {
        let mut in_flight = mem::take(&mut self.in_flight);
        self.nodes[index].apply_decided();
        self.nodes[index].paxos.take_outgoing_messages(&mut in_flight);
        let has_work = !in_flight.is_empty();
        for message in in_flight.drain(..) {
            self.messages += 1;
            self.nodes[index_of(message.get_receiver())].paxos.handle_incoming(message);
        }
        self.in_flight = in_flight;
        has_work
    }

    fn elect(&mut self) {
        loop {
            for node in &mut self.nodes {
                node.paxos.tick();
            }
            self.deliver_all();
            if let Some((id, true)) = self.nodes[0].paxos.get_current_leader() {
                self.leader = index_of(id);
                return;
            }
        }
    }
}

impl Node {
    fn new(id: u64, batch: usize) -> Self {
        let cluster =
            ClusterConfig { configuration_id: 1, nodes: (1..=NODES as u64).collect(), ..Default::default() };
        let server = ServerConfig { pid: id, batch_size: batch, ..Default::default() };
        let paxos = cluster.build_for_server(server, MemoryStorage::default());
        Self { paxos: paxos.expect("the configuration is valid"), applied: Applied::default(), read: 0 }
    }

    fn apply_decided(&mut self) {
        if self.paxos.get_decided_idx() <= self.read {
            return;
        }
        for entry in self.paxos.read_decided_suffix(self.read).into_iter().flatten() {
            if let LogEntry::Decided(Proposal(data)) = entry {
                self.applied.apply(&data);
                self.read += 1;
            }
        }
    }
}

impl Cluster for Omnipaxos {
    fn propose(&mut self, count: usize) {
        for _ in 0..count {
            self.nodes[self.leader].paxos.append(self.payload.clone()).expect("there is a leader");
        }
    }

    fn deliver_all(&mut self) {
        while self.deliver_from(0) | self.deliver_from(1) | self.deliver_from(2) {}
    }

    fn compact(&mut self) {
        let upto = self.nodes[self.leader].read.saturating_sub(usize::try_from(KEEP).expect("it is small"));
        self.nodes[self.leader].paxos.trim(Some(upto)).expect("all have accepted it");
        self.deliver_all();
    }

    fn applied(&self) -> [Applied; NODES] {
        [0, 1, 2].map(|index| self.nodes[index].applied)
    }

    fn messages(&self) -> u64 {
        self.messages
    }
}

fn index_of(id: u64) -> usize {
    usize::try_from(id - 1).expect("one of three")
}
