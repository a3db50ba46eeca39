//! A cluster of `quorate_paxos::registers`. The clients on each node read registers and replace the values
//! that they have read.

mod capacity;
mod edges;
mod service;
pub mod wals;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use litemap::LiteMap;
use quickcheck::{Arbitrary, Gen};
use quorate_consistency::spec::Spec;
use quorate_machine::{Effect, Lab, NodeId, Rng, Tag};
use quorate_paxos::{
    identity::Envelope,
    registers::{
        Answer, Body, Cell, Command, Config, Event, Image, Message, Record, Refusal, Registers, Request,
    },
    synod::{Ballot, Vote},
};
use quorate_quorum::Voters;
use quorate_sim::{
    Answers, App, Bounds, Call, EffectOf, Invariant, Linearizable, Marks, Plan, Portrait, Step, StepKind,
    Subject, View,
    explore::{self, Breach, Explored},
    generate,
    laws::{Encoded, Golden, Scripted, below, near, some_node},
};

pub use self::edges::seed_with_edge_cases;
use super::{
    envelopes::{
        SAMPLE_ENVELOPE, SAMPLE_HELLO, envelope_for, random_envelope, random_hello, sample_identity,
    },
    identities::{SHARED_WAL, founded, founded_with, is_on_disk},
};
use crate::{
    observe::events,
    plans,
    properties::{SettingsGenerator, encode, round_trip, variants_of},
    streams,
};

/// Nodes that store registers, each with clients.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cluster;

const KEYS: u64 = 2;
const OUTCOME_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The disk of node `id` in a cluster that these nodes have just created.
pub fn founded_image(id: NodeId, initial: &[NodeId]) -> Image {
    Image { identity: founded(id, initial), ..Image::default() }
}

/// A lab that runs these nodes, which are all the voters of a cluster that they have just created. No time has passed in it.
///
/// # Panics
/// If a configuration is invalid.
pub fn started_lab(configs: impl IntoIterator<Item = Config>) -> Lab<Registers> {
    let mut lab = Lab::new();
    for config in configs {
        lab.replace_disk(config.id, founded_image(config.id, config.voters.ids()));
        lab.start(config.id, config).expect("a valid configuration");
    }
    lab
}

impl Subject for Cluster {
    type Machine = Registers;
    type App = Clients;

    fn config(&self, id: NodeId, plan: &Plan, _: &Clients) -> Config {
        // The plan's seed selects small limits, so that the tests reach them.
        let mut rng = Rng::new(plan.seed).fork(streams::LIMITS);
        let mut pick = |choices: [usize; 3]| choices[usize::try_from(rng.below(3)).unwrap_or(0)];
        Config {
            resend_after: Duration::from_millis(150),
            backoff: Duration::from_millis(30),
            outcome_timeout: OUTCOME_TIMEOUT,
            key_bytes_max: 8,
            value_bytes_max: 8,
            registers_max: pick([1, 2, 100]),
            outstanding_max: pick([2, 100, 100]),
            unsynced_max: pick([1, 8, 100]),
            ..Config::new(id, voters(plan))
        }
    }

    fn app(&self, _: NodeId, plan: &Plan) -> Clients {
        Clients {
            edge_cases: edges::per_node(plan),
            creates_cluster: wals::are_lost(plan),
            ..Clients::default()
        }
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        if wals::are_lost(plan) {
            return Image::default();
        }
        if wals::are_upgraded(plan) {
            return Image {
                incarnation: 1,
                voters: Config::new(id, voters(plan)).voters_hash(),
                ..Image::default()
            };
        }
        Image { identity: founded_with(id, voters(plan).ids(), |_| SHARED_WAL), ..Image::default() }
    }

    fn disks_lost_max(&self, plan: &Plan) -> usize {
        let others = usize::from(plan.nodes.saturating_sub(1));
        if wals::are_lost(plan) { others + 1 } else { others / 2 }
    }

    fn survives_wipe(&self) -> bool {
        true
    }

