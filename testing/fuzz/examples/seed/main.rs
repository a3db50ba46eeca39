//! Writes initial inputs into `work/`: the output of correct nodes, clients and generators.
//!
//! Each function encodes inputs for one target. The target's function in `src/` defines that format,
//! including the numbers that select a model or a type.

mod clusters;

use std::{collections::BTreeMap, fs, ops::Range, path::Path, time::Duration};

use bytes::Bytes;
use quorate_consistency::{
    format::{Format, Order},
    generate::{
        Isolation, ObjectKind, Objects, Rng as HistoryRng, Shape, TransactionKind, Transactions, objects,
        transactions,
    },
};
use quorate_fuzz::{
    hashring::model::Op,
    raft::{self, Happening, Turn},
    wire::{Act, Piece, Script, stream, written},
};
use quorate_hashring::{
    Elastic as _, Hashing, HotKeys, KeyHash, Node, Place as _, Plan, RangeMap, Ring, Rule, SlotSpec, Slots,
    Spread,
    plan::{MoveLimits, Progress, Schedule},
};
use quorate_kv::{
    Batch,
    command::{self, Request},
};
use quorate_machine::{
    Durable as _, Effect, Input, InputOf, Machine as _, NodeId, OutboxOf, Rng, Seed, Tag, Time,
};
use quorate_raft::{Command, Event, Image, Index, RaftNode, Record};
use quorate_sim::{Bounds, generate};
use quorate_vclock::{
    CausalContext, DenseClock, Dot, DotRange, HlcStamp, LamportStamp, Siblings, VClock,
    delivery::CausalMessage, itc::Stamp, shiviz::write_event, wire::Wire,
};
use serde::Serialize;

fn main() -> std::io::Result<()> {
    save("wire_frame", frames())?;
    save("wire_journal", journals())?;

    let runs: Vec<RaftRun> = (0..24).map(run_raft_cluster).collect();
    save("raft_machine", runs.iter().map(|run| encoded(run.config_choice, &run.turns)))?;
    save("raft_records", runs.iter().map(|run| encoded(run.config_choice, &run.records)))?;

    save("gossip_cluster", clusters::gossip())?;
    save("paxos_log", clusters::paxos())?;
    save("txn_commit", clusters::commit())?;
    save("replication_store", clusters::store())?;

    save("kv_requests", requests())?;
    save("kv_batches", batches())?;

    let histories = histories();
    save("history_bytes", histories.iter().map(|history| history.text.clone().into_bytes()))?;
    save("history_judged", histories.iter().map(|history| prefixed(history.model, history.text.as_bytes())))?;

    save("vclock_decode", clocks())?;
    save("vclock_shiviz", logs())?;
    save("hashring_stored", tables())?;
    save("hashring_ranges", (0..20).map(changes))?;
    save("phi_detector", (0..2 * PHI_MODELS).map(heartbeats))?;
    save("sim_plan", (0..40).map(|seed| generate::mix(seed, &Bounds::default()).to_string().into_bytes()))
}

fn save(target: &str, inputs: impl IntoIterator<Item = Vec<u8>>) -> std::io::Result<()> {
    let inputs: Vec<_> = inputs.into_iter().collect();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("work").join(target);
    fs::create_dir_all(&folder)?;
    for (nth, input) in inputs.iter().enumerate() {
        fs::write(folder.join(format!("seed-{nth}")), input)?;
    }
    println!("{target}: {} inputs", inputs.len());
    Ok(())
}

// The first byte of an input for `phi_detector` selects the model.
const TIMEOUT: u8 = 0;
const NORMAL: u8 = 1;
const DECAY: u8 = 2;
const EXPONENTIAL: u8 = 3;
const CHEN: u8 = 4;
const TAIL: u8 = 5;
const AKKA: u8 = 6;
const CASSANDRA: u8 = 7;
const CHITCHAT: u8 = 8;
const PHI_MODELS: u8 = 9;

/// A millisecond in nanoseconds, the unit of times in such an input.
const MS: u64 = 1_000_000;

