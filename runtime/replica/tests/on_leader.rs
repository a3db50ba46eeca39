//! A state machine that runs only on the leader. Each leader starts a new instance of it. Acknowledged writes
//! are never lost, and an instance that has ended writes nothing.

use core::{hash::Hasher, time::Duration};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_machine::{
    Durable, Effect, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Ticket, Time,
};
use quorate_quorum::Voters;
use quorate_raft::{Body, ClusterId, ConfigError, Entry, Envelope, Image, Index, LogId, Payload, Role, Term};
use quorate_replica::{
    Failure, Refusal,
    on_leader::{Command, Config, Event, Group, Message, OnLeader, Outside, RecoverError},
};
use quorate_sim::{
    Answers, App, Bounds, Fault, Invariant, Marks, Node, NodeSet, Plan, Portrait, Step, StepKind, Subject,
    Trigger, View, Who,
    depth::{scaled, seeds},
    generate,
    harness::pick,
};

use crate::{
    cluster::{
        driver::{self, Driven, Start},
        marks::is_from_checkpoint,
        options::{self, Options},
        sweep,
    },
    lab::{founded_image, image_without_id, started_lab},
};

/// Adds numbers. It answers once they are durable, with their sum.
#[derive(Clone, Debug)]
pub(crate) struct Sum {
    total: u64,
    expects_checkpoints: bool,
    settings: Settings,
    ticks_at: Option<Time>,
    messages: u64,
    waiting: VecDeque<(Ticket, Added)>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Settings {
    /// The approximate number of bytes with which its checkpoint is padded.
    pub(crate) ballast: usize,
    /// How often it adds zero by itself.
    pub(crate) tick: Option<Duration>,
    /// An old version cannot run with an odd sum, as an old saga executor cannot run a saga of a new kind.
    pub(crate) is_old: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Added {
    tag: Tag,
    before: u64,
    sum: u64,
}

impl Machine for Sum {
    type Message = ();
    type Command = u64;
    /// A number, and the sum before it, by which `absorb` detects a record that belongs to another state.
    type Record = (u64, u64);
    type Event = Added;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag, command } => {
                let ticket = out.persist((command, self.total));
                self.waiting
                    .push_back((ticket, Added { tag, before: self.total, sum: self.total + command }));
                self.total += command;
            }
            Input::Persisted(ticket) => {
                let durable = self.waiting.iter().take_while(|(waiting, ..)| *waiting <= ticket).count();
                for (_, added) in self.waiting.drain(..durable) {
                    out.emit(added);
                }
            }
            Input::Wake if self.ticks_at.is_some_and(|at| at <= now) => {
                out.note((0, self.total));
                self.ticks_at = self.settings.tick.map(|tick| now + tick);
            }
            Input::Receive { .. } => self.messages += 1,
            Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.ticks_at
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        hasher.write_u64(self.total);
    }
}

impl Durable for Sum {
    type Config = Settings;
    type Image = u64;
    type Error = String;

    fn absorb(image: &mut u64, (number, before): (u64, u64)) -> Result<(), String> {
        if before != *image && before != 0 {
            return Err(format!("a record follows from {before}, not from {image}"));
        }
        *image = before + number;
        Ok(())
    }

