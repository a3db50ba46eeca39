//! Drives three nodes of raft-rs.

use core::{mem, ops::Range};

use bytes::Bytes;
use protobuf::{CodedOutputStream, Message as _};
use raft::{
    Config, RawNode, Ready, StateRole,
    eraftpb::{Entry, Message, MessageType},
    storage::MemStorage,
};

use crate::{Applied, Cluster, Framing, KEEP, NODES, Served, cluster::payload, wire::Wire};

/// The configuration, and how proposals and reads are submitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tuning {
    /// The default configuration, with one `propose` per proposal, and one `read_index` per read.
    Default,
    /// `batch_append`, messages of any size, and one message per batch, whose entries share their bytes. The followers
    /// learn of a commit with the next entries. The reads of a batch share one `read_index`.
    Batches,
}

/// Three nodes of raft-rs. The entries and state of a `Ready` are stored in memory before its messages leave.
pub(crate) struct Tikv {
    nodes: Vec<Node>,
    tuning: Tuning,
    payload: Bytes,
    /// The number of reads that each request stands for.
    reads_per_request: u64,
    served: Served,
    messages: u64,
    /// `None` if messages are passed by value, and nothing is encoded for a disk.
    wire: Option<Wire>,
}

struct Node {
    raft: RawNode<MemStorage>,
    storage: MemStorage,
    applied: Applied,
    /// The index of the last applied entry.
    last: u64,
}

impl Tikv {
    pub(crate) fn new(payload_bytes: usize, tuning: Tuning) -> Self {
        let mut cluster = Self {
            nodes: (1..=NODES as u64).map(|id| Node::new(id, tuning)).collect(),
            tuning,
            payload: payload(payload_bytes),
            reads_per_request: 1,
            served: Served::default(),
            messages: 0,
            wire: None,
        };
        cluster.nodes[0].raft.campaign().expect("a voter may campaign");
        cluster.deliver_all();
        cluster.settle();
        assert_eq!(cluster.nodes[0].raft.raft.state, StateRole::Leader, "the first node is not the leader");
        cluster
    }

    /// From now on, messages and what a `Ready` must store are encoded with protobuf.
    pub(crate) fn encoding(self, framing: Framing) -> Self {
        Self { wire: Some(Wire::new(framing)), ..self }
    }

    /// One turn of the event loop in the crate's documentation. Returns whether there was anything to do.
    fn advance(&mut self, index: usize) -> bool {
        let node = &mut self.nodes[index];
        if !node.raft.has_ready() {
            return false;
        }

        let mut ready = node.raft.ready();
        node.apply(ready.take_committed_entries());
        for state in ready.read_states() {
            let id = u64::from_le_bytes(state.request_ctx[..].try_into().expect("the context is an id"));
            self.served.serve(id..id + self.reads_per_request, state.index, node.last);
        }
        // A new commit index alone need not reach the disk.
        if let Some(wire) = &mut self.wire
            && ready.must_sync()
        {
            wire.store(|body| encode_record(&ready, body).expect("a record"));
        }
        if !ready.entries().is_empty() {
            node.storage.wl().append(ready.entries()).expect("entries continue the log");
        }
        if let Some(state) = ready.hs() {
            node.storage.wl().set_hardstate(state.clone());
        }
        let messages = ready.take_messages();
        let persisted = ready.take_persisted_messages();

        let mut light = node.raft.advance(ready);
        if let Some(commit) = light.commit_index() {
            node.storage.wl().mut_hard_state().set_commit(commit);
        }
        node.apply(light.take_committed_entries());
        node.raft.advance_apply();

        for mut message in messages.into_iter().chain(persisted).chain(light.take_messages()) {
            if let Some(wire) = &mut self.wire {
                let bytes = wire.send(|body| message.write_to_vec(body).expect("a message"));
                // The decoded entries share the received bytes.
                message = Message::parse_from_carllerche_bytes(&bytes).expect("the bytes of a message");
            }
            self.messages += 1;
            let to = usize::try_from(message.to - 1).expect("one of three");
            self.nodes[to].raft.step(message).expect("a message of a peer");
        }
        true
    }
}

/// Encodes the new entries and the hard state as one record.
fn encode_record(ready: &Ready, body: &mut Vec<u8>) -> protobuf::ProtobufResult<()> {
    let mut stream = CodedOutputStream::vec(body);
    for entry in ready.entries() {
        entry.write_length_delimited_to(&mut stream)?;
    }
    if let Some(state) = ready.hs() {
        state.write_length_delimited_to(&mut stream)?;
    }
    stream.flush()
}

impl Node {
    fn new(id: u64, tuning: Tuning) -> Self {
        let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        let config = match tuning {
            Tuning::Default => Config::new(id),
            Tuning::Batches => Config {
                batch_append: true,
                max_size_per_msg: 1 << 20,
                skip_bcast_commit: true,
                ..Config::new(id)
            },
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft = RawNode::new(&config, storage.clone(), &logger).expect("the configuration is valid");
        Self { raft, storage, applied: Applied::default(), last: 0 }
    }

    fn apply(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            self.last = entry.index;
            if !entry.data.is_empty() {
                self.applied.apply(&entry.data);
            }
        }
    }
}

impl Cluster for Tikv {
    fn propose(&mut self, count: usize) {
        let leader = &mut self.nodes[0].raft;
        match self.tuning {
            Tuning::Default => {
                for _ in 0..count {
                    leader.propose(vec![], self.payload.to_vec()).expect("the leader accepts proposals");
                }
            }
            Tuning::Batches => {
                let entry = || Entry { data: self.payload.clone(), ..Entry::default() };
                let mut message = Message { from: 1, to: 1, ..Message::default() };
                message.set_msg_type(MessageType::MsgPropose);
                message.set_entries((0..count).map(|_| entry()).collect::<Vec<_>>().into());
                leader.step(message).expect("the leader accepts proposals");
            }
        }
    }

    fn read(&mut self, ids: Range<u64>) {
        let leader = &mut self.nodes[0].raft;
        match self.tuning {
            Tuning::Default => {
                for id in ids {
                    leader.read_index(id.to_le_bytes().to_vec());
                }
            }
            Tuning::Batches => {
                self.reads_per_request = ids.end - ids.start;
                leader.read_index(ids.start.to_le_bytes().to_vec());
            }
        }
    }

    fn deliver_all(&mut self) {
        while self.advance(0) | self.advance(1) | self.advance(2) {}
    }

    fn settle(&mut self) {
        self.nodes[0].raft.ping();
        self.deliver_all();
    }

    fn compact(&mut self) {
        for node in &mut self.nodes {
            let first = node.last.saturating_sub(KEEP);
            node.storage.wl().compact(first).expect("it is applied");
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

    fn encoded_bytes(&self) -> u64 {
        self.wire.as_ref().map_or(0, Wire::bytes)
    }
}
