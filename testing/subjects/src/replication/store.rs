//! A cluster of `quorate_replication::store`. The clients on each node add values to keys, read them, and
//! merge what they have read.

mod contract;
mod durability;
mod responses;
mod values;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_consistency::spec::Spec;
use quorate_machine::{Effect, Lab, NodeId, Rng, Tag};
use quorate_replication::{
    Dot, Origin, Seen,
    store::{Command, Config, Copies, Event, Record, Refusal, Store, Version},
};
use quorate_sim::{
    Answers, App, Bandwidth, Bounds, Call, Invariant, Marks, Node, Plan, Portrait, Step, StepKind, Subject,
    View, generate,
};

use self::{
    contract::{Contract, drop_oldest_value},
    durability::SentIsDurable,
    responses::Responses,
    values::ValuesMatchClock,
};
use crate::streams;

/// A lab in which each node has started with an empty disk. No time has passed yet.
pub fn started_lab(seed: u64, configs: impl IntoIterator<Item = Config>) -> Lab<Store> {
    let mut lab = Lab::with_seed(seed);
    for config in configs {
        lab.start(config.id, config).expect("valid settings");
    }
    lab
}

/// Nodes of a store, each with clients.
#[derive(Clone, Copy, Debug)]
pub struct Cluster {
    /// How many replicas acknowledge each command. With `One`, the clients of a third of the plans draw a level for
    /// each command that continues a session.
    pub copies: Copies,
}

pub(super) const KEYS: u64 = 3;

impl Subject for Cluster {
    type Machine = Store;
    type App = Clients;

    fn config(&self, id: NodeId, plan: &Plan, _: &Clients) -> Config {
        // The plan's seed selects small limits, so that the tests reach them.
        let mut rng = Rng::new(plan.seed).fork(streams::LIMITS);
        let few_siblings = 1 + usize::try_from(rng.below(3)).unwrap_or(0);
        let few_bytes = 300 + usize::try_from(rng.below(500)).unwrap_or(0);
        let one_or_two_values = usize::from(plan.nodes) * 290;
        let mut pick = |choices: [usize; 3]| choices[usize::try_from(rng.below(3)).unwrap_or(0)];
        Config {
            compare_every: Duration::from_millis(70),
            give_up_after: Duration::from_millis(1_500),
            key_bytes_max: 8,
            value_bytes_max: 16,
            requests_max: pick([2, 100, 100]),
            siblings_max: pick([few_siblings, 100, 100]),
            sibling_bytes_max: if has_small_sibling_bytes(plan) { one_or_two_values } else { usize::MAX },
            message_bytes_max: pick([1, 200, 100_000]),
            bytes_max: pick([few_bytes, 100_000, 100_000]),
            ..Config::new(id, shuffled_members(id, plan))
        }
    }

    /// At the lowest rate, a message or record takes a few milliseconds.
    fn bandwidth(&self, plan: &Plan) -> Bandwidth {
        let mut rng = Rng::new(plan.seed).fork(streams::BANDWIDTH);
        let mut rate = || [0, 30_000, 300_000][usize::try_from(rng.below(3)).unwrap_or(0)];
        Bandwidth::default().link(rate()).disk(rate())
    }

    fn app(&self, _: NodeId, plan: &Plan) -> Clients {
        let mut rng = Rng::new(plan.seed).fork(streams::MIXED_LEVELS);
        let is_mixed = self.copies == Copies::One && rng.below(3) == 0;
        let levels =
            if is_mixed { vec![Copies::One, Copies::Majority, Copies::All] } else { vec![self.copies] };
        let has_long_sessions = has_long_sessions(plan);
        Clients {
            levels,
            has_long_sessions,
            pending: BTreeMap::new(),
            wrote: BTreeMap::new(),
            deferred: None,
        }
    }

