//! Runs one protocol deterministically on a simulated network, disks and clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::mpsc,
    time::Duration,
};

use quorate_machine::{Durable, Lab, Machine as _, NodeId, Rng, Seed, Time};

use crate::{
    demo::{Demo, ELECTION_TIMEOUT, World, join_names},
    recording::{Importance, InFlightMessage, NodeTimeline, Recording, duration_micros, micros},
    scene::{Action, Scene},
};

/// The latency of a disk sync.
const SYNC_LATENCY: Duration = Duration::from_millis(5);

/// The range from which the latency of each link is drawn.
const LINK_LATENCIES: Range<Duration> = Duration::from_millis(16)..Duration::from_millis(24);

/// A recording ends after this many messages.
const MESSAGES_MAX: usize = 50_000;

struct Simulator<S: Demo> {
    demo: S,
    world: World<S::Machine>,
    /// Each machine as it was after its latest step.
    previous: BTreeMap<NodeId, S::Machine>,
    timelines: BTreeMap<NodeId, NodeTimeline>,
    seed: u64,
    /// The election timeouts that the scene has set.
    timeouts: BTreeMap<NodeId, Duration>,
    /// Passes the messages of the latest step from the network to `after_step`. Their times are relative to
    /// that step.
    message_sender: mpsc::Sender<InFlightMessage>,
    message_receiver: mpsc::Receiver<InFlightMessage>,
}

/// Simulates the scene for this protocol.
pub(crate) fn simulate<S: Demo>(scene: &Scene) -> Recording {
    let mut simulator = Simulator::<S>::new(scene);
    for (at, action) in scene.actions.iter().filter(|(at, _)| *at <= scene.until) {
        simulator.advance(Time::ZERO + *at);
        if simulator.is_full() {
            break;
        }
        simulator.apply(action);
    }
    simulator.advance(Time::ZERO + scene.until);

    let end = simulator.world.lab.now();
    if simulator.is_full() {
        simulator.world.recording.truncated_at = Some(micros(end));
        simulator.announce(format!("The recording ends here, at its limit of {MESSAGES_MAX} messages."));
    }

    let figure = simulator.demo.figure(&simulator.world.ids, end);
    Recording { nodes: simulator.timelines.into_values().collect(), figure, ..simulator.world.recording }
}

impl<S: Demo> Simulator<S> {
    fn new(scene: &Scene) -> Self {
        let ids: Vec<NodeId> = (1..=scene.nodes).map(NodeId).collect();
        let seed = scene.seed;
        let mut lab = Lab::with_seed(seed);
        lab.resolve(S::contact);
        lab.delay(move |from, to, _| latency(seed, from, to));

        let recording = Recording {
            title: S::TITLE,
            guarantee: S::GUARANTEE,
            requests: S::REQUESTS,
            ..Recording::default()
        };

        let (message_sender, message_receiver) = mpsc::channel();
        let mut simulator = Self {
            demo: S::default(),
            world: World { lab, ids: ids.clone(), cut_links: BTreeSet::new(), recording },
            previous: BTreeMap::new(),
            timelines: ids.iter().map(|id| (*id, NodeTimeline::default())).collect(),
            seed,
            timeouts: BTreeMap::new(),
            message_sender,
            message_receiver,
        };

        simulator.update_links();
        if S::config(NodeId(1), &ids).is_none() {
            simulator.announce("This protocol needs more nodes.".to_owned());
        }

        simulator.create_cluster();
        for id in ids {
            simulator.world.lab.delay_disk(id, SYNC_LATENCY);
            simulator.start(id);
        }
        simulator
    }

    /// Gives the nodes the disks of a new cluster that has held no election yet.
    fn create_cluster(&mut self) {
        let ids = &self.world.ids;
        let commands: Vec<_> = ids.iter().filter_map(|id| Some((*id, S::new_cluster(*id)?))).collect();
        if commands.is_empty() {
            return;
        }

        let mut first_start = Lab::<S::Machine>::with_seed(self.seed);
        for id in ids {
            let Some(config) = S::config(*id, ids) else { return };
            if first_start.start(*id, config).is_err() {
                return;
            }
        }
        for (id, command) in commands {
            first_start.submit(id, command);
        }
        first_start.run(ELECTION_TIMEOUT / 2);

        for id in ids {
            if let Some(disk) = first_start.disk(*id) {
                self.world.lab.replace_disk(*id, disk.clone());
            }
        }
    }

