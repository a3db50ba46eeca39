//! Simulated nodes of the example key-value store. Histories of GET, SET, SET NX, APPEND and DEL must be
//! linearizable, no command may be applied twice, nodes that have applied the same entries must be equal, a lock
//! must outlast a forward step of the wall clock, and each command must end with exactly one event.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a simulation fails loudly")]

use core::time::Duration;
use std::collections::BTreeSet;

use bytes::Bytes;
use litemap::LiteMap;
use quorate_consistency::spec::{self, KvOp, KvRet};
use quorate_kv::{
    ClockStep, Condition, End, Expiry, Operation, Query, Reply, Set, SetAnswer, Store,
    core::{Command, Config, Core, Event, Failure},
};
use quorate_machine::{Effect, EffectOf, NodeId, Rng, Tag};
use quorate_quorum::Voters;
use quorate_raft::{Image, Index, Record};
use quorate_sim::{
    Answers, App, Bounds, Call, Invariant, Linearizable, Marks, Plan, Portrait, Step, StepKind, Subject,
    View, generate,
};
use quorate_subjects::raft_spec::{self, Settings};

/// A node of the store with its clients.
#[derive(Clone, Copy, Debug)]
pub struct Kv;

/// Every write appends its number to this key. A number that occurs twice was applied twice.
const AUDIT_KEY: &[u8] = b"trail";
const KEYS: u64 = 3;
/// The only coverage mark.
const IN_BATCHES: &str = "a snapshot was written to disk in several lots";
/// The key that clients read from a dump.
const DUMPED_KEY: u64 = 0;

/// The wall clock at the start, in 1970.
const START_MS: u64 = 1_000_000;
const YEAR_MS: u64 = 365 * 86_400_000;
/// The correction of the wall clock, which each host has noticed at its start, and follows later.
const CLOCK_STEP: ClockStep = ClockStep { at_ms: START_MS + YEAR_MS / 2, by_ms: 50 * YEAR_MS };
/// A key whose TTL is longer than any run, but shorter than that step.
const LOCK_KEY: &[u8] = b"lock";
/// How long after its start a node tries to acquire the lock.
const LOCK_DELAY: Duration = Duration::from_secs(1);

/// The operations on a key, with their results.
type Op = Call<KvOp<u64>, KvRet>;

impl Subject for Kv {
    type Machine = Core;
    type App = Client;

    fn config(&self, id: NodeId, plan: &Plan, _: &Client) -> Config {
        let voters = Voters::majority((1..=u64::from(plan.nodes)).map(NodeId)).unwrap();
        let mut raft = quorate_raft::Config::new(id, voters);
        raft.snapshot_part_bytes_max = 16;

        // Small enough that a snapshot is written in several batches.
        raft.proposal_bytes_max = 300;
        raft.batch_bytes_max = 500;
        raft.log_keep_entries = 2;

        // The store is only in memory, so it must ignore this.
        raft.applied = Index(plan.seed % 4);
        Config { snapshot_log_bytes_min: 300, snapshot_piece_bytes: 200, ..Config::new(raft) }
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        raft_spec::founded_image(id, plan.nodes.into())
    }

    fn app(&self, _: NodeId, _: &Plan) -> Client {
        Client::default()
    }

    fn command(&self, k: u64, rng: &mut Rng) -> Command {
        let key = rng.below(KEYS);
        let value = format!("{k},");
        let at_ms = wall_clock_ms(k);
        let operation = match rng.below(10) {
            0 => return Command::Read { at_ms, queries: vec![Query::Dump] },
            1..4 => return Command::Read { at_ms, queries: vec![Query::Get { key: key_name(key) }] },
            4..7 => set(key, value, Condition::Always),
            7 => Operation::Append { key: key_name(key), tail: value.into() },
            8 => set(key, value, Condition::Absent),
            _ => Operation::Del { keys: vec![key_name(key)] },
        };

        let expiring = (rng.below(3) == 0).then(set_expiring_key);
        let mut operations = vec![read_audit_key(), append_to_audit_key(k), read_audit_key()];
        operations.extend(expiring);
        operations.push(operation);
        Command::Write { at_ms, operations }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        match event {
            Event::Answered { tag, .. } | Event::Failed { tag, .. } => Some(*tag),
            Event::Role { .. } | Event::Broken { .. } => None,
        }
    }

    fn is_leader_event(&self, event: &Event) -> bool {
        matches!(event, Event::Role { role: quorate_raft::Role::Leader, .. })
    }

    quorate_sim::harness::encode_with_postcard!();

