//! Timeouts and retries of calls.

use core::time::Duration;

use bytes::Bytes;
use quorate_subjects::txn::saga::started_lab;
use quorate_txn::saga::executor::{Command, Config, Event, Plan, Report, Run, Step};

use super::{driver::lab_with_sagas, policies::NODE, uncalled::next_run};

#[test]
fn a_timeout_counts_from_the_start_of_its_own_call() {
    let trip = Plan::new("trip").stage([Step::undoable("flight")]).stage([Step::undoable("hotel")]);
    let call_timeout = Duration::from_secs(30);
    let retry_after = Duration::from_secs(1);
    let config = Config { call_timeout, retry_after, ..Config::new(NODE, vec![trip]) };
    let mut lab = lab_with_sagas(&config, 1);

    let flight = next_run(&mut lab).expect("a call");
    let booked = Command::Report { key: flight.key, report: Report::Done(Bytes::new()) };
    lab.submit_after(Duration::from_secs(10), NODE, booked);
    let hotel = next_run(&mut lab).expect("a call");
    let called_at = lab.now();
    assert_eq!((hotel.step, hotel.attempt), ("hotel", 1));

    let again = next_run(&mut lab).expect("a retry");
    assert_eq!((again.key, again.attempt), (hotel.key, 2));
    assert_eq!(lab.now().since(called_at), call_timeout + retry_after);
}

#[test]
pub(crate) fn a_hung_service_leaves_capacity_for_other_calls() {
    let plans = ["hangs", "works"].map(|name| Plan::new(name).stage([Step::pivot(name)]));
    let config = Config { running_max: 2, ..Config::new(NODE, plans.to_vec()) };
    let call_timeout = config.call_timeout;
    let mut lab = started_lab(config);
    for plan in ["hangs"; 20].into_iter().chain(["works"]) {
        lab.submit(NODE, Command::Start { id: None, plan, input: Bytes::new() });
    }
    lab.run(call_timeout + Duration::from_secs(1));
    let mut called = core::iter::from_fn(|| lab.next_event(Duration::ZERO)).map(|(_, event)| event);
    assert!(called.any(|event| matches!(event, Event::Run(Run { step: "works", .. }))));
}
