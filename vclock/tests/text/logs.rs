//! Checks of logs.

use std::collections::BTreeSet;

use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_vclock::{
    Causality, VClock,
    shiviz::{Event, Execution, Log, Message, write_event},
};

use super::executions::{make, pasts, shuffle};

/// Whether some execution has these clocks. An event must have seen the previous event at its host, the event
/// that each entry names, everything that these have seen, and nothing else.
fn could_happen(events: &[Event]) -> bool {
    let find = |host: &str, number: u64| {
        let is_it = |event: &Event| event.host == host && event.number() == number;
        let mut found = events.iter().enumerate().filter(|(_, event)| is_it(event)).map(|(at, _)| at);
        // Two events with the same dot are invalid.
        let first = found.next()?;
        if found.next().is_some() { None } else { Some(first) }
    };
    let mut causes = Vec::new();
    for event in events {
        let number = event.number();
        let Some(before) = number.checked_sub(1) else { return false };
        let named = event.clock.iter().map(|dot| (dot.actor.as_str(), dot.counter.get()));
        let others = named.filter(|(host, _)| *host != event.host);
        let own = (before > 0).then_some((event.host.as_str(), before));
        let found: Option<Vec<usize>> = others.chain(own).map(|(host, number)| find(host, number)).collect();
        let (Some(found), Some(_)) = (found, find(&event.host, number)) else { return false };
        causes.push(found);
    }

    let pasts = pasts(&causes);
    events.iter().enumerate().all(|(at, event)| {
        let known = pasts[at].iter().chain([&at]).map(|at| (events[*at].host.clone(), events[*at].number()));
        let mut counted = VClock::new();
        counted.extend(known.filter_map(|(host, number)| quorate_vclock::Dot::new(host, number)));
        !pasts[at].contains(&at) && counted == event.clock
    })
}

fn assert_check_agrees(execution: &Execution) {
    let broken = execution.check();
    assert_eq!(broken.is_empty(), could_happen(&execution.events), "{execution:?}: {broken:?}");
}

fn event(host: &str, entries: &[(&str, u64)], line: usize) -> Event {
    let clock = entries.iter().map(|(actor, counter)| ((*actor).to_owned(), *counter)).collect();
    Event { host: host.to_owned(), clock, text: String::new(), line }
}

/// `check` reports exactly the impossible logs, among all logs of four events at two hosts and of three
/// events at three, with entries up to 2.
#[test]
pub(crate) fn exactly_the_impossible_executions_fail_the_check() {
    for number in 0..9_u64.pow(4) {
        let entry = |at: u32| number / 3_u64.pow(at) % 3;
        let of = |host, at: u32| event(host, &[("a", entry(2 * at)), ("b", entry(2 * at + 1))], 1);
        let events = vec![of("a", 0), of("a", 1), of("b", 2), of("b", 3)];
        assert_check_agrees(&Execution { label: String::new(), events });
    }

    for number in 0..27_u64.pow(3) {
        let entry = |at: u32| number / 3_u64.pow(at) % 3;
        let of = |host, at: u32| {
            event(host, &[("a", entry(3 * at)), ("b", entry(3 * at + 1)), ("c", entry(3 * at + 2))], 1)
        };
        let events = vec![of("a", 0), of("b", 1), of("c", 2)];
        assert_check_agrees(&Execution { label: String::new(), events });
    }
}

/// After one entry of a log was changed, `check` reports it exactly if the log is impossible.
#[test]
fn one_changed_entry_is_noticed() {
    let mut rng = Rng::new(7);
    for round in 0..depth::scaled(200).max(12) {
        let mut execution = make(&mut rng, 2 + round % 4, 3 + round % 12).execution;
        shuffle(&mut rng, &mut execution);
        assert_eq!(execution.check(), []);
        assert_check_agrees(&execution);

        for _ in 0..20 {
            let mut other = execution.clone();
            let at = usize::try_from(rng.below(other.events.len() as u64)).unwrap_or(0);
            let host =
                other.events[usize::try_from(rng.below(other.events.len() as u64)).unwrap_or(0)].host.clone();
            let clock = &mut other.events[at].clock;
            let held = clock.get(&host);
            let up = rng.below(2) == 0;
            let entries = clock.iter().map(|dot| (dot.actor.clone(), dot.counter.get()));
            let to = if up { held + 1 } else { held.saturating_sub(1) };
            *clock = entries.filter(|(actor, _)| *actor != host).chain([(host.clone(), to)]).collect();
            assert_check_agrees(&other);
        }
    }
}