/// A model with usual settings, and a peer whose heartbeats arrive, are lost or arrive twice.
fn heartbeats(seed: u8) -> Vec<u8> {
    let mut script = phi_model(seed);
    let mut rng = Rng::new(seed.into());
    for _ in 0..60 {
        let step = rng.below(8);
        script.push(u8::try_from(step).expect("the step is below 8"));
        match step {
            // A heartbeat arrives after about 100 ms.
            0 | 1 => push_number(&mut script, 95 * MS + rng.below(10 * MS)),
            // The same, with a sequence number that is greater by 0, 1 or 2.
            2 | 3 => {
                push_number(&mut script, 95 * MS + rng.below(10 * MS));
                push_number(&mut script, rng.below(3));
            }
            // A heartbeat arrives with a random generation and sequence number.
            4 => {
                push_number(&mut script, rng.below(4));
                push_number(&mut script, rng.below(4));
            }
            // The clock jumps to this time.
            5 => push_number(&mut script, rng.below(10_000 * MS)),
            // The silence so far is excused.
            6 => {}
            // The detector is queried, with a length of silence and a threshold.
            _ => {
                push_number(&mut script, rng.below(1_000 * MS));
                script.push(u8::try_from(rng.below(200)).expect("the number is below 200"));
            }
        }
    }

    script
}

/// Encodes a model and its settings, in the order in which `Script::model` of `src/phi.rs` reads them.
fn phi_model(seed: u8) -> Vec<u8> {
    /// The threshold 8, in eighths.
    const THRESHOLD: u8 = 64;
    const SAMPLES: u64 = 20;

    let model = seed % PHI_MODELS;
    let flags = seed;
    let mut script = vec![model];
    match model {
        NORMAL | EXPONENTIAL | CHEN | TAIL => script.push(flags),
        AKKA | CASSANDRA | CHITCHAT => script.push(THRESHOLD),
        _ => {}
    }

    let has_shift = flags & 1 != 0;
    let settings: &[u64] = match model {
        TIMEOUT => &[300 * MS],
        NORMAL | DECAY => &[SAMPLES, 10_000 * MS, 10 * MS, 100 * MS, 200 * MS],
        EXPONENTIAL => &[SAMPLES, 10_000 * MS, 100 * MS, 5],
        CHEN if has_shift => &[SAMPLES, 100 * MS, 10 * MS, 2_000 * MS],
        CHEN => &[SAMPLES, 100 * MS, 10 * MS],
        TAIL => &[SAMPLES, 10_000 * MS, MS, 100 * MS],
        AKKA => &[SAMPLES, 100 * MS, 3_000 * MS, 100 * MS],
        CASSANDRA => &[SAMPLES, 2_000 * MS, 2_000 * MS],
        _chitchat => &[SAMPLES, 10_000 * MS, 5_000 * MS, 5],
    };
    for &setting in settings {
        push_number(&mut script, setting);
    }
    script
}

/// Appends the number of significant bits, and then the bytes that hold them, the lowest first.
fn push_number(script: &mut Vec<u8>, number: u64) {
    let bits = u64::BITS - number.leading_zeros();
    script.push(u8::try_from(bits).expect("64 at most"));
    script.extend(&number.to_le_bytes()[..bits.div_ceil(8) as usize]);
}

/// Puts a byte in front of the others. Most targets use the first byte to select a variant of their test.
fn prefixed(first: u8, bytes: &[u8]) -> Vec<u8> {
    [&[first], bytes].concat()
}

/// Encodes the values one after the other with postcard, after the byte `first`.
fn encoded<T: Serialize>(first: u8, values: &[T]) -> Vec<u8> {
    let mut bytes = vec![first];
    for value in values {
        bytes.extend(postcard::to_vec(value).expect("an encoding has no limit"));
    }
    bytes
}

struct HistoryText {
    /// The number by which `history_judged` selects the model.
    model: u8,
    text: String,
}

