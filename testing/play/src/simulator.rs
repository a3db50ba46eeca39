//! Runs one protocol deterministically on a simulated network, disks and clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::mpsc,
    time::Duration,
};

use quorate_machine::{Durable, Lab, NodeId, Rng, Time};

use crate::{
    film::{Film, Mail, News, Track, in_micros, micros},
    scene::{Action, Scene},
    show::{Show, World, listed},
};

/// The latency of a disk sync.
const SYNC: Duration = Duration::from_millis(5);

/// A recording ends after this many messages.
const MESSAGES_MAX: usize = 50_000;

struct Simulator<S: Show> {
    show: S,
    world: World<S::Machine>,
    /// Each machine as it was after its latest step.
    seen: BTreeMap<NodeId, S::Machine>,
    tracks: BTreeMap<NodeId, Track>,
    seed: u64,
    /// The messages of the latest step. Their times count from that step.
    sent: (mpsc::Sender<Mail>, mpsc::Receiver<Mail>),
}

/// Simulates the scene for this protocol.
pub(crate) fn play<S: Show>(scene: &Scene) -> Film {
    let mut simulator = Simulator::<S>::new(scene);
    for (at, action) in scene.actions.iter().filter(|(at, _)| *at <= scene.until) {
        simulator.advance(Time::ZERO + *at);
        simulator.act(action);
    }
    simulator.advance(Time::ZERO + scene.until);
    let figure = simulator.show.figure(&simulator.world.ids, Time::ZERO + scene.until);
    Film { nodes: simulator.tracks.into_values().collect(), figure, ..simulator.world.film }
}

impl<S: Show> Simulator<S> {
    fn new(scene: &Scene) -> Self {
        let ids: Vec<NodeId> = (1..=scene.nodes).map(NodeId).collect();
        let seed = scene.seed;
        let mut lab = Lab::with_seed(seed);
        lab.resolve(S::contact);
        lab.delay(move |from, to, _| distance(seed, from, to));
        let film = Film { title: S::TITLE, promise: S::PROMISE, calls: S::CALLS, ..Film::default() };
        let mut simulator = Self {
            show: S::default(),
            world: World { lab, ids: ids.clone(), cut: BTreeSet::new(), film },
            seen: BTreeMap::new(),
            tracks: ids.iter().map(|id| (*id, Track::default())).collect(),
            seed,
            sent: mpsc::channel(),
        };
        simulator.lay_links();
        if S::config(NodeId(1), &ids).is_none() {
            simulator.say("This protocol needs more nodes.".to_owned());
        }
        for id in ids {
            simulator.world.lab.delay_disk(id, SYNC);
            simulator.start(id);
        }
        simulator
    }

    /// Records each message when it is sent, and drops those on cut links.
    fn lay_links(&mut self) {
        let (cut, sent, seed) = (self.world.cut.clone(), self.sent.0.clone(), self.seed);
        self.world.lab.lose(move |from, to, message| {
            let is_lost = cut.contains(&(from, to));
            let (arrives, label) = (in_micros(distance(seed, from, to)), S::label(message));
            let mail = Mail { from: from.0, to: to.0, sent: 0, arrives, is_lost, label };
            sent.send(mail).is_err() || is_lost
        });
    }

    /// Runs all steps that are due by `until`.
    fn advance(&mut self, until: Time) {
        while self.world.film.mail.len() < MESSAGES_MAX {
            let Some(id) = self.world.lab.next_step(until) else { return };
            self.after_step(id);
        }
    }

    /// Records what a step has changed, and passes its events to the application.
    fn after_step(&mut self, id: NodeId) {
        let now = micros(self.world.lab.now());
        for mail in self.sent.1.try_iter() {
            self.world.film.mail.push(Mail { sent: now, arrives: now + mail.arrives, ..mail });
        }
        let Some(machine) = self.world.lab.node(id).cloned() else { return };
        if let Some(before) = self.seen.insert(id, machine.clone()) {
            for (news, text) in self.show.news(id, &before, &machine) {
                self.world.film.say(self.world.lab.now(), Some(id), news, text);
            }
        }
        let events = self.world.lab.take_events();
        // An event can change the visible state of other nodes.
        let changed = if events.is_empty() { vec![id] } else { self.world.ids.clone() };
        for (node, event) in events {
            self.show.event(event, &mut self.world.context(node));
        }
        self.show.observe(&mut self.world.context(id));
        for id in changed {
            self.look(id);
        }
    }

