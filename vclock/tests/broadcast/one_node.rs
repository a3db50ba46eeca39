//! A hostile search with one real node, whose peers the search plays. Snapshots cross each other, syncs are late, limits
//! are small, and the disk is lost or rolled back. The reference model checks each step.
//!
//! The search omits contacts, and does not check repairs.

use std::{collections::BTreeSet, time::Duration};

use quorate_machine::{
    Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Ticket, Time,
};
use quorate_sim::{depth, harness::pick};
use quorate_vclock::{
    VClock,
    broadcast::{Broadcast, Command, Config, Content, Event, Image, Message, Origin, Record, Refusal},
};

use super::{
    model::{History, Model},
    peers::{FOUNDERS, PEERS, Peers},
};

const NODE: NodeId = NodeId(1);
/// No change removes this peer, so the node can always catch up from it.
const ANCHOR: NodeId = PEERS[0];
const REMOVABLE: [NodeId; 3] = [NODE, PEERS[1], PEERS[2]];

const STEPS: u32 = 120;
const PAYLOAD_BYTES_MAX: usize = 8;
/// With more incarnations, the clocks of the peers could exceed the node's limit.
const BIRTHS_MAX: u64 = 3;

struct Search {
    seed: u64,
    rng: Rng,
    now: Time,
    config: Config,
    node: Broadcast,
    out: OutboxOf<Broadcast>,
    disk: Image,
    unsynced: Vec<(Option<Ticket>, Record)>,
    /// The wall-clock time of each start. It advances with each wipe.
    birth: u64,
    /// An earlier state of the disk.
    backup: Image,
    /// The clocks of the events that the application has handled since its start, the latest last.
    cuts: Vec<VClock<Origin>>,
    submitted: u64,
    peers: Peers,
    history: History,
    model: Model,
    /// The reasons of all rejections, without their numbers.
    refusals: BTreeSet<String>,
}

fn config(rng: &mut Rng) -> Config {
    let origins_max = pick(rng, &[3, 6, 6, 6]);
    let members_max = pick(rng, &[3, 4]);
    let entry_bytes_max = PAYLOAD_BYTES_MAX + 30 * (origins_max + 1) + 64;
    Config {
        payload_bytes_max: PAYLOAD_BYTES_MAX,
        snapshot_bytes_max: PAYLOAD_BYTES_MAX,
        batch_bytes_max: pick(rng, &[entry_bytes_max, 1 << 20]),
        repair_bytes_max: pick(rng, &[1, 1 << 20]),
        store_bytes_max: pick(rng, &[2 * members_max * entry_bytes_max, 1 << 20]),
        window_max: pick(rng, &[1, 3, 100]),
        origins_max,
        members_max,
        ..Config::new(NODE, FOUNDERS.to_vec())
    }
}

