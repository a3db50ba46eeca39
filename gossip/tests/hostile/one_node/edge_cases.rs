//! The same search with other settings and with inputs at their limits. After its faults, the node must come to rest,
//! and have all of its capacity again.

use quorate_gossip::{
    Builder, Command, Input, Message, NodeId,
    message::{Body, BroadcastId, Incarnation, Update},
};
use quorate_machine::Rng;
use quorate_sim::harness::pick;

use super::{ADDRESS_STRIDE, Marks, OWN, Search, address, up};

const YIELDS: &str = "a node without members yields to a rival at a seed address";
const OUTLASTS: &str = "a member outlasts a rival at a seed address";
const BACKLOG_FULL: &str = "1,024 broadcasts wait for a member";
const FLOODED: &str = "the node serves as many requests as it can hold";
pub(crate) const MARKS: &[&str] = &[YIELDS, OUTLASTS, BACKLOG_FULL, FLOODED];

/// How many indirect probes, and how many broadcasts, a node has in flight for others.
const INDIRECT_PROBES_MAX: usize = 1_024;
const RELAYED_MAX: usize = 4_096;

pub(crate) fn run(seed: u64) -> Marks {
    let mut rng = Rng::new(seed).fork(1);
    let own_address = address(OWN.0, pick(&mut rng, &[1, 40, 260]));
    let presets = [Builder::lan(OWN, own_address.clone()), Builder::wan(OWN, own_address)];
    let mut config = pick(&mut rng, &presets).config().clone();
    config.message_bytes_max = pick(&mut rng, &[1_100, 1_350]);

    let mut search = Search::new(seed, config);
    if rng.below(4) > 0 {
        search.introduce_peers();
    }
    for _ in 0..100 {
        search.act_at_a_limit();
        search.act();
    }
    if search.peers.len() <= 3 && rng.below(8) == 0 {
        search.fill_backlog();
    }

    if search.node.gossip().summary().is_member {
        search.recover();
        if rng.below(16) == 0 {
            search.flood();
        }
    }
    search.submit(Command::Leave);
    search.idle(2);
    assert_eq!(search.outcomes, search.commands, "a command has no outcome");
    search.marks
}

/// The faults.
impl Search {
    fn act_at_a_limit(&mut self) {
        match self.rng.below(24) {
            0..4 => self.join(),
            4 | 5 => self.receive_from_own_id(),
            6 => self.burst(),
            7..13 => self.submit_a_full_message(),
            13..17 => self.ask_for_keys(),
            17 | 18 => self.receive_invalid(),
            19 => self.freeze(),
            20 => self.idle(20),
            _ => self.request(),
        }
    }

    /// The list can have duplicates, the node's own address, and an invalid address at any position.
    fn join(&mut self) {
        let width = self.config.address.len();
        let mut addresses = Vec::new();
        for _ in 0..pick(&mut self.rng, &[1, 2, 5, 32]) {
            addresses.push(address(1 + self.rng.below(50), pick(&mut self.rng, &[width, width, 260])));
        }

        if self.rng.below(2) == 0 {
            let position = self.rng.below(addresses.len() as u64);
            addresses[usize::try_from(position).expect("an index")] = address(2, 261);
        }
        self.submit(Command::Join(addresses));
    }

    /// The node's own message returns to it, or a rival joins it or responds at one of its seed addresses.
    fn receive_from_own_id(&mut self) {
        let before = self.node.gossip().summary();
        let life = pick(&mut self.rng, &[before.version.life, 1, u32::MAX]);
        let rival_address = address(OWN.0 + ADDRESS_STRIDE, self.config.address.len());
        let sender =
            Update { address: rival_address, ..up(&self.config, OWN, Incarnation { number: 0, life }) };

        self.submit(Command::Join(vec![sender.address.clone()]));
        let body = pick(&mut self.rng, &[Body::Ping(1), Body::Ack(1), Body::News]);
        let is_response = body == Body::Ack(1) && life != before.version.life;
        self.receive(self.message(sender, body));

        let is_member = self.node.gossip().summary().is_member;
        if is_response && before.is_member && !is_member {
            self.marks.insert(YIELDS);
        }
        if is_response && before.live > 0 && is_member {
            self.marks.insert(OUTLASTS);
        }
    }