    fn command(&self, k: u64, rng: &mut Rng) -> Command {
        // The first three commands compete for one register: two swaps of the same version, and a read.
        let key = name(if k < 3 { 0 } else { rng.below(KEYS) });
        let version = rng.below(5);
        match (k, rng.below(8)) {
            (0 | 1, _) => Command::Swap { key, version: 0, value: Some(bytes(k)) },
            (2, _) | (_, 0..5) => Command::Read { key },
            (_, 5 | 6) => Command::Swap { key, version, value: Some(bytes(k)) },
            _ => Command::Swap { key, version, value: None },
        }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    quorate_sim::harness::encode_with_postcard!();

    fn marks(&self) -> &'static [&'static str] {
        MARKS
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        let node = view.node(step.node).and_then(|node| node.machine());
        if let Some(counters) = node.map(|node| node.status().counters) {
            let counts = [
                (DEFEATED, counters.defeats),
                (AGREED_READ, counters.agreed_reads),
                (REPEATED, counters.repeats),
                (LATE, counters.late),
                (BUSY, counters.busy),
                (NO_SLOT, counters.full),
            ];
            for (name, count) in counts {
                if count > 0 {
                    marks.hit(name);
                }
            }
        }

        for event in events(step) {
            match event {
                Event::Unknown { .. } => marks.hit(UNKNOWN),
                Event::Stale { .. } => marks.hit(STALE),
                Event::Refused { refusal: Refusal::NoQuorum, .. } => marks.hit(NO_QUORUM),
                Event::Refused { refusal: Refusal::Full, .. } => marks.hit(FULL),
                Event::Refused { refusal: Refusal::Busy, .. } => marks.hit(OUTSTANDING),
                Event::Refused { refusal: Refusal::TooLarge { .. }, .. } => marks.hit(TOO_LARGE),
                Event::Value { version: 2.., value: None, .. } => marks.hit(DELETED),
                _ => {}
            }
        }
    }

    fn portrait(&self, node: &Registers) -> Portrait {
        Portrait { role: String::new(), state: format!("{:#?}", node.status()) }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![
            Box::new(Votes::default()),
            Box::new(wals::OnlyInitialWalsCount::default()),
            Box::new(wals::CopiesAreRejected),
            Box::new(capacity::RejectionsAreDue::default()),
            Box::new(service::NodesServeAgain),
            Box::new(Linearizable::new(Versioned)),
        ]
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let mut core = view.core().iter().filter_map(|id| view.node(id)?.machine());
        match core.find(|node| node.status().outstanding > 0) {
            Some(node) => Err(format!("commands wait: {:?}", node.status())),
            None => Ok(()),
        }
    }
}

fn voters(plan: &Plan) -> Voters {
    Voters::majority((1..=u64::from(plan.nodes)).map(NodeId)).expect("distinct ids")
}

fn name(key: u64) -> Bytes {
    key.to_string().into()
}

fn bytes(value: u64) -> Bytes {
    Bytes::copy_from_slice(&value.to_be_bytes())
}

const UNKNOWN: &str = "the outcome of a swap is unknown";
const STALE: &str = "a swap found another version";
const NO_QUORUM: &str = "a command reached no quorum";
const FULL: &str = "there was no room for another register";
const DELETED: &str = "a value was deleted, or found deleted";
const DEFEATED: &str = "a ballot was defeated by a higher one";
const AGREED_READ: &str = "a quorum agreed on what a read asked for";
const REPEATED: &str = "a request was repeated";
const LATE: &str = "an answer came too late";
const BUSY: &str = "a request met a node with too many unsynced records";
const NO_SLOT: &str = "a request met a node that stores twice `registers_max` registers";
const OUTSTANDING: &str = "too many commands were outstanding";
const TOO_LARGE: &str = "a key or a value was too large";
const MARKS: &[&str] = &[
    DEFEATED,
    AGREED_READ,
    REPEATED,
    LATE,
    BUSY,
    UNKNOWN,
    STALE,
    NO_QUORUM,
    FULL,
    DELETED,
    NO_SLOT,
    OUTSTANDING,
    TOO_LARGE,
];

/// The simulator's random fault schedules, half of them with many short faults.
pub fn plan(seed: u64) -> Plan {
    let faults = if seed.is_multiple_of(2) { Bounds::default() } else { plans::churn() };
    let mut plan = generate::mix(seed, &Bounds { commands_max: 60, ..faults });

    // Each edge case is submitted after an outcome, and times out if a majority has no slot for its register.
    // So the clients can be busy for this long after the faults have ended.
    plan.liveness += OUTCOME_TIMEOUT * u32::from(edges::per_node(&plan));
    plan
}

