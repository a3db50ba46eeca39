//! After a restart at any step, a node of two-phase commit gives the same answers and accepts the same commands.
//! Each exception here follows from the guide's table of restarts, or from the API's documentation.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::{Durable, Effect, Lab, NodeId, Rng, Seed, Stepper, Time};
use quorate_sim::depth;
use quorate_subjects::txn::commit::started_lab;
use quorate_txn::commit::{Command, Commit, Config, Event, Outcome, Txn, Vote};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn is_accepted(node: &Commit, command: Command) -> bool {
    let mut node = Stepper::new(node.clone());
    node.submit(Time::ZERO, command);
    while let Some(effect) = node.poll(Time::ZERO) {
        if matches!(effect, Effect::Emit(Event::Refused { .. })) {
            return false;
        }
    }
    true
}

/// `participants` has the number of participants of each transaction that any node was asked to prepare.
fn assert_same_after_restart(lab: &Lab<Commit>, id: NodeId, participants: &BTreeMap<Txn, usize>) {
    let old = lab.node(id).expect("it runs");
    let mut image = lab.disk(id).expect("a valid disk").clone();
    for record in lab.unsynced(id) {
        Commit::absorb(&mut image, record.clone()).expect("a valid record");
    }
    let new = Commit::recover(Config::new(id), image.clone(), Seed::from_parts(0, 0), Time::ZERO)
        .expect("a valid image");

    // Undecided transactions are aborted, and the watermark never passes a commit that is still open.
    assert_eq!(new.open(), image.committed.len());
    assert!(new.open() <= old.open());
    assert!(image.committed.keys().all(|number| old.oldest() <= *number && new.oldest() <= *number));

    for (&txn, &count) in participants {
        let in_doubt =
            |node: &Commit| node.in_doubt().find(|(of, _)| *of == txn).map(|(_, share)| share.clone());
        let is_held = image.held.contains_key(&txn);
        let was_finishing = is_accepted(old, Command::Done { txn });
        let is_finishing = is_accepted(&new, Command::Done { txn });

        // A vote is accepted only after the request has come again.
        assert!(!is_accepted(&new, Command::Vote { txn, vote: Vote::Yes }));

        if in_doubt(old).is_some() {
            assert_eq!(in_doubt(&new), in_doubt(old));
        }
        if !is_held {
            assert!(in_doubt(&new).is_none() && !is_finishing);
        } else if count == 1 {
            assert!(is_finishing, "{txn} is decided by the vote");
        } else {
            // Even if the outcome was known, it is not recorded before `Done`.
            assert!(in_doubt(&new).is_some() && !is_finishing);
            let is_voting = lab.unsynced(id).next().is_some();
            assert!(in_doubt(old).is_some() || was_finishing || is_voting);
        }
    }
}

fn begin(lab: &mut Lab<Commit>, rng: &mut Rng) {
    let count = 1 + usize::try_from(rng.below(3)).expect("a small number");
    let shares = NODES.iter().rev().take(count).map(|id| (*id, count.to_string().into())).collect();
    lab.submit_after(Duration::from_millis(rng.below(20)), NODES[0], Command::Begin { shares });
}

#[test]
fn a_restart_keeps_every_promise_and_every_decision() {
    let mut commits = 0;
    for seed in depth::seeds(200) {
        let mut rng = Rng::new(seed);
        let mut lab = started_lab(NODES.map(Config::new));
        for _ in 0..4 {
            begin(&mut lab, &mut rng);
        }

        let mut participants = BTreeMap::new();
        let end = lab.now() + Duration::from_secs(1);
        while let Some(stepped) = lab.next_step(end) {
            for (id, event) in lab.take_events() {
                let delay = Duration::from_millis(rng.below(10));
                match event {
                    Event::Prepare { txn, share } => {
                        participants.insert(txn, usize::from(share[0] - b'0'));
                        let vote = match rng.below(8) {
                            0 => Vote::No,
                            1 => Vote::ReadOnly,
                            _ => Vote::Yes,
                        };
                        lab.submit_after(delay, id, Command::Vote { txn, vote });
                    }
                    Event::Finish { txn, .. } => {
                        lab.submit_after(delay, id, Command::Done { txn });
                    }
                    Event::Decided { outcome: Outcome::Commit, .. } => commits += 1,
                    Event::Recovered { .. }
                    | Event::EmptyWal
                    | Event::WalRejected { .. }
                    | Event::Decided { .. }
                    | Event::Noted { .. }
                    | Event::Refused { .. } => {}
                }
            }
            assert_same_after_restart(&lab, stepped, &participants);
        }
    }
    assert!(commits > 0 || !depth::requires_coverage());
}
