//! Checks that the comparisons of linearizability checkers reject wrong verdicts.

use std::time::Duration;

use quorate_bench::linearizability::{TimedVerdict, WrongRead, compare_recorded};

const fn verdict(linearizable: Option<bool>) -> TimedVerdict {
    TimedVerdict { linearizable, time: Duration::ZERO, steps: 0 }
}

#[test]
fn both_linearizability_checkers_pass_the_check() {
    let history = WrongRead::new(3, 10, 1);
    assert_eq!(history.measure(WrongRead::quorate).linearizable, Some(false));
    assert_eq!(history.measure(WrongRead::stateright).linearizable, Some(false));
}

#[test]
fn porcupine_lets_an_unknown_write_take_effect_late_and_a_failed_one_never() {
    for (outcome, linearizable) in [("info", true), ("fail", false), ("ok", false)] {
        let history = format!(
            "{{:process 0, :type :invoke, :f :write, :value 1}}
             {{:process 0, :type :{outcome}, :f :write, :value 1}}
             {{:process 1, :type :invoke, :f :read, :value nil}}
             {{:process 1, :type :ok, :f :read, :value 0}}
             {{:process 1, :type :invoke, :f :cas, :value [1 2]}}
             {{:process 1, :type :ok, :f :cas, :value [1 2]}}"
        );
        let comparison = compare_recorded(&history, "edn").expect("the verdicts are equal");
        assert_eq!(comparison.porcupine.linearizable, Some(linearizable), "{outcome}");
    }
}

#[test]
fn porcupine_keeps_the_keys_of_a_store_apart() {
    for (key, linearizable) in [("a", true), ("b", false)] {
        let history = format!(
            r#"{{:process 0, :type :invoke, :f :append, :key "a", :value "x"}}
               {{:process 0, :type :ok, :f :append, :key "a", :value "x"}}
               {{:process 0, :type :invoke, :f :get, :key "{key}", :value nil}}
               {{:process 0, :type :ok, :f :get, :key "{key}", :value "x"}}"#
        );
        let comparison = compare_recorded(&history, "txt").expect("the verdicts are equal");
        assert_eq!(comparison.porcupine.linearizable, Some(linearizable), "{key}");
    }
}

#[test]
#[should_panic(expected = "the verdict is wrong")]
fn a_linearizability_checker_that_accepts_everything_is_rejected() {
    WrongRead::new(3, 10, 1).measure(|_| verdict(Some(true)));
}

#[test]
#[should_panic(expected = "the verdict is wrong")]
fn a_linearizability_checker_that_accepts_nothing_is_rejected() {
    WrongRead::new(3, 10, 1).measure(|_| verdict(Some(false)));
}

#[test]
#[should_panic(expected = "the verdict is wrong")]
fn giving_up_does_not_count_as_finding_a_violation() {
    verdict(None).check(false);
}
