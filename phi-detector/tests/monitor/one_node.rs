//! A hostile search with one monitor. It gets any command and heartbeat at any time, its wakes are late or omitted, and its
//! clock goes back. Afterwards it must work as if nothing had happened.
//!
//! The search omits the disk.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::{Effect, Input, InputOf, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Time};
use quorate_phi_detector::{
    Stamp,
    model::AnyModel,
    monitor::{Command, Duty, Event, Message, Monitor},
};
use quorate_sim::{depth, harness::pick};

use super::{
    cluster::{self, BEAT, Watcher, beats, listens},
    own_clock::{Observed, OwnClock},
};

const NODE: NodeId = NodeId(0);
const PEERS: u64 = 6;
const STEPS: u32 = 150;

struct Search {
    seed: u64,
    rng: Rng,
    now: Time,
    monitor: Monitor<AnyModel>,
    out: OutboxOf<Monitor<AnyModel>>,
    watcher: Watcher,
    clock: OwnClock,
    /// The heartbeats that each peer has been sent.
    sent: BTreeMap<NodeId, Vec<Stamp>>,
    /// The greatest stamp that was drawn for each peer.
    stamps: BTreeMap<NodeId, Stamp>,
}

impl Search {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut config = cluster::config(NODE, seed);
        config.peers_max = pick(&mut rng, &[2, 3, 6]);
        config.beat = pick(&mut rng, &[Some(BEAT), Some(BEAT), None]);

