//! Checks that every simulator does all of the work that is measured.

use quorate_bench::sim::{ModelChecker, Outcome, Search, SearchCounts, Simulator, Workload};

#[test]
fn every_simulator_carries_out_every_write_with_the_same_messages() {
    for simulator in Simulator::ALL {
        for (nodes, registers) in [(1, 1), (3, 1), (5, 7), (5, 200)] {
            let workload = Workload { nodes, registers, writes: 20 };
            let writes = 20 * u64::from(registers);
            let messages = writes * 2 * (u64::from(nodes) - 1);
            assert_eq!(simulator.run(workload), Outcome { writes, messages }, "{simulator}: {workload:?}");
        }
    }
}

#[test]
fn both_model_checkers_explore_a_similar_number_of_states() {
    for (nodes, commands, wakes) in [(1, 2, 0), (3, 1, 1), (3, 2, 2), (5, 1, 1)] {
        let search = Search { nodes, commands, wakes };
        let [ours, theirs] = ModelChecker::ALL.map(|model_checker| model_checker.run(search));
        search.check(ours, theirs);
    }
}

#[test]
#[should_panic(expected = "wrong has done other work")]
fn a_simulator_that_skips_messages_is_rejected() {
    Workload { nodes: 3, registers: 1, writes: 20 }.check("wrong", Outcome { writes: 20, messages: 40 });
}

#[test]
#[should_panic(expected = "the searchers have done different work")]
fn a_model_checker_that_stops_early_is_rejected() {
    let search = Search { nodes: 3, commands: 1, wakes: 1 };
    search.check(SearchCounts { states: 1, transitions: 0 }, ModelChecker::Stateright.run(search));
}

#[test]
fn simulators_are_found_by_their_names() {
    for simulator in Simulator::ALL {
        assert_eq!(simulator.name().parse(), Ok(simulator));
    }
    for model_checker in ModelChecker::ALL {
        assert_eq!(model_checker.name().parse(), Ok(model_checker));
    }
    assert!("another".parse::<Simulator>().is_err() && "another".parse::<ModelChecker>().is_err());
}
