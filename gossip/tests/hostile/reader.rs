//! One real node fetches the keys of a publisher, and serves them to another member. The search plays both. Updates
//! and pages arrive in any order and from stale states, and the node often declares the publisher dead by mistake.
//!
//! The search omits restarts of the publisher.

mod publisher;

use core::time::Duration;

use quorate_gossip::{
    Config, Effect, Input, InputOf, Machine, Message, NodeId, Outbox, Seed, Time,
    message::{Body, Entry, Status, Update},
};
use quorate_machine::Rng;
use quorate_sim::harness::pick;
use quorate_subjects::gossip::Driven;

use self::publisher::{PUBLISHER, State};
use super::{
    Marks,
    oracle::{Oracle, RESYNCS},
};

const AHEAD: &str = "the publisher is declared dead after a page that is ahead of its update";
const SERVES_TOMBSTONE: &str = "the node serves a tombstone after the publisher has returned";
pub(super) const MARKS: &[&str] = &[AHEAD, SERVES_TOMBSTONE, RESYNCS];

const OWN: NodeId = NodeId(1);
/// The member that passes on updates and pages. It responds to each ping, unlike the publisher.
const OTHER: NodeId = NodeId(3);

struct Search {
    rng: Rng,
    node: Driven,
    now: Time,
    oracle: Oracle,
    state_bytes_max: usize,
    has_ttl: bool,
    /// The states of the publisher, oldest first.
    history: Vec<State>,
    /// The publisher's latest update that the node was sent.
    announced: Update,
    /// The versions after which the node has requested changes, oldest first.
    requests: Vec<u64>,
    /// The highest version that a page for the node has covered.
    sent_upto: u64,
    was_declared_dead: bool,
    marks: Marks,
}

pub(super) fn run(seed: u64) -> Marks {
    let mut search = Search::new(seed);
    for _ in 0..150 {
        search.act();
    }
    search.catch_up();
    search.marks
}

/// One of the last few elements, or rarely any.
fn pick_recent<T: Clone>(rng: &mut Rng, all: &[T]) -> T {
    let count = pick(rng, &[1, 3, 6, all.len()]);
    pick(rng, &all[all.len().saturating_sub(count)..])
}

fn other() -> Update {
    Update { node: OTHER, address: "3".into(), ..State::new().update }
}

impl Search {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let state_bytes_max = pick(&mut rng, &[400, 2_000]);
        let config = Config { state_bytes_max, ..Config::new(OWN, "1") };

