//! Replaces the lost write-ahead log (WAL) of a member under the same id: the leader removes the member, and then adds it
//! again.
//!
//! Each step follows from the leader's current membership. So a repeated command continues where an earlier one has
//! failed, and changes nothing once the member responds with the WAL that the membership names.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag, Time};
use quorate_raft::{Change, Command, Config, Members, RaftNode, Refusal, Role, Term};

use crate::{Failure, admin::rejection};

/// How many times `outcome_timeout` a replacement may take: one for the member to respond, and one for each change.
const OUTCOME_TIMEOUTS: u32 = 3;

/// The replacements that have no outcome yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Replacements {
    /// In the order of their next steps.
    pending: Vec<Replacement>,
}

/// The member whose WAL is lost, as it is to be added again.
#[derive(Clone, Debug)]
pub(crate) struct Lost {
    pub(crate) id: NodeId,
    pub(crate) address: Bytes,
    pub(crate) is_learner: bool,
}

#[derive(Clone, Debug)]
struct Replacement {
    tag: Tag,
    lost: Lost,
    /// The term of the command. Only its leader knows since when the member has not responded.
    term: Term,
    /// Only responses from then on count. An earlier one may be the last of the lost WAL.
    since: Time,
    step_at: Time,
    /// The tag of the latest change that was submitted to Raft.
    change: Option<Tag>,
    is_added: bool,
}

/// What the caller of [`Replacements::next_step`] must do.
pub(crate) enum Step {
    /// Submit this to Raft, and pass a rejection to [`Replacements::on_rejected`].
    Submit(Command),
    /// Report the outcome of the command with this tag.
    End(Tag, Result<(), Failure>),
    Wait,
}

impl Replacements {
    pub(crate) fn len(&self) -> usize {
        self.pending.len()
    }

    #[inline]
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.pending.first().map(|replacement| replacement.step_at)
    }

    /// # Errors
    /// If the command ends immediately.
    pub(crate) fn begin(
        &mut self,
        now: Time,
        tag: Tag,
        lost: Lost,
        raft: &RaftNode,
        config: &Config,
    ) -> Result<(), Failure> {
        check_leader(raft)?;
        if lost.address.len() > Members::ADDRESS_BYTES_MAX {
            return Err(Failure::Members);
        }

        let since = now + config.heartbeat;
        let term = raft.status().term;
        self.pending.push(Replacement {
            tag,
            lost,
            term,
            since,
            step_at: since,
            change: None,
            is_added: false,
        });
        Ok(())
    }

    /// Takes a step that is due. `number` is an unused tag for Raft.
    pub(crate) fn next_step(&mut self, now: Time, number: Tag, raft: &mut RaftNode, config: &Config) -> Step {
        let step = self.advance_first(now, number, raft, config);
        self.hold_cluster_version(raft);
        step
    }

    fn advance_first(&mut self, now: Time, number: Tag, raft: &RaftNode, config: &Config) -> Step {
        let mut replacement = self.pending.remove(0);
        let step = match replacement.advance(now, raft, config) {
            Ok(Advance::Done) => return Step::End(replacement.tag, Ok(())),
            Err(failure) => return Step::End(replacement.tag, Err(replacement.unless_begun(failure))),
            Ok(Advance::Wait) => Step::Wait,
            Ok(Advance::Change(change)) => {
                replacement.change = Some(number);
                Step::Submit(Command::ChangeMembership(alloc::vec![change]))
            }
        };

        replacement.step_at = now + config.heartbeat;
        self.pending.push(replacement);
        step
    }

    /// Returns the tag and the failure of a replacement that this rejection ends.
    pub(crate) fn on_rejected(
        &mut self,
        number: Tag,
        refusal: Refusal,
        raft: &mut RaftNode,
    ) -> Option<(Tag, Failure)> {
        let position = self.pending.iter().position(|replacement| replacement.change == Some(number))?;
        self.pending[position].is_added = false;

        let is_final = matches!(
            refusal,
            Refusal::TooLarge { .. }
                | Refusal::TooManyVoters
                | Refusal::NoOtherVoter
                | Refusal::Restored { .. }
        );
        if !is_final {
            return None;
        }

        let replacement = self.pending.remove(position);
        self.hold_cluster_version(raft);
        Some((replacement.tag, Failure::Refused(refusal)))
    }

    /// The removal of the last member that runs 0.2.0 would complete the upgrade, and then it could not be added again.
    fn hold_cluster_version(&self, raft: &mut RaftNode) {
        raft.hold_cluster_version(!self.pending.is_empty());
    }

    /// The outcomes of all callers when the node stops.
    pub(crate) fn into_failures(self) -> impl Iterator<Item = (Tag, Failure)> {
        self.pending
            .into_iter()
            .map(|replacement| (replacement.tag, replacement.unless_begun(Failure::Stopped)))
    }
}

