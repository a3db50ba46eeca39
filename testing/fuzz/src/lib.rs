#![doc = include_str!("../README.md")]

pub mod cluster;
mod encoding;
pub mod gossip;
pub mod hashring;
pub mod history;
pub mod kv;
mod node;
pub mod paxos;
pub mod phi;
pub mod raft;
pub mod replication;
pub mod sim;
pub mod txn;
pub mod vclock;
pub mod wire;

/// The request decoder of `quorate-kv` is private and uses this module, so include its source.
#[path = "../../../store/kv/src/number.rs"]
#[allow(dead_code, reason = "the decoder uses one half of it")]
mod number;
