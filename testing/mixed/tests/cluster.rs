//! The nodes in their `Lab`, with their applications and clients. Each event is checked against the history.

use std::{
    collections::BTreeMap,
    fmt::Write,
    ops::Range,
    sync::mpsc::{self, Receiver, Sender},
    time::Duration,
};

use quorate_machine::{Durable, Lab, NodeId, Rng, Tag};

use crate::{
    coverage::{Case, Coverage, Mark},
    history::{self, History},
    messages,
    network::{Duplicate, Network},
    node::{Node, Report, Request, Start, Status, Version},
    settings::{Draw, Ids, NODES, Protocol, Settings},
};

/// A command whose outcome must be checked.
enum Open {
    Write(Range<u64>),
    Read { must_include: u64 },
}

/// What a server keeps besides its WAL.
struct Server {
    version: Version,
    applied: u64,
    /// The highest index that the server has applied since it got its disk.
    reached: u64,
    has_id_zero: bool,
}

pub struct Cluster {
    pub lab: Lab<Node>,
    pub rng: Rng,
    pub settings: Settings,
    pub history: History,
    pub coverage: Coverage,
    servers: BTreeMap<NodeId, Server>,
    writes: u64,
    open: BTreeMap<Tag, Open>,
    /// Whether each command that has ended has succeeded.
    outcomes: BTreeMap<Tag, bool>,
    duplicate_sender: Sender<Duplicate>,
    duplicates: Receiver<Duplicate>,
}

/// The nodes and the network.
impl Cluster {
    /// Starts all nodes with the release, and lets them begin their WALs.
    pub fn new(protocol: Protocol, ids: Ids, seed: u64) -> Self {
        let mut rng = Rng::new(seed).fork(1);
        let (duplicate_sender, duplicates) = mpsc::channel();
        let mut cluster = Self {
            lab: Lab::with_seed(seed),
            settings: Settings::draw(protocol, ids, &mut rng),
            rng,
            history: History::default(),
            coverage: Coverage::default(),
            servers: BTreeMap::new(),
            writes: 0,
            open: BTreeMap::new(),
            outcomes: BTreeMap::new(),
            duplicate_sender,
            duplicates,
        };

        for id in NODES {
            // Unless it is an initial member, the last node joins with an id even if the others have none.
            let has_id_zero = ids == Ids::Zero && id.0 <= cluster.settings.initial_members.max(4);
            cluster
                .servers
                .insert(id, Server { version: Version::Released, applied: 0, reached: 0, has_id_zero });
            cluster.start(id);
        }
        cluster.run(Duration::from_millis(10));
        cluster
    }

    /// Starts a node, unless it is running.
    pub fn start(&mut self, id: NodeId) {
        if self.lab.node(id).is_some() {
            return;
        }

        let server = self.servers.get_mut(&id).unwrap();
        if !self.settings.keeps_state {
            server.applied = 0;
        }
        let Server { version, applied, has_id_zero, .. } = *server;
        let incarnation_min = has_id_zero.into();
        let Ok(()) =
            self.lab.start(id, Start { id, version, settings: self.settings, applied, incarnation_min });
    }

    /// Crashes a node. Sometimes it has just replaced its WAL by a checkpoint.
    pub fn crash(&mut self, id: NodeId) {
        self.assert_no_invalid_messages(id);
        let Some(node) = self.lab.node(id) else { return };

        if self.rng.percent(30) {
            let mut records = Vec::new();
            node.checkpoint(&mut |record| records.push(record));
            self.lab.replace_disk(id, records);
        } else {
            self.lab.crash(id);
        }
    }

    /// Crashes a node and restarts it with the current code, from the records that the release has written.
    pub fn upgrade(&mut self, id: NodeId) {
        self.crash(id);
        self.servers.get_mut(&id).unwrap().version = Version::Current;
        self.start(id);
    }

    /// Restarts a node with an empty disk, and with the same version.
    pub fn wipe(&mut self, id: NodeId) {
        self.crash(id);
        self.lab.replace_disk(id, Vec::new());
        let version = self.servers[&id].version;
        self.servers.insert(id, Server { version, applied: 0, reached: 0, has_id_zero: false });
        self.start(id);
    }

    pub fn set_network(&mut self, network: &Network) {
        network.install(&mut self.lab, &mut self.rng, self.duplicate_sender.clone());
    }

    pub fn status(&self, id: NodeId) -> Option<Status> {
        self.lab.node(id).map(Node::status)
    }

    pub fn applied(&self, id: NodeId) -> u64 {
        self.servers[&id].applied
    }

    /// The nodes that consider themselves leaders.
    pub fn leaders(&self) -> Vec<NodeId> {
        NODES.into_iter().filter(|id| self.status(*id).is_some_and(|status| status.is_leader)).collect()
    }