enum Advance {
    Wait,
    Change(Change),
    Done,
}

impl Replacement {
    fn advance(&mut self, now: Time, raft: &RaftNode, config: &Config) -> Result<Advance, Failure> {
        check_leader(raft)?;
        let status = raft.status();
        let waited = now.since(self.since);
        if status.term != self.term || waited >= config.outcome_timeout.saturating_mul(OUTCOME_TIMEOUTS) {
            return Err(Failure::Refused(Refusal::Changing));
        }

        let members = raft.members();
        if members.at() > status.committed || members.voters().is_joint() || status.is_transferring {
            return Ok(Advance::Wait);
        }

        let id = self.lost.id;
        let Some(address) = members.addresses().get(&id) else {
            // With a mistyped id, the addition would never end, and would block the right command.
            let mut addresses = members.addresses().values().filter(|address| !address.is_empty());
            let is_address_taken = addresses.any(|address| *address == self.lost.address);
            if is_address_taken && self.change.is_none() {
                return Err(Failure::Refused(Refusal::NotAMember { node: id }));
            }
            return Ok(self.add());
        };
        let is_learner = members.learners().contains(&id);
        if !is_learner && !members.target().contains(&id) {
            // An addition would cancel its removal, and it would keep the lost WAL.
            return Ok(Advance::Wait);
        }
        if is_learner != self.lost.is_learner {
            return Err(Failure::OtherRole { node: id.0 });
        }

        if members.wal(id).is_none() && *address != self.lost.address {
            return Ok(self.add());
        }
        if self.is_added || members.wal(id).is_none() || self.has_responded(raft) {
            return Ok(Advance::Done);
        }

        // The removal would wait for the joining nodes of another change, and could take effect after this command.
        let is_blocked = members.are_changing() && !members.joining().any(|joining| joining == id);
        if is_blocked || waited < self.patience(raft, config) {
            return Ok(Advance::Wait);
        }
        if raft.has_restored_wal(id) {
            return Err(Failure::Refused(Refusal::Restored { node: id }));
        }
        Ok(Advance::Change(Change::Remove { id }))
    }

    fn add(&mut self) -> Advance {
        self.is_added = true;
        let Lost { id, address, is_learner } = self.lost.clone();
        Advance::Change(if is_learner {
            Change::AddLearner { id, address }
        } else {
            Change::AddVoter { id, address }
        })
    }

    /// Whether the member still has the WAL that the membership names.
    fn has_responded(&self, raft: &RaftNode) -> bool {
        let mut fresh = raft.progress().filter(|peer| peer.last_contact >= Some(self.since));
        self.lost.id == raft.status().id || fresh.any(|peer| peer.id == self.lost.id)
    }

    /// How long the member has to respond. A report of another WAL is no proof: it may come from a second process.
    fn patience(&self, raft: &RaftNode, config: &Config) -> Duration {
        let has_other_wal = raft.progress().any(|peer| peer.id == self.lost.id && peer.has_other_wal);
        if has_other_wal { config.election_timeout } else { config.outcome_timeout }
    }

    const fn unless_begun(&self, failure: Failure) -> Failure {
        if self.change.is_some() { Failure::Unknown } else { failure }
    }
}

fn check_leader(raft: &RaftNode) -> Result<(), Failure> {
    let status = raft.status();
    if status.role == Role::Leader {
        return Ok(());
    }

    let not_leader = rejection(Refusal::NotLeader { leader: status.leader });
    Err(raft.waiting().map_or(not_leader, Failure::Waiting))
}
