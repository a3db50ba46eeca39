//! Sagas and two-phase commit (2PC). The steps and participants do nothing, so this is the overhead.

use quorate_txn::{
    Bytes, Lab,
    commit::{self, Commit, Outcome, Vote},
    saga::{
        Config, Plan, Report, Step,
        executor::{Command, Event, Executor},
    },
};

use super::{Group, NODES, OPERATIONS, PAYLOAD, cluster, drive};

pub(super) fn measure(group: &mut Group<'_>) {
    group.bench("saga of 3 steps", OPERATIONS, executor, |lab| sagas(lab, true));
    group.bench("saga of 3 steps, compensated", OPERATIONS, executor, |lab| sagas(lab, false));
    for clients in [1, 64] {
        let name = format!("2PC with 2 participants, {clients} in flight");
        group.bench(&name, OPERATIONS, new_nodes, |lab| transactions(lab, clients));
    }
}

fn executor() -> Lab<Executor> {
    let plan = Plan::new("trip")
        .stage([Step::undoable("hotel")])
        .stage([Step::undoable("car")])
        .stage([Step::pivot("pay")]);
    let mut lab = Lab::new();
    lab.start(NODES[0], Config::new(NODES[0], vec![plan])).expect("the plan is valid");
    lab
}

fn sagas(lab: &mut Lab<Executor>, can_pay: bool) {
    let mut calls = 0;
    let start = |_| Command::Start { id: None, plan: "trip", input: PAYLOAD.into() };
    drive(lab, NODES[0], 1, start, |lab, source, event| {
        if let Event::Run(run) = &event {
            calls += 1;
            let report = if can_pay || run.step != "pay" {
                Report::Done(Bytes::new())
            } else {
                Report::Failed("refused".into())
            };
            lab.submit(source, Command::Report { key: run.key, report });
        }
        matches!(event, Event::Ended { outcome, .. } if outcome.is_ok() == can_pay)
    });
    assert_eq!(calls, OPERATIONS * if can_pay { 3 } else { 5 });
}

fn new_nodes() -> Lab<Commit> {
    let mut lab = cluster(commit::Config::new);
    for id in NODES {
        lab.submit(id, commit::Command::CreateWal);
    }
    lab.run(std::time::Duration::from_secs(1));
    lab.take_events();
    lab
}

fn transactions(lab: &mut Lab<Commit>, clients: usize) {
    let [coordinator, participants @ ..] = NODES;
    let begin = |_| commit::Command::Begin { shares: participants.map(|id| (id, PAYLOAD.into())).into() };
    drive(lab, coordinator, clients, begin, |lab, source, event| {
        if let commit::Event::Prepare { txn, .. } = event {
            lab.submit(source, commit::Command::Vote { txn, vote: Vote::Yes });
        } else if let commit::Event::Finish { txn, .. } = event {
            lab.submit(source, commit::Command::Done { txn });
        }
        matches!(event, commit::Event::Decided { outcome: Outcome::Commit, .. })
    });
}