    fn command(&self, k: u64, rng: &mut Rng) -> Command {
        let key = name(rng.below(KEYS));
        let seen = Seen::default();
        let copies = self.copies;
        if rng.below(2) == 0 {
            Command::Get { key, copies, seen }
        } else {
            // A careless client deletes what it has not read.
            Command::Put { key, value: (rng.below(8) > 0).then(|| value(k)), copies, seen }
        }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    quorate_sim::harness::encode_with_postcard!();

    fn survives_wipe(&self) -> bool {
        true
    }

    fn marks(&self) -> &'static [&'static str] {
        MARKS
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        if let (StepKind::Wake, Some(node)) = (step.kind, view.node(step.node)) {
            for op in node.app().pending.values() {
                if matches!(op, Op::Read { key } if is_purge_risky(view, node, key)) {
                    marks.hit(RISKY_PURGE);
                }
            }
        }

        let follows_sync = matches!(step.kind, StepKind::Persisted(_));
        for effect in step.effects {
            match effect {
                Effect::Emit(Event::Refused {
                    command: Command::Put { value: Some(_), .. },
                    refusal: Refusal::Unread,
                    ..
                }) => marks.hit(DROPPED),
                Effect::Emit(Event::Refused { refusal: Refusal::Siblings { max }, .. })
                    if self.config_of(view, step.node).is_some_and(|config| *max < config.siblings_max) =>
                {
                    marks.hit(LARGE_SIBLINGS);
                }
                Effect::Emit(Event::Refused { refusal: Refusal::Unread, .. }) if follows_sync => {
                    marks.hit(LAGGED);
                }
                Effect::Emit(Event::Unknown { .. }) => marks.hit(UNKNOWN),
                Effect::Emit(Event::Refused { refusal: Refusal::NoAnswer, .. }) => marks.hit(NO_ANSWER),
                Effect::Emit(Event::Refused { refusal: Refusal::Siblings { .. }, .. }) => marks.hit(SIBLINGS),
                Effect::Emit(Event::Refused { refusal: Refusal::Full, .. }) => marks.hit(FULL),
                Effect::Emit(Event::Refused { refusal: Refusal::Unread, .. }) => marks.hit(UNREAD),
                Effect::Emit(Event::Got { values, .. }) if values.len() > 1 => marks.hit(SEVERAL),
                Effect::Emit(Event::DiskLost) => marks.hit(LOST),
                Effect::Persist { record: Record::Write { value: Some(_), replaces, .. }, .. }
                    if replaces.len() > 1 && self.is_full(view, step.node) =>
                {
                    marks.hit(FULL_MERGE);
                }
                Effect::Persist { record: Record::Purged { .. }, .. } => marks.hit(PURGED),
                Effect::Persist { record: Record::Learned { changes, .. }, .. } => {
                    if changes.part.is_some() {
                        marks.hit(CHUNKS);
                    }
                    if changes.since.is_none() {
                        marks.hit(FULL_STATE);
                    }
                }
                _ => {}
            }
        }
    }

    fn portrait(&self, node: &Store) -> Portrait {
        Portrait { role: String::new(), state: format!("{:#?}", node.status()) }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut invariants: Vec<Box<dyn Invariant<Self>>> = vec![
            Box::new(NoResurrection::default()),
            Box::new(SentIsDurable::default()),
            Box::new(ValuesMatchClock::default()),
            Box::new(Contract::new(*self)),
        ];
        if self.copies != Copies::One {
            invariants.push(Box::new(Responses::default()));
        }
        invariants
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let nodes: Vec<_> = view.core().iter().filter_map(|id| view.node(id)?.machine()).collect();
        if let Some(node) = nodes.iter().find(|node| node.status().requests > 0) {
            return Err(format!("commands wait: {:?}", node.status()));
        }

        for key in (0..KEYS).map(name) {
            // Some may have forgotten a deletion that others still keep, because a node is down.
            let values = |node: &&Store| -> Vec<_> {
                node.versions(&key).iter().filter(|version| version.value.is_some()).cloned().collect()
            };
            let of_first = nodes.first().map_or_default(values);
            if let Some(other) = nodes.iter().find(|node| values(node) != of_first) {
                return Err(format!("the nodes differ in {key:?}: one has {:?}", other.versions(&key)));
            }
        }

        Ok(())
    }
}

impl Cluster {
    fn config_of(self, view: &View<'_, Self>, id: NodeId) -> Option<Config> {
        Some(self.config(id, view.plan(), view.node(id)?.app()))
    }

    /// Whether not even an empty value fits into the store, which counts 128 bytes for it.
    fn is_full(self, view: &View<'_, Self>, id: NodeId) -> bool {
        let Some(node) = view.node(id) else { return false };
        let bytes_max = self.config(id, view.plan(), node.app()).bytes_max;
        node.machine().is_some_and(|store| store.status().bytes + 128 > bytes_max)
    }
}

