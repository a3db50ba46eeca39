//! Which consistency models each combination of consistency levels satisfies. `docs/levels.md` has the table.

use core::{fmt::Write as _, time::Duration};
use std::collections::BTreeMap;

use quorate_consistency::{
    CausalModel, Guarantee, Guarantees, History, Interval, Linearizer, Options, RegisterHistory, Sequencer,
    SessionAction, SessionOp, VersionedHistory, check_convergence,
    spec::{Access, RegisterRet, Registers},
};
use quorate_machine::{Rng, Tag};
use quorate_replication::{
    Seen,
    store::{Command, Copies, Event},
};
use quorate_sim::depth;

use crate::lab::Lab;

/// A way to use the store.
struct Level {
    name: &'static str,
    writes: Copies,
    reads: Copies,
    /// Whether clients pass their session tokens.
    tokens: bool,
    /// Whether each command of a session goes to another node.
    moves: bool,
}

const fn level(name: &'static str, writes: Copies, reads: Copies, tokens: bool, moves: bool) -> Level {
    Level { name, writes, reads, tokens, moves }
}

const LEVELS: &[Level] = &[
    level("writes `Majority`, reads `Majority`", Copies::Majority, Copies::Majority, false, false),
    level("the same, sessions move", Copies::Majority, Copies::Majority, false, true),
    level("writes `One`, reads `All`, sessions move", Copies::One, Copies::All, false, true),
    level("writes `All`, reads `One`", Copies::All, Copies::One, false, false),
    level("the same, sessions move with their tokens", Copies::All, Copies::One, true, true),
    level("the same, sessions move without tokens", Copies::All, Copies::One, false, true),
    level("writes `One`, reads `One`", Copies::One, Copies::One, false, false),
    level("the same, sessions move with their tokens", Copies::One, Copies::One, true, true),
    level("the same, sessions move without tokens", Copies::One, Copies::One, false, true),
];

type Calls = History<Access<u64, u64>, RegisterRet<u64>>;

/// What the sessions did.
struct Run {
    calls: Calls,
    /// The same, with the writes that each read covers.
    covered: Vec<SessionOp<u64, u64>>,
    /// The writes, and a read of each key on each node when all messages have arrived.
    at_last: Calls,
}

/// The column's name, and whether a run keeps the model.
type Model = (&'static str, fn(&Run) -> bool);

const MODELS: [Model; 11] = [
    ("linearizable", |run| {
        let spec = Registers::new(0);
        let verdict = Linearizer::new(&spec, &run.calls, Options::default()).run(STEPS);
        verdict.is_linearizable().expect("it is decided")
    }),
    ("sequential", |run| {
        let spec = Registers::new(0);
        let mut search = Sequencer::new(&spec, &run.calls, Options::default()).expect("one call at a time");
        search.run(STEPS).is_sequential().expect("it is decided")
    }),
    ("CCv", |run| is_causal(run, CausalModel::CausalConvergent)),
    ("CM", |run| is_causal(run, CausalModel::CausalMemory)),
    ("CC", |run| is_causal(run, CausalModel::Causal)),
    ("PRAM", |run| is_causal(run, CausalModel::Pram)),
    ("R", |run| keeps(run, Guarantee::ReadYourWrites)),
    ("M", |run| keeps(run, Guarantee::MonotonicReads)),
    ("W", |run| keeps(run, Guarantee::MonotonicWrites)),
    ("F", |run| keeps(run, Guarantee::WritesFollowReads)),
    ("converges", |run| check_convergence(&run.at_last).is_ok_and(|found| found.agreed as u64 == KEYS)),
];

const STEPS: u64 = 3_000_000;

fn is_causal(run: &Run, model: CausalModel) -> bool {
    let history = RegisterHistory::new(&Registers::new(0), &run.calls).expect("values are written once");
    history.check_causal(model).is_ok()
}

fn keeps(run: &Run, guarantee: Guarantee) -> bool {
    let history = VersionedHistory::new(&run.covered).expect("values are written once");
    history.check(Guarantees::NONE.with(guarantee)).is_ok()
}

const NODES: u64 = 3;
/// Session n writes key n. All sessions read all keys.
const KEYS: u64 = 2;
const SESSIONS: u64 = 4;
const CALLS: u64 = 10;

struct Session {
    id: u64,
    node: u64,
    seen: Seen,
    left: u64,
    open: Option<(Tag, Access<u64, u64>, u64)>,
}

/// Sessions that call nodes while messages arrive in any order.
struct Sessions<'a> {
    level: &'a Level,
    lab: Lab,
    rng: Rng,
    now: u64,
    /// The last value of each key.
    written: BTreeMap<u64, u64>,
    calls: Vec<Interval<Access<u64, u64>, RegisterRet<u64>>>,
    covered: Vec<SessionOp<u64, u64>>,
}