        let now = Time::from_nanos(rng.below(1 << 40));
        let watcher = Watcher::new(config.peers_max);
        let monitor = Monitor::new(config, Seed::from_parts(0, 1), now).unwrap();
        Self {
            seed,
            rng,
            now,
            out: OutboxOf::<Monitor<AnyModel>>::new(),
            watcher,
            clock: OwnClock::starting(now, &monitor),
            monitor,
            sent: BTreeMap::new(),
            stamps: BTreeMap::new(),
        }
    }

    fn feed(&mut self, input: InputOf<Monitor<AnyModel>>) {
        let seed = self.seed;
        let is_wake = matches!(input, Input::Wake);
        self.monitor.step(self.now, input, &mut self.out);

        let effects: Vec<_> = self.out.drain().collect();
        for effect in &effects {
            match effect {
                Effect::Emit(event) => {
                    assert_eq!(self.watcher.heed(event, NODE), Ok(()), "seed {seed}: {event:?}");
                }
                Effect::Send { to, message: Message::Heartbeat(stamp) } => {
                    self.on_heartbeat_sent(*to, *stamp);
                }
                Effect::Persist { .. } => {
                    panic!("seed {seed}: a monitor with a given generation needs no disk")
                }
            }
        }

        let step = Observed { now: self.now, is_wake, effects: &effects, pauses: &self.watcher.pauses };
        assert_eq!(self.clock.step(&self.monitor, &step), Ok(()), "seed {seed}");
        assert_eq!(self.watcher.agrees_with(&self.monitor), Ok(()), "seed {seed}");

        let reached = effects.iter().filter(|effect| matches!(effect, Effect::Emit(Event::Reached { .. })));
        assert!(reached.count() <= self.monitor.config().fires_max, "seed {seed}: {effects:?}");
    }

    fn on_heartbeat_sent(&mut self, to: NodeId, stamp: Stamp) {
        let is_wanted = self.watcher.watched.get(&to).is_some_and(|watched| beats(watched.duty));
        assert!(is_wanted, "seed {}: {to} is sent a heartbeat", self.seed);

        let sent = self.sent.entry(to).or_default();
        assert!(sent.last() < Some(&stamp), "seed {}: {to} is sent {stamp:?} after {sent:?}", self.seed);
        sent.push(stamp);
    }

    fn submit(&mut self, command: Command) {
        self.watcher.ask(Tag(1), command);
        self.feed(Input::Submit { tag: Tag(1), command });
    }

    /// Wakes the monitor at each of its deadlines within this time.
    fn run(&mut self, span: Duration) {
        let end = self.now + span;
        while let Some(due) = self.monitor.deadline().filter(|due| *due <= end) {
            self.now = self.now.max(due);
            self.feed(Input::Wake);
        }
        self.now = end;
    }

    /// Mostly the peer's next stamp, but also a duplicate, an old one, and one after a gap or a restart.
    fn stamp(&mut self, peer: NodeId) -> Stamp {
        let stamp = self.stamps.entry(peer).or_insert(Stamp { generation: 1, sequence: 0 });
        match self.rng.below(10) {
            0 => return Stamp { generation: 1, sequence: 1 },
            1 => {}
            2 => stamp.sequence += 3,
            3 => *stamp = Stamp { generation: stamp.generation + 1, sequence: 1 },
            _ => stamp.sequence += 1,
        }
        *stamp
    }

    fn step(&mut self) {
        let span = self.rng.span(Duration::ZERO..BEAT);
        match self.rng.below(10) {
            0 => self.now += span * 6,
            1 | 2 => self.now += span,
            3 => self.now = Time::from_nanos(self.now.as_nanos().saturating_sub(self.rng.below(1 << 24))),
            4..7 => self.run(span),
            _ => {}
        }

        let peer = NodeId(self.rng.below(PEERS + 1));
        match self.rng.below(16) {
            0..4 => {
                let duty = pick(&mut self.rng, &[Duty::Both, Duty::Listen, Duty::Send]);
                self.submit(Command::Watch { peer, duty });
            }
            4 | 5 => self.submit(Command::Forget { peer }),
            6 => self.submit(Command::Heartbeat { peer, stamp: None }),
            7 => {
                let stamp = Some(self.stamp(peer));
                self.submit(Command::Heartbeat { peer, stamp });
            }
            8 => {
                let awake = self.monitor.awake(self.now);
                let span =
                    pick(&mut self.rng, &[Duration::ZERO, span, awake, awake + Duration::from_nanos(1)]);
                self.submit(Command::Paused { span });
            }
            9 | 10 => self.feed(Input::Wake),
            _ => {
                let message = Message::Heartbeat(self.stamp(peer));
                self.feed(Input::Receive { from: peer, message });
            }
        }
    }

    /// Each peer that is to get heartbeats gets one in each interval.
    fn check_heartbeats(&mut self) {
        self.run(BEAT * 2);
        self.sent.clear();
        self.run(BEAT * 4);

        for (peer, watched) in &self.watcher.watched {
            let count = self.sent.get(peer).map_or(0, Vec::len);
            let is_served = beats(watched.duty) && self.monitor.config().beat.is_some();
            assert_eq!(count, if is_served { 4 } else { 0 }, "seed {}: heartbeats to {peer}", self.seed);
        }
    }

    /// Each unresponsive peer reaches all levels, and is trusted again after its restart.
    fn check_suspicions(&mut self) {
        let mut monitored = Vec::new();
        for (peer, watched) in self.watcher.watched.clone() {
            if listens(watched.duty) {
                self.submit(Command::Watch { peer, duty: Duty::Listen });
                monitored.push(peer);
            } else {
                self.submit(Command::Forget { peer });
            }
        }
        self.run(Duration::from_secs(3_600));

        let levels = self.monitor.config().levels.len();
        for peer in monitored {
            assert_eq!(usize::from(self.watcher.watched[&peer].levels), levels, "seed {}: {peer}", self.seed);

            let message = Message::Heartbeat(Stamp { generation: u64::MAX, sequence: 1 });
            self.feed(Input::Receive { from: peer, message });
            assert_eq!(self.watcher.watched[&peer].levels, 0, "seed {}: {peer}", self.seed);
        }
    }

    /// A monitor without peers has nothing to do, and all its capacity.
    fn check_capacity(&mut self) {
        for peer in (1..=PEERS).map(NodeId) {
            self.submit(Command::Forget { peer });
        }
        assert!(self.monitor.is_empty(), "seed {}", self.seed);
        assert_eq!(self.monitor.deadline(), None, "seed {}", self.seed);

        for peer in (1..=PEERS).map(NodeId) {
            self.submit(Command::Watch { peer, duty: Duty::Both });
        }
        assert_eq!(self.monitor.len(), self.monitor.config().peers_max, "seed {}", self.seed);
    }
}

#[test]
pub(crate) fn a_monitor_follows_its_commands_and_recovers() {
    for seed in depth::seeds(900) {
        let mut search = Search::new(seed);
        for _ in 0..STEPS {
            search.step();
        }

        search.check_heartbeats();
        search.check_suspicions();
        search.check_capacity();
        search.check_heartbeats();
    }
}