    /// Records each message when it is sent, and drops those on cut links.
    fn update_links(&mut self) {
        let cut_links = self.world.cut_links.clone();
        let sender = self.message_sender.clone();
        let seed = self.seed;

        self.world.lab.lose(move |from, to, message| {
            let is_lost = cut_links.contains(&(from, to));
            let arrives = duration_micros(latency(seed, from, to));
            let label = S::label(message);
            let recorded = InFlightMessage { from: from.0, to: to.0, sent: 0, arrives, is_lost, label };
            let is_recorded = sender.send(recorded).is_ok();
            is_lost || !is_recorded
        });
    }

    const fn is_full(&self) -> bool {
        self.world.recording.messages.len() >= MESSAGES_MAX
    }

    /// Runs all steps that are due by `until`, unless the recording is full before that.
    fn advance(&mut self, until: Time) {
        while !self.is_full() {
            let Some(id) = self.world.lab.next_step(until) else { return };
            self.after_step(id);
        }
    }

    /// Records what a step has changed, and passes its events to the application.
    fn after_step(&mut self, id: NodeId) {
        let now = micros(self.world.lab.now());
        for message in self.message_receiver.try_iter() {
            self.world.recording.messages.push(InFlightMessage {
                sent: now,
                arrives: now + message.arrives,
                ..message
            });
        }

        let Some(machine) = self.world.lab.node(id).cloned() else { return };
        if let Some(before) = self.previous.insert(id, machine.clone()) {
            for (importance, text) in self.demo.describe_step(id, &before, &machine) {
                self.world.recording.add_caption(self.world.lab.now(), Some(id), importance, text);
            }
        }

        let events = self.world.lab.take_events();
        // An event can change the visible state of other nodes.
        let changed = if events.is_empty() { vec![id] } else { self.world.ids.clone() };
        for (node, event) in events {
            self.demo.on_event(event, &mut self.world.context(node));
        }

        self.demo.after_step(&mut self.world.context(id));
        for id in changed {
            self.record_view(id);
        }
    }

    /// Records the visible state of a node, if it is running.
    fn record_view(&mut self, id: NodeId) {
        if !self.world.is_up(id) {
            return;
        }
        let Some(timeline) = self.timelines.get_mut(&id) else { return };
        let Some(machine) = self.world.lab.node(id) else { return };

        timeline.record(self.world.lab.now(), self.demo.view(id, machine), machine.deadline());
    }

    fn apply(&mut self, action: &Action) {
        match action {
            Action::Request(request, id) => self.send_request(request, *id),
            Action::Crash(id) => self.crash(*id),
            Action::Restart(id) => self.restart(*id),
            Action::Freeze(id) => self.freeze(*id),
            Action::Cut(left, right) => self.cut(left, right),
            Action::Heal(left, right) => self.heal(left, right),
            Action::Timeouts(timeouts) => self.set_timeouts(timeouts),
        }
    }

    fn set_timeouts(&mut self, timeouts: &[Duration]) {
        for (id, timeout) in (1..).map(NodeId).zip(timeouts) {
            self.timeouts.insert(id, *timeout);
            self.apply_timeout(id);
            self.record_view(id);
        }
    }

    /// Gives a running node the election timeout that the scene has set, if any.
    fn apply_timeout(&mut self, id: NodeId) {
        let now = self.world.lab.now();
        let Some(timeout) = self.timeouts.get(&id) else { return };
        if let Some(machine) = self.world.lab.node_mut(id) {
            S::fix_election_timeout(machine, now, *timeout);
        }
    }

