//! Sagas whose service has a finite rate, after bursts and outages. The service handles its requests in order, and does
//! not notice that a caller has gone.
//!
//! The node has the default timeouts and retries. Its slots, the service's rate and the load are a tenth of a realistic
//! size, which keeps the tests cheap.

use core::time::Duration;

use quorate_machine::{Lab, Time};
use quorate_sim::depth;
use quorate_txn::saga::{
    Config, Plan, Step,
    executor::{Command, Event, Executor, Run},
};

use crate::{
    driver::{config, lab_with_sagas, succeed, time_out},
    policies::{NODE, SECOND},
};

const MINUTE: Duration = Duration::from_secs(60);
const SLOTS: usize = 100;
/// The service completes two calls per second.
const WORK_PER_CALL: Duration = Duration::from_millis(500);
/// Sagas start at this interval throughout.
const INTERVAL: Duration = Duration::from_secs(2);
const OUTAGE_BEGINS: Duration = MINUTE;
const OUTAGE_ENDS: Duration = Duration::from_mins(11);
const END: Duration = Duration::from_mins(30);

struct Load {
    /// One for each stage. They all call the same service.
    steps: &'static [&'static str],
    /// How many sagas start at the beginning.
    burst: usize,
    outage: Option<Outage>,
    /// When the driver drops a request, and reports an unknown outcome.
    request_timeout: Duration,
    restarts_after_outage: bool,
}

const STEADY: Load = Load {
    steps: &["pay"],
    burst: 0,
    outage: None,
    request_timeout: Duration::from_secs(25),
    restarts_after_outage: false,
};

/// What the service does with the requests of ten minutes.
#[derive(Clone, Copy)]
enum Outage {
    Refuses,
    Loses,
    /// It works on them when the outage has ended.
    Queues,
}

struct Service {
    outage: Option<Outage>,
    /// When it has completed all requests so far.
    idle_at: Time,
}

impl Service {
    /// The response to a call and its latency, if there is one.
    fn call(&mut self, now: Time, run: &Run) -> Option<(Command, Duration)> {
        let is_down = (OUTAGE_BEGINS..OUTAGE_ENDS).contains(&now.since(Time::ZERO));
        let arrives_at = match self.outage {
            Some(Outage::Refuses) if is_down => return Some((time_out(run), Duration::ZERO)),
            Some(Outage::Loses) if is_down => return None,
            Some(Outage::Queues) if is_down => Time::ZERO + OUTAGE_ENDS,
            _ => now,
        };

        self.idle_at = self.idle_at.max(arrives_at) + WORK_PER_CALL;
        Some((succeed(run), self.idle_at.since(now)))
    }
}

/// The last step is the pivot, so it is retried throughout an outage.
fn plan(steps: &[&'static str], limit: usize) -> Plan {
    let (pivot, earlier) = steps.split_last().expect("there is a step");
    let mut plan = Plan::new("order");
    for name in earlier {
        plan = plan.stage([Step::undoable(name).running_max(limit)]);
    }
    plan.stage([Step::pivot(pivot).running_max(limit)])
}

/// How many sagas have not completed in the end, if each step has this limit.
fn incomplete_sagas(load: &Load, limit: usize) -> usize {
    let config = Config { running_max: SLOTS, ..config(plan(load.steps, limit)) };
    let mut lab = lab_with_sagas(&config, load.burst);
    let mut service = Service { outage: load.outage, idle_at: Time::ZERO };
    let mut incomplete = load.burst;

    while lab.now() < Time::ZERO + END {
        if load.restarts_after_outage && lab.now() == Time::ZERO + OUTAGE_ENDS {
            lab.start(NODE, config.clone()).expect("a valid WAL");
        }

        lab.submit(NODE, Command::Start { id: None, plan: "order", input: "".into() });
        incomplete += 1;
        incomplete -= serve_for_an_interval(&mut lab, &mut service, load.request_timeout);
    }
    incomplete
}

/// Returns how many sagas have completed.
fn serve_for_an_interval(lab: &mut Lab<Executor>, service: &mut Service, request_timeout: Duration) -> usize {
    let end = lab.now() + INTERVAL;
    let mut completed = 0;
    while let Some((_, event)) = lab.next_event(end.since(lab.now())) {
        if let Event::Ended { outcome: Ok(_), .. } = event {
            completed += 1;
        }

        let Event::Run(run) = event else { continue };
        match service.call(lab.now(), &run) {
            Some((response, latency)) if latency < request_timeout => {
                lab.submit_after(latency, NODE, response)
            }
            _ => lab.submit_after(request_timeout, NODE, time_out(&run)),
        };
    }
    completed
}

/// The steps have the limit that the guide advises: together, half of the calls that the service completes within the
/// timeout. The full tier also checks that the load needs that limit.
#[track_caller]
fn assert_recovers(load: &Load) {
    let calls = load.request_timeout.as_millis() / WORK_PER_CALL.as_millis();
    let limit = usize::try_from(calls).expect("a small number") / 2 / load.steps.len();

    let incomplete = incomplete_sagas(load, limit);
    assert!(incomplete <= 1, "{incomplete} sagas are open or compensated");
    assert!(!depth::is_full() || incomplete_sagas(load, SLOTS) > 100, "the load is no overload");
}

#[test]
pub(crate) fn a_slow_service_recovers_from_a_burst() {
    assert_recovers(&Load { burst: 200, ..STEADY });
}

#[test]
fn a_service_with_two_steps_recovers_from_a_burst() {
    assert_recovers(&Load { steps: &["reserve", "pay"], burst: 200, ..STEADY });
}

#[test]
fn a_service_with_a_short_timeout_recovers_from_a_burst() {
    assert_recovers(&Load { burst: 200, request_timeout: 5 * SECOND, ..STEADY });
}

#[test]
fn a_service_recovers_after_it_has_refused_requests() {
    assert_recovers(&Load { outage: Some(Outage::Refuses), ..STEADY });
}

#[test]
fn a_service_recovers_after_it_has_lost_requests() {
    assert_recovers(&Load { outage: Some(Outage::Loses), ..STEADY });
}

#[test]
fn a_service_recovers_after_it_has_queued_requests() {
    assert_recovers(&Load { outage: Some(Outage::Queues), ..STEADY });
}

#[test]
fn a_service_recovers_when_a_restart_resumes_a_backlog() {
    assert_recovers(&Load { outage: Some(Outage::Loses), restarts_after_outage: true, ..STEADY });
}