impl Sessions<'_> {
    fn call(&mut self, session: &mut Session) {
        if self.level.moves {
            session.node = 1 + self.rng.below(NODES);
        }
        session.left -= 1;
        let seen = if self.level.tokens { session.seen.clone() } else { Seen::default() };
        let is_write = session.id < KEYS && self.rng.below(2) == 0;
        let (access, command) = if is_write {
            let key = session.id;
            let value = self.written.entry(key).or_default();
            *value += 1;
            let value = *value;
            let copies = self.level.writes;
            let text = Some(value.to_string().into());
            (
                Access::Write(key, value),
                Command::Put { key: key.to_string().into(), value: text, copies, seen },
            )
        } else {
            let key = self.rng.below(KEYS);
            let copies = self.level.reads;
            (Access::Read(key), Command::Get { key: key.to_string().into(), copies, seen })
        };
        let tag = self.lab.submit(session.node, command);
        session.open = Some((tag, access, self.now));
    }

    fn finish(&mut self, session: &mut Session) {
        let Some((tag, access, called)) = session.open.take() else { return };
        let Some(event) = self.lab.outcome(tag) else {
            session.open = Some((tag, access, called));
            return;
        };
        let (ret, action, seen) = match (&access, event) {
            (Access::Write(_, value), Event::Stored { seen, .. }) => {
                (RegisterRet::Written, SessionAction::Wrote(*value), seen)
            }
            (_, Event::Got { values, seen, .. }) => {
                let values = numbers(&values);
                let greatest = values.iter().copied().max().unwrap_or(0);
                // With its token, a session replaces what it has written before.
                let covered = if self.level.tokens { (1..=greatest).collect() } else { values };
                (RegisterRet::Value(greatest), SessionAction::Saw(covered), seen)
            }
            (_, event) => panic!("{access:?} ends with {event:?}"),
        };
        session.seen.merge(&seen);
        let (Access::Read(key) | Access::Write(key, _)) = access;
        self.covered.push(SessionOp { session: session.id, key, action });
        self.calls.push(Interval {
            process: session.id,
            op: access,
            called,
            returned: Some((self.now, ret)),
        });
    }

    /// Delivers any message, or lets time pass.
    fn go_on(&mut self) {
        let messages = self.lab.flight.len() as u64;
        if messages == 0 || self.rng.below(50) == 0 {
            return self.lab.pass();
        }
        let next = usize::try_from(self.rng.below(messages)).expect("a small number");
        let envelope = self.lab.flight.swap_remove(next);
        self.lab.receive(envelope.from, envelope.to, envelope.message);
    }

    fn read_at_last(&mut self) -> Calls {
        self.lab.meet_repeatedly(&[1, 2, 3], 5);
        let writes = self.calls.iter().filter(|call| matches!(call.op, Access::Write(..)));
        let mut calls: Vec<_> = writes.cloned().collect();
        for (node, key) in (1..=NODES).flat_map(|node| (0..KEYS).map(move |key| (node, key))) {
            let found = self.lab.store(node).versions(key.to_string().as_bytes());
            let values: Vec<_> = found.iter().filter_map(|version| version.value.clone()).collect();
            let ret = RegisterRet::Value(numbers(&values).into_iter().max().unwrap_or(0));
            let called = self.now + 1 + key;
            let process = SESSIONS + node;
            calls.push(Interval { process, op: Access::Read(key), called, returned: Some((called, ret)) });
        }
        History::from_intervals(calls).expect("calls end after they begin")
    }
}

fn numbers(values: &[bytes::Bytes]) -> Vec<u64> {
    let texts = values.iter().map(|value| core::str::from_utf8(value).expect("a number"));
    texts.map(|text| text.parse().expect("a number")).collect()
}

fn run(level: &Level, seed: u64) -> Run {
    let lab = Lab::with(NODES, |config| {
        config.siblings_max = 1_000;
        config.give_up_after = Duration::from_secs(3_600);
    });
    let rng = Rng::new(seed);
    let written = BTreeMap::new();
    let mut all = Sessions { level, lab, rng, now: 0, written, calls: vec![], covered: vec![] };
    let mut sessions: Vec<_> = (0..SESSIONS)
        .map(|id| Session { id, node: 1 + id % NODES, seen: Seen::default(), left: CALLS, open: None })
        .collect();
    while sessions.iter().any(|session| session.left > 0 || session.open.is_some()) {
        all.now += 1;
        assert!(all.now < 100_000, "a call has no end");
        // In some runs, sessions do a lot before a message arrives.
        let chosen = usize::try_from(all.rng.below(SESSIONS + seed % 4 * 3)).expect("a small number");
        match sessions.get_mut(chosen).filter(|session| session.left > 0 && session.open.is_none()) {
            Some(session) => all.call(session),
            None => all.go_on(),
        }
        all.now += 1;
        for session in &mut sessions {
            all.finish(session);
        }
    }
    let at_last = all.read_at_last();
    let calls = History::from_intervals(all.calls).expect("calls end after they begin");
    Run { calls, covered: all.covered, at_last }
}

const SEEDS: u64 = 1_000;

#[test]
fn each_level_keeps_its_models_and_breaks_the_others() {
    let names: Vec<_> = MODELS.iter().map(|(name, _)| *name).collect();
    let mut table = format!("| commands | {} |\n|---|{}\n", names.join(" | "), "---|".repeat(names.len()));
    let mut rows = include_str!("../docs/levels.md")
        .lines()
        .skip_while(|line| !line.starts_with("| commands |"))
        .skip(2);
    for level in LEVELS {
        let mut kept = MODELS.map(|_| true);
        for seed in 0..depth::scaled(SEEDS) {
            let run = run(level, seed);
            for (kept, (_, holds)) in kept.iter_mut().zip(MODELS) {
                *kept = *kept && holds(&run);
            }
        }
        let promised =
            rows.next().expect("each level has a row").split('|').skip(2).map(|cell| cell.trim() == "yes");
        // A sample may break fewer models than the table says, but never more.
        assert!(promised.zip(kept).all(|(promised, kept)| kept || !promised), "{}: {kept:?}", level.name);
        let cells = kept.map(|kept| if kept { "yes" } else { "–" });
        let _ = writeln!(table, "| {} | {} |", level.name, cells.join(" | "));
    }
    println!("{table}");
    assert!(
        !depth::is_full() || include_str!("../docs/levels.md").contains(&table),
        "docs/levels.md has another table than\n{table}"
    );
}