/// Generated histories in every format that can hold them.
fn histories() -> Vec<HistoryText> {
    /// The numbers of the models in `ObjectKind::ALL`.
    const OBJECT_MODELS: [u8; 13] = [0, 1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13];
    const LIST_APPEND: u8 = 15;
    const RW_REGISTER: u8 = 16;

    let shape = Shape { processes: 3, operations: 6, pending_percent: 10, failed_percent: 5 };
    let mut recordings = Vec::new();
    for (model, kind) in OBJECT_MODELS.into_iter().zip(ObjectKind::ALL) {
        let workload = Objects { kind, keys: 1 + usize::from(model % 3), values: 3 };
        recordings.push((model, objects(workload, &mut HistoryRng(model.into()), shape)));
    }

    for (model, kind) in [
        (LIST_APPEND, TransactionKind::ListAppend),
        (RW_REGISTER, TransactionKind::RwRegister),
        (RW_REGISTER, TransactionKind::Mini),
    ] {
        let workload = Transactions { kind, isolation: Isolation::ReadCommitted, keys: 2, length: 3 };
        let shape = Shape { pending_percent: 0, ..shape };
        let mut recording = transactions(workload, &mut HistoryRng(model.into()), shape);
        recordings.push((model, recording.clone()));
        recording.header.order = Order::Sessions;
        recordings.push((model, recording));
    }

    let mut inputs = Vec::new();
    for (model, recording) in recordings {
        for format in Format::ALL {
            if let Ok(text) = recording.write(format) {
                inputs.push(HistoryText { model, text });
            }
        }
    }

    inputs
}

/// An encoded value of each type, after the number by which `vclock_decode` selects the type.
fn clocks() -> Vec<Vec<u8>> {
    let with_kind = |kind: u8, bytes: Vec<u8>| prefixed(kind, &bytes);
    let dots = [(1, 1), (1, 2), (1, 5), (1, 200), (7, 3), (7, 64), (7, 65)];
    let context: CausalContext<u16> =
        dots.into_iter().filter_map(|(actor, counter)| Dot::new(actor, counter)).collect();

    let mut key = Siblings::new();
    for (actor, value) in [(1_u64, "x"), (1, "y"), (9, "")] {
        key.update(&VClock::new(), actor, value.as_bytes().to_vec()).expect("counters are left");
    }

    let dot = Dot::new(b"a".to_vec(), 3).expect("not zero");
    let message =
        CausalMessage { dot, after: VClock::from([(b"b".to_vec(), 300)]), payload: "said".to_owned() };
    let named: VClock<String> = [("a".to_owned(), 1), ("bob".to_owned(), 70_000)].into();

    let (mut left, mut right) = Stamp::seed().fork().expect("the stamp is within its limits");
    left.event().expect("the stamp is within its limits");
    right.event().expect("the stamp is within its limits");
    let (right, third) = right.fork().expect("the stamp is within its limits");

    vec![
        with_kind(0, VClock::from([(1_u8, 1), (255, 128)]).to_bytes()),
        with_kind(1, VClock::from([(1_u64, u64::MAX), (1 << 40, 7)]).to_bytes()),
        with_kind(2, named.to_bytes()),
        with_kind(3, VClock::from([([7_u8; 16], 3), ([8; 16], 1)]).to_bytes()),
        with_kind(4, VClock::from([((7_u32, 1_u16), 3), ((7, 2), 1)]).to_bytes()),
        with_kind(5, context.to_bytes()),
        with_kind(6, key.to_bytes()),
        with_kind(7, message.to_bytes()),
        with_kind(8, DotRange::new(7_u16, 3, 500).expect("the range is not empty").to_bytes()),
        with_kind(9, HlcStamp::new(1_700_000_000_000, 9).to_bytes()),
        with_kind(10, LamportStamp { time: 300, actor: 7_u64 }.to_bytes()),
        with_kind(11, DenseClock::from([0, 1, 127, 128, u64::MAX]).to_bytes()),
        with_kind(12, left.join(third).expect("the ids are disjoint").encode()),
        with_kind(12, right.encode()),
    ]
}

/// Logs in every format, and clocks as people type them.
fn logs() -> Vec<Vec<u8>> {
    let mut alice = VClock::new();
    let mut bob = VClock::new();
    let mut log = String::new();
    for round in 0..3 {
        alice.increment("alice").expect("counters are left");
        write_event(&mut log, &"alice", &alice, &format!("asks {round} {{\"x\": 1}}")).expect("a name");
        bob.merge(&alice);
        bob.increment("bob").expect("counters are left");
        write_event(&mut log, &"bob", &bob, "hears").expect("a name");
    }

    let lines: Vec<&str> = log.lines().collect();
    let swapped: Vec<&str> = lines.chunks(2).flat_map(|pair| [pair[1], pair[0]]).collect();
    let header = "(?<event>.*)\\n(?<host>\\S*) (?<clock>{.*})";
    let texts = [
        log.clone(),
        swapped.join("\n"),
        format!("=== one ===\n{log}\n\n=====\n{log}"),
        format!("{header}\n^--(?<trace>.*)--$\n--a--\n{log}--b--\n{log}"),
        format!("{header}\n\n{log}"),
        log.replace("\"bob\": 2", "\"bob\": 4"),
        "{a:1, b:2}".to_owned(),
        "{\"a\": 1, \"\\u00e9\\ud83d\\ude00\": 2}".to_owned(),
        "a=1 10.0.0.1:7:18446744073709551615".to_owned(),
    ];
    texts.into_iter().map(String::into_bytes).collect()
}

