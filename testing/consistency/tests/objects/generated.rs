//! For every specification, with every reduction on and off: histories of correct objects are linearizable,
//! and the verdict for changed ones is that of the oracle.

use crate::common::{
    Domain, HistoryOf, Rng, SMALL, changed, domains::for_every_domain, erased::Erased, oracle, right,
};
use quorate_consistency::{
    Event, History, Interval, Linearizer, Operation, Options, Outcome, Reduction, Reductions, Verdict, check,
    spec::Joint,
};
use quorate_sim::depth;

const HISTORIES: u64 = 1_500;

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

/// Checks this history with all these options.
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
                assert_eq!(
                    *culprit.get_or_insert((found.key.clone(), found.op)),
                    (found.key, found.op),
                    "{options:?} {history:?}"
                );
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
            let history = right(domain, &mut rng, shape);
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
            let mut rng = Rng(seed ^ 0xc0_ffee << 20);
            let mut history = right(domain, &mut rng, SMALL);
            for _ in 0..=rng.below(2) {
                history = changed(domain, &mut rng, &history);
            }
            let expected = oracle(&domain.spec(), &history);
            *if expected { &mut linearizable } else { &mut violations } += 1;
            assert_all_options_agree(domain, &history, expected);
        }

        println!("{name}: {linearizable} linearizable, {violations} not");
        assert!(
            !depth::is_full() || linearizable > 0 && (violations > 0 || name == "mutex"),
            "{name}: {linearizable} {violations}"
        );
    }
    for_every_domain!(check_domain);
}

#[test]
fn checking_keys_together_and_separately_gives_the_same_verdict() {
    fn check_domain(domain: &Erased<'_>) {
        let mut violations = 0;
        for seed in 0..depth::scaled(HISTORIES) {
            let mut rng = Rng(seed ^ 0x1ce << 30);
            let history = right(domain, &mut rng, crate::common::Shape { operations: 10, ..SMALL });
            let history = changed(domain, &mut rng, &history);
            let alone = check(&domain.spec(), &history).is_ok();
            let joint = Joint(domain.spec());
            let together = check(&joint, &history);
            assert_eq!(alone, together.is_ok(), "{history:?}");
            if let Verdict::Ok(witness) = together {
                assert_eq!(witness.verify(&joint, &history), Ok(()));
                assert_eq!(witness.verify(&domain.spec(), &history), Ok(()));
            }
            violations += u64::from(!alone);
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
        let mut more = 0;
        for seed in 0..depth::scaled(1_000) {
            let mut rng = Rng(seed ^ 0x7e_a5e << 24);
            let history = right(domain, &mut rng, SMALL);
            let history = changed(domain, &mut rng, &history);
            let exact = check(&spec, &intervals::<D>(&history, |time| time as u64)).is_ok();
            let coarse = check(&spec, &intervals::<D>(&history, |time| time as u64 / 3)).is_ok();
            assert_eq!(exact, check(&spec, &history).is_ok(), "{history:?}");
            assert!(coarse || !exact, "{history:?}");
            more += u32::from(coarse && !exact);
        }

        println!("{name}: {more} of 1000 become linearizable");
    }
    for_every_domain!(check_domain);
}

#[test]
fn reordering_adjacent_invocations_or_adjacent_returns_keeps_the_verdict() {
    fn check_domain<D: Domain>(_: &str, domain: &D) {
        let spec = domain.spec();
        for seed in 0..depth::scaled(500) {
            let mut rng = Rng(seed ^ 0x5a_17e << 24);
            let history = right(domain, &mut rng, SMALL);
            let history = changed(domain, &mut rng, &history);
            // Neighbouring events of the same kind get random times, so that their order changes.
            let mut instants: Vec<u64> = Vec::new();
            let mut run = 0;
            for (time, event) in history.events().iter().enumerate() {
                let is_new = time > 0
                    && matches!(event, Event::Call(_))
                        != matches!(history.events()[time - 1], Event::Call(_));
                run += u64::from(is_new);
                instants.push(run << 32 | rng.draw() >> 32);
            }
            let shuffled = intervals::<D>(&history, |time| instants.get(time).copied().unwrap_or(u64::MAX));
            assert_eq!(check(&spec, &shuffled).is_ok(), check(&spec, &history).is_ok(), "{history:?}");
        }
    }
    for_every_domain!(check_domain);
}