    /// A node that has misread a message of the other version is likely to count it as invalid.
    pub fn assert_no_invalid_messages(&self, id: NodeId) {
        let count = self.status(id).map_or(0, |status| status.invalid_messages);
        assert_eq!(count, 0, "{id} has received invalid messages{}", self.describe());
    }

    /// Counts a mark under the present leader, if there is exactly one.
    pub fn mark(&mut self, mark: Mark, node: NodeId) {
        if let [leader] = self.leaders()[..] {
            self.mark_under(mark, node, leader);
        }
    }

    pub fn mark_under(&mut self, mark: Mark, node: NodeId, leader: NodeId) {
        let node = self.servers[&node].version;
        let leader = self.servers[&leader].version;
        self.coverage.count(Case { mark, node, leader });
    }

    /// The state of all nodes, for the message of a failure.
    pub fn describe(&self) -> String {
        let mut text = format!("\nat {:?} with {:?}", self.lab.now(), self.settings);
        for (id, Server { version, applied, .. }) in &self.servers {
            write!(text, "\n{id} {version:?}, applied {applied}, {:?}", self.status(*id)).unwrap();
        }
        text
    }
}

/// The clients and the applications.
impl Cluster {
    /// Submits a list of one to four writes.
    pub fn write(&mut self, id: NodeId) -> Tag {
        let writes = self.writes..self.writes + 1 + self.rng.below(4);
        self.writes = writes.end;

        let list = writes.clone().map(|write| history::payload(write, self.rng.pick(&[50, 50, 200])));
        let tag = self.lab.submit(id, Request::Write(list.collect()));
        self.open.insert(tag, Open::Write(writes));
        tag
    }

    pub fn read(&mut self, id: NodeId) -> Tag {
        let tag = self.lab.submit(id, Request::Read);
        self.open.insert(tag, Open::Read { must_include: self.history.last_write() });
        tag
    }

    pub fn compact(&mut self, id: NodeId, upto: u64) {
        self.lab.submit(id, Request::Compact { upto, state: self.history.state(upto) });
    }

    /// Whether a command has succeeded, or `None` if it has not ended.
    pub fn outcome(&self, tag: Tag) -> Option<bool> {
        self.outcomes.get(&tag).copied()
    }

    pub fn run(&mut self, duration: Duration) {
        for Duplicate { link, message } in self.duplicates.try_iter() {
            self.lab.send(link.from, link.to, message);
        }

        let end = self.lab.now() + duration;
        while let Some((id, report)) = self.lab.next_event(end.since(self.lab.now())) {
            self.on_report(id, report);
        }
    }

    fn on_report(&mut self, id: NodeId, report: Report) {
        match report {
            Report::Committed { first, entries } => {
                assert_eq!(first, self.applied(id) + 1, "{id} has skipped or repeated entries");
                for (index, data) in (first..).zip(entries) {
                    self.history.deliver(index, data.as_deref());
                    self.set_applied(id, index);
                }
            }
            Report::Restore { upto, state } => {
                assert!(state == self.history.state(upto), "{id} has restored a wrong state at index {upto}");
                if upto > self.servers[&id].reached {
                    self.mark(Mark::Snapshot, id);
                }
                self.set_applied(id, upto);
            }
            Report::SnapshotNeeded { upto } => self.compact(id, upto),
            Report::Removed => self.mark(Mark::Removal, id),
            Report::Received(packet) => {
                if let Some(kind) = messages::check(&self.settings, &packet.bytes) {
                    self.coverage.count_message(packet.sender, kind);
                }
            }
            Report::Succeeded(tag) => {
                self.end(tag, true);
                self.check_success(id, tag);
            }
            Report::Rejected(tag) => {
                self.end(tag, false);
                if let Some(Open::Write(writes)) = self.open.remove(&tag) {
                    for write in writes {
                        self.history.reject(write);
                    }
                }
            }
            Report::Unknown(tag) => self.end(tag, false),
        }
    }

    fn set_applied(&mut self, id: NodeId, index: u64) {
        let server = self.servers.get_mut(&id).unwrap();
        server.applied = index;
        server.reached = server.reached.max(index);
    }

    fn end(&mut self, tag: Tag, has_succeeded: bool) {
        let earlier = self.outcomes.insert(tag, has_succeeded);
        assert_eq!(earlier, None, "{tag:?} has two outcomes");
    }

    fn check_success(&mut self, id: NodeId, tag: Tag) {
        let applied = self.applied(id);
        match self.open.remove(&tag) {
            Some(Open::Write(writes)) => {
                for write in writes {
                    self.history.acknowledge(write, applied);
                }
                self.mark(Mark::Write, id);
            }
            Some(Open::Read { must_include }) => {
                assert!(applied >= must_include, "{id} has served a stale read{}", self.describe());
                self.mark(Mark::Read, id);
            }
            None => {}
        }
    }
}
