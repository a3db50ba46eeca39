//! Compares Raft and Paxos with other crates: three nodes in one thread. Messages are passed by value,
//! or encoded if the cluster has a [`Framing`].
#![forbid(unsafe_code)]

mod applied;
mod case;
mod cluster;
mod engine;
mod noraft;
mod omnipaxos;
mod quorate_node;
#[allow(clippy::duplicate_mod, reason = "the same driver, around a pair")]
mod quorate_pair;
#[allow(clippy::duplicate_mod, reason = "the same driver, around another log")]
mod quorate_paxos;
mod raft_io;
mod served;
mod tikv;
mod wire;
mod workload;

pub use crate::{
    applied::Applied,
    case::Case,
    cluster::{Cluster, KEEP, NODES},
    engine::Engine,
    served::Served,
    wire::Framing,
    workload::{Operation, Workload},
};
