//! Sagas of one step. Those of the plan `slow` wait, and the further ones have the plan `fast`.

use bytes::Bytes;
use quorate_machine::{Durable, NodeId, Time};
use quorate_txn::saga::{
    Config, Key, Plan, Report, Step,
    executor::{Command, Event, Executor, Image},
};

use super::PAYLOAD;
use crate::{
    case::{Backlog, Case},
    meter::Meter,
    net::{Application, Net, ms, seed},
    probe::Roles,
};

const SLOW: &str = "slow";
const FAST: &str = "fast";

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case::new("sagas: waiting for slots", slots).backlog(Backlog::Stays),
        Case::new("sagas: waiting for their step's limit", step_limit),
        Case::new("sagas: waiting for retries", retries),
        Case::new("sagas: waiting for approvals", approvals).backlog(Backlog::Stays),
    ]
}

/// Calls that never return hold all of the node's slots.
fn slots(meter: &mut Meter<'_>) {
    let config = config(Step::undoable(SLOW));
    let mut net = start(&config, |net, _, event| respond(net, &event, |_| None));
    for _ in 0..config.running_max {
        net.submit(0, begin(SLOW));
    }
    fill_and_probe(&mut net, meter);
}

/// The first call holds the only slot of its step until it times out, which is during the recovery.
fn step_limit(meter: &mut Meter<'_>) {
    let mut config = config(Step::undoable(SLOW).running_max(1));
    config.call_timeout = ms(1_000);
    let mut net = start(&config, |net, _, event| {
        if net.kept.is_none() && matches!(event, Event::Run(_)) {
            net.kept = Some(event);
            return 0;
        }
        respond(net, &event, |key| Some(done(key)))
    });
    fill_and_probe(&mut net, meter);
}

fn retries(meter: &mut Meter<'_>) {
    let mut net = start(&config(Step::undoable(SLOW)), |net, _, event| {
        respond(net, &event, |key| {
            Some(Command::Report { key, report: Report::Unknown("no response".into()) })
        })
    });
    fill_and_probe(&mut net, meter);
}

fn approvals(meter: &mut Meter<'_>) {
    let mut net = start(&config(Step::undoable(SLOW)), |net, _, event| {
        respond(net, &event, |key| Some(Command::Pending { key }))
    });
    fill_and_probe(&mut net, meter);
}

fn fill_and_probe(net: &mut Net<Executor>, meter: &mut Meter<'_>) {
    net.fill(0, meter.size, &|_| begin(SLOW));
    net.run(ms(10));
    net.probe(meter, Roles::FIRST_NODE, &|_| begin(FAST));
}

fn config(slow: Step) -> Config {
    let plans = vec![Plan::new(SLOW).stage([slow]), Plan::new(FAST).stage([Step::undoable(FAST)])];
    Config::new(NodeId(0), plans)
}

fn start(config: &Config, application: Application<Executor>) -> Net<Executor> {
    let start =
        |id| Executor::recover(config.clone(), Image::default(), seed(id), Time::ZERO).expect("a new node");
    Net::new(1, start, application)
}

const fn begin(plan: &'static str) -> Command {
    Command::Start { id: None, plan, input: PAYLOAD }
}

const fn done(key: Key) -> Command {
    Command::Report { key, report: Report::Done(Bytes::new()) }
}

/// Responds to the first attempt of a slow call with `slow`, and completes all other calls.
fn respond(net: &mut Net<Executor>, event: &Event, slow: fn(Key) -> Option<Command>) -> usize {
    if let Event::Run(run) = event {
        let response = if run.plan == SLOW && run.attempt == 1 { slow(run.key) } else { Some(done(run.key)) };
        if let Some(response) = response {
            net.submit(0, response);
        }
    }
    usize::from(matches!(event, Event::Ended { .. }))
}