    fn recover(settings: Settings, image: u64, _: Seed, now: Time) -> Result<Self, String> {
        if settings.is_old && image % 2 == 1 {
            return Err(format!("{image} is odd"));
        }

        Ok(Self {
            total: image,
            expects_checkpoints: false,
            settings,
            ticks_at: settings.tick.map(|tick| now + tick),
            messages: 0,
            waiting: VecDeque::new(),
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut((u64, u64))) {
        // Each filler record takes 15 bytes with its length. The sum before it is 0, so each record resets the image.
        for _ in 0..self.settings.ballast / 15 {
            record((u64::MAX, 0));
        }
        record((self.total, 0));
    }

    fn expect_checkpoints(&mut self) {
        self.expects_checkpoints = true;
    }
}

pub(crate) fn config(id: NodeId, nodes: u8) -> Config<Sum> {
    let voters = Voters::majority((1..=u64::from(nodes)).map(NodeId)).expect("distinct ids");
    let raft = quorate_raft::Config::new(id, voters);
    Config { raft, machine: Settings::default(), tag_of: |event| Some(event.tag), records_max: 10_000 }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Cluster;

impl Subject for Cluster {
    type Machine = Driven<OnLeader<Sum>>;
    type App = BurstingClient;

    fn config(&self, id: NodeId, plan: &Plan, _: &BurstingClient) -> Start<OnLeader<Sum>> {
        let options = Options::of(plan);
        let mut rng = Rng::new(plan.seed).fork(options::LIMITS_STREAM);
        let mut config = config(id, plan.nodes);
        options::draw_limits(&mut config.raft, plan, &mut rng);
        config.raft.snapshot_part_bytes_max = pick(&mut rng, &[4, 64]);
        config.machine.tick = pick(&mut rng, &[None, None, Some(Duration::from_millis(400))]);
        config.records_max = pick(&mut rng, &[1, 10, 10_000, 10_000]);

        let recover = move |image: Image, seed, now| {
            if options.keeps_state {
                config.raft.applied = image.committed.min(image.last());
            }
            OnLeader::recover(config, image, seed, now)
        };
        (options, Box::new(recover))
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        // A cluster with the id zero stores positions, and a new one names.
        if plan.seed % 4 == 1 {
            return image_without_id();
        }
        founded_image(id, NodeSet::first(plan.nodes).iter())
    }

    fn are_equivalent(&self, checkpoint: &Image, records: &Image) -> bool {
        driver::are_equivalent(checkpoint, records)
    }

    fn app(&self, _: NodeId, plan: &Plan) -> BurstingClient {
        BurstingClient { commands_max: if Options::of(plan).replays_slowly { 30 } else { 1 }, bursts: 4 }
    }

    fn command(&self, _: u64, rng: &mut Rng) -> Command<u64> {
        Command::Machine(1 + rng.below(1_000))
    }

    fn tag_of(&self, event: &Event<u64, Added>) -> Option<Tag> {
        event.tag(|added| Some(added.tag))
    }

    fn is_leader_event(&self, event: &Event<u64, Added>) -> bool {
        *event == Event::Runs(true)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![Box::new(AcknowledgedIsKept::default())]
    }

    fn marks(&self) -> &'static [&'static str] {
        MARKS
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        if let Some(status) = view.node(step.node).and_then(Node::machine).map(|node| node.raft().status()) {
            if step.kind == StepKind::Started && is_from_checkpoint(Options::of(view.plan()), &status) {
                marks.hit(IN_CHECKPOINT);
            }
            if status.role == Role::Leader && is_replaying_own_begin(view, step.node) {
                marks.hit(ELECTED_IN_REPLAY);
            }
            if status.counters.installs > 0 {
                marks.hit(INSTALLED);
            }
        }

        for effect in step.effects {
            match effect {
                Effect::Emit(Event::Machine(_)) => marks.hit(ADDED),
                Effect::Emit(Event::Unknown { .. }) => marks.hit(UNKNOWN),
                Effect::Emit(Event::Runs(false)) => marks.hit(ENDED),
                Effect::Send { .. } | Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }
    }

    fn portrait(&self, node: &Driven<OnLeader<Sum>>) -> Portrait {
        Portrait { role: String::new(), state: format!("{node:?}") }
    }

    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let core: Vec<_> = view.core().iter().filter_map(|id| view.node(id)?.machine()).collect();
        let images: BTreeSet<u64> = core.iter().map(|node| *node.image()).collect();
        let runs =
            view.nodes().iter().any(|node| node.machine().is_some_and(|node| node.machine().is_some()));

        if images.len() == 1 && runs {
            Ok(())
        } else {
            Err(format!("an instance runs: {runs}, images: {images:?}"))
        }
    }
}

/// An application that has commands waiting whenever an instance begins.
#[derive(Debug)]
pub(crate) struct BurstingClient {
    commands_max: u64,
    /// How many more bursts it submits. A slow node would otherwise never become idle.
    bursts: u8,
}

impl App<Driven<OnLeader<Sum>>> for BurstingClient {
    type Op = ();

    fn on_event(&mut self, event: &Event<u64, Added>, answers: &mut Answers<'_, Command<u64>, ()>) {
        if *event == Event::Runs(true) && self.bursts > 0 {
            self.bursts -= 1;
            for _ in 0..answers.rng().below(self.commands_max + 1) {
                let number = 1 + answers.rng().below(1_000);
                answers.submit(Command::Machine(number));
            }
        }
    }
}

const ADDED: &str = "a number was added";
const UNKNOWN: &str = "an instance ended before it answered";
const ENDED: &str = "an instance ended on a node that goes on";
const INSTALLED: &str = "a node installed the snapshot of its leader";
const IN_CHECKPOINT: &str = "a node restarted from a snapshot that only a checkpoint had";
const ELECTED_IN_REPLAY: &str = "a leader had yet to replay the beginning of an earlier instance of its own";
const MARKS: &[&str] = &[ADDED, UNKNOWN, ENDED, INSTALLED, IN_CHECKPOINT, ELECTED_IN_REPLAY];

fn is_replaying_own_begin(view: &View<'_, Cluster>, id: NodeId) -> bool {
    let Some(raft) = view.node(id).and_then(Node::machine).map(|node| node.raft()) else { return false };
    let status = raft.status();
    let mut replayed = raft.entries().filter(|(at, _)| status.delivered < *at && *at <= status.committed);
    replayed
        .any(|(_, entry)| entry.term < status.term && entry.payload == LogEntry::Begin { node: id }.payload())
}

/// What was acknowledged is in the log, and in every later answer.
#[derive(Debug, Default)]
struct AcknowledgedIsKept {
    /// For each acknowledged addition, the sum before it and the sum after it. No two of these ranges
    /// overlap.
    acknowledged: BTreeMap<u64, u64>,
}

impl Invariant<Cluster> for AcknowledgedIsKept {
    fn name(&self) -> &'static str {
        "acknowledged is kept"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let image = view.node(step.node).and_then(Node::machine).map_or(0, |node| *node.image());
        for effect in step.effects {
            match effect {
                Effect::Emit(Event::Machine(Added { before, sum, .. })) => {
                    if image < *sum {
                        return Err(format!("{sum} is acknowledged, but the log adds up to {image}"));
                    }
                    let previous = self.acknowledged.range(..sum).next_back();
                    if previous.is_some_and(|(_, previous_sum)| previous_sum > before) {
                        return Err(format!("{:?} is acknowledged, and so was {previous:?}", (before, sum)));
                    }
                    self.acknowledged.insert(*before, *sum);
                }
                Effect::Emit(Event::Broken) => return Err(format!("{} is broken", step.node)),
                Effect::Send { .. } | Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }

        Ok(())
    }

    fn at_rest(&mut self, view: &View<'_, Cluster>) -> Result<(), String> {
        let acknowledged = self.acknowledged.last_key_value().map_or(0, |(_, sum)| *sum);
        let mut images = view.core().iter().filter_map(|id| Some(*view.node(id)?.machine()?.image()));
        match images.find(|image| *image < acknowledged) {
            Some(image) => Err(format!("{image} is less than {acknowledged}")),
            None => Ok(()),
        }
    }
}

/// Leaders come and go while numbers are added.
pub(crate) fn plan(seed: u64) -> Plan {
    let bounds = Bounds {
        nodes: 1..=5,
        commands_max: 60,
        latency_max: Duration::from_millis(15),
        ..Bounds::default()
    };

    let mut plan = generate::mix(seed, &bounds);
    if seed.is_multiple_of(3) {
        for nth in 1..=6 {
            plan.faults.push((
                Trigger::AfterLeader { nth },
                Fault::Isolate { who: Who::It, span: Duration::from_millis(700) },
            ));
        }
    }

    options::fit(plan)
}

/// An entry of the log, as `OnLeader` writes it.
#[derive(serde::Serialize)]
enum LogEntry {
    /// Begins an instance, which is a run of the state machine on one leader. The entry's index is its id.
    Begin {
        node: NodeId,
    },
    Record {
        instance: u64,
        number: u64,
        record: (u64, u64),
    },
}

impl LogEntry {
    fn payload(&self) -> Payload {
        Payload::Data(postcard::to_vec(self).expect("it encodes").into())
    }
}

/// A leader that was deposed may still have had records to propose, and Raft forwards them to the next one.
#[test]
pub(crate) fn late_records_of_an_ended_instance_have_no_effect() {
    let log = [
        LogEntry::Begin { node: NodeId(2) },
        LogEntry::Record { instance: 1, number: 0, record: (1, 0) },
        LogEntry::Begin { node: NodeId(3) },
        LogEntry::Record { instance: 1, number: 1, record: (2, 1) },
        LogEntry::Record { instance: 3, number: 0, record: (4, 1) },
    ];
    let term = Term(1);
    let entry = |written: LogEntry| Entry { term, payload: written.payload() };
    let body = Body::Append {
        prev: LogId::default(),
        entries: log.into_iter().map(entry).collect(),
        committed: Index(5),
        round: 0,
    };

    let mut node = OnLeader::<Sum>::recover(
        config(NodeId(1), 3),
        image_without_id(),
        Seed::from_parts(1, 0),
        Time::ZERO,
    )
    .expect("a node");
    let mut inputs = VecDeque::from([Input::Receive {
        from: NodeId(3),
        message: Message::Log(quorate_raft::Message { envelope: Envelope::ZERO, term, body }),
    }]);
    let mut out = OutboxOf::<OnLeader<Sum>>::new();
    while let Some(input) = inputs.pop_front() {
        node.step(Time::ZERO, input, &mut out);
        for effect in out.drain() {
            if let Effect::Persist { ticket: Some(ticket), .. } = effect {
                inputs.extend([Input::Persisted(ticket), Input::Wake]);
            }
        }
    }

    assert_eq!(*node.image(), 5);
}

const ONLY: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

/// Starts the only node, which replays one entry at a time.
fn start(lab: &mut Lab<OnLeader<Sum>>, adjust: impl FnOnce(&mut Config<Sum>)) {
    let mut config = config(ONLY, 1);
    config.raft.batch_entries_max = 1;
    adjust(&mut config);
    lab.start(ONLY, config).expect("a node");
}

/// A node that has run so many times, and has added 1 a hundred times in each.
fn after_runs(runs: usize) -> Lab<OnLeader<Sum>> {
    let mut lab = started_lab(0, &[ONLY], |id| config(id, 1));
    for _ in 0..runs {
        start(&mut lab, |_| {});
        lab.run(SECOND);
        for _ in 0..100 {
            lab.submit(ONLY, Command::Machine(1));
            lab.run(SECOND / 100);
        }
    }

    lab
}

/// The node leads again long before it has replayed the entry that began its second instance.
#[test]
pub(crate) fn a_leader_that_replays_its_log_revives_no_earlier_instance() {
    let mut lab = after_runs(2);
    start(&mut lab, |_| {});
    let mut sums = Vec::new();
    for _ in 0..1_000 {
        lab.next_step(lab.now() + SECOND / 1_000);
        lab.pause(ONLY);
        lab.run(SECOND / 100);
        lab.resume(ONLY);

        for (_, event) in lab.take_events() {
            if event == Event::Runs(true) {
                lab.submit(ONLY, Command::Machine(1_000));
            } else if let Event::Machine(Added { sum, .. }) = event {
                sums.push(sum);
            }
        }
    }

    assert_eq!(sums, vec![1_200]);
    assert_eq!(lab.node(ONLY).map(|node| *node.image()), Some(1_200));
}

#[test]
pub(crate) fn a_replay_ends_with_one_snapshot() {
    let mut lab = after_runs(1);
    start(&mut lab, |config| config.records_max = 2);
    let end = lab.now() + SECOND;

    let mut snapshots = BTreeSet::new();
    while lab.next_step(end).is_some() {
        snapshots.extend(lab.node(ONLY).map(|node| node.raft().status().snapshot.index));
        // The disk is as fast as a step.
        lab.pause(ONLY);
        lab.run(SECOND / 1_000);
        lab.resume(ONLY);
    }

    snapshots.remove(&Index::ZERO);
    assert_eq!(snapshots.len(), 1);
    assert_eq!(lab.node(ONLY).map(|node| *node.image()), Some(100));
}

/// The image is only in memory, so no part of the log may be skipped.
#[test]
pub(crate) fn the_applied_index_of_the_configuration_skips_no_records() {
    let mut lab = after_runs(1);
    start(&mut lab, |config| config.raft.applied = Index(50));
    lab.run(SECOND);
    assert_eq!(lab.node(ONLY).map(|node| *node.image()), Some(100));
}

/// Raft itself would start such a node, which then waits for a member to add it.
#[test]
fn a_node_that_is_not_a_voter_does_not_start() {
    let id = NodeId(4);
    let error =
        OnLeader::recover(config(id, 3), Image::default(), Seed::from_parts(1, 0), Time::ZERO).unwrap_err();
    assert_eq!(error, RecoverError::Raft(ConfigError::NotAVoter { id }.into()));
}

/// No command removes a voter, so a wrong list that reached the log could never be corrected.
#[test]
fn with_the_id_zero_a_restart_corrects_the_wrong_list_of_a_leader() {
    let mut lab: Lab<OnLeader<Sum>> = Lab::new();
    for id in MEMBERS {
        let mut config = config(id, if id == MEMBERS[0] { 4 } else { 3 });
        if id != MEMBERS[0] {
            config.raft.election_timeout *= 10;
        }
        lab.replace_disk(id, image_without_id());
        lab.start(id, config).expect("a node");
    }
    lab.run(SECOND * 5);
    assert_eq!(lab.take_events(), [(MEMBERS[0], Event::Runs(true))]);

    for id in MEMBERS {
        lab.start(id, config(id, 3)).expect("a node");
        let voters = lab.node(id).unwrap().raft().members().target();
        assert!(!voters.contains(&NodeId(4)), "{id} has the voters {voters:?}");
    }
}

#[test]
fn the_log_has_no_membership() {
    let mut lab: Lab<OnLeader<Sum>> =
        started_lab(0, &[ONLY], |id| Config { records_max: 4, ..config(id, 1) });
    lab.run(SECOND);
    for _ in 0..6 {
        lab.submit(ONLY, Command::Machine(1));
        lab.run(SECOND);
    }
    assert!(lab.disk(ONLY).unwrap().snapshot.is_some());
    assert_eq!(lab.node(ONLY).unwrap().raft().members().at(), Index::ZERO);

    for sum in [6, 16] {
        start(&mut lab, |config| config.records_max = 4);
        lab.run(SECOND);
        assert_eq!(lab.node(ONLY).map(|node| *node.image()), Some(sum));
        assert_eq!(lab.node(ONLY).unwrap().raft().members().at(), Index::ZERO);

        for _ in 0..10 {
            lab.submit(ONLY, Command::Machine(1));
        }
        lab.run(SECOND);
    }
}

const UPGRADED: NodeId = NodeId(1);
const OLD: [NodeId; 2] = [NodeId(2), NodeId(3)];

/// A cluster with small logs, whose upgraded leader has made the sum odd.
fn partly_upgraded(records_max: u64) -> Lab<OnLeader<Sum>> {
    let mut lab: Lab<OnLeader<Sum>> = started_lab(0, &MEMBERS, |id| {
        let mut config = Config { records_max, ..config(id, 3) };
        config.raft.log_bytes_max = 8_000;
        if id != UPGRADED {
            config.machine.is_old = true;
            config.raft.election_timeout *= 10;
        }
        config
    });

    lab.run(SECOND * 5);
    assert_eq!(lab.take_events(), [(UPGRADED, Event::Runs(true))]);
    assert_eq!(add(&mut lab, 1, 1), []);
    lab
}

/// Adds a number so many times, and returns the nodes that have stopped meanwhile.
fn add(lab: &mut Lab<OnLeader<Sum>>, number: u64, times: usize) -> Vec<NodeId> {
    for _ in 0..times {
        lab.submit(UPGRADED, Command::Machine(number));
        lab.run(SECOND / 5);
    }

    let stopped = lab.take_events().into_iter().filter(|(_, event)| *event == Event::Broken);
    let mut stopped: Vec<_> = stopped.map(|(node, _)| node).collect();
    stopped.sort();
    stopped
}

/// With the higher limit of records, only the size of the log makes a compaction due.
#[test]
pub(crate) fn a_follower_compacts_once_it_can_recover_the_image_again() {
    for records_max in [10, 10_000] {
        let mut lab = partly_upgraded(records_max);
        assert_eq!(add(&mut lab, 2, 150), []);
        for id in OLD {
            let node = lab.node(id).expect("a node");
            assert_eq!((*node.image(), node.raft().status().snapshot.index), (301, Index::ZERO));
        }
        assert!(lab.node(UPGRADED).expect("a node").raft().status().snapshot.index > Index::ZERO);

        assert_eq!(add(&mut lab, 1, 1), []);
        assert_eq!(add(&mut lab, 2, 600), []);
        for id in OLD {
            assert_eq!(lab.node(id).map(|node| *node.image()), Some(1_502));
        }
    }
}

/// With a limit of one record, the follower has just tried to compact when its log becomes full.
#[test]
pub(crate) fn a_follower_that_cannot_compact_stops_when_its_log_is_full() {
    for records_max in [1, 10_000] {
        let mut lab = partly_upgraded(records_max);
        assert_eq!(add(&mut lab, 2, 150), []);
        assert_eq!(add(&mut lab, 2, 600), OLD);
    }
}

const MEMBERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn start_member(lab: &mut Lab<OnLeader<Sum>>, id: NodeId, records_max: u64) {
    let mut config = Config { records_max, ..config(id, 3) };
    config.raft.log_keep_entries = 0;
    lab.start(id, config).expect("a node");
}

fn new_cluster(seed: u64, records_max: u64) -> Lab<OnLeader<Sum>> {
    let mut lab = Lab::with_seed(seed);
    for id in MEMBERS {
        start_member(&mut lab, id, records_max);
    }

    let tag = lab.submit(MEMBERS[0], Command::NewCluster);
    assert_eq!(lab.next_event(SECOND), Some((MEMBERS[0], Event::Done { tag })));
    lab
}

/// Waits for an instance, and returns its node.
fn await_instance(lab: &mut Lab<OnLeader<Sum>>) -> Option<NodeId> {
    lab.run(SECOND * 5);
    lab.take_events();
    [1, 2, 3, 4].map(NodeId).into_iter().find(|id| lab.node(*id).is_some_and(|node| node.machine().is_some()))
}

/// Waits for an instance, and returns the sum with which it acknowledges the addition of 1. `None` if none runs.
fn increment(lab: &mut Lab<OnLeader<Sum>>) -> Option<u64> {
    let leader = await_instance(lab)?;
    lab.submit(leader, Command::Machine(1));
    let Some((_, Event::Machine(added))) = lab.next_event(SECOND) else { panic!("no acknowledgement") };
    Some(added.sum)
}

/// Each node in turn loses its disk, while the only other node with the last record is down.
#[test]
pub(crate) fn acknowledged_writes_survive_the_lost_disk_of_each_node() {
    for seed in seeds(200) {
        let mut rng = Rng::new(seed);
        let records_max = if seed % 2 == 0 { 1 } else { 10_000 };
        let mut lab = new_cluster(seed, records_max);

        let mut sums = Vec::from_iter(increment(&mut lab));
        for turn in 0..3 {
            let [lost, lagging, witness] = [0, 1, 2].map(|offset| MEMBERS[(turn + offset) % 3]);
            lab.crash(lagging);
            sums.extend(increment(&mut lab));

            lab.crash(witness);
            lab.replace_disk(lost, Image::default());
            start_member(&mut lab, lost, records_max);
            start_member(&mut lab, lagging, records_max);
            assert_eq!(await_instance(&mut lab), None, "seed {seed}: an instance lacks the last record");
            start_member(&mut lab, witness, records_max);

            // Any node may restart in the middle of the replacement. The operator then repeats it.
            let leader = await_instance(&mut lab).unwrap();
            lab.submit(leader, Command::ReplaceVoterWal(lost));
            lab.run(Duration::from_millis(rng.below(900)));
            start_member(&mut lab, pick(&mut rng, &MEMBERS), records_max);

            let leader = await_instance(&mut lab).unwrap();
            let tag = lab.submit(leader, Command::ReplaceVoterWal(lost));
            assert_eq!(lab.next_event(SECOND * 10), Some((leader, Event::Done { tag })), "seed {seed}");
            sums.extend(increment(&mut lab));
        }
        assert_eq!(sums, [1, 2, 3, 4, 5, 6, 7], "seed {seed}");
    }
}

#[test]
fn an_edited_list_of_voters_runs_no_instance_without_a_confirmed_record() {
    let [lost, lagging, witness] = MEMBERS;
    let mut lab = new_cluster(1, 10_000);
    assert_eq!(increment(&mut lab), Some(1));
    lab.crash(lagging);
    assert_eq!(increment(&mut lab), Some(2));
    lab.crash(lost);
    lab.crash(witness);

    let voters = Voters::majority([lagging, witness, NodeId(4)]).unwrap();
    for id in [lagging, NodeId(4)] {
        let raft = quorate_raft::Config::new(id, voters.clone());
        lab.start(id, Config { raft, ..config(id, 3) }).unwrap();
    }
    assert_eq!(await_instance(&mut lab), None);
}

#[test]
pub(crate) fn a_rejected_command_of_an_operator_does_not_end_the_instance() {
    let mut lab = new_cluster(1, 10_000);
    let leader = await_instance(&mut lab).unwrap();

    let stranger = NodeId(4);
    let cases = [
        (Command::NewCluster, Refusal::ClusterExists),
        (Command::ReplaceVoterWal(stranger), Refusal::NotAVoter { node: stranger }),
    ];
    for (command, refusal) in cases {
        let tag = lab.submit(leader, command);
        lab.run(SECOND);
        assert_eq!(lab.take_events(), [(leader, Event::Failed { tag, failure: Failure::Refused(refusal) })]);
    }
}

#[test]
pub(crate) fn the_instance_gets_forwarded_messages_only_from_its_own_cluster() {
    let mut lab = new_cluster(1, 10_000);
    let leader = await_instance(&mut lab).unwrap();
    let follower = MEMBERS.into_iter().find(|id| *id != leader).unwrap();

    let from = NodeId(20);
    lab.send(follower, leader, Message::Forwarded { from, message: () });
    lab.send(follower, leader, Message::ForwardedIn { cluster: ClusterId(1), from, message: () });
    lab.send(from, follower, Message::Machine(()));
    lab.run(SECOND);
    assert_eq!(lab.node(leader).unwrap().machine().unwrap().messages, 1);
}

#[test]
fn a_machine_outside_learns_that_its_driver_writes_checkpoints() {
    let config = (Settings::default(), Group { id: NodeId(9), members: vec![ONLY] });
    let mut outside =
        Outside::<Sum>::recover(config, 0, Seed::from_parts(1, 0), Time::ZERO).expect("a machine");
    outside.expect_checkpoints();
    assert!(outside.machine().expects_checkpoints);
}

#[test]
pub(crate) fn acknowledged_writes_survive_leader_changes() {
    sweep(&Cluster, 0..scaled(2_000), plan, &[]);
}

#[test]
fn nodes_respond_to_the_bytes_of_a_large_message() {
    let ids = [1, 2].map(NodeId);
    let mut lab: Lab<OnLeader<Sum>> = started_lab(0, &ids, |id| config(id, 2));
    lab.run(Duration::from_secs(3));
    lab.lose(|_, _, _| true);
    lab.run(Duration::from_millis(100));
    lab.lost();

    lab.send_partial(ids[0], ids[1]);
    lab.send_partial(ids[1], ids[0]);
    assert_eq!(lab.lost().len(), 2);
}
