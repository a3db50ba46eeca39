//! The membership changes and leadership transfers that simulated clients request.

use quorate_machine::{NodeId, Rng};
use quorate_raft::{Change, Command, Refusal};

/// The nodes n1 to this one can be members.
const NODES: u64 = 5;
/// The number of sets of nodes, each written as a bit mask.
const NODE_SETS: u64 = 1 << NODES;

const fn bit(id: NodeId) -> u64 {
    1 << (id.0 - 1)
}

/// A change to any voters. Half of all changes also have learners.
pub(super) fn any_change(rng: &mut Rng) -> Command {
    let learners = if rng.below(2) == 0 { 0 } else { rng.below(NODE_SETS) };
    let voters = 1 + rng.below(NODE_SETS - 1);
    change(voters, learners)
}

/// A change to any voters that include this node.
pub(super) fn change_with_voter(id: NodeId, rng: &mut Rng) -> Command {
    change(rng.below(NODE_SETS) | bit(id), 0)
}

/// Half of all transfers leave the choice of the successor to the leader.
pub(super) fn any_transfer(rng: &mut Rng) -> Command {
    let number = rng.below(2 * NODES);
    Command::TransferLeadership((number < NODES).then_some(NodeId(number + 1)))
}

/// Removes all nodes that are in neither set. A node that is in both votes.
fn change(voters: u64, learners: u64) -> Command {
    let change_of = |id| {
        if voters & bit(id) != 0 {
            Change::AddVoter { id, address: "".into() }
        } else if learners & bit(id) != 0 {
            Change::AddLearner { id, address: "".into() }
        } else {
            Change::Remove { id }
        }
    };
    Command::ChangeMembership((1..=NODES).map(NodeId).map(change_of).collect())
}

/// Clients know neither the members nor the leader. So they retry a change without the removal of a node that is no
/// member, and make a node campaign if it has no leadership to transfer.
pub(super) fn correct(rejected: &Command, reason: Refusal) -> Option<Command> {
    match (rejected, reason) {
        (Command::ChangeMembership(changes), Refusal::NotAMember { node }) => {
            let position = changes.iter().position(|change| *change == Change::Remove { id: node })?;
            let mut changes = changes.clone();
            changes.remove(position);
            (!changes.is_empty()).then_some(Command::ChangeMembership(changes))
        }
        (Command::TransferLeadership(_), Refusal::NotLeader { .. }) => Some(Command::Campaign),
        _ => None,
    }
}