/// The specification of registers with versions, as `quorate_paxos::registers` promises it.
#[derive(Clone, Copy, Debug)]
pub struct Versioned;

/// The content of a register: a version and a value.
pub type Held = (u64, Option<Bytes>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Ret {
    Value(Held),
    Stale(Held),
}

impl Spec for Versioned {
    type Op = Command;
    type Ret = Ret;
    type State = Held;
    type Key = Bytes;

    fn init(&self, _: &Bytes) -> Held {
        Held::default()
    }

    fn step(&self, state: &Held, op: &Command, ret: Option<&Ret>) -> Option<Held> {
        // The new state, if this is a swap that expects the current version.
        let (current_version, _) = state;
        let swapped = match op {
            Command::Swap { version, value, .. } if version == current_version => {
                Some((version + 1, value.clone()))
            }
            _ => None,
        };
        let is_read = matches!(op, Command::Read { .. });

        let is_legal = match (ret, &swapped) {
            (None, _) => true,
            (Some(Ret::Value(seen)), Some(swapped)) => seen == swapped,
            (Some(Ret::Value(seen)), None) => is_read && seen == state,
            (Some(Ret::Stale(seen)), None) => !is_read && seen == state,
            (Some(Ret::Stale(_)), Some(_)) => false,
        };

        is_legal.then(|| swapped.unwrap_or_else(|| state.clone()))
    }

    fn key(&self, op: &Command) -> Bytes {
        op.key().cloned().unwrap_or_default()
    }

    fn is_read_only(&self, op: &Command, ret: Option<&Ret>) -> bool {
        matches!(op, Command::Read { .. }) || matches!(ret, Some(Ret::Stale(_)))
    }
}

/// The clients of one node.
#[derive(Clone, Debug, Default, Hash)]
pub struct Clients {
    pending: LiteMap<Tag, Command>,
    /// How many more edge cases they submit, each after an outcome.
    edge_cases: u8,
    /// Whether the operator requests a new cluster at every start, even after a lost disk.
    creates_cluster: bool,
}

impl App<Registers> for Clients {
    type Op = Call<Command, Ret>;

    fn on_start(&mut self, answers: &mut Answers<'_, Command, Self::Op>) {
        if self.creates_cluster {
            answers.submit(Command::NewCluster);
        }
    }

    fn on_client(
        &mut self,
        _: u64,
        tag: Tag,
        command: &Command,
        answers: &mut Answers<'_, Command, Self::Op>,
    ) {
        self.pending.insert(tag, command.clone());
        answers.invoke(tag, Call::asked(command.clone()));
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, Self::Op>) {
        let Some(tag) = event.tag() else { return };
        let Some(op) = self.pending.remove(&tag) else { return };
        if self.edge_cases > 0 {
            self.edge_cases -= 1;
            let command = edges::command(answers.rng());
            let tag = answers.submit(command.clone());
            self.on_client(0, tag, &command, answers);
        }

        match event {
            Event::Value { version, value, .. } => {
                answers.ok(tag, Call::answered(op.clone(), Ret::Value((*version, value.clone()))));

                // After half of the reads, the client replaces the version that it has read.
                let swaps = answers.rng().below(2) == 0;
                let Command::Read { key } = op else { return };
                if swaps {
                    let value = Some(bytes(answers.rng().draw()));
                    let swap = Command::Swap { key, version: *version, value };
                    let tag = answers.submit(swap.clone());
                    self.on_client(0, tag, &swap, answers);
                }
            }
            Event::Stale { version, value, .. } => {
                answers.ok(tag, Call::answered(op, Ret::Stale((*version, value.clone()))));
            }
            Event::Unknown { .. } => answers.info(tag, Call::asked(op)),
            Event::Refused { command, .. } => {
                assert_eq!(*command, op, "a refused command comes back as it was");
                answers.fail(tag, Call::asked(op));
            }
            _ => unreachable!("{event:?} is of an unknown kind"),
        }
    }

    fn on_crash(&mut self) {
        self.pending.clear();
    }
}

/// Checks the votes of all nodes: each ballot has a single value, and after a value is chosen, only later
/// versions follow.
#[derive(Clone, Debug, Default, Hash)]
pub struct Votes {
    /// The proposal of each ballot, by register and ballot.
    ballots: BTreeMap<(Bytes, Ballot), Proposal>,
}

#[derive(Clone, Debug, Hash)]
struct Proposal {
    cell: Cell,
    /// The nodes that have voted for it on disk. With a quorum of them, it is chosen.
    voters: BTreeSet<NodeId>,
}

impl Votes {
    fn after(
        &mut self,
        node: NodeId,
        image: &Image,
        quorum: usize,
        effects: &[EffectOf<Cluster>],
    ) -> Result<(), String> {
        for (key, acceptor) in &image.registers {
            let Some(Vote { ballot, value }) = &acceptor.vote else { continue };
            let voters = &mut self.proposal(key, *ballot, value)?.voters;
            let is_newly_chosen = voters.insert(node) && voters.len() == quorum;
            if is_newly_chosen {
                let later =
                    self.ballots.range((key.clone(), *ballot)..).filter(|((register, _), _)| register == key);
                for ((_, later_ballot), proposal) in later {
                    check_succession(value, later_ballot, &proposal.cell)?;
                }
            }
        }

        for effect in effects {
            match effect {
                Effect::Persist { record: Record::Vote { key, vote: Vote { ballot, value } }, .. } => {
                    self.proposal(key, *ballot, value)?;
                    let earlier = self.ballots.range((key.clone(), Ballot::ZERO)..(key.clone(), *ballot));
                    let chosen = earlier.filter(|(_, proposal)| proposal.voters.len() >= quorum);
                    for (_, proposal) in chosen {
                        check_succession(&proposal.cell, ballot, value)?;
                    }
                }
                Effect::Send { message, .. } => check_durable(node, image, message)?,
                Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }

        Ok(())
    }

    /// Returns the proposal of this ballot, and adds it if it is new. Fails if the ballot has another value.
    fn proposal(&mut self, key: &Bytes, ballot: Ballot, cell: &Cell) -> Result<&mut Proposal, String> {
        let new_proposal = || Proposal { cell: cell.clone(), voters: BTreeSet::new() };
        let known = self.ballots.entry((key.clone(), ballot)).or_insert_with(new_proposal);
        if known.cell == *cell {
            return Ok(known);
        }
        Err(format!("{ballot} proposes both {:?} and {cell:?} for {key:?}", known.cell))
    }
}

/// After a value is chosen, a higher ballot proposes the same value or a later version.
fn check_succession(chosen: &Cell, ballot: &Ballot, later: &Cell) -> Result<(), String> {
    if chosen == later || chosen.version < later.version {
        return Ok(());
    }
    Err(format!("{chosen:?} is chosen, and {ballot} proposes {later:?}"))
}

/// A node sends nothing that a crash can undo.
fn check_durable(node: NodeId, image: &Image, message: &Message) -> Result<(), String> {
    let acceptor = image.registers.get(&message.key).cloned().unwrap_or_default();
    let voted = acceptor.vote.map_or(Ballot::ZERO, |vote| vote.ballot);
    let has_vote = |vote: &Option<Vote<Cell>>| vote.as_ref().is_none_or(|vote| voted >= vote.ballot);
    let is_durable = match &message.body {
        // A later incarnation must not use the same number or ballot.
        Body::Request(Request::Read { incarnation, .. }) => image.incarnation >= *incarnation,
        Body::Request(Request::Prepare { ballot } | Request::Accept { ballot, .. }) => {
            image.rounds >= ballot.round
        }
        Body::Answer(Answer::Held { vote, .. }) => has_vote(vote),
        Body::Answer(Answer::Promised { ballot, vote }) => acceptor.promised >= *ballot && has_vote(vote),
        Body::Answer(Answer::Accepted { ballot }) => voted >= *ballot,
        // It only makes the proposer try a higher ballot.
        Body::Answer(Answer::Outdated { .. }) => true,
        Body::Hello(hello) => is_on_disk(hello, image.identity.as_ref()),
    };

    if is_durable { Ok(()) } else { Err(format!("{node} sends {message:?} before that is on disk")) }
}

impl Invariant<Cluster> for Votes {
    fn name(&self) -> &'static str {
        "votes"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        self.after(step.node, node.image(), view.nodes().len() / 2 + 1, step.effects)
    }
}

/// What has been acknowledged to clients so far.
#[derive(Clone, Debug, Default, Hash)]
pub struct Seen {
    votes: Votes,
    /// The latest version that any client knows.
    reported: u64,
    /// For each open command, the value of `reported` at its submission. Its answer must not be older.
    floors: LiteMap<Tag, u64>,
}

/// In a small scope, all commands use one register.
impl Explored for Cluster {
    type Ghost = Seen;

    fn check(
        &self,
        view: &explore::View<'_, Self>,
        step: &Step<'_, Self>,
        seen: &mut Seen,
    ) -> Result<(), Breach> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        seen.votes
            .after(step.node, node.image(), view.nodes().len() / 2 + 1, step.effects)
            .map_err(|why| Breach::new("votes", why))?;
        if let StepKind::Submit(tag) = step.kind {
            seen.floors.insert(tag, seen.reported);
        }

        for event in events(step) {
            let floor = event.tag().and_then(|tag| seen.floors.remove(&tag)).unwrap_or(0);
            if let Event::Value { version, .. } | Event::Stale { version, .. } = event {
                if *version < floor {
                    let why = format!("{event:?}, but version {floor} was known before");
                    return Err(Breach::new("answers are current", why));
                }
                seen.reported = seen.reported.max(*version);
            }
        }

        Ok(())
    }
}

