//! Two-phase commit.

use quorate_machine::{Lab, NodeId};
use quorate_subjects::extreme_settings::{NODES, Started, Trial, check, payload};
use quorate_txn::commit::{Command, Commit, Config, Event, Outcome, Vote};

fn start(lab: &mut Lab<Commit>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::new(id);
    trial.vary("vote_timeout", &mut config.vote_timeout);
    trial.vary("resend_after", &mut config.resend_after);
    trial.vary("share_bytes_max", &mut config.share_bytes_max);
    trial.vary("open_max", &mut config.open_max);

    lab.start(id, config)?;
    if lab.node(id).is_some_and(|node| node.wal().is_none()) {
        lab.submit(id, Command::CreateWal);
    }
    Ok(())
}

fn commands(_: &Commit, number: usize) -> Vec<Command> {
    let participants = &NODES[number % NODES.len()..];
    let shares = participants.iter().map(|id| (*id, payload(number))).collect();
    vec![Command::Begin { shares }]
}

fn handle(lab: &mut Lab<Commit>, id: NodeId, event: &Event) -> bool {
    if let Event::Prepare { txn, .. } = *event {
        lab.submit(id, Command::Vote { txn, vote: Vote::Yes });
    } else if let Event::Finish { txn, .. } = *event {
        lab.submit(id, Command::Done { txn });
    }
    matches!(event, Event::Decided { outcome: Outcome::Commit, .. })
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |lab, id, event| handle(lab, id, &event));
}
