//! An omitted setting follows those that it depends on, and one that is given stays as it is.

use std::{fmt::Debug, time::Duration};

use quorate_machine::NodeId;
use quorate_paxos::{log, registers};
use quorate_quorum::Voters;
use quorate_raft::Builder;
use quorate_txn::commit;
use serde::de::DeserializeOwned;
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
        let file = with_identity(json!({ field: 4 << 20 }));
        assert_eq!(Loader::Toml.load::<quorate_raft::Config>(&file).unwrap().validate(), Ok(()), "{field}");
        assert_eq!(Loader::Toml.load::<log::Config>(&file).unwrap().validate(), Ok(()), "{field}");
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
