//! After every event, the online checker has the same verdict as a complete check.

use crate::common::{
    Domain, Rng, SMALL, Shape, domains::for_every_domain, linearizable_history, with_changed_result,
};
use quorate_consistency::{
    Event, HistoryBuilder, Malformed, Online, Options, Outcome, Reduction, Reductions, Standing, Verdict,
    check,
    spec::{Register, RegisterOp, RegisterRet},
};
use quorate_sim::depth;

/// Feeds a random history to the online and the batch checker, and compares them after each event. Half of
/// the operations that never return are reported as unknown immediately, and some that return are reported as
/// failed. Returns the index of an event at which the history is a violation, if there is one.
fn compare_with_batch<D: Domain>(domain: &D, seed: u64, shape: Shape, options: Options) -> Option<usize> {
    let spec = domain.spec();
    let mut rng = Rng(seed);
    let mut history = linearizable_history(domain, &mut rng, shape);
    for _ in 0..rng.below(3) {
        history = with_changed_result(domain, &mut rng, &history);
    }

    let mut online = Online::new(&spec, options);
    let mut builder = HistoryBuilder::new();
    let mut violated = None;
    for (index, event) in history.events().iter().enumerate() {
        match event {
            Event::Call(id) => {
                let process = id.index() as u64;
                let op = &history.get(*id)?.op;
                let online_result = online.invoke(process, op.clone());
                let batch_result = builder.invoke(process, op.clone());
                assert_eq!(online_result.map_err(Malformed::from), batch_result.map_err(Malformed::from));
                if matches!(history.get(*id)?.outcome, Outcome::Unknown) && rng.chance(50) {
                    assert_eq!(online.info(process), builder.info(process));
                }
            }
            Event::Return(id) if rng.chance(5) => {
                assert_eq!(online.fail(id.index() as u64), builder.fail(id.index() as u64));
            }
            Event::Return(id) => {
                let process = id.index() as u64;
                let ret = history.get(*id)?.ret()?;
                let online_result = online.ok(process, ret.clone());
                let batch_result = builder.ok(process, ret.clone());
                assert_eq!(online_result.map_err(Malformed::from), batch_result.map_err(Malformed::from));
            }
        }

        // The comparison ends after a violation: a later failure removes an operation from the batch history,
        // which can change the verdict.
        let so_far = builder.clone().finish();
        let expected = match check(&spec, &so_far) {
            Verdict::Ok(_) => Standing::Linearizable,
            Verdict::Violation(_) if violated.is_some() => return Some(index),
            Verdict::Violation(found) => Standing::Violation { op: found.op },
            Verdict::Unknown(why) => panic!("{why:?}"),
        };

        match (online.standing(), expected) {
            (Standing::Violation { .. }, Standing::Violation { .. }) => violated = Some(index),
            (found, expected) => assert_eq!(found, expected, "{so_far:?}"),
        }
    }
    violated
}

#[test]
fn the_online_verdict_matches_the_batch_verdict_at_every_prefix() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut violated = 0;
        for seed in 0..depth::scaled(500) {
            let shape = Shape { operations: 12, processes: 4, failed_percent: 0, ..SMALL };
            violated += u32::from(compare_with_batch(domain, seed, shape, Options::default()).is_some());
        }

        println!("{name}: {violated} of 500 become a violation");
        assert!(!depth::is_full() || (5..495).contains(&violated), "{name}: {violated}");
    }
    for_every_domain!(check_domain);
}

#[test]
fn the_online_verdict_matches_the_batch_verdict_with_single_reductions() {
    fn check_domain<D: Domain>(_: &str, domain: &D) {
        for seed in 0..depth::scaled(200).max(4) {
            let mut options = Options::default();
            options.reductions = Reductions::NONE.with(Reduction::ALL[usize::try_from(seed % 4).unwrap()]);
            compare_with_batch(domain, seed, SMALL, options);
        }
    }
    for_every_domain!(check_domain);
}

#[test]
fn a_long_run_keeps_a_short_window() {
    let spec = Register { initial: 0 };
    let mut online = Online::new(&spec, Options::default());
    for nth in 0..depth::scaled(50_000_u32) {
        online.invoke(1, RegisterOp::Write(nth)).unwrap();
        online.invoke(2, RegisterOp::Read).unwrap();
        online.ok(1, RegisterRet::Written).unwrap();
        online.ok(2, RegisterRet::Value(nth)).unwrap();
    }

    assert_eq!(online.standing(), Standing::Linearizable);
    let op = online.invoke(3, RegisterOp::Read).unwrap();
    online.ok(3, RegisterRet::Value(5)).unwrap();
    assert_eq!(online.standing(), Standing::Violation { op });
}

#[test]
fn a_client_that_never_answers_does_not_slow_the_others_down() {
    let spec = Register { initial: 0 };
    let mut online = Online::new(&spec, Options::default());
    let stuck = online.invoke(9, RegisterOp::Read).unwrap();
    // If the time were quadratic in the number of writes, this test would need billions of steps.
    let writes = depth::scaled(40_000_u32);
    for nth in 0..writes {
        online.invoke(1, RegisterOp::Write(nth)).unwrap();
        online.invoke(2, RegisterOp::Read).unwrap();
        online.ok(1, RegisterRet::Written).unwrap();
        online.ok(2, RegisterRet::Value(nth)).unwrap();
    }

    let mut late = online.clone();
    let recent_value = writes / 40 * 39;
    late.ok(9, RegisterRet::Value(recent_value)).unwrap();
    assert_eq!(late.standing(), Standing::Linearizable);

    let never_written = writes;
    online.ok(9, RegisterRet::Value(never_written)).unwrap();
    assert_eq!(online.standing(), Standing::Violation { op: stuck });
}

#[test]
fn the_online_checker_rejects_malformed_events_and_stays_unchanged() {
    let spec = Register { initial: 0 };
    let mut online = Online::new(&spec, Options::default());
    let refused = online.ok(1, RegisterRet::Written).unwrap_err();
    assert_eq!((refused.why, refused.payload), (Malformed::NotInvoked { process: 1 }, RegisterRet::Written));

    let open = online.invoke(1, RegisterOp::Write(1)).unwrap();
    let refused = online.invoke(1, RegisterOp::Read).unwrap_err();
    assert_eq!(refused.why, Malformed::DoubleInvoke { process: 1, open });

    let mut other = online.clone();
    other.ok(1, RegisterRet::Value(1)).unwrap();
    assert_eq!(other.standing(), Standing::Violation { op: open });
    online.ok(1, RegisterRet::Written).unwrap();
    assert_eq!(online.standing(), Standing::Linearizable);
}

#[test]
fn too_many_configurations_give_unknown() {
    let spec = Register { initial: 0 };
    let mut online = Online::new(&spec, Options::default()).configurations_max(10);
    for process in 0..6 {
        online.invoke(process, RegisterOp::Write(process)).unwrap();
    }
    online.invoke(9, RegisterOp::Read).unwrap();
    online.ok(9, RegisterRet::Value(99)).unwrap();
    assert_eq!(online.standing(), Standing::Unknown);
}