/// Streams of frames. After an even first byte comes the stream itself, and after an odd one its pieces. That
/// byte also sets the size of the chunks in which the stream is read.
fn frames() -> Vec<Vec<u8>> {
    // The fourth body exceeds the target's limit of 64 bytes.
    let bodies: [&[u8]; 5] = [b"", b"vote", &[7; 64], &[0; 65], b"x"];
    let first_frames =
        |count| bodies.iter().take(count).map(|body| Piece::Framed(body.to_vec())).collect::<Vec<_>>();

    let all = first_frames(bodies.len());
    let valid = first_frames(3);
    let mut with_garbage = first_frames(2);
    with_garbage.push(Piece::Raw(vec![1; 20]));

    let header_alone = Piece::Header { version: 1, length: 3, body_sum: 0 };
    let newer_version = Piece::Header { version: 2, length: 3, body_sum: 0 };

    vec![
        prefixed(0, &stream(&all)),
        prefixed(8, &stream(&valid)),
        encoded(1, &all),
        encoded(5, &with_garbage),
        encoded(9, &valid),
        encoded(1, &[header_alone]),
        encoded(3, &[newer_version]),
    ]
}

/// Write-ahead logs: an intact one, and one for each kind of corruption.
fn journals() -> Vec<Vec<u8>> {
    // The first byte says whether the file itself follows, or a script that writes it.
    const FILE: u8 = 0;
    const SCRIPT: u8 = 1;

    let corruptions: [fn() -> Vec<Act>; 7] = [
        Vec::new,
        || vec![Act::Cut(120)],
        || vec![Act::Flip(8 * 60 + 3)],
        || vec![Act::Blank(56, 40)],
        || vec![Act::Copy(28, 200, 60)],
        || vec![Act::Raw(vec![0; 64])],
        || vec![Act::Raw(b"rest of an older file".to_vec())],
    ];

    // `floor` is the last sequence number that the reader knows to be synced.
    let script = |floor, corruption: fn() -> Vec<Act>| {
        let append = |body: &[u8]| Act::Append(body.to_vec());
        let mut acts = vec![append(b"one"), append(b""), Act::Sync, append(&[3; 40]), append(b"four")];
        acts.extend(corruption());
        Script { salt: 0x5a17, first: 1, floor, acts }
    };

    let scripts = corruptions.iter().map(|corruption| encoded(SCRIPT, &[script(None, *corruption)]));
    let with_floor = corruptions.iter().map(|corruption| encoded(SCRIPT, &[script(Some(3), *corruption)]));
    let files = corruptions.iter().map(|corruption| prefixed(FILE, &written(&script(None, *corruption))));
    scripts.chain(with_floor).chain(files).collect()
}

/// What the first node of a Raft cluster did.
struct RaftRun {
    /// The byte from which [`raft::config`] derives the configuration.
    config_choice: u8,
    /// The node's inputs.
    turns: Vec<Turn>,
    /// The records that it wrote, or those of a checkpoint.
    records: Vec<Record>,
}