const fn has_small_sibling_bytes(plan: &Plan) -> bool {
    matches!(plan.seed % 16, 12 | 13)
}

const fn has_long_sessions(plan: &Plan) -> bool {
    matches!(plan.seed % 16, 14 | 15)
}

/// Each node lists the members in an order of its own.
fn shuffled_members(id: NodeId, plan: &Plan) -> Vec<NodeId> {
    let order = Rng::new(plan.seed).fork(streams::MEMBER_ORDER).fork(id.0);
    let mut members: Vec<_> = (1..=u64::from(plan.nodes)).map(NodeId).collect();
    members.sort_by_cached_key(|member| order.fork(member.0).draw());
    members
}

/// Whether all nodes have a tombstone of the key, and only the reader lacks one of its values. Without the
/// tombstone, an open read could return a state that no quorum ever had.
fn is_purge_risky(view: &View<'_, Cluster>, reader: &Node<Cluster>, key: &[u8]) -> bool {
    let has = |node: &Node<Cluster>, version: &Version| node.image().versions(key).contains(version);
    let mut has_tombstone = false;
    let mut lacks_value = false;

    for version in view.nodes().iter().flat_map(|node| node.image().versions(key)) {
        let replicas = view.nodes().iter().filter(|node| has(node, version)).count();
        if version.value.is_none() {
            has_tombstone |= replicas == view.nodes().len();
        } else {
            lacks_value |= replicas == view.nodes().len() - 1 && !has(reader, version);
        }
    }
    has_tombstone && lacks_value
}

/// The first two keys are the shortest and the longest that the nodes accept.
pub(super) fn name(key: u64) -> Bytes {
    match key {
        0 => Bytes::new(),
        1 => "long key".into(),
        _ => key.to_string().into(),
    }
}

pub(super) fn value(value: u64) -> Bytes {
    value.to_string().into()
}

const UNKNOWN: &str = "the outcome of a write is unknown";
const NO_ANSWER: &str = "too few nodes answered";
const SIBLINGS: &str = "a key had too many values";
const LARGE_SIBLINGS: &str = "the values of a key were too large";
const DROPPED: &str = "a write could have left a value that its token had dropped";
const FULL: &str = "a store was full";
const FULL_MERGE: &str = "a full store accepted a merge";
const UNREAD: &str = "a client deleted what it had not read";
const LAGGED: &str = "a node learned of unread values while a deletion waited";
const SEVERAL: &str = "a read returned several values";
const LOST: &str = "a node noticed that its disk was lost";
const PURGED: &str = "a deletion was forgotten";
const CHUNKS: &str = "changes came in several parts";
const FULL_STATE: &str = "a node got all keys";
const MARKS: &[&str] = &[
    UNKNOWN,
    NO_ANSWER,
    SIBLINGS,
    FULL,
    FULL_MERGE,
    UNREAD,
    LAGGED,
    SEVERAL,
    LOST,
    PURGED,
    CHUNKS,
    FULL_STATE,
    LARGE_SIBLINGS,
    DROPPED,
];

/// This mark is not in [`MARKS`], because only aimed fault schedules reach it reliably.
const RISKY_PURGE: &str = "a purge could have completed a read";

/// The simulator's random fault schedules, half of them with many short faults.
pub fn plan(seed: u64) -> Plan {
    let bounds = Bounds { commands_max: 40, ..Bounds::default() };
    if seed.is_multiple_of(2) {
        return generate::mix(seed, &bounds);
    }

    let churn = Bounds {
        nodes: 3..=5,
        outage_max: Duration::from_millis(300),
        latency_max: Duration::from_millis(15),
        sync_max: Duration::from_millis(15),
        faults_max: 60,
        ..bounds
    };

    generate::mix(seed, &churn)
}

/// The specification of a key: the set of values that no write has replaced.
#[derive(Clone, Copy, Debug)]
pub struct Merged;

/// A read, or a write that replaces the values that its client has read.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    Read { key: Bytes },
    Write { key: Bytes, value: Option<Bytes>, replaces: BTreeSet<Bytes> },
}

impl Spec for Merged {
    type Op = Op;
    type Ret = Option<BTreeSet<Bytes>>;
    type State = BTreeSet<Bytes>;
    type Key = Bytes;

