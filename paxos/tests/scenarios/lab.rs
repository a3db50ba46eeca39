//! A few nodes whose events a test looks up by node.

use core::time::Duration;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use quorate_paxos::{
    identity::Envelope,
    log::{Body, Command, Config, Event, Log, Message, Role, Status},
};
use quorate_quorum::Voters;
use quorate_subjects::paxos::log::{image_with_id_zero, started_lab};

pub(super) const ELECTION: Duration = Duration::from_millis(300);

pub(super) struct Lab {
    pub(super) net: quorate_machine::Lab<Log>,
    configs: BTreeMap<NodeId, Config>,
    events: BTreeMap<NodeId, Vec<Event>>,
    /// Whether all WALs have the id zero, so that all messages have the same envelope.
    is_upgraded: bool,
}

pub(super) const fn id(number: u64) -> NodeId {
    NodeId(number)
}

pub(super) fn voters(ids: &[u64]) -> Voters {
    Voters::majority(ids.iter().copied().map(NodeId)).expect("distinct ids")
}

/// The quorums of a node that doubts its stored initial voters.
pub(super) fn both(stored: &[u64], configured: &[u64]) -> Voters {
    Voters::joint(voters(stored).incoming(), voters(configured).incoming()).expect("few voters")
}

/// The other two of nodes 1 to 3.
pub(super) const fn others(than: NodeId) -> [NodeId; 2] {
    [id(than.0 % 3 + 1), id((than.0 + 1) % 3 + 1)]
}

impl Lab {
    /// Nodes 1 to `nodes`, which have just created their cluster.
    pub(super) fn new(nodes: u64) -> Self {
        let ids: Vec<u64> = (1..=nodes).collect();
        Self::with(&ids, &ids, |_| {})
    }

    /// The same, once they have elected a leader. Also returns that node.
    pub(super) fn with_leader(nodes: u64) -> (Self, NodeId) {
        let mut lab = Self::new(nodes);
        let leader = lab.elect();
        (lab, leader)
    }

    /// Nodes `ids`, of which `voting` have just created their cluster. The others have empty WALs.
    pub(super) fn with(ids: &[u64], voting: &[u64], adjust: impl Fn(&mut Config)) -> Self {
        let mut lab = Self::empty();
        for id in ids.iter().copied().map(NodeId) {
            adjust(lab.configs.entry(id).or_insert(Config::new(id, voters(voting))));
        }
        lab.net = started_lab(lab.configs.values().cloned());
        lab
    }

    /// The same, if all WALs have the id zero, even those of nodes that join later.
    pub(super) fn upgraded(ids: &[u64], voting: &[u64], adjust: impl Fn(&mut Config)) -> Self {
        let mut lab = Self { is_upgraded: true, ..Self::empty() };
        for id in ids.iter().copied().map(NodeId) {
            lab.net.replace_disk(id, image_with_id_zero());
        }
        lab.start_all(ids, voting, adjust);
        lab
    }

    /// No node has started yet.
    pub(super) fn empty() -> Self {
        let net = quorate_machine::Lab::new();
        Self { net, configs: BTreeMap::new(), events: BTreeMap::new(), is_upgraded: false }
    }

    pub(super) fn start_all(&mut self, ids: &[u64], voting: &[u64], adjust: impl Fn(&mut Config)) {
        for id in ids.iter().copied().map(NodeId) {
            let mut config = Config::new(id, voters(voting));
            adjust(&mut config);
            self.configs.insert(id, config);
            self.start(id);
        }
    }

    /// The envelope of a message between two nodes that are up.
    pub(super) fn envelope(&self, from: NodeId, to: NodeId) -> Envelope {
        let sender = self.log(from).identity();
        Envelope { cluster: sender.cluster, from: sender.own.wal, to: self.log(to).identity().own.wal }
    }

    pub(super) fn log(&self, id: NodeId) -> &Log {
        self.net.node(id).expect("a node that is up")
    }

    pub(super) fn status(&self, id: NodeId) -> Status {
        self.log(id).status()
    }

