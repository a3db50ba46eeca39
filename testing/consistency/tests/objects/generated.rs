//! For every specification, with every reduction on and off: histories of correct objects are linearizable,
//! and the verdict for changed ones is that of the oracle.

use crate::common::{
    Domain, HistoryOf, Rng, SMALL, domains::for_every_domain, erased::Erased, is_linearizable_by_oracle,
    linearizable_history, with_changed_result,
};
use quorate_consistency::{
    Event, History, Interval, Linearizer, Operation, Options, Outcome, Reduction, Reductions, Verdict, check,
    spec::Joint,
};
use quorate_sim::depth;

const HISTORIES: u64 = 1_500;

/// A generator for one test. The salt gives it other histories than the tests that use the same seeds.
const fn salted_rng(seed: u64, salt: u64) -> Rng {
    Rng(seed ^ salt)
}

/// The options that must all give the same verdict.
fn option_sets() -> Vec<Options> {
    let mut option_sets = vec![Options::default()];
    let mut add = |change: &dyn Fn(&mut Options)| {
        let mut options = Options::default();
        options.shortcuts = false;
        change(&mut options);
        option_sets.push(options);
    };
    add(&|_| {});
    add(&|options| options.exact = true);
    add(&|options| options.reductions = Reductions::NONE);
    for reduction in Reduction::ALL {
        add(&|options| options.reductions = Reductions::ALL.without(reduction));
        add(&|options| options.reductions = Reductions::NONE.with(reduction));
    }
    option_sets
}

/// Checks that all options give the expected verdict, and that all blame the same operation.
fn assert_all_options_agree<D: Domain>(domain: &D, history: &HistoryOf<D>, expected: bool) {
    let spec = domain.spec();
    let mut culprit = None;
    for options in option_sets() {
        match Linearizer::new(&spec, history, options).run(u64::MAX) {
            Verdict::Ok(witness) => {
                assert!(expected, "{options:?} explains {history:?}");
                assert_eq!(witness.verify(&spec, history), Ok(()), "{options:?} {history:?}");
            }
            Verdict::Violation(found) => {
                assert!(!expected, "{options:?} does not explain {history:?}");
                let blamed = (found.key, found.op);
                let first_blamed = culprit.get_or_insert_with(|| blamed.clone());
                assert_eq!(*first_blamed, blamed, "{options:?} {history:?}");
            }
            Verdict::Unknown(why) => panic!("{options:?} does not know {history:?}: {why:?}"),
        }
    }
}

#[test]
fn histories_of_a_correct_object_are_linearizable() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut operations = 0;
        for seed in 0..depth::scaled(HISTORIES) {
            let mut rng = Rng(seed);
            let shape =
                crate::common::Shape { operations: 1 + rng.below(14), processes: 1 + rng.below(5), ..SMALL };
            let history = linearizable_history(domain, &mut rng, shape);
            operations += history.operations().len();
            assert_all_options_agree(domain, &history, true);
        }

        println!("{name}: {HISTORIES} histories, {operations} operations");
    }
    for_every_domain!(check_domain);
}

#[test]
fn verdicts_on_changed_histories_match_the_oracle() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut linearizable = 0;
        let mut violations = 0;
        for seed in 0..depth::scaled(HISTORIES) {
            let mut rng = salted_rng(seed, 0xc0_ffee << 20);
            let mut history = linearizable_history(domain, &mut rng, SMALL);
            for _ in 0..=rng.below(2) {
                history = with_changed_result(domain, &mut rng, &history);
            }
            let expected = is_linearizable_by_oracle(&domain.spec(), &history);
            linearizable += u32::from(expected);
            violations += u32::from(!expected);
            assert_all_options_agree(domain, &history, expected);
        }

        println!("{name}: {linearizable} linearizable, {violations} not");
        if depth::is_full() {
            assert!(linearizable > 0, "{name}");
            // The operations of a mutex have only one possible result, so changing results gives no
            // violation.
            assert!(violations > 0 || name == "mutex", "{name}");
        }
    }
    for_every_domain!(check_domain);
}

