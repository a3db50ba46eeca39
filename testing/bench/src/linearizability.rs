//! Runs linearizability checkers on the same histories.

mod porcupine;
mod recorded;

use std::time::Duration;

use quorate_consistency::{
    History, HistoryBuilder, Linearizer, Options,
    spec::{CasOp, CasRegister, CasRet, Kv, KvOp, KvRet, Register, RegisterOp, RegisterRet},
};
use stateright::semantics::{
    ConsistencyTester as _, LinearizabilityTester,
    register::{Register as PeerRegister, RegisterOp as PeerOp, RegisterRet as PeerRet},
};

pub use self::recorded::{Comparison, compare_recorded};
use crate::cpu::cpu_time;

/// A history of a register with compare-and-set.
pub type CasHistory = History<CasOp<u32>, CasRet<u32>>;

/// A history of a store of strings.
pub type KvHistory = History<KvOp<u32>, KvRet>;

/// The verdict of a checker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimedVerdict {
    /// Whether the history is linearizable, or `None` if the checker has given up.
    pub linearizable: Option<bool>,
    /// CPU time without parsing.
    pub time: Duration,
    /// The number of steps, if the checker counts them.
    pub steps: u64,
}

impl TimedVerdict {
    /// Checks the verdict.
    ///
    /// # Panics
    /// If it is not the expected one.
    pub fn check(&self, linearizable: bool) {
        assert_eq!(self.linearizable, Some(linearizable), "the verdict is wrong");
    }
}

fn timed(checker: impl FnOnce() -> (Option<bool>, u64)) -> TimedVerdict {
    let start = cpu_time();
    let (linearizable, steps) = checker();
    TimedVerdict { linearizable, time: cpu_time().saturating_sub(start), steps }
}

/// The fastest of five runs.
pub fn best(mut checker: impl FnMut() -> TimedVerdict) -> TimedVerdict {
    let mut runs: Vec<_> = (0..5).map(|_| checker()).collect();
    runs.sort_by_key(|verdict| verdict.time);
    runs[0]
}

/// `SplitMix64` (Steele, Lea and Flood, OOPSLA 2014).
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: u32) -> u32 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ z >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ z >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        u32::try_from((z ^ z >> 31) % u64::from(bound)).unwrap_or(0)
    }
}

/// An event of a history: a process calls an operation, or the operation returns.
#[derive(Clone, Debug)]
enum HistoryEvent<O, R> {
    Call(O),
    Return(R),
}

/// Generates the history of a correct object, in which each operation takes effect at a random moment between
/// its call and its return. `draw` chooses an operation, `effect` applies it, and `on_event` receives each event.
///
/// `focus_percent` is how often the same process continues. The higher it is, the less operations overlap.
fn simulate<O, R>(
    processes: u32,
    operations: u32,
    focus_percent: u32,
    rng: &mut Rng,
    mut draw: impl FnMut(&mut Rng) -> O,
    mut effect: impl FnMut(&O) -> R,
    mut on_event: impl FnMut(u32, HistoryEvent<O, R>),
) where
    O: Clone,
{
    // The open operation of each process, with its result once it has taken effect.
    let mut running: Vec<Option<(O, Option<R>)>> = (0..processes).map(|_| None).collect();
    let mut invoked = 0;
    let mut process = 0;
    while invoked < operations || running.iter().any(Option::is_some) {
        if rng.below(100) >= focus_percent {
            process = rng.below(processes);
        }

        let slot = &mut running[process as usize];
        *slot = match slot.take() {
            None if invoked < operations => {
                invoked += 1;
                let op = draw(rng);
                on_event(process, HistoryEvent::Call(op.clone()));
                Some((op, None))
            }
            None => None,
            Some((op, None)) => {
                let ret = effect(&op);
                Some((op, Some(ret)))
            }
            Some((_, Some(ret))) => {
                on_event(process, HistoryEvent::Return(ret));
                None
            }
        };
    }
}

