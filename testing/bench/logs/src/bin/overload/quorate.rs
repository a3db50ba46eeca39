//! Our two logs, with their default settings. Only the size of the log is raised, because no entrant compacts.

use bytes::Bytes;
use quorate_machine::{Lab, NodeId};
use quorate_paxos::log::{self as paxos, Log};
use quorate_quorum::Voters;
use quorate_raft::{self as raft, RaftNode};
use quorate_sim::overload::IDS;

use crate::writes::Entrant;

const LOG_BYTES_MAX: usize = 1 << 30;

fn voters() -> Voters {
    Voters::majority(IDS).expect("the ids are distinct")
}

impl Entrant for RaftNode {
    type Settings = ();

    fn start(lab: &mut Lab<Self>, id: NodeId, (): ()) {
        let config = raft::Config { log_bytes_max: LOG_BYTES_MAX, ..raft::Config::new(id, voters()) };
        lab.start(id, config.into()).expect("the configuration is valid");
    }

    fn new_cluster() -> Option<raft::Command> {
        Some(raft::Command::NewCluster)
    }

    fn propose(payload: Bytes) -> raft::Command {
        raft::Command::Propose(payload)
    }

    fn delivered(event: raft::Event) -> Vec<(u64, Bytes)> {
        let raft::Event::Committed { first, entries } = event else { return Vec::new() };
        let indexed = (first.0..).zip(entries.iter());
        indexed.filter_map(|(index, entry)| Some((index, entry.payload.data()?.clone()))).collect()
    }

    fn is_leader(&self) -> bool {
        self.status().role == raft::Role::Leader
    }

    fn commit_index(&self) -> u64 {
        self.status().committed.0
    }
}

impl Entrant for Log {
    type Settings = ();

    fn start(lab: &mut Lab<Self>, id: NodeId, (): ()) {
        let mut config = paxos::Config::new(id, voters());
        config.log_bytes_max = LOG_BYTES_MAX;
        lab.start(id, config).expect("the configuration is valid");
    }

    fn new_cluster() -> Option<paxos::Command> {
        Some(paxos::Command::NewCluster)
    }

    fn propose(payload: Bytes) -> paxos::Command {
        paxos::Command::Propose(payload)
    }

    fn delivered(event: paxos::Event) -> Vec<(u64, Bytes)> {
        let paxos::Event::Committed { first, entries } = event else { return Vec::new() };
        let indexed = (first.0..).zip(entries.iter());
        indexed.filter_map(|(index, entry)| Some((index, entry.payload.data()?.clone()))).collect()
    }

    fn is_leader(&self) -> bool {
        self.status().role == paxos::Role::Leader
    }

    fn commit_index(&self) -> u64 {
        self.status().committed.0
    }
}
