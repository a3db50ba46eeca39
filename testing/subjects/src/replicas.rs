//! Replicated registers with client sessions, for testing the consistency checkers. The history contains the
//! operations with the store's versions.

pub mod machine;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use machine::{Config, Event, Reads, Replica, Scheme, Stamp, Version, Via};
use quorate_consistency::{
    SessionAction, SessionOp,
    spec::{Access, Kv, KvOp, KvRet, RegisterRet, Registers},
};
use quorate_machine::{NodeId, Rng, Tag, Time};
use quorate_sim::{
    Answers, App, Call, History, Invariant, Judged, Kind, Linearizable, Observer, Plan, PlannedCommand, Run,
    Step, Subject, Verdict, View,
    export::{Exported, Value},
};

use crate::streams;

/// An operation on a register, with the version that was written or read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Op {
    pub call: Call<Access<u64, u64>, RegisterRet<u64>>,
    pub version: Option<Version>,
}

impl Judged<Registers<u64, u64>> for Op {
    fn call(&self) -> Call<Access<u64, u64>, RegisterRet<u64>> {
        self.call.clone()
    }
}

/// The same operation on a key-value store, for the linearizability search.
impl Judged<Kv<u64>> for Op {
    fn call(&self) -> Call<KvOp<u64>, KvRet> {
        let op = match self.call.op {
            Access::Read(key) => KvOp::Get(key),
            Access::Write(key, value) => KvOp::Put(key, value.to_string()),
        };
        let ret = self.call.ret.as_ref().map(|ret| match ret {
            RegisterRet::Value(value) => KvRet::Value((*value > 0).then(|| value.to_string())),
            RegisterRet::Written => KvRet::Done,
        });
        Call { op, ret }
    }
}

impl Exported for Op {
    fn f(&self) -> &str {
        match self.call.op {
            Access::Read(_) => "get",
            Access::Write(..) => "put",
        }
    }

    fn value(&self) -> Value {
        Judged::<Kv<u64>>::call(self).value()
    }

    fn key(&self) -> Option<Value> {
        Judged::<Kv<u64>>::call(self).key()
    }
}

/// The replicas of one scheme.
#[derive(Clone, Copy, Debug)]
pub struct Replicas {
    pub scheme: Scheme,
    /// Whether sessions move from node to node.
    pub roams: bool,
    /// How many steps the search for a linearization may take. `None` skips the check.
    pub steps: Option<u64>,
}

/// The number of sessions that move from node to node.
pub const SESSIONS: u64 = 4;
pub const KEYS: u64 = 2;
/// Commands from this number on are reads, one key after the other.
pub const LAST_READS: u64 = 1_000_000;
/// When these reads begin, after a quiet period.
pub const QUIET: Duration = Duration::from_secs(4);

impl Subject for Replicas {
    type Machine = Replica;
    type App = Sessions;

    fn config(&self, id: NodeId, plan: &Plan, _: &Sessions) -> Config {
        Config { id, nodes: plan.nodes.into(), scheme: self.scheme }
    }

    fn app(&self, id: NodeId, _: &Plan) -> Sessions {
        Sessions { roams: self.roams, first: id.0 * 1_000, ..Sessions::default() }
    }

    fn command(&self, k: u64, rng: &mut Rng) -> Access<u64, u64> {
        match k.checked_sub(LAST_READS) {
            Some(nth) => Access::Read(nth % KEYS),
            None if rng.below(2) == 0 => Access::Write(rng.below(KEYS), k + 1),
            None => Access::Read(rng.below(KEYS)),
        }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        Some(event.tag)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let store: Kv<u64> = Kv::new(None);
        match self.steps {
            Some(steps) => vec![Box::new(Linearizable::new(store).steps_max(steps))],
            None => Vec::new(),
        }
    }
}