    fn marks(&self) -> &'static [&'static str] {
        &[IN_BATCHES]
    }

    fn mark(&self, _: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        let is_part =
            |effect: &EffectOf<Core>| matches!(effect, Effect::Persist { record: Record::Part { .. }, .. });
        if matches!(step.kind, StepKind::Persisted(_)) && step.effects.iter().any(is_part) {
            marks.hit(IN_BATCHES);
        }
    }

    fn portrait(&self, core: &Core) -> Portrait {
        let status = core.raft().status();
        Portrait { role: format!("{:?}", status.role).to_lowercase(), state: format!("{status:#?}") }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let settings = |plan: &Plan| Settings { voters: plan.nodes.into() };
        vec![
            raft_spec::invariant::<Self>(settings, Core::raft, |_| None),
            Box::new(OncePerCommand),
            Box::new(RepliesShareValues),
            Box::new(LockLasts::default()),
            Box::new(ReplicasAgree::default()),
            Box::new(Linearizable::new(spec::Kv::new(None))),
        ]
    }
}

/// The wall clock advances by 5 ms with each command. Random plans have every fifth command after all others, so these
/// come after the step.
const fn wall_clock_ms(k: u64) -> u64 {
    let step_ms = if k % 5 == 4 { CLOCK_STEP.by_ms } else { 0 };
    START_MS + k * 5 + step_ms
}

fn key_name(key: u64) -> Bytes {
    key.to_string().into()
}

fn set(key: u64, value: String, condition: Condition) -> Operation {
    let answer = if condition == Condition::Absent { SetAnswer::Flag } else { SetAnswer::Status };
    Operation::Set(Set { key: key_name(key), value: value.into(), condition, expiry: Expiry::Never, answer })
}

/// A key that expires soon, so that leaders send ticks.
fn set_expiring_key() -> Operation {
    let key = Bytes::from_static(b"brief");
    let value = Bytes::from_static(b"life");
    let expiry = Expiry::Ends(End::AfterMs(20));
    Operation::Set(Set { key, value, condition: Condition::Always, expiry, answer: SetAnswer::Status })
}

fn acquire_lock() -> Command {
    let set = Set {
        key: LOCK_KEY.into(),
        value: Bytes::new(),
        condition: Condition::Absent,
        expiry: Expiry::Ends(End::AfterMs(YEAR_MS.cast_signed())),
        answer: SetAnswer::Flag,
    };
    Command::Write { at_ms: START_MS, operations: vec![Operation::Set(set)] }
}

fn append_to_audit_key(k: u64) -> Operation {
    Operation::Append { key: AUDIT_KEY.into(), tail: format!("{k};").into() }
}

/// A GET between the writes of a pipeline. It sets nothing, because the key exists or would have expired.
fn read_audit_key() -> Operation {
    let expiry = Expiry::Ends(End::AtMs(0));
    let condition = Condition::Absent;
    Operation::Set(Set {
        key: AUDIT_KEY.into(),
        value: Bytes::new(),
        condition,
        expiry,
        answer: SetAnswer::Previous,
    })
}

fn text(value: &[u8]) -> String {
    String::from_utf8(value.to_vec()).unwrap()
}

fn number(digits: &[u8]) -> u64 {
    text(digits).parse().unwrap()
}

/// Records what the clients of one node did and saw.
#[derive(Debug, Default)]
pub struct Client {
    pending: LiteMap<Tag, KvOp<u64>>,
}

/// The operation of the specification that a command stands for.
fn operation_of(command: &Command) -> Option<KvOp<u64>> {
    Some(match command {
        Command::Read { queries, .. } => match &queries[0] {
            Query::Get { key } => KvOp::Get(number(key)),
            Query::Dump => KvOp::Get(DUMPED_KEY),
            other => panic!("{other:?} is not asked here"),
        },
        Command::Write { operations, .. } => match operations.last() {
            Some(Operation::Set(Set { key, value, condition: Condition::Absent, .. })) => {
                KvOp::Cas { key: number(key), from: None, to: text(value) }
            }
            Some(Operation::Set(set)) => KvOp::Put(number(&set.key), text(&set.value)),
            Some(Operation::Append { key, tail }) => KvOp::Append(number(key), text(tail)),
            Some(Operation::Del { keys }) => KvOp::Delete(number(&keys[0])),
            other => panic!("{other:?} is not written here"),
        },
        Command::Clock { .. } => return None,
        other => panic!("{other:?} is not submitted here"),
    })
}

/// The result in the last reply.
fn result_of(op: &KvOp<u64>, replies: &[Reply]) -> KvRet {
    match (op, replies.last()) {
        (KvOp::Get(_), Some(Reply::Bulk(value))) => KvRet::Value(Some(text(value))),
        (KvOp::Get(_), Some(Reply::Nil)) => KvRet::Value(None),
        (KvOp::Get(key), Some(Reply::Array(dump))) => {
            let parts = dump.iter().map(|part| match part {
                Reply::Bulk(part) => part.clone(),
                other => panic!("{other:?} is no part of a dump"),
            });
            let store = Store::restore(&parts.collect::<Vec<_>>()).unwrap();
            result_of(op, &[store.answer(&Query::Get { key: key_name(*key) }, 0)])
        }
        (KvOp::Cas { .. }, Some(Reply::Integer(swapped))) => KvRet::Swapped(*swapped == 1),
        (KvOp::Put(..), Some(Reply::Simple(_)))
        | (KvOp::Append(..) | KvOp::Delete(_), Some(Reply::Integer(_))) => KvRet::Done,
        (op, reply) => panic!("{op:?} is answered with {reply:?}"),
    }
}

