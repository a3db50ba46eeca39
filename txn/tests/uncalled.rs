//! A step that was never called is not compensated.

use core::time::Duration;

use quorate_machine::Lab;
use quorate_txn::saga::executor::{Command, Config, Event, Executor, Plan, Report, Run, Step};

use super::{driver::lab_with_sagas, policies::NODE};

pub(crate) fn next_run(lab: &mut Lab<Executor>) -> Option<Run> {
    loop {
        if let Event::Run(run) = lab.next_event(Duration::from_secs(600))?.1 {
            return Some(run);
        }
    }
}

fn report(lab: &mut Lab<Executor>, run: &Run, report: Report) {
    lab.submit(NODE, Command::Report { key: run.key, report });
}

#[test]
fn a_restart_after_the_last_compensation_does_not_go_on_with_the_next_stage() {
    let plan = Plan::new("trip").stage([Step::undoable("hotel")]).stage([Step::pivot("pay")]);
    let config = Config { attempts_max: 1, ..Config::new(NODE, vec![plan]) };
    let mut lab = lab_with_sagas(&config, 1);
    for answer in [Report::Unknown("no response".into()), Report::Done("".into())] {
        let run = next_run(&mut lab).expect("a call");
        assert_eq!(run.step, "hotel");
        report(&mut lab, &run, answer);
    }
    lab.run(Duration::from_secs(1)); // the saga has ended, but nobody waits for that record
    lab.start(NODE, config).expect("the journal can be read");
    assert_eq!(next_run(&mut lab), None);
    assert_eq!(lab.node(NODE).expect("it runs").open(), 0);
}

#[test]
fn a_step_that_waits_for_its_turn_is_not_compensated() {
    let steps = ["flight", "hotel", "car"].map(Step::undoable);
    let config = Config { running_max: 1, ..Config::new(NODE, vec![Plan::new("trip").stage(steps)]) };
    let mut lab = lab_with_sagas(&config, 1);
    let mut called = Vec::new();
    while let Some(run) = next_run(&mut lab) {
        lab.run(Duration::from_millis(10)); // the report before is on disk
        report(
            &mut lab,
            &run,
            if run.step == "flight" { Report::Failed("refused".into()) } else { Report::Done("".into()) },
        );
        called.push((run.step, run.key.undo));
    }
    assert_eq!(called, [("flight", false), ("hotel", false), ("hotel", true)]);
}
