//! When a node asks for a snapshot, and how a lagging node catches up while others compact their logs.

use quorate_paxos::log::{Command, Event, Index};

use super::lab::{ELECTION, Lab, id};

/// A node restarts with a log that is worth a snapshot, or even full, and delivers it in many batches.
#[test]
pub fn a_replay_takes_few_snapshots() {
    for (log_bytes_max, snapshots_max) in [(20_000, 1), (8_000, 4)] {
        let mut lab = Lab::with(&[1], &[1], |config| config.batch_entries_max = 1);
        lab.elect();
        for _ in 0..130 {
            lab.net.submit(id(1), Command::Propose(vec![0; 100].into()));
            lab.pass(ELECTION / 100);
        }
        lab.adjust(id(1), |config| config.log_bytes_max = log_bytes_max);
        let mut snapshots = 0;
        while lab.status(id(1)).delivered < Index(129) {
            let (_, event) = lab.net.next_event(ELECTION).expect("the next batch");
            if matches!(event, Event::Committed { .. }) {
                if lab.log(id(1)).should_compact() {
                    snapshots += 1;
                    let upto = lab.status(id(1)).delivered;
                    lab.net.submit(id(1), Command::Compact { upto, parts: vec!["state".into()] });
                }
                lab.propose(id(1), "clients do not wait");
            }
        }
        assert!((1..=snapshots_max).contains(&snapshots), "{snapshots} with a limit of {log_bytes_max}");
    }
}