        Self {
            node: Driven::checked(config, None, Seed::from_parts(rng.draw(), 0), Time::ZERO)
                .expect("valid settings"),
            has_ttl: rng.below(2) == 0,
            rng,
            now: Time::ZERO,
            oracle: Oracle::default(),
            state_bytes_max,
            history: vec![State::new()],
            announced: State::new().update,
            requests: vec![0],
            sent_upto: 0,
            was_declared_dead: false,
            marks: Marks::new(),
        }
    }

    fn latest(&self) -> &State {
        self.history.last().expect("the initial state")
    }

    fn last_request(&self) -> u64 {
        *self.requests.last().expect("the initial request")
    }

    fn act(&mut self) {
        match self.rng.below(20) {
            0..6 => self.change_publisher(),
            6 => self.sync_with_a_lagging_member(),
            7 => {
                let update = pick_recent(&mut self.rng, &self.history).update;
                self.receive(other(), Body::News, vec![update]);
            }
            8..15 => {
                let state = pick_recent(&mut self.rng, &self.history);
                let after = pick_recent(&mut self.rng, &self.requests);
                self.respond(&state, after);
            }
            15..18 => {
                let after = self.rng.below(self.latest().update.keys + 1);
                self.receive(other(), Body::Want { node: PUBLISHER, after }, Vec::new());
            }
            18 => self.wait(Duration::from_millis(400)),
            _ => self.declare_dead(),
        }
    }

    fn change_publisher(&mut self) {
        let mut state = self.latest().clone();
        let key = self.rng.below(5).to_string().into();
        match self.rng.below(8) {
            0 => state.refute(),
            1 if self.has_ttl => state.expire(),
            _ => state.set(key, pick(&mut self.rng, &[None, Some(0), Some(250)])),
        }

        if state.bytes() <= self.state_bytes_max {
            self.history.push(state);
        }
    }

    /// The publisher or the other member sends a page. That member adds an update only to a watermark.
    fn respond(&mut self, state: &State, after: u64) {
        let Some(page) = state.page(after, pick(&mut self.rng, &[1, 2, 5])) else { return };
        if self.rng.below(8) == 0 {
            self.receive(state.update.clone(), page, Vec::new());
        } else if state.watermark > 0 {
            self.receive(other(), page, vec![state.update.clone()]);
        } else {
            self.receive(other(), page, Vec::new());
        }
    }

    /// The other member is only one version ahead of the updates so far, and responds to several requests.
    fn sync_with_a_lagging_member(&mut self) {
        let next = self.history.iter().find(|state| state.update.version > self.announced.version);
        let Some(state) = next.cloned() else { return };
        self.receive(other(), Body::News, vec![state.update.clone()]);

        for _ in 0..self.rng.below(4) {
            self.respond(&state, self.last_request());
        }
    }

    fn declare_dead(&mut self) {
        let verdict = Update { status: Status::Down, by: OTHER, ..self.announced.clone() };
        self.receive(other(), Body::News, vec![verdict]);
        self.wait(Duration::from_secs(3));

        if self.node.gossip().peers().all(|member| member.id != PUBLISHER) {
            self.was_declared_dead = true;
            if self.sent_upto > self.announced.version.number {
                self.marks.insert(AHEAD);
            }
        }
    }

    /// The publisher returns, and each request gets a current page. The node must then have exactly its keys.
    fn catch_up(&mut self) {
        let mut state = self.latest().clone();
        state.refute();
        self.history.push(state.clone());

        self.receive(state.update.clone(), Body::News, Vec::new());
        self.wait(Duration::from_millis(400));
        for _ in 0..30 {
            self.respond(&state, self.last_request());
        }

        assert!(self.node.gossip().published(PUBLISHER).eq(state.values()), "it does not catch up");
        let requests = self.requests.len();
        self.wait(Duration::from_secs(1));
        assert_eq!(self.requests.len(), requests, "it has caught up, but still asks for keys");
    }

    fn wait(&mut self, duration: Duration) {
        let end = self.now + duration;
        while let Some(due) = self.node.deadline().filter(|due| *due <= end) {
            self.now = due;
            self.step(Input::Wake);
        }
        self.now = end;
    }

    fn receive(&mut self, sender: Update, body: Body, updates: Vec<Update>) {
        for update in updates.iter().chain([&sender]) {
            if update.node == PUBLISHER && update.version > self.announced.version {
                self.announced = update.clone();
            }
        }
        if let Body::Keys { upto, .. } = body {
            self.sent_upto = self.sent_upto.max(upto);
        }

        let message = Message { sender, sum: self.node.gossip().summary().sum, body, updates };
        self.step(Input::Receive { from: message.sender.node, message });
    }

    fn step(&mut self, input: InputOf<Driven>) {
        let mut out = Outbox::new();
        self.node.step(self.now, input, &mut out);

        let mut pings = Vec::new();
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    self.oracle.on_send(&message, &mut self.marks);
                    match message.body {
                        Body::Ping(number) if to == OTHER => pings.push(number),
                        Body::Want { after, .. } => self.requests.push(after),
                        Body::Keys { after, upto, entries, .. } => self.check_page(after, upto, &entries),
                        _ => {}
                    }
                }
                Effect::Emit(event) => {
                    self.oracle.on_event(&event, self.has_ttl);
                }
                Effect::Persist { .. } => {}
            }
        }

        for number in pings {
            self.receive(other(), Body::Ack(number), Vec::new());
        }
    }

    /// A page has each change in its range that is still the latest of its key, and none that was never made.
    fn check_page(&mut self, after: u64, upto: u64, entries: &[Entry]) {
        for change in self.latest().changes_after(after) {
            assert!(change.at > upto || entries.contains(&change), "a page lacks {change:?}: {entries:?}");
        }

        for entry in entries {
            let is_watermark =
                entry.at <= after && self.history.iter().any(|state| state.watermark == entry.at);
            let was_made = self.history.iter().any(|state| state.changes.get(&entry.key) == Some(entry));
            let is_in_range = after < entry.at && entry.at <= upto;
            assert!(is_watermark || (was_made && is_in_range), "{entry:?} is not in {after}..={upto}");

            if self.was_declared_dead && is_in_range && entry.value.is_none() {
                self.marks.insert(SERVES_TOMBSTONE);
            }
        }
    }
}