/// The client sessions of one node. A session that waits for an answer sends no other request, so another
/// session begins.
#[derive(Debug, Default)]
pub struct Sessions {
    roams: bool,
    /// The numbers of this node's sessions begin after this one.
    first: u64,
    /// How many sessions have begun on this node.
    begun: u64,
    /// The sessions that wait for no answer.
    idle: BTreeSet<u64>,
    /// The session and the operation of each command without an answer.
    open: BTreeMap<Tag, (u64, Access<u64, u64>)>,
}

impl App<Replica> for Sessions {
    type Op = Op;

    fn on_client(
        &mut self,
        k: u64,
        tag: Tag,
        access: &Access<u64, u64>,
        answers: &mut Answers<'_, Access<u64, u64>, Op>,
    ) {
        let session = if self.roams {
            k % SESSIONS
        } else if let Some(session) = self.idle.pop_first() {
            session
        } else {
            self.begun += 1;
            self.first + self.begun
        };

        self.open.insert(tag, (session, access.clone()));
        answers.invoke(Tag(session), Op { call: Call::asked(access.clone()), version: None });
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Access<u64, u64>, Op>) {
        let Some((session, access)) = self.open.remove(&event.tag) else { return };
        let ret = match access {
            Access::Read(_) => RegisterRet::Value(event.cell.value),
            Access::Write(..) => RegisterRet::Written,
        };
        let op = Op { call: Call::answered(access, ret), version: Some(event.cell.version) };
        answers.ok(Tag(session), op);
        self.idle.insert(session);
    }

    fn on_crash(&mut self) {
        self.open.clear();
        self.idle.clear();
    }
}

/// The history of a run.
#[derive(Debug)]
struct HistoryCapture(History<Op>);

impl Observer<Replicas> for HistoryCapture {
    fn after(&mut self, _: &View<'_, Replicas>, _: &Step<'_, Replicas>) {}

    fn at_end(&mut self, view: &View<'_, Replicas>, _: &Verdict) {
        self.0 = view.history().clone();
    }
}

pub fn history(replicas: &Replicas, plan: &Plan) -> History<Op> {
    let mut capture = HistoryCapture(History::new());
    Run::new(replicas, plan).observed(&mut capture).go();
    capture.0
}

/// The history as session operations on versions. A read covers all versions of its key up to the one that it
/// found, since these come earlier in the replicas' order.
pub fn sessions(history: &History<Op>) -> Vec<SessionOp<u64, Version>> {
    // The version of each value, which is written only once, and all versions of each key.
    let mut versions: BTreeMap<u64, Version> = BTreeMap::new();
    let mut installed: BTreeMap<u64, BTreeSet<Version>> = BTreeMap::new();
    for entry in history.entries() {
        let Some(version @ (number, _)) = entry.op.version else { continue };
        let is_initial = number == 0;
        if is_initial {
            continue;
        }

        let value = match (&entry.op.call.op, &entry.op.call.ret) {
            (Access::Write(_, value), _) | (Access::Read(_), Some(RegisterRet::Value(value))) => *value,
            (Access::Read(_), _) => continue,
        };
        let (Access::Read(key) | Access::Write(key, _)) = entry.op.call.op;
        versions.insert(value, version);
        installed.entry(key).or_default().insert(version);
    }

    let ops = history.entries().iter().filter_map(|entry| {
        let (Access::Read(key) | Access::Write(key, _)) = entry.op.call.op;
        let action = match (&entry.op.call.op, entry.kind) {
            (Access::Write(_, value), Kind::Invoke) => SessionAction::Wrote(*versions.get(value)?),
            (Access::Read(_), Kind::Ok) => {
                let upto = entry.op.version?;
                let all = installed.get(&key).into_iter().flatten().copied();
                SessionAction::Saw(all.filter(|version| *version <= upto).collect())
            }
            _ => return None,
        };

        Some(SessionOp { session: entry.process.0, key, action })
    });

    ops.collect()
}

/// Majority quorums (ABD): any node reads the latest version from a majority, writes a higher one to a
/// majority, and writes back what it reads.
pub const MAJORITIES: Scheme =
    Scheme { via: Via::Any, stamp: Stamp::Above, write: 2, read: 2, reads: Reads::WrittenBack };
