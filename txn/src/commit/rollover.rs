//! Tests of a coordinator that uses up the transaction numbers of its start. They set its private counter, because four
//! billion transactions would take too long.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Lab, NodeId};

use super::{Command, Commit, Config, Event, Outcome, Txn, Vote, coordinator::BEGUN_MAX};

const COORDINATOR: NodeId = NodeId(1);
const PARTICIPANTS: [NodeId; 2] = [NodeId(2), NodeId(3)];
const MILLI: Duration = Duration::from_millis(1);

fn start(lab: &mut Lab<Commit>, id: NodeId) {
    lab.start(id, Config { forget_at_once: true, ..Config::new(id) }).expect("a valid disk");
    lab.submit(id, Command::CreateWal); // a restarted node rejects it
    lab.run(100 * MILLI);
}

/// A cluster whose coordinator has started this often, and has this many numbers left.
fn near_the_end(starts: usize, left: u64) -> Lab<Commit> {
    let mut lab = Lab::new();
    for id in PARTICIPANTS {
        start(&mut lab, id);
    }
    for _ in 0..starts {
        start(&mut lab, COORDINATOR);
    }

    lab.node_mut(COORDINATOR).expect("it runs").begun = BEGUN_MAX - left;
    lab
}

fn begin(lab: &mut Lab<Commit>, after: Duration, nodes: &[NodeId]) {
    let shares = nodes.iter().map(|id| (*id, Bytes::new())).collect();
    lab.submit_after(after, COORDINATOR, Command::Begin { shares });
}

/// Votes yes for everything, and checks that this many transactions commit with this many branches. Returns their ids.
#[track_caller]
fn assert_commits(lab: &mut Lab<Commit>, transactions: usize, branches: usize) -> Vec<Txn> {
    let mut committed = Vec::new();
    let mut applied = 0;
    while let Some((id, event)) = lab.next_event(1_000 * MILLI) {
        match event {
            Event::Prepare { txn, .. } => {
                lab.submit(id, Command::Vote { txn, vote: Vote::Yes });
            }
            Event::Finish { txn, outcome } => {
                assert_eq!(outcome, Outcome::Commit, "{txn} on {id}");
                applied += 1;
                lab.submit(id, Command::Done { txn });
            }
            Event::Decided { txn, outcome, .. } => {
                assert_eq!(outcome, Outcome::Commit, "{txn}");
                committed.push(txn);
            }
            Event::Recovered { .. }
            | Event::EmptyWal
            | Event::WalRejected { .. }
            | Event::Noted { .. }
            | Event::Refused { .. } => {}
        }
    }

    assert_eq!(committed.len(), transactions, "the committed transactions");
    assert_eq!(applied, branches, "the applied branches");
    committed
}

/// Without another start record, the numbers would begin again in an odd start, and reach those of the next start in an
/// even one.
#[test]
pub fn no_number_is_used_twice() {
    for starts in [1, 2] {
        let mut lab = near_the_end(starts, 3);
        let mut ids = Vec::new();
        for nth in 0..12 {
            if nth == 10 {
                start(&mut lab, COORDINATOR);
            }

            let nodes = &PARTICIPANTS[nth % 2..];
            begin(&mut lab, Duration::ZERO, nodes);
            ids.extend(assert_commits(&mut lab, 1, nodes.len()));
        }

        assert!(ids.is_sorted_by(|earlier, later| earlier < later), "{ids:?}");
    }
}

/// A transaction that is being committed must not be asked to vote again.
#[test]
pub fn open_transactions_outlast_the_numbers_of_a_start() {
    for starts in [1, 2] {
        let mut lab = near_the_end(starts, 50);
        lab.delay_disk(COORDINATOR, 10 * MILLI);
        lab.delay_disk(PARTICIPANTS[0], 6 * MILLI);
        for nth in 0..100 {
            begin(&mut lab, nth * MILLI, &PARTICIPANTS);
        }

        assert_commits(&mut lab, 100, 200);
        assert_eq!(lab.node(COORDINATOR).expect("it runs").open(), 0);
    }
}

/// The start record waits behind a decision, so it is not the first record that waits for the disk.
#[test]
pub fn a_crash_may_lose_the_next_start_record() {
    let mut lab = near_the_end(2, 2);
    lab.delay_disk(COORDINATOR, Duration::MAX);
    begin(&mut lab, Duration::ZERO, &PARTICIPANTS);
    for _ in 0..5 {
        begin(&mut lab, 100 * MILLI, &PARTICIPANTS[..1]);
    }

    // Only the transaction with the last number of the start commits.
    assert_commits(&mut lab, 1, 1);

    // The participants of the first transaction learn of its abort.
    lab.delay_disk(COORDINATOR, MILLI);
    start(&mut lab, COORDINATOR);
    while let Some((id, event)) = lab.next_event(10_000 * MILLI) {
        if let Event::Finish { txn, outcome } = event {
            assert_eq!(outcome, Outcome::Abort);
            lab.submit(id, Command::Done { txn });
        }
    }

    for _ in 0..5 {
        begin(&mut lab, Duration::ZERO, &PARTICIPANTS[..1]);
    }
    assert_commits(&mut lab, 5, 5);
}
