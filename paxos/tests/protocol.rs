//! What the tests that the log shares with Raft need to know about it.

use quorate_machine::NodeId;
pub(crate) use quorate_paxos::log::{Command, Event, Log as Node, Message, Role};
use quorate_paxos::{Voters, log::Config};

pub(crate) use crate::log_overload::Proposals;

/// The default settings.
pub(crate) fn config(id: NodeId, voters: [NodeId; 3]) -> Config {
    Config::new(id, Voters::majority(voters).expect("distinct ids"))
}
