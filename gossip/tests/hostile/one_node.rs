//! One real node, whose peers the search plays. Their updates arrive in any order, and their responses are late,
//! repeated or lost. So a short run has combinations that a real group rarely produces. The reference model is the
//! only check.
//!
//! Without real peers, the search cannot check convergence.

pub(super) mod edge_cases;

use core::time::Duration;

use quorate_gossip::{
    Bytes, Command, Config, Effect, Event, Input, InputOf, Machine, Message, NodeId, Outbox, Refusal, Seed,
    Tag, Time, Why,
    message::{Body, BroadcastId, Incarnation, Status, Update},
};
use quorate_machine::Rng;
use quorate_sim::harness::pick;
use quorate_subjects::gossip::Driven;

use super::Marks;

const FULL_AGAIN: &str = "the table is full a second time";
const VERDICT: &str = "another node's verdict is accepted";
const REPLACED: &str = "the node is replaced";
const RIVAL_WHILE_LEAVING: &str = "a leaving node learns of its successor";
const REJECTS_WHILE_LEAVING: &str = "a leaving node rejects a command";
const TOO_LARGE: &str = "a command is too large";
const RELAYS: &str = "the node acknowledges a range of a large group";
pub(super) const DEPARTED_VERIFIER: &str = "the response of a departed node admits another one";
pub(super) const READMITTED_TARGET: &str =
    "a probe fails after its target was declared dead and admitted again";
pub(super) const MARKS: &[&str] =
    &[FULL_AGAIN, VERDICT, REPLACED, RIVAL_WHILE_LEAVING, REJECTS_WHILE_LEAVING, TOO_LARGE, RELAYS];

const OWN: NodeId = NodeId(1);
/// The addresses of a node are its id plus a multiple of this.
const ADDRESS_STRIDE: u64 = 1_000;
/// In a group of this size, most members are too old to get a broadcast directly.
const LARGE_GROUP: u64 = 200;

struct Search {
    rng: Rng,
    config: Config,
    node: Driven,
    now: Time,
    /// The latest update of each peer about itself.
    peers: Vec<Update>,
    /// Earlier updates, which can still arrive.
    history: Vec<Update>,
    /// The responses that have not arrived yet.
    responses: Vec<Message>,
    /// The ranges of the latest broadcast that the node was asked to serve.
    ranges: Vec<BroadcastId>,
    /// The number of the latest ping whose target was declared dead in the same step.
    ping_to_dead: Option<u64>,
    /// The messages that the node has sent.
    sent: Vec<Message>,
    commands: u64,
    outcomes: u64,
    was_full: bool,
    is_leaving: bool,
    marks: Marks,
}

pub(super) fn run(seed: u64) -> Marks {
    let mut search = Search::new(seed, Config::new(OWN, "1"));
    search.introduce_peers();
    for _ in 0..300 {
        search.act();
    }

    if search.rng.below(3) > 0 {
        search.submit(Command::Leave);
        search.is_leaving = true;
    }
    for _ in 0..10 {
        search.announce_rival();
        search.act();
        search.act();
    }
    search.wait(2_000);
    search.marks
}

/// An address of at least `width` bytes.
fn address(number: u64, width: usize) -> Bytes {
    format!("{number:0width$}").into()
}

/// The address is as long as that in `config`. Every other restart changes it.
fn up(config: &Config, node: NodeId, version: Incarnation) -> Update {
    let address = address(node.0 + u64::from(version.life / 2) * ADDRESS_STRIDE, config.address.len());
    Update { node, version, status: Status::Up, by: NodeId(0), keys: 0, address }
}

impl Search {
    fn new(seed: u64, mut config: Config) -> Self {
        let mut rng = Rng::new(seed);
        let size = if seed % 8 == 1 { LARGE_GROUP } else { pick(&mut rng, &[2, 4, 8, 12]) };
        let peers: Vec<_> =
            (2..=size).map(|id| up(&config, NodeId(id), Incarnation { number: 1, life: 1 })).collect();

        config.state_bytes_max = pick(&mut rng, &[100, 2_000]);
        config.forget_after = Duration::from_secs(pick(&mut rng, &[15, 3_600]));
        if size < LARGE_GROUP {
            config.members_max = pick(&mut rng, &[3, 6, 100, 100]);
        }
        let tombstone_ttl = pick(&mut rng, &[None, Some(Duration::from_secs(1))]);

        Self {
            node: Driven::checked(config.clone(), tombstone_ttl, Seed::from_parts(rng.draw(), 0), Time::ZERO)
                .expect("valid settings"),
            rng,
            config,
            now: Time::ZERO,
            history: peers.clone(),
            peers,
            responses: Vec::new(),
            ranges: Vec::new(),
            ping_to_dead: None,
            sent: Vec::new(),
            commands: 0,
            outcomes: 0,
            was_full: false,
            is_leaving: false,
            marks: Marks::new(),
        }
    }

