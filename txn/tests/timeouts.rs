//! Timeouts and retries of calls.
#![allow(deprecated, reason = "`Sagas` wraps the executor, so this tests both")]

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Tag, Time};
use quorate_txn::saga::{Command, Config, Event, Image, Plan, Report, Run, Sagas, Step};

fn at(seconds: u64) -> Time {
    Time::ZERO + Duration::from_secs(seconds)
}

/// Feeds an input, confirms the records, and returns the calls to make.
fn step(node: &mut Sagas, out: &mut OutboxOf<Sagas>, now: Time, input: InputOf<Sagas>) -> Vec<Run> {
    let mut runs = Vec::new();
    for input in [Some(input), None] {
        node.step(now, input.unwrap_or(Input::Persisted(out.issued())), out);
        runs.extend(out.drain().filter_map(|effect| match effect {
            Effect::Emit(Event::Run(run)) => Some(run),
            Effect::Emit(_) | Effect::Persist { .. } | Effect::Send { .. } => None,
        }));
    }
    runs
}

#[test]
fn a_timeout_counts_from_the_start_of_its_own_call() {
    let trip = Plan::new("trip").stage([Step::undoable("flight")]).stage([Step::undoable("hotel")]);
    let call_timeout = Duration::from_secs(30);
    let retry_after = Duration::from_secs(1);
    let config = Config { call_timeout, retry_after, ..Config::new(NodeId(1), vec![trip]) };
    let mut node = Sagas::recover(config, Image::default(), 1, Time::ZERO).expect("a good configuration");
    let mut out = OutboxOf::<Sagas>::new();

    let start = Command::Start { plan: "trip", input: Bytes::new() };
    let flight = step(&mut node, &mut out, at(0), Input::Submit { tag: Tag(1), command: start });
    let booked = Command::Report { key: flight[0].key, report: Report::Done(Bytes::new()) };
    let hotel = step(&mut node, &mut out, at(10), Input::Submit { tag: Tag(2), command: booked });
    assert_eq!((hotel[0].step, hotel[0].attempt), ("hotel", 1));

    let mut now = at(10);
    let mut again = Vec::new();
    while again.is_empty() {
        now = node.deadline().expect("the hotel has not answered").max(now);
        again = step(&mut node, &mut out, now, Input::Wake);
    }
    assert_eq!((now, again[0].key, again[0].attempt), (at(10 + 30 + 1), hotel[0].key, 2));
}

#[test]
pub(crate) fn a_hung_service_leaves_capacity_for_other_calls() {
    const NODE: NodeId = NodeId(1);
    let plans = ["hangs", "works"].map(|name| Plan::new(name).stage([Step::pivot(name)]));
    let config = Config { running_max: 2, ..Config::new(NODE, plans.to_vec()) };
    let call_timeout = config.call_timeout;
    let mut lab: Lab<Sagas> = Lab::new();
    lab.start(NODE, config).expect("an empty disk");
    for plan in ["hangs"; 20].into_iter().chain(["works"]) {
        lab.submit(NODE, Command::Start { plan, input: Bytes::new() });
    }
    lab.run(call_timeout + Duration::from_secs(1));
    let mut called = core::iter::from_fn(|| lab.next_event(Duration::ZERO)).map(|(_, event)| event);
    assert!(called.any(|event| matches!(event, Event::Run(Run { step: "works", .. }))));
}
