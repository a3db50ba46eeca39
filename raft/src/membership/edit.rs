//! Turns the edits of a [`Command::ChangeMembership`](crate::Command::ChangeMembership) into the next membership.

use alloc::collections::BTreeSet;

use quorate_quorum::QuorumError;

use crate::{Change, Members, MembersError, Refusal};

pub(crate) fn edit(mut members: Members, changes: &[Change]) -> Result<Members, Refusal> {
    if changes.is_empty() {
        return Err(Refusal::Empty);
    }

    let mut named = BTreeSet::new();
    for change in changes {
        let node = change.id();
        if !named.insert(node) {
            return Err(Refusal::NamedTwice { node });
        }
        if matches!(change, Change::Remove { .. }) && !members.addresses().contains_key(&node) {
            return Err(Refusal::NotAMember { node });
        }
    }

    // New voters first, so that one list can replace all voters, in any order.
    let mut ordered = changes.to_vec();
    ordered.sort_by_key(|change| !matches!(change, Change::AddVoter { .. }));
    for change in ordered {
        let edited = match change {
            Change::AddVoter { id, address } => members.add(id, address),
            Change::AddLearner { id, address } => members.add_learner(id, address),
            Change::Remove { id } => members.remove(id),
        };
        members = edited.map_err(|error| refusal_of(&error))?;
    }
    Ok(members)
}

fn refusal_of(error: &MembersError) -> Refusal {
    match *error {
        MembersError::AddressTooLong { bytes } => {
            Refusal::TooLarge { bytes, max: Members::ADDRESS_BYTES_MAX }
        }
        MembersError::Voters(QuorumError::Empty) => Refusal::NoOtherVoter,
        MembersError::Voters(_) => Refusal::TooManyVoters,
    }
}