    /// More broadcasts than may be in flight. In a large group, each would take 64 messages.
    fn burst(&mut self) {
        let count = if self.peers.len() <= 3 { 70 } else { 2 };
        for _ in 0..count {
            self.submit(Command::Tell("burst".into()));
        }
    }

    /// The payload is a little smaller or larger than the largest one that fits.
    fn submit_a_full_message(&mut self) {
        let header = self.config.address.len() + 55 + usize::try_from(self.rng.below(30)).expect("a size");
        let payload = vec![b'x'; self.config.message_bytes_max - header].into();
        let command = match self.rng.below(8) {
            0 | 1 => Command::Tell(payload),
            2 => Command::Set { key: payload, value: Some("".into()) },
            3 => Command::Set { key: payload, value: None },
            _ => Command::Set { key: "k".into(), value: Some(payload) },
        };
        self.submit(command);
    }

    fn ask_for_keys(&mut self) {
        let sender = pick(&mut self.rng, &self.peers);
        let node = pick(&mut self.rng, &[OWN, OWN, OWN, sender.node]);
        let after = self.rng.below(self.node.gossip().summary().version.number + 2);
        self.receive(self.message(sender, Body::Want { node, after }));
    }

    /// The node must count the invalid part of a member's message. The model checks that it ignores that part.
    fn receive_invalid(&mut self) {
        let sender = pick(&mut self.rng, &self.peers);
        let other = up(&self.config, NodeId(999), sender.version);
        let reversed =
            BroadcastId { origin: sender.node, life: sender.version.life, number: 9, first: 1, last: 0 };

        let mut from = sender.node;
        let mut message = self.message(sender, Body::News);
        match self.rng.below(6) {
            0 => from = other.node,
            1 => message.updates.push(Update { node: NodeId(u64::MAX - 63), ..other }),
            2 => message.updates.push(Update { version: Incarnation { number: u64::MAX, life: 1 }, ..other }),
            3 => message.updates.push(Update { address: address(other.node.0, 261), ..other }),
            4 => message.body = Body::Sync(vec![1; pick(&mut self.rng, &[0, 63, 65])]),
            _ => message.body = Body::Tell { broadcast_id: reversed, message: "reversed".into() },
        }

        let sender = message.sender.node;
        let before = self.node.gossip().summary();
        self.step(Input::Receive { from, message });
        let gossip = self.node.gossip();
        if before.is_member && gossip.peers().any(|member| member.id == sender) {
            assert_eq!(gossip.summary().counters.nonsense, before.counters.nonsense + 1);
        }
    }

    /// The node is not polled, so messages and commands can precede its overdue timers.
    fn freeze(&mut self) {
        self.now += self.config.probe_every * pick(&mut self.rng, &[1, 3, 40]);
    }

    /// No broadcast completes, so each burst finds the earlier ones stalled.
    fn fill_backlog(&mut self) {
        for _ in 0..17 {
            self.burst();
            self.now += self.config.probe_every * 2;
        }
        if self.commands - self.outcomes == 1_024 {
            self.marks.insert(BACKLOG_FULL);
        }
    }

    /// Waits for this many probe intervals.
    fn idle(&mut self, intervals: u32) {
        self.run_for(self.config.probe_every * intervals);
    }
}

/// The time after the faults.
impl Search {
    /// All peers refute whatever was said about them, and from then on respond promptly.
    fn recover(&mut self) {
        for peer in &mut self.peers {
            peer.version.number += 1;
        }
        self.responses.clear();
        self.introduce_peers();

        // Each round can end the dissemination of a few updates.
        self.serve(60);
        for _ in 0..self.peers.len() {
            if self.sent.iter().all(is_probe) {
                break;
            }
            self.serve(5);
        }

        self.serve(5);
        let summary = self.node.gossip().summary();
        assert!(self.sent.iter().all(is_probe), "at rest, it sends {:?}", self.sent);
        assert_eq!(summary.live, self.peers.len().min(self.config.members_max - 1));
        assert_eq!(summary.suspects, 0);
        assert_eq!(summary.health_score, 0);
        assert_eq!(self.outcomes, self.commands, "a command has no outcome");
    }