fn written(execution: &Execution) -> String {
    let mut log = String::new();
    for event in &execution.events {
        write_event(&mut log, &event.host, &event.clock, &event.text).unwrap();
    }
    log
}

/// A log survives writing and reading, in both forms.
#[test]
fn a_log_is_read_as_it_was_written() {
    let mut rng = Rng::new(3);
    for round in 0..100 {
        let execution = make(&mut rng, 1 + round % 6, 1 + round % 40).execution;
        let log = written(&execution);
        let expected = Log { executions: vec![execution] };
        let read = log.parse::<Log>();
        assert_eq!(read.as_ref(), Ok(&expected), "{log}is read as {read:?}");

        // The same log with each text after its clock.
        let lines: Vec<&str> = log.lines().collect();
        let swapped: Vec<&str> = lines.chunks(2).flat_map(|pair| [pair[1], pair[0]]).collect();
        let swapped = swapped.join("\n");
        let mut expected = expected;
        for event in &mut expected.executions[0].events {
            event.line -= 1;
        }
        let read = swapped.parse::<Log>();
        assert_eq!(read.as_ref(), Ok(&expected), "{swapped}\nis read as {read:?}");
    }
}

/// The reconstructed messages, together with the order at each host, give exactly the real causes of each
/// event, and no message is redundant.
#[test]
pub(crate) fn inferred_messages_explain_the_clocks_without_redundancy() {
    let mut rng = Rng::new(5);
    for round in 0..150 {
        let made = make(&mut rng, 2 + round % 5, 2 + round % 30);
        let execution = made.execution;
        let found = execution.messages();
        let mut causes: Vec<Vec<usize>> = vec![Vec::new(); execution.events.len()];
        for (at, event) in execution.events.iter().enumerate() {
            let before = execution.events[..at].iter().rposition(|before| before.host == event.host);
            causes[at].extend(before);
        }
        let alone = pasts(&causes);
        for Message { from, to } in &found {
            causes[*to].push(*from);
        }

        let inferred = pasts(&causes);
        let happened = pasts(&made.causes);
        assert_eq!(inferred, happened, "{:?} were inferred from {:?}", found, written(&execution));

        for Message { from, to } in &found {
            let without: BTreeSet<usize> = causes[*to]
                .iter()
                .filter(|cause| *cause != from)
                .flat_map(|cause| inferred[*cause].iter().chain([cause]))
                .copied()
                .collect();
            assert!(!without.contains(from), "{from} to {to} is redundant: {}", written(&execution));
            assert!(!alone[*to].contains(from), "{from} to {to} is redundant: {}", written(&execution));
        }

        deeper(&execution, &happened);
        for (later, past) in happened.iter().enumerate() {
            for earlier in 0..later {
                let relation = execution.events[earlier].clock.compare(&execution.events[later].clock);
                assert_eq!(
                    past.contains(&earlier),
                    relation == Causality::Before,
                    "{earlier} is {relation} {later}: {}",
                    written(&execution)
                );
            }
        }
    }
}

/// The depth of an event is one more than the greatest depth of its causes.
fn deeper(execution: &Execution, pasts: &[BTreeSet<usize>]) {
    let depths = execution.depths();
    for (at, past) in pasts.iter().enumerate() {
        let expected = past.iter().map(|led| depths[*led] + 1).max().unwrap_or(0);
        assert_eq!(depths[at], expected, "{at} is at {}, not {expected}: {}", depths[at], written(execution));
    }
}