impl Scripted for Cluster {
    fn message(&self, g: &mut Gen, near: &Registers) -> Message {
        let voters = if below(g, 16) == 0 { u64::arbitrary(g) } else { near.status().voters };
        let key = random_key(g);
        let body = random_body(g, near, &key);
        Message { envelope: random_envelope(g, envelope_for(near.identity())), voters, key, body }
    }

    fn plausible_command(&self, g: &mut Gen, near: &Registers) -> Command {
        let key = random_key(g);
        if below(g, 3) == 0 {
            return Command::Read { key };
        }
        let version = near.acceptor(&key).and_then(|acceptor| acceptor.vote.as_ref());
        let version = random_number(g, version.map_or(0, |vote| vote.value.version));
        Command::Swap { key, version, value: random_value(g) }
    }

    fn effects_max(&self) -> usize {
        250
    }

    fn bad_configs(&self, id: NodeId) -> Vec<Config> {
        let with = variants_of(Config::new(id, Voters::majority([id]).expect("one id")));
        vec![
            with(|config| config.id = NodeId(config.id.0 + 1)),
            with(|config| config.resend_after = Duration::ZERO),
            with(|config| config.backoff = Duration::ZERO),
            with(|config| config.outcome_timeout = Duration::ZERO),
            with(|config| config.key_bytes_max = 0),
            with(|config| config.registers_max = 0),
            with(|config| config.outstanding_max = 0),
            with(|config| config.unsynced_max = 0),
        ]
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, plan: &Plan) -> Option<Config> {
        let mut settings = SettingsGenerator::new(g);
        Some(Config {
            resend_after: settings.millis(100),
            backoff: settings.millis(10),
            outcome_timeout: settings.millis(2_000),
            key_bytes_max: settings.size(8),
            value_bytes_max: settings.size(8),
            registers_max: settings.size(100),
            outstanding_max: settings.size(100),
            unsynced_max: settings.size(100),
            ..Config::new(id, voters(plan))
        })
    }

