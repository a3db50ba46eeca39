//! Every history with up to three processes and four operations on a register with compare-and-set, with the
//! values 0 and 1 and pending operations. Each is compared with an oracle that tries every order of every
//! subset.

use quorate_consistency::{
    History, HistoryBuilder, Linearizer, Options, Reductions, Verdict, check,
    spec::{CasOp, CasRegister, CasRet, Register, RegisterOp, RegisterRet},
};
use quorate_sim::depth;

use crate::common::{Endpoint, interleavings};

const PROCESSES: usize = 3;
/// The return time of a pending operation.
const NEVER: usize = usize::MAX;

/// The state after an operation, or `None` if its result is illegal. It does not use the crate's
/// specifications.
type Effect = fn(u8) -> Option<u8>;

/// An operation with its result, which is `None` if the operation never returns.
struct Variant {
    op: CasOp<u8>,
    ret: Option<CasRet<u8>>,
    effect: Effect,
}

fn returned_variants() -> Vec<Variant> {
    const fn variant(op: CasOp<u8>, ret: CasRet<u8>, effect: Effect) -> Variant {
        Variant { op, ret: Some(ret), effect }
    }
    let cas = |from, to| CasOp::Cas { from, to };
    let swapped = CasRet::Swapped(true);
    let not_swapped = CasRet::Swapped(false);
    vec![
        variant(CasOp::Read, CasRet::Value(0), |state| (state == 0).then_some(0)),
        variant(CasOp::Read, CasRet::Value(1), |state| (state == 1).then_some(1)),
        variant(CasOp::Write(0), CasRet::Written, |_| Some(0)),
        variant(CasOp::Write(1), CasRet::Written, |_| Some(1)),
        variant(cas(0, 1), swapped.clone(), |state| (state == 0).then_some(1)),
        variant(cas(1, 0), swapped.clone(), |state| (state == 1).then_some(0)),
        variant(cas(0, 1), not_swapped.clone(), |state| (state != 0).then_some(state)),
        variant(cas(1, 0), not_swapped.clone(), |state| (state != 1).then_some(state)),
        variant(cas(0, 0), swapped.clone(), |state| (state == 0).then_some(0)),
        variant(cas(0, 0), not_swapped.clone(), |state| (state != 0).then_some(state)),
        variant(cas(1, 1), swapped, |state| (state == 1).then_some(1)),
        variant(cas(1, 1), not_swapped, |state| (state != 1).then_some(state)),
    ]
}

fn pending_variants() -> Vec<Variant> {
    let variant = |op, effect| Variant { op, ret: None, effect };
    vec![
        variant(CasOp::Write(0), |_| Some(0)),
        variant(CasOp::Write(1), |_| Some(1)),
        variant(CasOp::Cas { from: 0, to: 1 }, |state| Some(if state == 0 { 1 } else { state })),
        variant(CasOp::Read, Some),
        variant(CasOp::Cas { from: 1, to: 0 }, |state| Some(if state == 1 { 0 } else { state })),
    ]
}

/// An operation with the times of its invocation and its return.
#[derive(Clone, Copy)]
struct TimedCall {
    effect: Effect,
    called: usize,
    returned: usize,
}

/// Whether the calls are linearizable from this state, by the definition. The calls in the bit set `placed`
/// are already in the order.
fn is_linearizable(calls: &[TimedCall], placed: u8, state: u8) -> bool {
    let remaining = (0..calls.len()).filter(|index| placed >> index & 1 == 0);
    let first_return = remaining.clone().map(|index| calls[index].returned).min().unwrap_or(NEVER);
    if first_return == NEVER {
        return true;
    }

    remaining.filter(|index| calls[*index].called < first_return).any(|index| {
        let next_state = (calls[index].effect)(state);
        next_state.is_some_and(|state| is_linearizable(calls, placed | 1 << index, state))
    })
}

/// Visits every interleaving of this many operations with every combination of variants. The last argument of
/// `visit` says whether that history is linearizable.
fn every_history(operations: usize, mut visit: impl FnMut(&[Endpoint], &[&Variant], bool)) {
    let returned = returned_variants();
    let pending = pending_variants();
    for endpoints in interleavings(operations, PROCESSES) {
        let time_of = |endpoint| endpoints.iter().position(|other| *other == endpoint).unwrap_or(NEVER);
        let called_at: Vec<_> = (0..operations).map(Endpoint::Call).map(time_of).collect();
        let returned_at: Vec<_> = (0..operations).map(Endpoint::Return).map(time_of).collect();

        let variants = |index: usize| if returned_at[index] == NEVER { &pending } else { &returned };
        let mut choice = vec![0; operations];
        loop {
            let chosen: Vec<_> = (0..operations).map(|index| &variants(index)[choice[index]]).collect();
            let timed_call = |index: usize| TimedCall {
                effect: chosen[index].effect,
                called: called_at[index],
                returned: returned_at[index],
            };
            let calls: Vec<_> = (0..operations).map(timed_call).collect();
            visit(&endpoints, &chosen, is_linearizable(&calls, 0, 0));

            // Counts through all combinations, with one digit per operation.
            let Some(index) = (0..operations).find(|index| choice[*index] + 1 < variants(*index).len())
            else {
                break;
            };
            choice[index] += 1;
            choice[..index].fill(0);
        }
    }
}