    fn init(&self, _: &Bytes) -> BTreeSet<Bytes> {
        BTreeSet::new()
    }

    fn step(&self, state: &BTreeSet<Bytes>, op: &Op, ret: Option<&Self::Ret>) -> Option<BTreeSet<Bytes>> {
        match op {
            Op::Read { .. } => ret.is_none_or(|ret| ret.as_ref() == Some(state)).then(|| state.clone()),
            // A deletion without a read succeeds only if there is nothing to delete.
            Op::Write { value: None, replaces, .. } if replaces.is_empty() && ret.is_some() => {
                state.is_empty().then(BTreeSet::new)
            }
            Op::Write { value, replaces, .. } => {
                Some(state.difference(replaces).chain(value).cloned().collect())
            }
        }
    }

    fn key(&self, op: &Op) -> Bytes {
        let (Op::Read { key } | Op::Write { key, .. }) = op;
        key.clone()
    }

    fn is_read_only(&self, op: &Op, _: Option<&Self::Ret>) -> bool {
        matches!(op, Op::Read { .. })
    }
}

/// The clients of one node.
#[derive(Clone, Debug)]
pub struct Clients {
    /// Each command that continues a session has one of these consistency levels.
    levels: Vec<Copies>,
    /// Whether tokens drop values before a write. A plan has too few keys for that, so the clients do it themselves.
    has_long_sessions: bool,
    pending: BTreeMap<Tag, Op>,
    /// For the read of a client that has just written another key: that key and its value.
    wrote: BTreeMap<Tag, (Bytes, Bytes)>,
    /// The key, values and token of a read whose client deletes the key later, when the values may be stale.
    deferred: Option<(Bytes, BTreeSet<Bytes>, Seen)>,
}

impl Clients {
    fn invoke(
        &mut self,
        tag: Tag,
        op: Op,
        answers: &mut Answers<'_, Command, Call<Op, Option<BTreeSet<Bytes>>>>,
    ) {
        answers.invoke(tag, Call::asked(op.clone()));
        self.pending.insert(tag, op);
    }

    fn level(&self, rng: &mut Rng) -> Copies {
        self.levels[usize::try_from(rng.below(self.levels.len() as u64)).unwrap_or(0)]
    }

    /// Submits a read by a client that has the token `seen`.
    fn read(
        &mut self,
        key: Bytes,
        seen: Seen,
        answers: &mut Answers<'_, Command, Call<Op, Option<BTreeSet<Bytes>>>>,
    ) -> Tag {
        let copies = self.level(answers.rng());
        let tag = answers.submit(Command::Get { key: key.clone(), copies, seen });
        self.invoke(tag, Op::Read { key }, answers);
        tag
    }

    /// Submits a write, or a deletion, by a client that has read the values in `replaces` and got the token
    /// `seen`.
    fn replace(
        &mut self,
        key: Bytes,
        value: Option<Bytes>,
        replaces: BTreeSet<Bytes>,
        mut seen: Seen,
        answers: &mut Answers<'_, Command, Call<Op, Option<BTreeSet<Bytes>>>>,
    ) {
        if self.has_long_sessions && answers.rng().below(2) == 0 {
            seen = drop_oldest_value(&seen);
        }

        let copies = self.level(answers.rng());
        let command = Command::Put { key: key.clone(), value: value.clone(), copies, seen };
        let tag = answers.submit(command);
        self.invoke(tag, Op::Write { key, value, replaces }, answers);
    }
}

/// A value that almost certainly differs from all others, including those of the plan's commands. The
/// longest ones exceed the limit by one byte.
fn fresh_value(rng: &mut Rng) -> Bytes {
    let digits = 11 + usize::try_from(rng.below(7)).unwrap_or(0);
    format!("{:0digits$}", rng.below(100_000_000_000)).into()
}

impl App<Store> for Clients {
    type Op = Call<Op, Option<BTreeSet<Bytes>>>;

