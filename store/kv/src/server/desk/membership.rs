//! Keeps the host's connections in line with the membership in the Raft log, and decides when this node announces
//! its own address.

use quorate_host::{Address, Commands, Roster};
use quorate_machine::Time;
use quorate_raft::Index;

use super::LOG_TARGET;
use crate::core::{Command, Core};

#[derive(Debug)]
pub(super) struct Membership {
    roster: Roster,
    /// The last membership that was reported.
    reported: Option<Reported>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Reported {
    /// Its position in the log.
    at: Index,
    is_settled: bool,
}

impl Membership {
    pub(super) const fn new(roster: Roster) -> Self {
        Self { roster, reported: None }
    }

    /// Logs a membership change, connects to new members, and begins the grace period of removed ones.
    pub(super) fn follow(&mut self, now: Time, core: &Core, commands: &mut Commands<Command>) {
        let members = core.raft().members();
        let are_settled = core.raft().are_members_settled();
        let current = Some(Reported { at: members.at(), is_settled: are_settled });
        if self.reported == current {
            return;
        }

        self.reported = current;
        let own_id = core.raft().status().id;
        let ids = members.target();

        if members.at().0 > 0 {
            tracing::info!(target: LOG_TARGET, members = ?ids, are_settled, "members");
            self.roster.follow(now, members.addresses(), are_settled, commands);
            if members.voters().contains(own_id) && !ids.contains(&own_id) {
                tracing::warn!(
                    target: LOG_TARGET,
                    node = own_id.0,
                    "this node is being removed from the cluster: when that is complete, stop it"
                );
            }
        }
    }

    /// Disconnects from the removed members whose grace period is over.
    pub(super) fn disconnect_removed(&mut self, now: Time, core: &Core, commands: &mut Commands<Command>) {
        self.roster.part(now, core.raft().status().leader, commands);
    }

    /// Returns this node's current address if the log lacks it, and an announcement is due.
    pub(super) fn address_to_announce(&mut self, now: Time, core: &Core) -> Option<Address> {
        let raft = core.raft();
        if raft.status().leader.is_none() || !raft.are_members_settled() {
            return None;
        }

        self.roster.introduce(now, raft.members().addresses())
    }
}