/// Creates and runs a cluster with a slow network that loses messages.
fn run_raft_cluster(seed: u64) -> RaftRun {
    const TURNS: usize = 160;
    const CRASH_TURN: usize = 120;
    /// The delay of a message or a disk write.
    const DELAYS: Range<Duration> = Duration::from_micros(100)..Duration::from_millis(4);
    const LOSE_ONE_IN: u64 = 12;
    const SUBMIT_EVERY: u64 = 9;

    // The low four bits select the size of the cluster and of batches, and the high four the other limits.
    let low_bits = [2, 1, 6, 9, 13, 0][usize::try_from(seed % 6).unwrap_or(0)];
    let high_bits = u8::try_from(seed % 16).unwrap_or(0) << 4;
    let choice = low_bits | high_bits;

    let mut nodes = BTreeMap::new();
    let ids = raft::config(choice, raft::ID).voters.ids().to_vec();
    let start = Time::from_nanos(1 << 50);
    for id in ids.iter().copied() {
        let node_seed = if id == raft::ID { raft::SEED } else { 7 + (id.0 + seed) % 7 };
        let raft = RaftNode::recover(
            raft::config(choice, id).into(),
            Image::default(),
            Seed::from_parts(node_seed, 0),
            start,
        );
        nodes.insert(id, (raft.expect("a new node"), OutboxOf::<RaftNode>::new()));
    }

    let mut rng = Rng::new(seed);
    // The future inputs and their nodes, sorted by time and then by `order`, which counts steps and effects.
    let mut scheduled: BTreeMap<(Time, u64), (NodeId, InputOf<RaftNode>)> = BTreeMap::new();
    let creator = ids[usize::try_from(seed).unwrap_or(0) % ids.len()];
    scheduled.insert((start, 0), (creator, Input::Submit { tag: Tag(0), command: Command::NewCluster }));

    let mut turns = vec![Turn { after_us: 0, happening: Happening::Wipe }];
    let mut records: Vec<Record> = Vec::new();
    let mut now = start;
    let mut previous_turn_at = start;
    let mut order = 0_u64;
    while turns.len() < TURNS {
        let due = nodes.iter().filter_map(|(id, (raft, _))| Some((raft.deadline()?, *id))).min();
        let (due, next_to_wake) = due.expect("a node of Raft always waits for something");
        let next = scheduled.first_key_value().map(|((at, _), _)| *at);
        let (id, input) = match next.filter(|at| *at <= due) {
            Some(at) => {
                now = now.max(at);
                let (_, node_and_input) = scheduled.pop_first().expect("an input is scheduled");
                node_and_input
            }
            None => {
                now = now.max(due);
                (next_to_wake, Input::Wake)
            }
        };

        if id == raft::ID {
            let after_us = i32::try_from(now.since(previous_turn_at).as_micros()).unwrap_or(0) + 1;
            previous_turn_at = now;
            turns.push(Turn { after_us, happening: happening(&input) });
        }

        order += 1;
        if order.is_multiple_of(SUBMIT_EVERY) && nodes[&id].0.waiting().is_none() {
            let id = ids[usize::try_from(rng.below(ids.len() as u64)).unwrap_or(0)];
            let payload = |length| Bytes::from(vec![b'p'; length]);
            let command = match rng.below(4) {
                0 => Command::Read,
                1 => Command::ProposeAll(vec![payload(5), payload(9)]),
                _ => Command::Propose(payload(20)),
            };
            scheduled.insert((now, order), (id, Input::Submit { tag: Tag(order), command }));
        }

        let (raft, out) = nodes.get_mut(&id).expect("the node is a member");
        raft.step(now, input, out);
        for effect in out.drain() {
            order += 1;
            let later = now + rng.span(DELAYS);

            match effect {
                Effect::Send { to, message } => {
                    if rng.below(LOSE_ONE_IN) != 0 {
                        scheduled.insert((later, order), (to, Input::Receive { from: id, message }));
                    }
                }
                Effect::Persist { ticket, record } => {
                    if id == raft::ID {
                        records.push(record);
                    }
                    if let Some(ticket) = ticket {
                        scheduled.insert((later, order), (id, Input::Persisted(ticket)));
                    }
                }
                // Take a snapshot after about every third commit.
                Effect::Emit(Event::Committed { first, entries }) if first.0 % 3 == 0 => {
                    let upto = Index(first.0 + entries.len() as u64 - 1);
                    let command =
                        Command::CompactChunks { upto, chunks: vec![Bytes::from_static(b"state"); 2] };
                    scheduled.insert((later, order), (id, Input::Submit { tag: Tag(order), command }));
                }
                Effect::Emit(_) => {}
            }
        }
    }

    if seed.is_multiple_of(3) {
        turns.insert(CRASH_TURN, Turn { after_us: 5, happening: Happening::Crash(1) });
    }

    if seed.is_multiple_of(2) {
        let (raft, _) = &nodes[&raft::ID];
        records.clear();
        raft.checkpoint(&mut |record| records.push(record));
    }
    RaftRun { config_choice: choice, turns, records }
}