    fn on_client(
        &mut self,
        _: u64,
        tag: Tag,
        command: &Command,
        answers: &mut Answers<'_, Command, Self::Op>,
    ) {
        let op = match command.clone() {
            Command::Get { key, .. } => Op::Read { key },
            Command::Put { key, value, .. } => Op::Write { key, value, replaces: BTreeSet::new() },
        };
        self.invoke(tag, op, answers);
        if let Some((key, replaces, seen)) = self.deferred.take() {
            self.replace(key, None, replaces, seen, answers);
        }
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, Self::Op>) {
        let Some(tag) = event.tag() else { return };
        let Some(op) = self.pending.remove(&tag) else { return };
        match event {
            Event::Got { values, seen, .. } if self.wrote.contains_key(&tag) => {
                answers.ok(tag, Call::answered(op, Some(values.iter().cloned().collect())));
                // The client replaces or deletes what it has written, without another look at that key.
                let Some((key, old)) = self.wrote.remove(&tag) else { return };
                let deletes = answers.rng().below(4) == 0;
                let new = if deletes { None } else { Some(fresh_value(answers.rng())) };
                self.replace(key, new, [old].into(), seen.clone(), answers);
            }
            Event::Got { values, seen, .. } => {
                let values: BTreeSet<_> = values.iter().cloned().collect();
                answers.ok(tag, Call::answered(op.clone(), Some(values.clone())));

                // Some clients replace what they have read, or delete it now or later.
                let key = Merged.key(&op);
                match answers.rng().below(4) {
                    0 => {
                        let merged = fresh_value(answers.rng());
                        self.replace(key, Some(merged), values, seen.clone(), answers);
                    }
                    1 => self.replace(key, None, values, seen.clone(), answers),
                    2 if !values.is_empty() => self.deferred = Some((key, values, seen.clone())),
                    _ => {}
                }
            }
            Event::Unknown { .. } => answers.info(tag, Call::asked(op)),
            Event::Refused { .. } => answers.fail(tag, Call::asked(op)),
            Event::Stored { seen, .. } => {
                answers.ok(tag, Call::answered(op.clone(), None));
                let Op::Write { key, value, .. } = op else { return };
                let ends_session = answers.rng().below(2) == 0;
                if ends_session {
                    return;
                }

                // The client reads a key next, which may be the one that it has written or deleted.
                let next = name(answers.rng().below(KEYS));
                let tag = self.read(next.clone(), seen.clone(), answers);
                let Some(value) = value else { return };
                if next != key {
                    self.wrote.insert(tag, (key, value));
                }
            }
            _ => answers.ok(tag, Call::answered(op, None)),
        }
    }

    fn on_crash(&mut self) {
        self.pending.clear();
        self.wrote.clear();
    }
}

/// Once a node has dropped a value, the value never comes back there. That takes at most one tombstone per
/// key and origin.
#[derive(Clone, Debug, Default)]
struct NoResurrection {
    /// The origin under which each node writes, if it has one. It changes when the node loses its disk.
    origins: BTreeMap<NodeId, Option<Origin>>,
    /// The dots (write ids) of the versions that a node has, by node and key.
    held: BTreeMap<(NodeId, u64), BTreeSet<Dot>>,
    /// The dots of the versions that it had earlier.
    dropped: BTreeMap<(NodeId, u64), BTreeSet<Dot>>,
}

impl Invariant<Cluster> for NoResurrection {
    fn name(&self) -> &'static str {
        "what is replaced does not come back"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        let origin = node.status().origin;
        if self.origins.insert(step.node, origin) != Some(origin) {
            // Its disk was lost.
            self.held.retain(|(node, _), _| *node != step.node);
            self.dropped.retain(|(node, _), _| *node != step.node);
        }

        for key in 0..KEYS {
            let now = node.versions(&name(key)).iter().map(|version| version.dot).collect();
            let held = self.held.entry((step.node, key)).or_default();
            if *held == now {
                continue;
            }

            let versions = node.versions(&name(key));
            let tombstones = versions.iter().filter(|version| version.value.is_none());
            // Versions are sorted by origin, so the origins rise strictly unless one has two tombstones.
            if !tombstones.is_sorted_by(|left, right| left.dot.actor < right.dot.actor) {
                return Err(format!("{} collects tombstones: {versions:?}", step.node));
            }

            let dropped = self.dropped.entry((step.node, key)).or_default();
            dropped.extend(held.difference(&now).copied());
            if let Some(resurrected) = now.intersection(dropped).next() {
                return Err(format!("{resurrected:?} of key {key} came back to {}", step.node));
            }
            *held = now;
        }

        Ok(())
    }
}