    /// The leader of the highest ballot.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let up = self.configs.keys().filter_map(|id| Some(self.net.node(*id)?.status()));
        up.filter(|status| status.role == Role::Leader)
            .max_by_key(|status| (status.epoch, status.ballot))
            .map(|status| status.id)
    }

    /// The proposals delivered to the node's application, in order.
    pub(super) fn applied(&self, id: NodeId) -> Vec<Bytes> {
        let batches = self.events(id).iter().filter_map(|event| match event {
            Event::Committed { entries, .. } => Some(entries),
            _ => None,
        });
        batches.flat_map(|entries| entries.iter().filter_map(|entry| entry.payload.data().cloned())).collect()
    }

    /// The state of an application that concatenates all proposals.
    pub(super) fn state(&self, id: NodeId) -> Bytes {
        let mut state = Vec::new();
        for event in self.events(id) {
            match event {
                Event::Committed { entries, .. } => state.extend(entries.data().flatten()),
                Event::Restore { snapshot } => state = snapshot.parts().concat(),
                _ => {}
            }
        }
        state.into()
    }

    /// Whether the node has requested a snapshot since its start, and has not got a later one.
    pub(super) fn is_snapshot_requested(&self, id: NodeId) -> bool {
        for event in self.events(id).iter().rev() {
            match event {
                Event::SnapshotNeeded { .. } => return true,
                Event::Compacted { .. } | Event::Restore { .. } => return false,
                _ => {}
            }
        }
        false
    }

    /// Submits this state to the node if it has requested a snapshot, and removes the request from its events.
    pub(super) fn compact_on_request(&mut self, id: NodeId, state: &'static [u8]) {
        if !self.is_snapshot_requested(id) {
            return;
        }
        self.events.entry(id).or_default().retain(|event| !matches!(event, Event::SnapshotNeeded { .. }));
        self.compact(id, state);
    }

    pub(super) fn events(&self, id: NodeId) -> &[Event] {
        self.events.get(&id).map_or(&[], Vec::as_slice)
    }

    /// Crashes a node. What was not synced is lost, and the application starts empty.
    pub(super) fn crash(&mut self, id: NodeId) {
        self.net.crash(id);
        self.events.remove(&id);
    }

    pub(super) fn start(&mut self, id: NodeId) {
        self.net.start(id, self.configs[&id].clone()).expect("a valid node");
    }

    /// Starts a node, or restarts it, with this configuration.
    pub(super) fn start_with(&mut self, config: Config) {
        let id = config.id;
        self.configs.insert(id, config);
        self.restart(id);
    }

    pub(super) fn restart(&mut self, id: NodeId) {
        self.crash(id);
        self.start(id);
    }

    /// Starts a joining node with these contacts.
    pub(super) fn join(&mut self, id: NodeId, known: &[u64]) {
        if self.is_upgraded && !self.configs.contains_key(&id) {
            self.net.replace_disk(id, image_with_id_zero());
        }
        self.configs.insert(id, Config::new(id, voters(known)));
        self.start(id);
    }

    /// Starts a node again with other settings.
    pub(super) fn adjust(&mut self, id: NodeId, adjust: impl Fn(&mut Config)) {
        self.crash(id);
        adjust(self.configs.get_mut(&id).expect("a known node"));
        self.start(id);
    }

    pub(super) fn propose(&mut self, id: NodeId, text: &'static str) -> Tag {
        self.net.submit(id, Command::Propose(text.into()))
    }

    pub(super) fn propose_many(&mut self, id: NodeId, text: &'static str, count: usize) {
        for _ in 0..count {
            self.propose(id, text);
        }
    }

    pub(super) fn propose_and_pass(&mut self, id: NodeId, text: &'static str, duration: Duration) -> Tag {
        let tag = self.propose(id, text);
        self.pass(duration);
        tag
    }

    /// Takes a snapshot of all that the node has delivered.
    pub(super) fn compact(&mut self, id: NodeId, state: impl Into<Bytes>) {
        let upto = self.status(id).delivered;
        self.net.submit(id, Command::Compact { upto, state: state.into() });
    }

    pub(super) fn change_voters(&mut self, id: NodeId, ids: &[u64]) -> Tag {
        self.net.submit(id, Command::ChangeVoters(voters(ids)))
    }

    /// Lets time pass.
    pub(super) fn pass(&mut self, duration: Duration) {
        let end = self.net.now() + duration;
        while let Some((id, event)) = self.net.next_event(end.since(self.net.now())) {
            self.events.entry(id).or_default().push(event);
        }
    }

    /// From now on, only the messages arrive for which `arrives(from, to, body)` is true.
    pub(super) fn allow(&mut self, arrives: impl Fn(u64, u64, &Body) -> bool + 'static) {
        self.net.lost();
        self.net.lose(move |from, to, message| !arrives(from.0, to.0, &message.body));
    }

    /// Lets time pass until a message of this kind is lost on this link, and returns it.
    pub(super) fn intercept(&mut self, from: u64, to: u64, is_wanted: fn(&Body) -> bool) -> Message {
        for _ in 0..3_000 {
            for (sender, receiver, message) in self.net.lost() {
                if sender == id(from) && receiver == id(to) && is_wanted(&message.body) {
                    return message;
                }
            }
            self.pass(ELECTION / 100);
        }
        panic!("node {from} sends no such message to node {to}")
    }

    /// Lets time pass until a node leads.
    pub(super) fn elect(&mut self) -> NodeId {
        for _ in 0..3_000 {
            if let Some(leader) = self.leader() {
                return leader;
            }
            self.pass(ELECTION / 100);
        }
        panic!("nobody leads")
    }
}