fn record<O, R>(builder: &mut HistoryBuilder<O, R>, process: u32, event: HistoryEvent<O, R>) {
    let is_accepted = match event {
        HistoryEvent::Call(op) => builder.invoke(process.into(), op).is_ok(),
        HistoryEvent::Return(ret) => builder.ok(process.into(), ret).is_ok(),
    };
    debug_assert!(is_accepted, "a process has one operation at a time");
}

/// Reads, writes and compare-and-sets of five values, a third each. `pending_permille` of the calls take
/// effect, but never return, and a new process replaces the caller. If `wrong`, the last read returns a value
/// that nobody wrote.
pub fn cas_history(
    processes: u32,
    operations: u32,
    pending_permille: u32,
    seed: u64,
    wrong: bool,
) -> CasHistory {
    let mut state = 0;
    let mut builder = HistoryBuilder::new();
    let mut pending_rng = Rng(!seed);
    let mut process_ids: Vec<u32> = (0..processes).collect();
    let mut next_id = processes;

    let draw = |rng: &mut Rng| match rng.below(3) {
        0 => CasOp::Read,
        1 => CasOp::Write(rng.below(5)),
        _ => CasOp::Cas { from: rng.below(5), to: rng.below(5) },
    };

    let effect = |op: &CasOp<u32>| match op {
        CasOp::Read => CasRet::Value(state),
        CasOp::Write(value) => {
            state = *value;
            CasRet::Written
        }
        CasOp::Cas { from, to } => {
            let swapped = state == *from;
            if swapped {
                state = *to;
            }
            CasRet::Swapped(swapped)
        }
    };

    let on_event = |process: u32, event: HistoryEvent<CasOp<u32>, CasRet<u32>>| {
        let id = &mut process_ids[process as usize];
        if matches!(event, HistoryEvent::Return(_)) && pending_rng.below(1000) < pending_permille {
            *id = next_id;
            next_id += 1;
        } else {
            record(&mut builder, *id, event);
        }
    };

    simulate(processes, operations, 0, &mut Rng(seed), draw, effect, on_event);
    if wrong {
        record(&mut builder, next_id, HistoryEvent::Call(CasOp::Read));
        record(&mut builder, next_id, HistoryEvent::Return(CasRet::Value(9)));
    }
    builder.finish()
}

/// Gets, puts and appends of a few keys. If `wrong`, the last get returns a value that nobody wrote.
pub fn kv_history(processes: u32, operations: u32, keys: u32, seed: u64, wrong: bool) -> KvHistory {
    let mut store = vec![String::new(); keys as usize];
    let mut builder = HistoryBuilder::new();
    let mut count = 0;

    let draw = |rng: &mut Rng| {
        count += 1;
        let key = rng.below(keys);
        let value = format!(" {count}");
        match rng.below(3) {
            0 => KvOp::Get(key),
            // Only a few puts, so that the appended values grow.
            1 if rng.below(20) == 0 => KvOp::Put(key, value),
            _ => KvOp::Append(key, value),
        }
    };

    let effect = |op: &KvOp<u32>| match op {
        KvOp::Get(key) => KvRet::Value(Some(store[*key as usize].clone())),
        KvOp::Put(key, value) => {
            store[*key as usize].clone_from(value);
            KvRet::Done
        }
        KvOp::Append(key, value) => {
            store[*key as usize].push_str(value);
            KvRet::Done
        }
        KvOp::Delete(_) | KvOp::Cas { .. } => KvRet::Done,
    };

    let on_event = |process, event| record(&mut builder, process, event);

    simulate(processes, operations, 0, &mut Rng(seed), draw, effect, on_event);
    if wrong {
        record(&mut builder, 0, HistoryEvent::Call(KvOp::Get(0)));
        record(&mut builder, 0, HistoryEvent::Return(KvRet::Value(Some("what nobody wrote".to_owned()))));
    }
    builder.finish()
}

