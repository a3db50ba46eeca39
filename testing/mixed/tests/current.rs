//! The nodes of the current code.
#![expect(clippy::duplicate_mod, reason = "the files in `both` are compiled against each version")]

#[path = "both/mod.rs"]
mod both;

use quorate_machine as machine;
use quorate_paxos as paxos;
use quorate_raft as raft;

pub use self::both::{describe, start};