impl Search {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let config = config(&mut rng);
        let history = History::default();
        Self {
            seed,
            rng,
            now: Time::ZERO,
            node: Broadcast::recover(config.clone(), Image::default(), Seed::from_parts(0, 0), Time::ZERO)
                .expect("it is valid"),
            out: OutboxOf::<Broadcast>::new(),
            disk: Image::default(),
            birth: 1,
            unsynced: Vec::new(),
            backup: Image::default(),
            cuts: vec![VClock::new()],
            submitted: 0,
            peers: Peers::default(),
            model: Model::new(config.clone(), 1, &Image::default(), &history),
            history,
            config,
            refusals: BTreeSet::new(),
        }
    }

    /// Runs one step of the node, and returns its rejection, if any.
    fn feed(&mut self, input: &InputOf<Broadcast>) -> Option<Refusal> {
        self.node.step(self.now, input.clone(), &mut self.out);
        let effects: Vec<_> = self.out.drain().collect();
        let verdict = self.model.step(&mut self.history, input, &effects, &self.node);
        assert_eq!(verdict, Ok(()), "seed {}: {input:?} has the effects {effects:?}", self.seed);

        let mut rejected = None;
        for effect in effects {
            match effect {
                Effect::Persist { ticket, record } => self.unsynced.push((ticket, record)),
                Effect::Emit(Event::Delivered { delivered, .. }) => self.cuts.push(delivered),
                Effect::Emit(Event::Restored { snapshot }) => self.cuts.push(snapshot.cut.clone()),
                Effect::Emit(Event::Refused { refusal, .. }) => rejected = Some(refusal),
                Effect::Emit(_) | Effect::Send { .. } => {}
            }
        }
        rejected
    }

    fn submit(&mut self, command: Command) -> Option<Refusal> {
        self.submitted += 1;
        let refusal = self.feed(&Input::Submit { tag: Tag(self.submitted), command })?;
        self.refusals.insert(format!("{refusal:?}").chars().take_while(char::is_ascii_alphabetic).collect());
        Some(refusal)
    }

    fn receive(&mut self, from: NodeId, message: Message) {
        self.feed(&Input::Receive { from, message });
    }

    /// Moves the first records to the disk, and returns the last of their tickets.
    fn write(&mut self, count: usize) -> Option<Ticket> {
        let mut last = None;
        for (ticket, record) in self.unsynced.drain(..count) {
            let absorbed = Broadcast::absorb(&mut self.disk, record);
            assert_eq!(absorbed, Ok(()), "seed {}", self.seed);
            last = ticket.or(last);
        }

        for entry in self.disk.entries() {
            self.peers.publish(entry);
        }
        last
    }

    fn sync(&mut self, count: usize) {
        if let Some(ticket) = self.write(count) {
            self.feed(&Input::Persisted(ticket));
        }
    }

    fn some_records(&mut self) -> usize {
        let all = self.unsynced.len();
        let some = usize::try_from(self.rng.below(all as u64 + 1)).expect("it is at most a length");
        pick(&mut self.rng, &[some, all])
    }

    fn restart(&mut self) {
        self.unsynced.clear();
        self.cuts = vec![VClock::new()];
        self.out = OutboxOf::<Broadcast>::new();
        self.node = Broadcast::recover(
            self.config.clone(),
            self.disk.clone(),
            Seed::from_parts(0, self.birth),
            self.now,
        )
        .expect("it is valid");
        self.model = Model::new(self.config.clone(), self.birth, &self.disk, &self.history);
    }

    fn wipe(&mut self) {
        self.birth += 1;
        self.disk = Image::default();
        self.backup = Image::default();
        self.restart();
    }

    fn crash(&mut self) {
        let count = self.some_records();
        self.write(count);
        match self.rng.below(4) {
            0 if self.birth < BIRTHS_MAX => self.wipe(),
            1 => {
                self.disk = self.backup.clone();
                self.restart();
            }
            _ => self.restart(),
        }
    }

    fn check_checkpoint(&self) {
        let mut written = self.disk.clone();
        for (_, record) in &self.unsynced {
            assert_eq!(Broadcast::absorb(&mut written, record.clone()), Ok(()), "seed {}", self.seed);
        }

        let mut checkpoint = Image::default();
        self.node.checkpoint(&mut |record| {
            assert_eq!(Broadcast::absorb(&mut checkpoint, record), Ok(()), "seed {}", self.seed);
        });
        assert_eq!(checkpoint, written, "seed {}: the checkpoint differs from the records", self.seed);
    }

    fn content(&mut self) -> Content {
        match self.rng.below(8) {
            0 | 1 => Content::Admit(pick(&mut self.rng, &REMOVABLE)),
            2 => Content::Remove(pick(&mut self.rng, &REMOVABLE)),
            _ => Content::Payload(vec![0; pick(&mut self.rng, &[0, PAYLOAD_BYTES_MAX])].into()),
        }
    }

    fn send_from_node(&mut self) {
        // A node would reuse dots until it learns of a rollback, and the contract excludes that.
        if !self.model.has_used(&self.peers.all) && !self.model.has_impostor() {
            return;
        }

        let command = match self.content() {
            Content::Payload(_) if self.rng.below(10) == 0 => {
                Command::Broadcast(vec![0; PAYLOAD_BYTES_MAX + 1].into())
            }
            Content::Payload(payload) => Command::Broadcast(payload),
            Content::Admit(node) => Command::Admit(node),
            Content::Remove(node) => Command::Remove(node),
        };
        self.submit(command);
    }

    fn send_from_peer(&mut self, peer: NodeId, cut: VClock<Origin>, content: Content) {
        let entry = self.peers.send(peer, cut, content);
        self.history.insert(entry);
    }

    /// Mostly compacts at the latest event, but also at an earlier one, or at a clock that may be no cut.
    fn compact(&mut self) {
        let cut = match self.rng.below(8) {
            0 => pick(&mut self.rng, &self.cuts),
            1 => self.node.delivered().clone(),
            2 => {
                let mut mixed = self.peers.cut(&mut self.rng);
                mixed.retain(|_| self.rng.below(4) > 0);
                mixed
            }
            _ => self.cuts.last().cloned().expect("the first is empty"),
        };
        let length = if self.rng.below(16) == 0 { PAYLOAD_BYTES_MAX + 1 } else { PAYLOAD_BYTES_MAX };
        self.submit(Command::Compact { cut, state: vec![0; length].into() });
    }

    fn step(&mut self) {
        let peer = pick(&mut self.rng, &PEERS);
        match self.rng.below(40) {
            0..4 => {
                for _ in 0..=self.rng.below(2) {
                    self.send_from_node();
                }
            }
            4..8 => {
                let cut = if self.rng.below(2) == 0 { VClock::new() } else { self.peers.cut(&mut self.rng) };
                let content = self.content();
                self.send_from_peer(peer, cut, content);
            }
            8..12 => {
                let data = self.peers.data(&mut self.rng, self.node.delivered());
                self.receive(peer, data);
            }
            12..17 => {
                for peer in PEERS {
                    let digest = self.peers.digest(&mut self.rng);
                    self.receive(peer, digest);
                }
            }
            17..22 => {
                let snapshot = self.peers.snapshot(&mut self.rng, self.node.delivered());
                self.receive(peer, snapshot);
                self.check_checkpoint();
            }
            22..25 => self.compact(),
            25..31 => {
                self.now += pick(&mut self.rng, &[Duration::ZERO, self.config.digest_interval]);
                self.feed(&Input::Wake);
            }
            31..37 => {
                let count = self.some_records();
                self.sync(count);
            }
            37 => self.backup = self.disk.clone(),
            38 => self.check_checkpoint(),
            _ => self.crash(),
        }
    }

    fn wake_and_sync(&mut self) {
        self.feed(&Input::Wake);
        self.sync(self.unsynced.len());
    }

    /// The faults end. The node must catch up, empty its store, and accept a broadcast.
    fn recover(&mut self) {
        self.wake_and_sync();
        if self.model.has_impostor() || !self.model.has_used(&self.peers.all) {
            self.wipe();
            self.wake_and_sync();
        }
        self.send_from_peer(ANCHOR, self.peers.all.clone(), Content::Admit(NODE));

        // Even a full store must make progress in each round.
        let all = self.peers.all.clone();
        for _ in 0..self.peers.entries.len() {
            self.receive(ANCHOR, Message::Data { entries: self.peers.entries.clone() });
            self.wake_and_sync();
            for peer in PEERS {
                self.receive(
                    peer,
                    Message::Digest { birth: 1, delivered: all.clone(), answer: false, want: None },
                );
            }
            self.submit(Command::Compact { cut: self.node.delivered().clone(), state: "state".into() });
            self.wake_and_sync();
            if *self.node.delivered() == all {
                break;
            }
        }

        let status = self.node.status();
        assert_eq!(status.delivered, all, "seed {}", self.seed);
        assert_eq!(status.stable, all, "seed {}", self.seed);
        assert_eq!(status.store_bytes, 0, "seed {}: {status:?}", self.seed);

        // Only the origins in a clock never become fewer.
        let refusal = self.submit(Command::Broadcast("last".into()));
        let is_served = matches!(refusal, None | Some(Refusal::TooManyOrigins { .. }));
        assert!(is_served, "seed {}: {refusal:?}", self.seed);
    }
}

#[test]
pub(crate) fn a_node_follows_the_model_and_recovers() {
    let mut refusals = BTreeSet::new();
    for seed in depth::seeds(600) {
        let mut search = Search::new(seed);
        for _ in 0..STEPS {
            search.step();
        }
        search.recover();
        refusals.append(&mut search.refusals);
    }

    // Only `Overflow` is out of reach.
    let all = "Busy Full Impostor NotACut NotMember TooLong TooManyMembers TooManyOrigins Window";
    assert!(
        !depth::requires_coverage() || refusals.iter().eq(all.split(' ')),
        "only {refusals:?} were drawn"
    );
}
