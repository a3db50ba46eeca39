//! The member lists that hosts exchange.
//!
//! A node that was down while a new member joined does not know it. If that member is now the leader, the
//! node could never learn of it from the log, because it would reject the leader's connections. So each peer
//! also advertises the members, and the node connects to those too.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use quorate_machine::NodeId;

use crate::Address;

pub(crate) type Members = BTreeMap<NodeId, Address>;

/// The members that this host advertises, and those that its peers have advertised. Only used if the state
/// machine manages the membership.
#[derive(Debug, Default)]
pub(crate) struct Directory {
    own: Mutex<Members>,
    reports: Mutex<Reports>,
}

#[derive(Debug, Default)]
struct Reports {
    from: BTreeMap<NodeId, Members>,
    is_new: bool,
}

impl Directory {
    pub(crate) fn own(&self) -> Members {
        self.own.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_own(&self, members: Members) {
        *self.own.lock().unwrap_or_else(PoisonError::into_inner) = members;
    }

    /// Records a peer's list.
    pub(crate) fn record_report(&self, peer: NodeId, members: Members) {
        let mut reports = self.reports.lock().unwrap_or_else(PoisonError::into_inner);
        if reports.from.get(&peer) != Some(&members) {
            reports.from.insert(peer, members);
            reports.is_new = true;
        }
    }

    /// Makes the stored lists count as new.
    pub(crate) fn mark_changed(&self) {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner).is_new = true;
    }

    /// The latest list of each peer, if one is new.
    pub(crate) fn take_changes(&self) -> Option<BTreeMap<NodeId, Members>> {
        let mut reports = self.reports.lock().unwrap_or_else(PoisonError::into_inner);
        if !reports.is_new {
            return None;
        }

        reports.is_new = false;
        Some(reports.from.clone())
    }
}