/// Converts an input of a node to the form that the target reads.
fn happening(input: &InputOf<RaftNode>) -> Happening {
    match input.clone() {
        Input::Receive { from, message } => {
            Happening::Receive { from: u8::try_from(from.0).unwrap_or(0), message }
        }
        Input::Persisted(ticket) => Happening::Persisted(ticket.0),
        Input::Wake => Happening::WakeWhenDue,
        Input::Submit { command, .. } => match command {
            Command::Propose(payload) => Happening::Propose(vec![payload]),
            Command::ProposeAll(payloads) => Happening::Propose(payloads),
            Command::Read => Happening::Read,
            Command::NewCluster => Happening::NewCluster,
            Command::CompactChunks { upto, chunks } => Happening::Compact(upto, chunks),
            other => unreachable!("the cluster never submits {other:?}"),
        },
    }
}

const COMMANDS: &[&str] = &[
    "SET k v EX 100",
    "GET k",
    "SET k 5 KEEPTTL XX GET",
    "INCRBY k -3",
    "DECR n",
    "APPEND k tail",
    "MSET a 1 b 2 a 3",
    "MSETNX c 1 d 2",
    "DEL a b",
    "EXPIRE k 10 NX",
    "PEXPIREAT k 99999999999999 GT",
    "PERSIST k",
    "TTL k",
    "GETDEL b",
    "SETNX k 1",
    "GETSET k 2",
    "STRLEN k",
    "EXISTS k n a",
    "TYPE k",
    "KEYS *[a-z^]?\\*",
    "SCAN 0 MATCH k* COUNT 2 TYPE string",
    "DBSIZE",
    "FLUSHALL",
    "HELLO 3 AUTH u p SETNAME me",
    "CLIENT SETNAME me",
    "COMMAND DOCS get",
    "CONFIG GET *",
    "INFO server",
    "PING",
    "ECHO \"a\\x41\\n\" ",
    "SELECT 0",
    "TIME",
    "NOPE 'it\\'s'",
    "MGET a b",
    "PSETEX k 5 v",
    "PTTL k",
    "QUIT",
];

/// Each command as an inline command and as a RESP array, and then all commands in one stream of each form.
fn requests() -> Vec<Vec<u8>> {
    /// The first byte sets the size of the chunks in which the stream is read.
    const CHUNK_CHOICE: u8 = 5;

    let as_array = |line: &str| {
        let words: Vec<_> = line.split(' ').collect();
        let bodies: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        format!("*{}\r\n{bodies}", words.len())
    };

    let mut streams = Vec::new();
    for line in COMMANDS {
        streams.push(format!("{line}\r\n"));
        streams.push(as_array(line));
    }
    streams.push(COMMANDS.join("\n"));
    streams.push(COMMANDS.iter().map(|line| as_array(line)).collect());
    streams.iter().map(|stream| prefixed(CHUNK_CHOICE, stream.as_bytes())).collect()
}

/// Each write as a batch, and then all batches together. The first byte sets the size of snapshot chunks.
fn batches() -> Vec<Vec<u8>> {
    let batches: Vec<Batch> =
        COMMANDS.iter().enumerate().filter_map(|(nth, line)| batch(nth as u64, line)).collect();
    let one_each = batches.iter().map(|batch| encoded(3, std::slice::from_ref(batch)));
    one_each.chain([encoded(9, &batches)]).collect()
}

/// The batch of one command, or `None` if the command is not a write.
fn batch(nth: u64, line: &str) -> Option<Batch> {
    let words: Vec<_> = line.split(' ').map(|word| Bytes::copy_from_slice(word.as_bytes())).collect();
    let Ok(Request::Write(operation)) = command::parse(&words) else { return None };
    Some(Batch {
        origin: 1,
        sequence: nth,
        at_ms: 1_000 * nth,
        memory_bytes_max: 2_000,
        operations: vec![operation],
    })
}

// The first byte of an input for `hashring_stored` selects the type.
const SLOTS: u8 = 0;
const SLOTS_AS_JSON: u8 = 1;
const SLOT_PLAN: u8 = 2;
const RING_PLAN: u8 = 3;
const PROGRESS: u8 = 5;
const PLAN_WITH_PROGRESS: u8 = 6;
const RANGE_MAP: u8 = 7;
const HOT_KEYS: u8 = 8;
const RING: u8 = 9;
const NODES: u8 = 10;
const LOAD_LIMITS_AS_JSON: u8 = 11;