    fn decides_without_its_seed(&self) -> bool {
        true
    }

    /// The registers, the commands, and one answer per node and register that waits for the disk.
    fn state_bytes_max(&self, config: &Config) -> Option<usize> {
        let cell = 100 + config.key_bytes_max + config.value_bytes_max;
        let records = config.unsynced_max + 2 * config.outstanding_max + 1;
        // The property tests use about 20 keys. Each register has a cell, and an answer for each of five
        // nodes.
        Some(1_000 + cell * (config.registers_max.min(20) * 6 + 4 * config.outstanding_max + records))
    }

    fn golden(&self) -> Option<Golden> {
        let key = name(7);
        let ballot = Ballot { round: 300, node: NodeId(2) };
        let cell = Cell { version: 5, value: Some(bytes(9)), origin: ballot };
        let vote = Vote { ballot, value: cell.clone() };
        let requests = [
            ("read", Request::Read { incarnation: 1, sequence: 2 }),
            ("prepare", Request::Prepare { ballot }),
            ("accept", Request::Accept { ballot, cell }),
        ];

        let answers = [
            ("held", Answer::Held { incarnation: 1, sequence: 2, vote: None }),
            ("promised", Answer::Promised { ballot, vote: Some(vote.clone()) }),
            ("accepted", Answer::Accepted { ballot }),
            ("outdated", Answer::Outdated { ballot, promised: ballot }),
        ];
        let requests = requests.map(|(kind, request)| (kind, Body::Request(request)));
        let answers = answers.map(|(kind, answer)| (kind, Body::Answer(answer)));
        let records = [
            ("incarnation", Record::Incarnation { number: 1, rounds: 300, voters: 4 }),
            ("promise", Record::Promise { key: key.clone(), ballot }),
            ("vote", Record::Vote { key: key.clone(), vote }),
            ("identity", Record::Identity(sample_identity())),
        ];

        let mut golden = Golden::in_file("tests/golden/registers.hex");
        for (kind, body) in requests.into_iter().chain(answers).chain([("hello", Body::Hello(SAMPLE_HELLO))])
        {
            let message = Message { envelope: Envelope::ZERO, voters: 4, key: key.clone(), body };
            golden = golden.sample(format!("message {kind}"), encode(&message));
        }
        let body = Body::Request(Request::Prepare { ballot });
        let addressed = Message { envelope: SAMPLE_ENVELOPE, voters: 4, key, body };
        golden = golden.sample("message addressed prepare", encode(&addressed));
        for (kind, record) in records {
            golden = golden.sample(format!("record {kind}"), encode(&record));
        }
        Some(golden)
    }

