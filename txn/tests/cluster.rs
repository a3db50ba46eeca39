//! Settings, commands and participants for the tests of two-phase commit.

use quorate_machine::{Durable, Lab, NodeId};
use quorate_txn::commit::{Command, Commit, Config, Event, Image, Vote};

/// The settings of a node that forgets each transaction as early as it may.
pub(crate) fn forgetful(id: NodeId) -> Config {
    Config { forget_at_once: true, ..Config::new(id) }
}

/// Begins a transaction with empty payloads.
pub(crate) fn begin_with(participants: &[NodeId]) -> Command {
    Command::Begin { shares: participants.iter().map(|id| (*id, "".into())).collect() }
}

/// Responds as a participant that votes yes, and applies every outcome.
pub(crate) fn comply(lab: &mut Lab<Commit>, id: NodeId, event: &Event) {
    if let Event::Prepare { txn, .. } = *event {
        lab.submit(id, Command::Vote { txn, vote: Vote::Yes });
    } else if let Event::Finish { txn, .. } = *event {
        lab.submit(id, Command::Done { txn });
    }
}

pub(crate) fn checkpoint(lab: &Lab<Commit>, id: NodeId) -> Image {
    let mut image = Image::default();
    let node = lab.node(id).expect("it runs");
    node.checkpoint(&mut |record| Commit::absorb(&mut image, record).expect("it can be read"));
    image
}
