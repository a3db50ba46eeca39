//! The nodes of the last release.

#[path = "both/mod.rs"]
mod both;

use released_machine as machine;
use released_paxos as paxos;
use released_raft as raft;

pub use self::both::{describe, start};
