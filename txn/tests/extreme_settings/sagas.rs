//! The saga executor.

use quorate_machine::{Lab, NodeId};
use quorate_subjects::extreme_settings::{INTERVAL, Started, Trial, check, payload};
use quorate_txn::saga::{
    Config, Plan, Report, Step,
    executor::{Command, Event, Executor},
};

fn start(lab: &mut Lab<Executor>, id: NodeId, trial: &mut Trial) -> Started {
    let first = Step::undoable("first")
        .call_timeout(trial.get("step's call_timeout").unwrap_or(INTERVAL))
        .retry_after(trial.get("step's retry_after").unwrap_or(INTERVAL))
        .attempts_max(trial.get("step's attempts_max").unwrap_or(3))
        .running_max(trial.get("step's running_max").unwrap_or(2));
    let plan = Plan::new("plan").stage([first]).stage([Step::undoable("second")]);

    let mut config = Config { call_timeout: INTERVAL, ..Config::new(id, vec![plan]) };
    trial.vary("call_timeout", &mut config.call_timeout);
    trial.vary("retry_after", &mut config.retry_after);
    trial.vary("attempts_max", &mut config.attempts_max);
    trial.vary("running_max", &mut config.running_max);
    trial.vary("sagas_max", &mut config.sagas_max);
    trial.vary("data_bytes_max", &mut config.data_bytes_max);
    trial.vary("remember_for", &mut config.remember_for);
    trial.vary("remember_bytes", &mut config.remember_bytes);
    trial.vary("remembered_max", &mut config.remembered_max);

    lab.start(id, config)?;
    Ok(())
}

fn commands(_: &Executor, number: usize) -> Vec<Command> {
    let id = (number % 2 == 1).then(|| number.to_string().into());
    vec![Command::Start { id, plan: "plan", input: payload(number) }]
}

fn handle(lab: &mut Lab<Executor>, id: NodeId, event: Event) -> bool {
    let Event::Run(run) = event else { return matches!(event, Event::Ended { .. }) };

    // The size of a saga's payload decides which of its steps fails, and how.
    let report = match (run.input.len(), run.step) {
        (0, "second") => Report::Failed("refused".into()),
        (2, "first") | (30, "second") => return false, // the call times out
        _ => Report::Done(run.input),
    };
    lab.submit(id, Command::Report { key: run.key, report });
    false
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, handle);
}