    fn introduce_peers(&mut self) {
        for peer in self.peers.clone() {
            self.receive(self.message(peer, Body::News));
        }
    }

    fn act(&mut self) {
        match self.rng.below(18) {
            0..3 => self.change_peer(),
            3 => {
                let update = pick(&mut self.rng, &self.history);
                self.pass_on(update);
            }
            4 => self.accuse_node(),
            5 => self.request(),
            6 | 7 => self.delegate_broadcast(),
            8 | 9 => self.command(),
            10..13 => self.deliver_responses(),
            13 => self.late_ping(),
            14 => self.repeat_suspicion(),
            _ => {
                let millis = pick(&mut self.rng, &[10, 100, 400, 1_000, 4_000]);
                self.wait(millis);
            }
        }
    }

    /// A peer may refute or restart, and the node learns only of what became of it afterwards.
    fn change_peer(&mut self) {
        let Update { node, mut version, .. } = pick(&mut self.rng, &self.peers);
        match self.rng.below(4) {
            0 => version = Incarnation { number: version.number + 100, life: version.life + 1 },
            1 | 2 => version.number += 1,
            _ => {}
        }
        let mut update = up(&self.config, node, version);
        self.peers.retain(|peer| peer.node != node);
        self.peers.push(update.clone());

        update.status =
            pick(&mut self.rng, &[Status::Up, Status::Up, Status::Suspect, Status::Down, Status::Left]);
        if matches!(update.status, Status::Suspect | Status::Down) {
            update.by = pick(&mut self.rng, &self.peers).node;
        }
        self.history.push(update.clone());
        self.pass_on(update);
    }

    /// The sender may have restarted at another address since.
    fn late_ping(&mut self) {
        let Update { node, version, .. } = pick(&mut self.rng, &self.history);
        self.receive(self.message(up(&self.config, node, version), Body::Ping(1)));
    }

    /// Gossip repeats each suspicion, and also brings the node's own one back to it.
    fn repeat_suspicion(&mut self) {
        let suspect = pick(&mut self.rng, &self.peers);
        let accuser = pick(&mut self.rng, &self.peers).node;
        for by in [accuser, OWN, accuser, OWN] {
            self.pass_on(Update { status: Status::Suspect, by, ..suspect.clone() });
        }
    }

    fn accuse_node(&mut self) {
        let version = self.node.gossip().summary().version;
        let status = pick(&mut self.rng, &[Status::Suspect, Status::Down]);
        let address = self.config.address.clone();
        self.pass_on(Update { node: OWN, version, status, by: NodeId(2), keys: 0, address });
    }

    /// Another process with the node's id overtakes its version.
    fn announce_rival(&mut self) {
        let summary = self.node.gossip().summary();
        if self.is_leaving && summary.is_member {
            self.marks.insert(RIVAL_WHILE_LEAVING);
        }
        self.pass_on(up(&self.config, OWN, Incarnation { number: summary.version.number + 100, life: 2 }));
    }

    /// A peer sends an update, as gossip or as a row of its table.
    fn pass_on(&mut self, update: Update) {
        let sender = pick(&mut self.rng, &self.peers);
        let body = pick(&mut self.rng, &[Body::News, Body::News, Body::Synced { more: false }]);
        if sender.node != update.node {
            self.receive(Message { updates: vec![update], ..self.message(sender, body) });
        } else if matches!(update.status, Status::Up | Status::Left) {
            self.receive(self.message(update, Body::Ping(1)));
        }
    }

    fn request(&mut self) {
        let sender = pick(&mut self.rng, &self.peers);
        let target = pick(&mut self.rng, &self.peers).node;
        let number = self.rng.draw();
        let bodies = [Body::Ping(number), Body::PingReq { number, target }, Body::Sync(vec![1; 64])];
        let body = pick(&mut self.rng, &bodies);
        self.receive(self.message(sender, body));
    }

    /// Asks the node to serve a new broadcast, or half of an earlier range, as a retry does.
    fn delegate_broadcast(&mut self) {
        let sender = pick(&mut self.rng, &self.peers);
        if self.ranges.is_empty() || self.rng.below(4) == 0 {
            let origin = pick(&mut self.rng, &self.peers);
            let number = pick(&mut self.rng, &[1, 2, 3, 64, 65, 66, 67, 130]);
            let first = self.rng.below(32) << 59;
            let last = first + (u64::MAX >> 5);
            self.ranges =
                vec![BroadcastId { origin: origin.node, life: origin.version.life, number, first, last }];
        }

        let broadcast_id = pick(&mut self.rng, &self.ranges);
        let middle = broadcast_id.first + (broadcast_id.last - broadcast_id.first) / 2;
        self.ranges.extend([
            BroadcastId { last: middle, ..broadcast_id },
            BroadcastId { first: middle + 1, ..broadcast_id },
        ]);
        let message = format!("{} {} {}", broadcast_id.origin, broadcast_id.life, broadcast_id.number).into();
        self.receive(self.message(sender, Body::Tell { broadcast_id, message }));
    }