/// One node suffices for reads, and one for writes: R + W ≤ N.
pub const SLOPPY: Scheme =
    Scheme { via: Via::Any, stamp: Stamp::Above, write: 1, read: 1, reads: Reads::Found };
/// Like [`SLOPPY`], but the last writer wins, by its own clock.
pub const LAST_WRITER_WINS: Scheme = Scheme { stamp: Stamp::Clock, ..SLOPPY };
/// The first node orders writes and answers reads.
pub const PRIMARY_READS: Scheme = Scheme { via: Via::Primary, ..SLOPPY };
/// The first node orders writes. Every node answers reads with its local value.
pub const FOLLOWER_READS: Scheme = Scheme { reads: Reads::Local, ..PRIMARY_READS };
/// Failover with asynchronous replication: the leader acknowledges writes that only it has stored.
pub const ASYNCHRONOUS: Scheme = Scheme { via: Via::Holder, ..SLOPPY };
/// Failover with synchronous replication: the leader acknowledges writes that a majority has stored, and
/// reads from a majority.
pub const SYNCHRONOUS: Scheme = Scheme { via: Via::Holder, ..MAJORITIES };
/// Lease reads: the leader acknowledges writes that a majority has stored, and serves reads locally while it
/// has a lease.
pub const LEASES: Scheme = Scheme { reads: Reads::Leased, ..SYNCHRONOUS };

/// The faults of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    None,
    /// Clocks differ by up to a second.
    Skew,
    /// The first node crashes halfway through, and stays down.
    Crash,
    /// The first node is partitioned for a while.
    Cut,
    /// The first node is partitioned, and its clock is set back right afterwards.
    CutAndJump,
}

/// The commands begin at this time, and are spread evenly over this period, with this much jitter.
const FIRST_COMMAND_MILLIS: u64 = 300;
const COMMANDS_MILLIS: u64 = 1_920;
const JITTER_MILLIS: u64 = 30;

/// All sessions send commands for two seconds. Then everything heals, and every node reads every key.
pub fn plan(seed: u64, trouble: Trouble) -> Plan {
    let faults = match trouble {
        Trouble::None => "",
        Trouble::Skew => "offset 1s\n",
        Trouble::Crash => "fault at 1s: crash n1 down 60s lose all\n",
        Trouble::Cut => "fault at 800ms: cut n1 <-> n2,n3 for 1s\n",
        Trouble::CutAndJump => "fault at 800ms: cut n1 <-> n2,n3 for 1s\nfault at 805ms: jump n1 back 1s\n",
    };

    let text =
        format!("quorate plan 2\nseed {seed}\nnodes 3\nlatency 1ms..30ms\nsafety 5s\nliveness 0ns\n{faults}");
    let mut plan: Plan = text.parse().expect("a plan");
    let mut rng = Rng::new(seed).fork(streams::SESSIONS_PLAN);
    let at = |millis: u64| Time::ZERO + Duration::from_millis(millis);

    // A session sends its next command after the answer to its last one, even if it moves. If many sessions
    // wait for long, use fewer commands, because it is hard to decide whether a sequential order exists.
    let commands = if matches!(trouble, Trouble::Cut | Trouble::CutAndJump) { 24 } else { 48 };
    for k in 0..commands {
        let node = NodeId(1 + rng.below(3));
        let millis = FIRST_COMMAND_MILLIS + k * COMMANDS_MILLIS / commands + rng.below(JITTER_MILLIS);
        plan.commands.push(PlannedCommand { at: at(millis), node, k });
    }

    for nth in 0..KEYS * 3 {
        let node = NodeId(1 + nth / KEYS);
        plan.commands.push(PlannedCommand {
            at: Time::ZERO + QUIET + Duration::from_millis(nth * 100),
            node,
            k: LAST_READS + nth,
        });
    }

    plan
}
