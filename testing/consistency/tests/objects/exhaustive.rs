//! Every history with up to three processes and four operations on a register with compare-and-set, with the
//! values 0 and 1 and pending operations. Each is compared with an oracle that tries every order of every
//! subset.

use quorate_consistency::{
    History, HistoryBuilder, Linearizer, Options, Reductions, Verdict, check,
    spec::{CasOp, CasRegister, CasRet, Register, RegisterOp, RegisterRet},
};
use quorate_sim::depth;

use crate::common::{End, shapes};

/// The effect of an operation on a state, without using the crate's specifications.
type Effect = fn(u8) -> Option<u8>;

struct Variant {
    op: CasOp<u8>,
    ret: Option<CasRet<u8>>,
    effect: Effect,
}

fn returned() -> Vec<Variant> {
    const fn variant(op: CasOp<u8>, ret: CasRet<u8>, effect: Effect) -> Variant {
        Variant { op, ret: Some(ret), effect }
    }
    let cas = |from, to| CasOp::Cas { from, to };
    let yes = CasRet::Swapped(true);
    let no = CasRet::Swapped(false);
    vec![
        variant(CasOp::Read, CasRet::Value(0), |s| (s == 0).then_some(0)),
        variant(CasOp::Read, CasRet::Value(1), |s| (s == 1).then_some(1)),
        variant(CasOp::Write(0), CasRet::Written, |_| Some(0)),
        variant(CasOp::Write(1), CasRet::Written, |_| Some(1)),
        variant(cas(0, 1), yes.clone(), |s| (s == 0).then_some(1)),
        variant(cas(1, 0), yes.clone(), |s| (s == 1).then_some(0)),
        variant(cas(0, 1), no.clone(), |s| (s != 0).then_some(s)),
        variant(cas(1, 0), no.clone(), |s| (s != 1).then_some(s)),
        variant(cas(0, 0), yes.clone(), |s| (s == 0).then_some(0)),
        variant(cas(0, 0), no.clone(), |s| (s != 0).then_some(s)),
        variant(cas(1, 1), yes, |s| (s == 1).then_some(1)),
        variant(cas(1, 1), no, |s| (s != 1).then_some(s)),
    ]
}

fn pending() -> Vec<Variant> {
    let variant = |op, effect| Variant { op, ret: None, effect };
    vec![
        variant(CasOp::Write(0), |_| Some(0)),
        variant(CasOp::Write(1), |_| Some(1)),
        variant(CasOp::Cas { from: 0, to: 1 }, |s| Some(if s == 0 { 1 } else { s })),
        variant(CasOp::Read, Some),
        variant(CasOp::Cas { from: 1, to: 0 }, |s| Some(if s == 1 { 0 } else { s })),
    ]
}

struct Calls<'a> {
    effects: [Option<&'a Variant>; 4],
    called: [usize; 4],
    returned: [usize; 4],
}

/// Checks the definition by recursion. `done` is a set of bits.
fn oracle(calls: &Calls<'_>, count: usize, done: u8, state: u8) -> bool {
    let is_done = |index: usize| done >> index & 1 == 1;
    if (0..count).all(|index| is_done(index) || calls.returned[index] == usize::MAX) {
        return true;
    }
    let first =
        (0..count).filter(|index| !is_done(*index)).map(|index| calls.returned[index]).min().unwrap_or(0);
    (0..count).any(|index| {
        !is_done(index)
            && calls.called[index] < first
            && calls.effects[index]
                .and_then(|variant| (variant.effect)(state))
                .is_some_and(|state| oracle(calls, count, done | 1 << index, state))
    })
}

/// Every combination of variants for the operations of the shape.
fn every_history(operations: usize, mut each: impl FnMut(&[End], &[&Variant], bool)) {
    let returned = returned();
    let pending = pending();
    for shape in shapes(operations, 3) {
        let time_of = |end| shape.iter().position(|other| *other == end).unwrap_or(usize::MAX);
        let mut called_at = [0; 4];
        let mut returned_at = [usize::MAX; 4];
        for index in 0..operations {
            called_at[index] = time_of(End::Call(index));
            returned_at[index] = time_of(End::Return(index));
        }

        let variants = |index: usize| if returned_at[index] == usize::MAX { &pending } else { &returned };
        let mut choice = [0; 4];
        loop {
            let chosen: Vec<_> = (0..operations).map(|index| &variants(index)[choice[index]]).collect();
            let mut effects = [None; 4];
            for (variant, effect) in chosen.iter().zip(&mut effects) {
                *effect = Some(*variant);
            }
            let calls = Calls { effects, called: called_at, returned: returned_at };
            each(&shape, &chosen, oracle(&calls, operations, 0, 0));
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

fn history<O, R>(shape: &[End], op: impl Fn(usize) -> O, ret: impl Fn(usize) -> R) -> History<O, R> {
    let mut builder = HistoryBuilder::new();
    for end in shape {
        match *end {
            End::Call(index) => builder.invoke(index as u64, op(index)).unwrap(),
            End::Return(index) => builder.ok(index as u64, ret(index)).unwrap(),
        };
    }
    builder.finish()
}

fn cas_history(shape: &[End], chosen: &[&Variant]) -> History<CasOp<u8>, CasRet<u8>> {
    history(shape, |index| chosen[index].op.clone(), |index| chosen[index].ret.clone().unwrap())
}

#[test]
fn verdicts_on_all_small_histories_match_the_oracle() {
    let spec = CasRegister { initial: 0 };
    let mut counts = [0_u64; 2];
    let operations_max = if depth::is_full() { 4 } else { 2 };
    for operations in 1..=operations_max {
        every_history(operations, |shape, chosen, expected| {
            let history = cas_history(shape, chosen);
            counts[usize::from(expected)] += 1;
            match check(&spec, &history) {
                Verdict::Ok(witness) => {
                    assert!(expected, "{history:?}");
                    assert_eq!(witness.verify(&spec, &history), Ok(()), "{history:?}");
                }
                verdict => assert!(verdict.is_violation() && !expected, "{history:?}"),
            }
        });
    }

    println!("{} histories, {} of them linearizable", counts[0] + counts[1], counts[1]);
    assert!(!depth::is_full() || counts[0] + counts[1] > 2_000_000, "{counts:?}");
}

#[test]
fn verdicts_without_reductions_match_the_oracle_on_all_small_histories() {
    let spec = CasRegister { initial: 0 };
    let mut without_reductions = Options::default();
    without_reductions.reductions = Reductions::NONE;
    without_reductions.exact = true;
    let operations_max = if depth::is_full() { 3 } else { 2 };
    for operations in 1..=operations_max {
        every_history(operations, |shape, chosen, expected| {
            let history = cas_history(shape, chosen);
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
        for shape in shapes(operations, 3) {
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
                let history = history(&shape, op, ret);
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