    fn command(&mut self) {
        let key = Bytes::from("k".repeat(pick(&mut self.rng, &[0, 1, 2, 30, 40])));
        let payload = Bytes::from(vec![b'x'; pick(&mut self.rng, &[0, 0, 1, 40, 700, 1_240, 1_280, 1_350])]);
        let command = match self.rng.below(8) {
            0 if self.is_leaving => Command::Leave,
            0 => {
                let width = pick(&mut self.rng, &[1, 260, 261]);
                Command::Join(vec![address(2, width); pick(&mut self.rng, &[0, 1, 32, 33])])
            }
            1 => Command::Tell(payload),
            2 | 3 => Command::Set { key, value: None },
            _ => Command::Set { key, value: Some(payload) },
        };
        self.submit(command);
    }

    /// Each response is lost, delayed, duplicated or delivered.
    fn deliver_responses(&mut self) {
        for response in core::mem::take(&mut self.responses) {
            match self.rng.below(8) {
                0 => {}
                1 | 2 => self.responses.push(response),
                3 => {
                    self.responses.push(response.clone());
                    self.receive(response);
                }
                _ => self.receive(response),
            }
        }
    }

    fn wait(&mut self, millis: u64) {
        self.run_for(Duration::from_millis(millis));
    }

    fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        while let Some(due) = self.node.deadline().filter(|due| *due <= end) {
            self.now = self.now.max(due);
            self.step(Input::Wake);
        }
        self.now = end;
    }

    fn message(&self, sender: Update, body: Body) -> Message {
        Message { sender, sum: self.node.gossip().summary().sum, body, updates: Vec::new() }
    }

    fn receive(&mut self, message: Message) {
        let from = message.sender.node;
        let is_ack = matches!(message.body, Body::Ack(_));
        let live_before = self.node.gossip().summary().live;
        self.step(Input::Receive { from, message });

        let gossip = self.node.gossip();
        let has_admitted = is_ack && gossip.summary().live > live_before;
        if has_admitted && gossip.peers().all(|member| member.id != from) {
            self.marks.insert(DEPARTED_VERIFIER);
        }
    }

    fn submit(&mut self, command: Command) {
        self.commands += 1;
        self.step(Input::Submit { tag: Tag(self.commands), command });
    }

    fn step(&mut self, input: InputOf<Driven>) {
        let mut out = Outbox::new();
        self.node.step(self.now, input, &mut out);
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    let peer = NodeId(to.0 % ADDRESS_STRIDE);
                    self.respond(peer, &message.body);
                    self.mark_ping(peer, &message);
                    self.sent.push(message);
                }
                Effect::Emit(event) => {
                    self.outcomes += u64::from(event.tag().is_some());
                    self.mark(&event);
                }
                Effect::Persist { .. } => {}
            }
        }
    }

    fn respond(&mut self, peer: NodeId, request: &Body) {
        let body = match *request {
            Body::Ping(number) => Body::Ack(number),
            Body::PingReq { number, .. } => pick(&mut self.rng, &[Body::Ack(number), Body::Nack(number)]),
            Body::Tell { broadcast_id, .. } => Body::Told(broadcast_id),
            Body::Told(_) if self.peers.len() as u64 + 1 == LARGE_GROUP => {
                self.marks.insert(RELAYS);
                return;
            }
            _ => return,
        };
        if let Some(sender) = self.peers.iter().find(|other| other.node == peer) {
            self.responses.push(self.message(sender.clone(), body));
        }
    }

    fn mark_ping(&mut self, peer: NodeId, message: &Message) {
        let Body::Ping(number) = message.body else { return };
        let is_own_suspicion =
            |update: &Update| update.node == peer && update.status == Status::Suspect && update.by == OWN;
        if !message.updates.iter().any(is_own_suspicion) {
            return;
        }

        if self.node.gossip().peers().all(|member| member.id != peer) {
            self.ping_to_dead = Some(number);
        } else if self.ping_to_dead == Some(number) {
            self.marks.insert(READMITTED_TARGET);
        }
    }

    fn mark(&mut self, event: &Event) {
        let mark = match event {
            Event::Full if self.was_full => FULL_AGAIN,
            Event::Full => {
                self.was_full = true;
                return;
            }
            Event::Gone { why: Why::Silent { by }, .. } if *by != OWN => VERDICT,
            Event::Replaced { .. } => REPLACED,
            Event::Refused { refusal: Refusal::Gone, .. } if self.node.gossip().summary().is_member => {
                REJECTS_WHILE_LEAVING
            }
            Event::Refused { refusal: Refusal::TooLarge { .. }, .. } => TOO_LARGE,
            _ => return,
        };
        self.marks.insert(mark);
    }
}