    fn send_request(&mut self, request: &str, id: NodeId) {
        // The request may belong to the scene's other protocol.
        if !S::REQUESTS.contains(&request) {
            return;
        }

        let is_up = self.world.is_up(id);
        let mut context = self.world.context(id);
        if is_up {
            self.demo.on_request(request, &mut context);
        } else {
            context.add_caption(
                Importance::Failure,
                format_args!("A client calls {id}, which does not respond."),
            );
        }
    }

    fn cut(&mut self, left: &[NodeId], right: &[NodeId]) {
        self.world.cut_links.extend(links_between(left, right));
        self.update_links();

        let unreachable = if left == right { "each other".to_owned() } else { join_names(right) };
        self.announce(format!("Partition: {} cannot reach {unreachable}.", join_names(left)));
    }

    fn heal(&mut self, left: &[NodeId], right: &[NodeId]) {
        for link in links_between(left, right) {
            self.world.cut_links.remove(&link);
        }
        self.update_links();

        let text = if left != right {
            format!("{} can reach {} again.", join_names(left), join_names(right))
        } else if self.world.cut_links.is_empty() {
            "All links are restored.".to_owned()
        } else {
            format!("{} can reach each other again.", join_names(left))
        };
        self.announce(text);
    }

    /// Records a major event that concerns no single node.
    fn announce(&mut self, text: String) {
        self.world.recording.add_caption(self.world.lab.now(), None, Importance::Major, text);
    }

    fn start(&mut self, id: NodeId) {
        let Some(config) = S::config(id, &self.world.ids) else { return };
        if self.world.lab.start(id, config).is_ok() {
            self.apply_timeout(id);
            self.demo.on_start(&mut self.world.context(id));
            if let Some(machine) = self.world.lab.node(id) {
                self.previous.insert(id, machine.clone());
            }
            self.record_view(id);
        }
    }

    fn restart(&mut self, id: NodeId) {
        if self.world.lab.is_paused(id) {
            self.world.lab.resume(id);
            self.record_view(id);
            self.announce(format!("{id} resumes, unaware of the pause."));
        } else if self.world.lab.node(id).is_none() {
            self.announce(format!("{id} restarts and recovers from its disk."));
            self.start(id);
        }
    }

    fn crash(&mut self, id: NodeId) {
        if self.world.lab.node(id).is_none() {
            return;
        }
        self.world.lab.crash(id);
        self.previous.remove(&id);
        self.announce(format!("{id} crashes. It loses its memory, but keeps its disk."));
        self.demo.on_crash(&mut self.world.context(id));

        // Show the state that the node would recover from its disk.
        let now = self.world.lab.now();
        let Some(disk) = self.world.lab.disk(id) else { return };
        let Some(config) = S::config(id, &self.world.ids) else { return };
        let unused_seed = 0;
        let Ok(machine) = S::Machine::recover(config, disk.clone(), Seed::from_parts(unused_seed, 0), now)
        else {
            return;
        };
        if let Some(timeline) = self.timelines.get_mut(&id) {
            timeline.record(now, self.demo.view(id, &machine).with_role("down"), None);
        }
    }

    fn freeze(&mut self, id: NodeId) {
        if self.world.lab.is_paused(id) {
            return;
        }
        let Some(machine) = self.world.lab.node(id) else { return };

        if let Some(timeline) = self.timelines.get_mut(&id) {
            timeline.record(self.world.lab.now(), self.demo.view(id, machine).with_role("frozen"), None);
        }
        self.world.lab.pause(id);
        self.announce(format!("{id} freezes, as in a long garbage collection pause."));
        self.demo.on_freeze(&mut self.world.context(id));
    }
}

/// The latency of a link. It is constant, so messages are never reordered.
fn latency(seed: u64, from: NodeId, to: NodeId) -> Duration {
    let mut link_rng = Rng::new(seed).fork(from.0).fork(to.0);
    link_rng.span(LINK_LATENCIES)
}

/// All links between two groups, in both directions.
fn links_between(left: &[NodeId], right: &[NodeId]) -> impl Iterator<Item = (NodeId, NodeId)> {
    left.iter()
        .flat_map(move |a| right.iter().flat_map(move |b| [(*a, *b), (*b, *a)]))
        .filter(|(a, b)| a != b)
}