    fn look(&mut self, id: NodeId) {
        if !self.world.is_up(id) {
            return;
        }
        let (Some(track), Some(machine)) = (self.tracks.get_mut(&id), self.world.lab.node(id)) else {
            return;
        };
        track.note(
            self.world.lab.now(),
            self.show.look(id, machine),
            quorate_machine::Machine::deadline(machine),
        );
    }

    fn act(&mut self, action: &Action) {
        match action {
            Action::Call(call, node) => {
                let (is_up, node) = (self.world.is_up(*node), *node);
                let mut context = self.world.context(node);
                if !S::CALLS.contains(&call.as_str()) {
                } else if is_up {
                    self.show.call(call, &mut context);
                } else {
                    context.say(News::Bad, format_args!("A client calls {node}, which does not respond."));
                }
            }
            Action::Crash(id) => self.crash(*id),
            Action::Restart(id) => self.restart(*id),
            Action::Freeze(id) => self.freeze(*id),
            Action::Cut(one, other) => {
                self.world.cut.extend(pairs(one, other));
                self.lay_links();
                let apart = if one == other { "each other".to_owned() } else { listed(other) };
                self.say(format!("Partition: {} cannot reach {apart}.", listed(one)));
            }
            Action::Heal(one, other) => {
                let healed: BTreeSet<_> = pairs(one, other).collect();
                self.world.cut.retain(|pair| !healed.contains(pair));
                self.lay_links();
                self.say(match (one == other, self.world.cut.is_empty()) {
                    (true, true) => "All links are restored.".to_owned(),
                    (true, false) => format!("{} can reach each other again.", listed(one)),
                    (false, _) => format!("{} can reach {} again.", listed(one), listed(other)),
                });
            }
        }
    }

    fn say(&mut self, text: String) {
        self.world.film.say(self.world.lab.now(), None, News::Big, text);
    }

    fn start(&mut self, id: NodeId) {
        let Some(config) = S::config(id, &self.world.ids) else { return };
        if self.world.lab.start(id, config).is_ok() {
            self.show.start(&mut self.world.context(id));
            self.seen.extend(self.world.lab.node(id).map(|machine| (id, machine.clone())));
            self.look(id);
        }
    }

    fn restart(&mut self, id: NodeId) {
        if self.world.lab.is_paused(id) {
            self.world.lab.resume(id);
            self.look(id);
            return self.say(format!("{id} resumes, unaware of the pause."));
        }
        if self.world.lab.node(id).is_none() {
            self.say(format!("{id} restarts and recovers from its disk."));
            self.start(id);
        }
    }

    fn crash(&mut self, id: NodeId) {
        if self.world.lab.node(id).is_none() {
            return;
        }
        self.world.lab.crash(id);
        self.seen.remove(&id);
        self.say(format!("{id} crashes. It loses its memory, but keeps its disk."));
        self.show.crash(&mut self.world.context(id));
        // Show the state that it would recover from its disk.
        let disk = self.world.lab.disk(id).cloned().zip(S::config(id, &self.world.ids));
        let machine =
            disk.and_then(|(disk, config)| S::Machine::recover(config, disk, 0, self.world.lab.now()).ok());
        if let (Some(machine), Some(track)) = (machine, self.tracks.get_mut(&id)) {
            track.note(self.world.lab.now(), self.show.look(id, &machine).of("down"), None);
        }
    }

    fn freeze(&mut self, id: NodeId) {
        let Some(machine) = self.world.lab.node(id).filter(|_| !self.world.lab.is_paused(id)) else { return };
        if let Some(track) = self.tracks.get_mut(&id) {
            track.note(self.world.lab.now(), self.show.look(id, machine).of("frozen"), None);
        }
        self.world.lab.pause(id);
        self.say(format!("{id} freezes, as in a long garbage collection pause."));
    }
}

/// The latency of a link. It is constant, so messages are never reordered.
fn distance(seed: u64, from: NodeId, to: NodeId) -> Duration {
    Rng::new(seed).fork(from.0).fork(to.0).span(Duration::from_millis(16)..Duration::from_millis(24))
}

/// All links between two groups, in both directions.
fn pairs(one: &[NodeId], other: &[NodeId]) -> impl Iterator<Item = (NodeId, NodeId)> {
    one.iter().flat_map(move |a| other.iter().flat_map(move |b| [(*a, *b), (*b, *a)])).filter(|(a, b)| a != b)
}