/// Checks a history with `quorate-consistency`.
pub fn quorate_kv(history: &KvHistory) -> TimedVerdict {
    let spec = Kv::new(Some(String::new()));
    timed(|| {
        let mut search = Linearizer::new(&spec, history, Options::default());
        (search.run(u64::MAX).is_linearizable(), search.steps())
    })
}

/// Checks a history with `quorate-consistency`.
pub fn quorate_cas(history: &CasHistory) -> TimedVerdict {
    let spec = CasRegister { initial: 0 };
    timed(|| {
        let mut search = Linearizer::new(&spec, history, Options::default());
        (search.run(u64::MAX).is_linearizable(), search.steps())
    })
}

/// Reads and writes of five values, half each. The last read returns a value that nobody wrote.
#[derive(Clone, Debug)]
pub struct WrongRead(Vec<(u32, RegisterEvent)>);

type RegisterEvent = HistoryEvent<RegisterOp<u32>, RegisterRet<u32>>;

impl WrongRead {
    /// A history with this number of processes and calls per process.
    pub fn new(processes: u32, calls: u32, seed: u64) -> Self {
        let mut state = 0;
        let mut events = Vec::new();

        let draw = |rng: &mut Rng| match rng.below(2) {
            0 => RegisterOp::Read,
            _ => RegisterOp::Write(rng.below(5)),
        };

        let effect = |op: &RegisterOp<u32>| match op {
            RegisterOp::Read => RegisterRet::Value(state),
            RegisterOp::Write(value) => {
                state = *value;
                RegisterRet::Written
            }
        };

        simulate(processes, processes * calls - 1, 85, &mut Rng(seed), draw, effect, |process, event| {
            events.push((process, event));
        });
        events.push((0, HistoryEvent::Call(RegisterOp::Read)));
        events.push((0, HistoryEvent::Return(RegisterRet::Value(9))));
        Self(events)
    }

    /// Runs a checker on the history, and returns its verdict.
    ///
    /// # Panics
    /// Unless the checker rejects the history, and accepts it without its last read.
    pub fn measure(&self, checker: impl Fn(&Self) -> TimedVerdict) -> TimedVerdict {
        let without_last_read = Self(self.0[..self.0.len() - 2].to_vec());
        checker(&without_last_read).check(true);

        let verdict = checker(self);
        verdict.check(false);
        verdict
    }

    /// Checks it with `quorate-consistency`.
    pub fn quorate(&self) -> TimedVerdict {
        let mut builder = HistoryBuilder::new();
        for (process, event) in self.0.clone() {
            record(&mut builder, process, event);
        }
        let history = builder.finish();

        let spec = Register { initial: 0 };
        timed(|| {
            let mut search = Linearizer::new(&spec, &history, Options::default());
            (search.run(u64::MAX).is_linearizable(), search.steps())
        })
    }

    /// Checks it with `stateright`.
    pub fn stateright(&self) -> TimedVerdict {
        let mut tester = LinearizabilityTester::new(PeerRegister(0));
        for (process, event) in self.0.clone() {
            let is_accepted = match event {
                HistoryEvent::Call(RegisterOp::Read) => tester.on_invoke(process, PeerOp::Read).is_ok(),
                HistoryEvent::Call(RegisterOp::Write(value)) => {
                    tester.on_invoke(process, PeerOp::Write(value)).is_ok()
                }
                HistoryEvent::Return(RegisterRet::Value(seen)) => {
                    tester.on_return(process, PeerRet::ReadOk(seen)).is_ok()
                }
                HistoryEvent::Return(RegisterRet::Written) => {
                    tester.on_return(process, PeerRet::WriteOk).is_ok()
                }
            };
            debug_assert!(is_accepted, "a process has one operation at a time");
        }

        timed(|| (Some(tester.is_consistent()), 0))
    }
}