fn stored(kind: u8, value: &impl Serialize) -> Vec<u8> {
    let mut bytes = vec![kind];
    bytes.extend(postcard::to_vec(value).expect("values can be stored"));
    bytes
}

/// Tables before and after a membership change, the plans between them, and the other stored types.
fn tables() -> Vec<Vec<u8>> {
    let node = |name: &str, zone: &str| Node::new(name).within([zone]);
    let mut inputs = vec![];
    for copies in 1..=3 {
        let spec = SlotSpec { count: 12, copies, apart: (copies == 2).then_some(0), ..SlotSpec::default() };
        let mut old = Slots::new(spec).expect("the numbers are sound");
        for (name, zone) in [("a", "n"), ("b", "s"), ("c", "n"), ("d", "w")] {
            old.add(node(name, zone)).expect("the names differ");
            old = old.retargeted_evenly(old.nodes()).expect("no node leaves");
        }

        old.pin(old.epoch(), 7).expect("the slot has an owner");
        let mut others = old.nodes().clone();
        others.remove("b").expect("the table has this node");
        let new = old.retargeted_evenly(&others).unwrap_or_else(|_| old.clone());
        let plan = Plan::between(&old, &new, 3).expect("they hash alike");
        let mut progress = Progress::new(&plan);
        let schedule = Schedule::new(&plan, MoveLimits::default(), |_| 1).expect("something may move");
        for step in schedule.ready(&progress).expect("the progress belongs to the plan") {
            progress.start(&step).expect("the step is ready");
        }

        let text = serde_json::to_vec(&new).expect("tables can be written");
        inputs.push(prefixed(SLOTS_AS_JSON, &text));
        inputs.extend([
            stored(SLOTS, &old),
            stored(SLOT_PLAN, &plan),
            stored(PROGRESS, &progress),
            stored(PLAN_WITH_PROGRESS, &(&plan, &progress)),
        ]);

        let mut ring = Ring::new(Hashing::default(), core::num::NonZeroU32::MIN);
        for name in ["a", "b", "c"] {
            ring.add(node(name, "n")).expect("the names differ");
        }

        let before = ring.clone();
        ring.add(node("d", "s")).expect("the names differ");
        let rule = Rule::copies(u16::try_from(copies).expect("there are few replicas"));
        let spread = |ring| Spread::new(ring, rule.clone()).expect("the rule names no level");
        let plan = Plan::between_spreads(&spread(&before), &spread(&ring)).expect("they hash alike");
        inputs.extend([stored(RING, &ring), stored(NODES, ring.nodes()), stored(RING_PLAN, &plan)]);
    }

    let mut map: RangeMap<u16, Vec<String>> = RangeMap::new(vec!["a".into()]);
    let mut keys = HotKeys::new(4).expect("there are counters");
    for i in 0..9 {
        let key = u16::try_from(KeyHash::mixed(i).scaled(1_000)).unwrap_or(0);
        keys.record(&(key % 7), 3);
        let range = map.locate(&key);
        let id = range.id;
        let epoch = range.epoch;
        let _ = map.split(id, key, epoch);
    }

    let limits = br#"{"split_rate":100,"merge_rate":50,"window":{"secs":1,"nanos":0}}"#;
    inputs.extend([stored(RANGE_MAP, &map), stored(HOT_KEYS, &keys), prefixed(LOAD_LIMITS_AS_JSON, limits)]);
    inputs
}

/// Splits, joins and reassigns ranges.
fn changes(seed: u64) -> Vec<u8> {
    let mut rng = Rng::new(seed);
    let mut byte = || u8::try_from(rng.below(256)).unwrap_or(0);
    let mut change = || {
        let stale = byte() < 20;
        match byte() % 5 {
            0..=2 => Op::Split { range: byte(), at: byte(), stale },
            3 => Op::Merge { left: byte(), right: byte(), next: byte() % 2 == 0, stale },
            _ => Op::Assign { range: byte(), value: byte() < 80, stale },
        }
    };

    let changes: Vec<_> = (0..12 + seed).map(|_| change()).collect();
    postcard::to_vec(&changes).expect("changes can be stored")
}