#[test]
fn checking_keys_together_and_separately_gives_the_same_verdict() {
    fn check_domain(domain: &Erased<'_>) {
        let mut violations = 0;
        for seed in 0..depth::scaled(HISTORIES) {
            let mut rng = salted_rng(seed, 0x1ce << 30);
            let history =
                linearizable_history(domain, &mut rng, crate::common::Shape { operations: 10, ..SMALL });
            let history = with_changed_result(domain, &mut rng, &history);
            let is_ok_by_key = check(&domain.spec(), &history).is_ok();
            let joint = Joint(domain.spec());
            let together = check(&joint, &history);
            assert_eq!(is_ok_by_key, together.is_ok(), "{history:?}");
            if let Verdict::Ok(witness) = together {
                assert_eq!(witness.verify(&joint, &history), Ok(()));
                assert_eq!(witness.verify(&domain.spec(), &history), Ok(()));
            }
            violations += u64::from(!is_ok_by_key);
        }

        assert!(!depth::is_full() || (HISTORIES / 50..HISTORIES).contains(&violations), "{violations}");
    }
    use crate::common::domains::{Bags, Kvs, Lists, Logs};
    check_domain(&Erased(&Kvs));
    check_domain(&Erased(&Lists));
    check_domain(&Erased(&Bags));
    check_domain(&Erased(&Logs));
}

/// The operations as intervals. `instant` converts the index of an event to a time.
fn intervals<D: Domain>(history: &HistoryOf<D>, instant: impl Fn(usize) -> u64) -> HistoryOf<D> {
    let kept = history.operations().iter().filter(|op| !matches!(op.outcome, Outcome::Failed));
    let interval = |op: &Operation<_, _>| Interval {
        process: op.process,
        op: Clone::clone(&op.op),
        called: instant(op.called()),
        returned: op.returned().and_then(|time| Some((instant(time), Clone::clone(op.ret()?)))),
    };
    History::from_intervals(kept.map(interval)).unwrap()
}

#[test]
fn a_linearizable_history_stays_so_with_a_coarser_clock() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut newly_linearizable = 0;
        for seed in 0..depth::scaled(1_000) {
            let mut rng = salted_rng(seed, 0x7e_a5e << 24);
            let history = linearizable_history(domain, &mut rng, SMALL);
            let history = with_changed_result(domain, &mut rng, &history);
            let exact = check(&spec, &intervals::<D>(&history, |time| time as u64)).is_ok();
            let coarse = check(&spec, &intervals::<D>(&history, |time| time as u64 / 3)).is_ok();
            assert_eq!(exact, check(&spec, &history).is_ok(), "{history:?}");
            assert!(coarse || !exact, "{history:?}");
            newly_linearizable += u32::from(coarse && !exact);
        }

        println!("{name}: {newly_linearizable} of 1000 become linearizable");
    }
    for_every_domain!(check_domain);
}

#[test]
fn reordering_adjacent_invocations_or_adjacent_returns_keeps_the_verdict() {
    fn check_domain<D: Domain>(_: &str, domain: &D) {
        let spec = domain.spec();
        for seed in 0..depth::scaled(500) {
            let mut rng = salted_rng(seed, 0x5a_17e << 24);
            let history = linearizable_history(domain, &mut rng, SMALL);
            let history = with_changed_result(domain, &mut rng, &history);

            // Adjacent events of the same kind form a run. The high bits of a time number the run, and the
            // low bits are random, so that the order changes only within a run.
            let is_call = |event: &Event| matches!(event, Event::Call(_));
            let runs = history.events().chunk_by(|one, other| is_call(one) == is_call(other));
            let mut instants: Vec<u64> = Vec::new();
            for (run_number, run) in (0_u64..).zip(runs) {
                for _ in run {
                    instants.push(run_number << 32 | rng.draw() >> 32);
                }
            }

            let shuffled = intervals::<D>(&history, |time| instants.get(time).copied().unwrap_or(u64::MAX));
            assert_eq!(check(&spec, &shuffled).is_ok(), check(&spec, &history).is_ok(), "{history:?}");
        }
    }
    for_every_domain!(check_domain);
}
