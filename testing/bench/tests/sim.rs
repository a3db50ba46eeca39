//! Checks that every simulator does all of the work that is measured.

use quorate_bench::sim::{Found, Outcome, Race, Runner, Search, Searcher};

#[test]
fn every_simulator_carries_out_every_write_with_the_same_messages() {
    for runner in Runner::ALL {
        for (nodes, registers) in [(1, 1), (3, 1), (5, 7), (5, 200)] {
            let race = Race { nodes, registers, writes: 20 };
            let writes = 20 * u64::from(registers);
            let messages = writes * 2 * (u64::from(nodes) - 1);
            assert_eq!(runner.run(race), Outcome { writes, messages }, "{runner}: {race:?}");
        }
    }
}

#[test]
fn every_explorer_closes_the_scope_with_states_of_the_same_order() {
    for (nodes, commands, wakes) in [(1, 2, 0), (3, 1, 1), (3, 2, 2), (5, 1, 1)] {
        let search = Search { nodes, commands, wakes };
        let [ours, theirs] = Searcher::ALL.map(|searcher| searcher.run(search));
        search.check(ours, theirs);
    }
}

#[test]
#[should_panic(expected = "wrong has done other work")]
fn a_simulator_that_skips_messages_is_rejected() {
    Race { nodes: 3, registers: 1, writes: 20 }.check("wrong", Outcome { writes: 20, messages: 40 });
}

#[test]
#[should_panic(expected = "the searchers have done different work")]
fn an_explorer_that_stops_early_is_rejected() {
    let search = Search { nodes: 3, commands: 1, wakes: 1 };
    search.check(Found { states: 1, transitions: 0 }, Searcher::Stateright.run(search));
}

#[test]
fn simulators_are_found_by_their_names() {
    for runner in Runner::ALL {
        assert_eq!(runner.name().parse(), Ok(runner));
    }
    for searcher in Searcher::ALL {
        assert_eq!(searcher.name().parse(), Ok(searcher));
    }
    assert!("another".parse::<Runner>().is_err() && "another".parse::<Searcher>().is_err());
}
