//! Client sessions, which ensure that a retried call is applied only once.

use std::collections::BTreeMap;

use quorate_machine::NodeId;
use serde::{Deserialize, Serialize, Serializer};

use crate::{id::CallId, queue_map::QueueMap, request::Outcome};

/// The approximate encoded size of an outcome without its reply.
const OUTCOME_BYTES: usize = 8;
/// More outcomes than this are worth a log entry that drops them.
const SMALL_OUTCOMES_MAX: usize = 8;
/// A single reply that is larger than this is worth such an entry, too.
const SMALL_REPLY_BYTES_MAX: usize = 64;

/// The outcomes of calls that may be retried (D. Ongaro's thesis, §6.3). The clients are the nodes, so a
/// session expires only when its node is removed.
#[derive(Clone, Default, Deserialize)]
#[serde(from = "Stored<Outcome>")]
pub(crate) struct Sessions(BTreeMap<NodeId, Session>);

#[derive(Clone, Default)]
struct Session {
    /// The oldest call that may still be pending. `None` until the node has asked to forget any calls.
    oldest: Option<CallId>,
    /// The outcomes, by call and by the position of the change in the call.
    outcomes: QueueMap<(CallId, usize), Outcome>,
}

impl Session {
    fn is_forgotten(&self, call: CallId) -> bool {
        self.oldest.is_some_and(|oldest| call < oldest)
    }
}

/// The stored form of [`Sessions`]: two maps, each as its entries in order.
#[derive(Serialize, Deserialize)]
struct Stored<O> {
    oldest: Vec<(NodeId, CallId)>,
    outcomes: Vec<((CallId, usize), O)>,
}

impl Sessions {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the call is older than all that its node may still retry, so that its outcomes are not kept.
    pub(super) fn is_forgotten(&self, call: CallId) -> bool {
        self.0.get(&call.node).is_some_and(|session| session.is_forgotten(call))
    }

    pub(super) fn outcome(&self, call: CallId, index: usize) -> Option<&Outcome> {
        self.0.get(&call.node)?.outcomes.get((call, index))
    }

    /// Whether the outcomes are large enough to drop them with a log entry of their own.
    pub(crate) fn are_large(&self) -> bool {
        let has_many_outcomes = self.outcomes().nth(SMALL_OUTCOMES_MAX).is_some();
        if has_many_outcomes {
            return true;
        }

        let mut replies = self.outcomes().filter_map(|(_, outcome)| outcome.as_ref().ok());
        replies.any(|reply| reply.len() > SMALL_REPLY_BYTES_MAX)
    }

    pub(super) fn remember(&mut self, call: CallId, index: usize, outcome: Outcome) {
        let session = self.0.entry(call.node).or_default();
        if !session.is_forgotten(call) {
            session.outcomes.insert((call, index), outcome);
        }
    }

    /// An id above all calls of this node. Forgetting the calls before it ends the session. `None` if the
    /// node has no outcomes here.
    pub(crate) fn end_of(&self, node: NodeId) -> Option<CallId> {
        let end = CallId { node, start: u64::MAX, number: u64::MAX };
        let (first_call, _) = self.0.get(&node)?.outcomes.first_key()?;
        // An outcome with the id `end` itself cannot be forgotten, so the leader must not keep trying.
        (first_call < end).then_some(end)
    }

    /// Drops the outcomes of the node's earlier calls, and returns their approximate encoded size.
    pub(super) fn forget_before(&mut self, call: CallId) -> usize {
        let Session { oldest, outcomes } = self.0.entry(call.node).or_default();
        if oldest.is_some_and(|oldest| call <= oldest) {
            return 0;
        }
        *oldest = Some(call);

        let mut bytes = 0;
        outcomes.remove_below((call, 0), |outcome| {
            bytes += OUTCOME_BYTES + outcome.as_ref().map_or(0, |reply| reply.len());
        });
        bytes
    }

    pub(crate) fn shrink_to_fit(&mut self) {
        for session in self.0.values_mut() {
            session.outcomes.shrink_to_fit();
        }
    }

    fn outcomes(&self) -> impl Iterator<Item = ((CallId, usize), &Outcome)> {
        self.0.values().flat_map(|session| session.outcomes.iter()).map(|(key, outcome)| (*key, outcome))
    }
}

impl Serialize for Sessions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let oldest = self.0.iter().filter_map(|(node, session)| Some((*node, session.oldest?))).collect();
        Stored { oldest, outcomes: self.outcomes().collect() }.serialize(serializer)
    }
}

impl From<Stored<Outcome>> for Sessions {
    fn from(Stored { oldest, outcomes }: Stored<Outcome>) -> Self {
        let mut sessions = BTreeMap::<_, Session>::new();
        for (node, call) in oldest {
            sessions.entry(node).or_default().oldest = Some(call);
        }
        for ((call, index), outcome) in outcomes {
            sessions.entry(call.node).or_default().outcomes.insert((call, index), outcome);
        }
        Self(sessions)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_replica::Unreadable;

    use super::*;
    use crate::{
        Error,
        state::{decode, encode},
    };

    #[test]
    fn sessions_are_stored_as_two_maps() -> Result<(), Unreadable> {
        let call = |node, number| CallId { node: NodeId(node), start: 1, number };
        let mut sessions = Sessions::default();
        let mut outcomes = BTreeMap::new();
        for (node, number, index) in [(2, 5, 1), (1, 3, 0), (2, 9, 0), (2, 5, 0), (2, 4, 0), (3, 1, 0)] {
            let reply = if index == 0 { Ok(Bytes::from(vec![7; 20 * node])) } else { Err(Error::Unknown) };
            sessions.remember(call(node as u64, number), index, reply.clone().map(Into::into));
            outcomes.insert((call(node as u64, number), index), reply);
        }
        assert_eq!(sessions.forget_before(call(2, 5)), OUTCOME_BYTES + 40);

        outcomes.remove(&(call(2, 4), 0));
        let stored = encode(&(BTreeMap::from([(NodeId(2), call(2, 5))]), outcomes));
        assert_eq!(encode(&sessions), stored);
        assert_eq!(encode(&decode::<Sessions>(&stored)?), stored);
        Ok(())
    }
}
