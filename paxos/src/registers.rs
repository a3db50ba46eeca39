//! Leaderless, linearizable compare-and-swap (CAS) registers, without a log (`CASPaxos`).
//!
//! Each register is a key with a value and a version, and is stored by a majority of the nodes. Any node
//! accepts commands, and no register waits for another one. The algorithm is that of D. Rystsov, *`CASPaxos`:
//! Replicated State Machines without logs* (2018): every change is one [Paxos decision](crate::synod) about
//! the successor of the value that a quorum holds.
//!
//! ```
//! use std::time::Duration;
//!
//! use quorate_paxos::registers::{Command, Config, Event, Registers};
//! use quorate_paxos::{Lab, NodeId, Voters};
//!
//! let ids = [1, 2, 3].map(NodeId);
//! let mut lab: Lab<Registers> = Lab::new();
//! for id in ids {
//!     lab.start(id, Config::new(id, Voters::majority(ids)?))?;
//! }
//! lab.submit(ids[0], Command::NewCluster); // once, at the first start
//! assert!(matches!(lab.next_event(Duration::from_secs(1)), Some((_, Event::Done { .. }))));
//!
//! // The first process to ask becomes the owner.
//! for (node, process) in [(ids[0], "process 7"), (ids[1], "process 8")] {
//!     lab.submit(node, Command::Swap { key: "owner".into(), version: 0, value: Some(process.into()) });
//!     match lab.next_event(Duration::from_secs(1)) {
//!         Some((_, Event::Value { version: 1, .. })) => assert_eq!(process, "process 7"),
//!         Some((_, Event::Stale { value, .. })) => assert_eq!(value, Some("process 7".into())),
//!         other => panic!("{other:?}"),
//!     }
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
#![doc = include_str!("links.md")]
#![doc = include_str!("../docs/registers.md")]

mod acceptor;
mod attempt;
mod command;
mod config;
#[cfg(feature = "serde")]
mod config_file;
mod disk;
mod event;
mod message;
mod queue;
mod record;
mod recover;
mod state;
mod status;
mod step;
mod wals;
#[cfg(feature = "serde")]
mod wire;

pub use self::{
    config::{Config, ConfigError},
    event::{Command, Event, Refusal},
    message::{Answer, Body, Cell, Message, Request},
    record::{Image, Record, RecordError},
    recover::RecoverError,
    state::Registers,
    status::{Counters, Status},
};
#[doc(inline)]
pub use crate::shared::waiting::Waiting;