    fn is_idempotent(&self, _: &Message) -> Option<bool> {
        Some(true)
    }

    fn depends_on_disk(&self, effect: &EffectOf<Self>) -> Option<bool> {
        match effect {
            Effect::Send { message, .. } => Some(!matches!(
                message.body,
                Body::Answer(Answer::Outdated { .. } | Answer::Held { vote: None, .. }) | Body::Hello(_)
            )),
            Effect::Emit(event) => Some(!matches!(event, Event::Refused { .. })),
            Effect::Persist { .. } => None,
        }
    }

    fn round_trip(&self, what: Encoded<'_, Self>) -> Option<Result<(), String>> {
        round_trip(&what)
    }
}

fn random_key(g: &mut Gen) -> Bytes {
    match below(g, 16) {
        0 => Bytes::from_static(b"a long key"),
        1 => name(below(g, 20)),
        _ => name(below(g, KEYS)),
    }
}

fn random_value(g: &mut Gen) -> Option<Bytes> {
    match below(g, 16) {
        0 => Some(Bytes::from_static(b"a long value")),
        1..4 => None,
        _ => Some(bytes(below(g, 4))),
    }
}

/// Usually the number itself, because commands and messages with another version or ballot have little
/// effect.
fn random_number(g: &mut Gen, number: u64) -> u64 {
    if below(g, 2) == 0 { number } else { near(g, number) }
}

/// A ballot close to the one that the node has promised. During an attempt of its own, this is the attempt's
/// ballot.
fn random_ballot(g: &mut Gen, promised: Ballot) -> Ballot {
    let node = if below(g, 2) == 0 { promised.node } else { some_node(g, 5) };
    Ballot { round: random_number(g, promised.round), node }
}

fn random_body(g: &mut Gen, node: &Registers, key: &Bytes) -> Body {
    let acceptor = node.acceptor(key).cloned().unwrap_or_default();
    let ballot = random_ballot(g, acceptor.promised);
    let voted = acceptor.vote.unwrap_or(Vote { ballot, value: Cell::default() });
    let cell = Cell {
        version: random_number(g, voted.value.version),
        value: random_value(g),
        origin: random_ballot(g, voted.value.origin),
    };

    let vote =
        (below(g, 4) > 0).then(|| Vote { ballot: random_ballot(g, voted.ballot), value: cell.clone() });
    let incarnation = near(g, node.status().incarnation);
    let sequence = 1 + below(g, 12);

    match below(g, 9) {
        0 => Body::Request(Request::Read { incarnation, sequence }),
        1 => Body::Request(Request::Prepare { ballot }),
        2 => Body::Request(Request::Accept { ballot, cell }),
        3 => Body::Answer(Answer::Held { incarnation, sequence, vote }),
        4 | 5 => Body::Answer(Answer::Promised { ballot, vote }),
        6 => Body::Answer(Answer::Accepted { ballot }),
        7 => Body::Hello(random_hello(g, envelope_for(node.identity()))),
        _ => Body::Answer(Answer::Outdated { ballot, promised: random_ballot(g, ballot) }),
    }
}
