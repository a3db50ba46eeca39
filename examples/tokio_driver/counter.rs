//! What you replace: an application that counts Raft's proposals, with a transport and a WAL in memory.

use std::{
    collections::HashMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
};

use quorate_machine::{NodeId, Tag};
use quorate_raft::{Command, Event, Message, RaftNode, Record};
use tokio::sync::mpsc;

use crate::{driver::App, wal::Wal};

/// The queue of each node's incoming messages.
pub(crate) type Network = HashMap<NodeId, mpsc::Sender<(NodeId, Message)>>;

pub(crate) struct Counter {
    id: NodeId,
    network: Network,
    count: Arc<AtomicUsize>,
    commands: Vec<Command>,
}

impl Counter {
    pub(crate) fn new(id: NodeId, network: Network, count: Arc<AtomicUsize>) -> Self {
        Self { id, network, count, commands: Vec::new() }
    }
}

impl App<RaftNode> for Counter {
    fn send(&mut self, to: NodeId, message: Message) {
        if let Some(peer) = self.network.get(&to) {
            // Raft retransmits what is dropped.
            let _ = peer.try_send((self.id, message));
        }
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "the other events do not concern the state")]
    fn handle(&mut self, event: &Event) -> Option<Tag> {
        match event {
            Event::Committed { entries, .. } => {
                self.count.fetch_add(entries.data().count(), SeqCst);
            }
            Event::Restore { snapshot } => {
                let count = postcard::from_bytes(&snapshot.parts().concat()).expect("a snapshot is a count");
                self.count.store(count, SeqCst);
            }
            Event::SnapshotNeeded { upto } => {
                let state = postcard::to_vec(&self.count.load(SeqCst)).expect("a count can be encoded");
                self.commands.push(Command::Compact { upto: *upto, state: state.into() });
            }
            _ => {}
        }
        event.tag()
    }

    fn commands(&mut self, _: &RaftNode) -> Vec<Command> {
        std::mem::take(&mut self.commands)
    }
}

#[derive(Default)]
pub(crate) struct MemoryWal {
    pub(crate) records: Vec<Record>,
    synced_len: usize,
    pub(crate) checkpoint_len: usize,
}

impl MemoryWal {
    pub(crate) fn lose_unsynced_records(&mut self) {
        self.records.truncate(self.synced_len);
    }
}

impl Wal<Record> for MemoryWal {
    fn append(&mut self, record: Record) -> io::Result<()> {
        self.records.push(record);
        Ok(())
    }

    fn replace(&mut self, records: Vec<Record>) -> io::Result<()> {
        self.checkpoint_len = records.len();
        self.records = records;
        self.sync()
    }

    fn sync(&mut self) -> io::Result<()> {
        self.synced_len = self.records.len();
        Ok(())
    }

    fn is_long(&self) -> bool {
        self.records.len() > 2 * self.checkpoint_len
    }
}