    /// Delivers all responses for this many probe intervals. Afterwards, `sent` has the messages of that time.
    fn serve(&mut self, intervals: u32) {
        self.sent.clear();
        for _ in 0..intervals * 10 {
            while !self.responses.is_empty() {
                for response in core::mem::take(&mut self.responses) {
                    self.receive(Message { sum: self.node.gossip().summary().sum, ..response });
                }
            }
            self.run_for(self.config.probe_every / 10);
        }
    }

    /// A node at rest has no slot in use, so it serves exactly as many requests as it has slots.
    fn flood(&mut self) {
        let member = self.node.gossip().peers().next().expect("a member");
        let peer = self.peers.iter().find(|peer| peer.node == member.id).expect("a peer").clone();

        self.sent.clear();
        for number in 0..=INDIRECT_PROBES_MAX as u64 {
            self.receive(self.message(peer.clone(), Body::PingReq { number, target: peer.node }));
        }
        assert_eq!(self.count_sent(|body| matches!(body, Body::Ping(_))), INDIRECT_PROBES_MAX);
        self.run_for(self.config.probe_timeout);
        assert_eq!(self.count_sent(|body| matches!(body, Body::Nack(_))), INDIRECT_PROBES_MAX);

        // The range of each request is that of the peer alone, as the node's own broadcast has it.
        self.sent.clear();
        self.submit(Command::Tell("range".into()));
        let range = self.sent.iter().find_map(|message| match message.body {
            Body::Tell { broadcast_id, .. } if broadcast_id.first == broadcast_id.last => Some(broadcast_id),
            _ => None,
        });
        let range = range.expect("the newest members get a broadcast directly");
        self.serve(1);

        self.sent.clear();
        for number in 1_000..=1_000 + RELAYED_MAX as u64 {
            let broadcast_id = BroadcastId { origin: peer.node, life: peer.version.life, number, ..range };
            self.receive(self.message(peer.clone(), Body::Tell { broadcast_id, message: "flood".into() }));
        }
        assert_eq!(self.count_sent(|body| matches!(body, Body::Tell { .. })), RELAYED_MAX);
        self.serve(1);
        assert_eq!(self.count_sent(|body| matches!(body, Body::Told(_))), RELAYED_MAX);
        self.marks.insert(FLOODED);
    }

    fn count_sent(&self, is_counted: fn(&Body) -> bool) -> usize {
        self.sent.iter().filter(|message| is_counted(&message.body)).count()
    }
}

const fn is_probe(message: &Message) -> bool {
    matches!(message.body, Body::Ping(_))
}

/// No peer responds, so the node's health is poor, and its first suspicion lasts as long as the group's size allows.
#[test]
fn the_model_extends_an_overdue_suspicion_when_the_group_grows() {
    let mut search = Search::new(1, Builder::lan(OWN, address(OWN.0, 1)).config().clone());
    let mut joining = search.peers.split_off(40);
    search.introduce_peers();
    search.idle(2);
    let suspect = search.node.gossip().suspects().next().expect("a suspect").id;
    let is_suspected = |search: &Search| search.node.gossip().suspects().any(|member| member.id == suspect);

    // The longest timeout of 41 nodes, 108 s, ends during a freeze. Then the node sends the first of its final pings.
    search.idle(70);
    search.now += search.config.probe_every * 40;
    search.wait(10);

    // That of 81 nodes is 126 s.
    joining.truncate(40);
    search.peers.append(&mut joining);
    search.introduce_peers();
    search.idle(10);
    assert!(is_suspected(&search), "the timeout has not grown");

    search.idle(10);
    assert!(!is_suspected(&search), "the suspicion has outlasted the longer timeout");
}