fn history<O, R>(endpoints: &[Endpoint], op: impl Fn(usize) -> O, ret: impl Fn(usize) -> R) -> History<O, R> {
    let mut builder = HistoryBuilder::new();
    for endpoint in endpoints {
        match *endpoint {
            Endpoint::Call(index) => builder.invoke(index as u64, op(index)).unwrap(),
            Endpoint::Return(index) => builder.ok(index as u64, ret(index)).unwrap(),
        };
    }
    builder.finish()
}

fn cas_history(endpoints: &[Endpoint], chosen: &[&Variant]) -> History<CasOp<u8>, CasRet<u8>> {
    history(endpoints, |index| chosen[index].op.clone(), |index| chosen[index].ret.clone().unwrap())
}

#[test]
fn verdicts_on_all_small_histories_match_the_oracle() {
    let spec = CasRegister { initial: 0 };
    let mut total = 0_u64;
    let mut linearizable = 0_u64;
    let operations_max = if depth::is_full() { 4 } else { 2 };
    for operations in 1..=operations_max {
        every_history(operations, |endpoints, chosen, expected| {
            let history = cas_history(endpoints, chosen);
            total += 1;
            linearizable += u64::from(expected);
            match check(&spec, &history) {
                Verdict::Ok(witness) => {
                    assert!(expected, "{history:?}");
                    assert_eq!(witness.verify(&spec, &history), Ok(()), "{history:?}");
                }
                verdict => assert!(verdict.is_violation() && !expected, "{history:?}"),
            }
        });
    }

    println!("{total} histories, {linearizable} of them linearizable");
    assert!(!depth::is_full() || total > 2_000_000, "{total}");
}

#[test]
fn verdicts_without_reductions_match_the_oracle_on_all_small_histories() {
    let spec = CasRegister { initial: 0 };
    let mut without_reductions = Options::default();
    without_reductions.reductions = Reductions::NONE;
    without_reductions.exact = true;
    let operations_max = if depth::is_full() { 3 } else { 2 };
    for operations in 1..=operations_max {
        every_history(operations, |endpoints, chosen, expected| {
            let history = cas_history(endpoints, chosen);
            let verdict = Linearizer::new(&spec, &history, without_reductions).run(u64::MAX);
            assert_eq!(verdict.is_linearizable(), Some(expected), "{history:?}");
        });
    }
}

#[test]
fn zones_and_the_search_agree_on_all_small_register_histories() {
    let spec = Register { initial: 0 };
    let mut without_shortcuts = Options::default();
    without_shortcuts.shortcuts = false;
    let mut count = 0_u64;
    let operations_max = if depth::is_full() { 4 } else { 3 };
    for operations in 1..=operations_max {
        for endpoints in interleavings(operations, PROCESSES) {
            // Each operation writes its own value, or reads one of these values or the initial one.
            let choices = operations + 2;
            for number in 0..choices.pow(operations as u32) {
                let digit = |index: usize| number / choices.pow(index as u32) % choices;
                let op = |index: usize| match digit(index) {
                    0 => RegisterOp::Write(index as u8 + 1),
                    _ => RegisterOp::Read,
                };
                let ret = |index: usize| match digit(index) {
                    0 => RegisterRet::Written,
                    seen => RegisterRet::Value(seen as u8 - 1),
                };

                let history = history(&endpoints, op, ret);
                let zones = check(&spec, &history);
                let search = Linearizer::new(&spec, &history, without_shortcuts).run(u64::MAX);
                match (&zones, &search) {
                    (Verdict::Ok(witness), Verdict::Ok(_)) => {
                        assert_eq!(witness.verify(&spec, &history), Ok(()), "{history:?}");
                    }
                    (Verdict::Violation(one), Verdict::Violation(other)) => {
                        assert_eq!(one.op, other.op, "{history:?}");
                    }
                    _ => panic!("{zones:?} {search:?} {history:?}"),
                }
                count += 1;
            }
        }
    }

    println!("{count} histories");
}
