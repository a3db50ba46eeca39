//! An omitted setting follows those that it depends on, and one that is given stays as it is.

use std::{fmt::Debug, time::Duration};

use quorate_machine::{Durable, Lab, NodeId};
use quorate_paxos::{log, registers};
use quorate_quorum::Voters;
use quorate_raft::{Builder, RaftNode};
use quorate_txn::commit;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::loaders::{LOADERS, Loader};

const ID: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

fn voters() -> Voters {
    Voters::majority([ID]).unwrap()
}

fn with_identity(mut settings: Value) -> Value {
    settings["id"] = json!(1);
    settings["voters"] = json!([1]);
    settings
}

fn assert_reads<T: DeserializeOwned + Debug + PartialEq>(file: &Value, expected: &T) {
    for loader in LOADERS {
        assert_eq!(loader.load::<T>(file).as_ref(), Ok(expected), "{loader:?}: {file}");
    }
}

#[test]
fn an_election_timeout_scales_the_other_timeouts() {
    for millis in [60, 300, 5_000] {
        let timeout = Duration::from_millis(millis);
        let raft = quorate_raft::Config::new(ID, voters()).with_election_timeout(timeout);
        let paxos = log::Config::new(ID, voters()).with_election_timeout(timeout);

        let mut file = with_identity(json!({ "election_timeout": format!("{millis}ms") }));
        assert_reads(&file, &raft);
        assert_reads(&file, &paxos);

        file["disk_timeout"] = json!("1s");
        assert_reads(&file, &quorate_raft::Config { disk_timeout: SECOND, ..raft });
        assert_reads(&file, &log::Config { disk_timeout: SECOND, ..paxos });
    }
}

/// The events of three nodes whose syncs take 1.2 s. Their files set only an election timeout of 5 s.
fn events_on_slow_disks<M: Durable>(
    read: fn(&Value) -> M::Config,
    commands: [M::Command; 2],
) -> impl Iterator<Item = M::Event> {
    let mut lab = Lab::<M>::new();
    for id in 1..=3 {
        let file = json!({ "id": id, "voters": [1, 2, 3], "election_timeout": "5s" });
        assert!(lab.start(NodeId(id), read(&file)).is_ok());
        lab.delay_disk(NodeId(id), Duration::from_millis(1_200));
    }

    for command in commands {
        lab.submit(ID, command);
        lab.run(60 * SECOND);
    }
    lab.take_events().into_iter().map(|(_, event)| event)
}

#[test]
fn a_long_election_timeout_is_enough_for_slow_disks() {
    let read = |file: &Value| Builder::from(Loader::Toml.load::<quorate_raft::Config>(file).unwrap());
    let commands = [quorate_raft::Command::NewCluster, quorate_raft::Command::Propose("x".into())];
    let mut events = events_on_slow_disks::<RaftNode>(read, commands);
    assert!(events.any(|event| matches!(event, quorate_raft::Event::Proposed { .. })));

    let read = |file: &Value| Loader::Toml.load(file).unwrap();
    let commands = [log::Command::NewCluster, log::Command::Propose("x".into())];
    let mut events = events_on_slow_disks::<log::Log>(read, commands);
    assert!(events.any(|event| matches!(event, log::Event::Proposed { .. })));
}

/// `batch_bytes_max` must be the same on all nodes, even while some run 0.1.13, which gave each omitted size its default.
#[test]
fn sizes_that_fit_the_defaults_change_no_other_size() {
    fn check<T: Serialize + DeserializeOwned>(default: &T, sizes: &Value) {
        let mut expected = json!(default);
        expected.as_object_mut().unwrap().extend(sizes.as_object().unwrap().clone());

        let config: T = Loader::Toml.load(&with_identity(sizes.clone())).unwrap();
        assert_eq!(json!(config), expected, "{sizes}");
    }

    for sizes in [
        json!({ "proposal_bytes_max": 1_050_000 }),
        json!({ "proposal_bytes_max": 1_052_480 }),
        json!({ "snapshot_part_bytes_max": 1_050_000 }),
        json!({ "batch_bytes_max": 1_050_000 }),
        json!({ "batch_bytes_max": 300_000, "proposal_bytes_max": 1_000 }),
        json!({ "batch_bytes_max": 60_000, "proposal_bytes_max": 1_000, "snapshot_part_bytes_max": 1_000 }),
    ] {
        check(&quorate_raft::Config::new(ID, voters()), &sizes);
        check(&log::Config::new(ID, voters()), &sizes);
    }
}

#[test]
fn a_small_batch_limits_proposals_and_chunks() {
    let file = with_identity(json!({ "batch_bytes_max": 60_000 }));
    assert_reads(&file, &log::Config::new(ID, voters()).with_max_message_bytes(60_000));

    let raft = Builder::from(quorate_raft::Config::new(ID, voters())).max_message_bytes(60_000);
    assert_eq!(Loader::Toml.load::<quorate_raft::Config>(&file).map(Builder::from), Ok(raft));
}

#[test]
fn a_large_batch_leaves_the_limit_of_proposals() {
    let batch_bytes_max = 8 << 20;
    let file = with_identity(json!({ "batch_bytes_max": batch_bytes_max }));
    assert_reads(&file, &quorate_raft::Config { batch_bytes_max, ..quorate_raft::Config::new(ID, voters()) });
    assert_reads(&file, &log::Config { batch_bytes_max, ..log::Config::new(ID, voters()) });
}

#[test]
fn a_batch_fits_the_largest_proposal_and_chunk() {
    for field in ["proposal_bytes_max", "snapshot_part_bytes_max"] {
        for bytes in [1_052_480, 1_052_481, 4 << 20] {
            let file = with_identity(json!({ field: bytes }));
            assert_eq!(
                Loader::Toml.load::<quorate_raft::Config>(&file).unwrap().validate(),
                Ok(()),
                "{file}"
            );
            assert_eq!(Loader::Toml.load::<log::Config>(&file).unwrap().validate(), Ok(()), "{file}");
        }
    }
}

#[test]
fn a_timeout_leaves_time_for_retransmissions() {
    let resend_after = 5 * SECOND;
    let timeout = 20 * SECOND;

    let mut file = with_identity(json!({ "resend_after": "5s" }));
    let swaps =
        registers::Config { resend_after, outcome_timeout: timeout, ..registers::Config::new(ID, voters()) };
    assert_reads(&file, &swaps);
    file["outcome_timeout"] = json!("1s");
    assert_reads(&file, &registers::Config { outcome_timeout: SECOND, ..swaps });

    let mut file = json!({ "id": 1, "resend_after": "5s" });
    let commits = commit::Config { resend_after, vote_timeout: timeout, ..commit::Config::new(ID) };
    assert_reads(&file, &commits);
    file["vote_timeout"] = json!("1s");
    assert_reads(&file, &commit::Config { vote_timeout: SECOND, ..commits });
}