impl App<Core> for Client {
    type Op = Op;

    fn on_start(&mut self, answers: &mut Answers<'_, Command, Op>) {
        answers.submit(Command::ClockStep(Some(CLOCK_STEP)));
        answers.submit_after(LOCK_DELAY, acquire_lock());
    }

    fn on_client(&mut self, _: u64, tag: Tag, command: &Command, answers: &mut Answers<'_, Command, Op>) {
        let Some(op) = operation_of(command) else { return };
        self.pending.insert(tag, op.clone());
        answers.invoke(tag, Call::asked(op));
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, Op>) {
        match event {
            Event::Answered { tag, replies } => {
                let Some(op) = self.pending.remove(tag) else { return };
                let ret = result_of(&op, replies);
                answers.ok(*tag, Call::answered(op, ret));
            }
            Event::Failed { tag, failure } => {
                let Some(op) = self.pending.remove(tag) else { return };
                match failure {
                    Failure::Unknown => answers.info(*tag, Call::asked(op)),
                    _ => answers.fail(*tag, Call::asked(op)),
                }
            }
            Event::Role { .. } | Event::Broken { .. } => {}
        }
    }

    fn on_crash(&mut self) {
        self.pending.clear();
    }
}

/// No command is applied twice. This finds forwarded batches that arrive twice, and retries of commands that
/// had an effect.
struct OncePerCommand;

impl Invariant<Kv> for OncePerCommand {
    fn name(&self) -> &'static str {
        "applied once"
    }

    fn after(&mut self, view: &View<'_, Kv>, step: &Step<'_, Kv>) -> Result<(), String> {
        let Some(core) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        let audit = Query::Get { key: AUDIT_KEY.into() };
        let Reply::Bulk(audit) = core.store().answer(&audit, 0) else { return Ok(()) };
        let mut seen = BTreeSet::new();
        let mut commands = audit.split(|byte| *byte == b';').filter(|command| !command.is_empty());
        match commands.find(|command| !seen.insert(*command)) {
            Some(command) => Err(format!("{} has command {} twice", step.node, number(command))),
            None => Ok(()),
        }
    }
}

/// The reads before and after an append share their memory. Otherwise an entry would need a copy of the value for each read.
struct RepliesShareValues;

impl Invariant<Kv> for RepliesShareValues {
    fn name(&self) -> &'static str {
        "replies share values"
    }

    fn after(&mut self, _: &View<'_, Kv>, step: &Step<'_, Kv>) -> Result<(), String> {
        for effect in step.effects {
            let Effect::Emit(Event::Answered { replies, .. }) = effect else { continue };
            let [Reply::Bulk(before), Reply::Integer(_), Reply::Bulk(after), ..] = &replies[..] else {
                continue;
            };
            if before.as_ptr() != after.as_ptr() || before.len() >= after.len() {
                return Err(format!(
                    "a reply of {} is no shorter slice of the one after the append",
                    step.node
                ));
            }
        }
        Ok(())
    }
}

/// The lock does not end when the log's time follows the step of the wall clock.
#[derive(Default)]
struct LockLasts {
    /// The index at which a store first had the lock.
    held_since: Option<Index>,
}

impl Invariant<Kv> for LockLasts {
    fn name(&self) -> &'static str {
        "a lock lasts for its TTL"
    }

    fn after(&mut self, view: &View<'_, Kv>, step: &Step<'_, Kv>) -> Result<(), String> {
        let Some(core) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        let is_held = core.store().answer(&Query::Get { key: LOCK_KEY.into() }, 0) != Reply::Nil;
        if is_held {
            self.held_since.get_or_insert_with(|| core.applied());
        } else if self.held_since.is_some_and(|since| since <= core.applied()) {
            return Err(format!("the lock has ended on {} at {:?}", step.node, core.applied()));
        }
        Ok(())
    }
}

/// Stores that have applied entries up to the same index are equal, on all nodes and after restarts.
#[derive(Default)]
struct ReplicasAgree {
    stores: LiteMap<Index, Store>,
}

impl Invariant<Kv> for ReplicasAgree {
    fn name(&self) -> &'static str {
        "alike at the same index"
    }

    fn after(&mut self, view: &View<'_, Kv>, step: &Step<'_, Kv>) -> Result<(), String> {
        let Some(core) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        let known = self.stores.entry(core.applied()).or_insert_with(|| core.store().clone());
        if known == core.store() {
            return Ok(());
        }
        Err(format!("{} differs from another node at {:?}", step.node, core.applied()))
    }
}

/// The limits of the faults that the store claims to tolerate.
pub fn bounds() -> Bounds {
    Bounds { nodes: 3..=5, safety: Duration::from_secs(4), ..Bounds::default() }
}

/// The simulator's random plans within these bounds.
pub fn plan(seed: u64) -> Plan {
    generate::mix(seed, &bounds())
}
