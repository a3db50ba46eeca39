//! Divides the moments into *chains*, whose moments are known to follow one another.
//!
//! If a moment of a chain precedes some other moment, then so does the whole chain up to it. So the set of a
//! moment's predecessors is one number per chain, as in a vector clock.
//!
//! Each session is a chain. To get fewer chains, a session is appended to another one that is known to end
//! before it begins. This matters because a client starts a new session after each timeout.

use alloc::vec::Vec;

use super::{
    edges::Adjacency,
    moments::{MomentId, Moments, TxnIndex},
};
use crate::{
    index::{Idx as _, IndexVec, index_type, indexes},
    txn::reads_from::SessionId,
};

index_type! {
    /// A chain of moments.
    pub(super) struct ChainId;
}

/// The transactions of each session, in their order.
pub(super) type Sessions = IndexVec<SessionId, Vec<TxnIndex>>;

/// For each session, the session that follows it in its chain.
type NextSessions = IndexVec<SessionId, Option<SessionId>>;

/// The chain of each moment, and its position there.
#[derive(Clone, Debug)]
pub(super) struct Chains {
    pub(super) chain_of: IndexVec<MomentId, ChainId>,
    /// The number of earlier moments in the same chain.
    pub(super) position_of: IndexVec<MomentId, u32>,
    pub(super) count: usize,
}

impl Chains {
    pub(super) fn new(moments: Moments, sessions: &Sessions, graph: &Adjacency) -> Self {
        let next_sessions = link_sessions(moments, sessions, graph);
        let mut has_predecessor = IndexVec::filled(false, sessions.len());
        for next in next_sessions.iter().flatten() {
            has_predecessor[*next] = true;
        }

        // A session with a predecessor starts a chain only if the links form a cycle, which is reported
        // later.
        let heads = sessions.indexes().filter(|session| !has_predecessor[*session]);
        let others = sessions.indexes().filter(|session| has_predecessor[*session]);

        let mut chains = Self {
            chain_of: IndexVec::filled(ChainId(0), moments.count()),
            position_of: IndexVec::filled(0, moments.count()),
            count: 0,
        };
        let mut is_assigned = IndexVec::filled(false, sessions.len());
        for head in heads.chain(others) {
            let mut txns = Vec::new();
            let mut next = Some(head);
            while let Some(session) = next {
                if is_assigned[session] {
                    break;
                }
                is_assigned[session] = true;
                txns.extend_from_slice(&sessions[session]);
                next = next_sessions[session];
            }

            if !txns.is_empty() {
                chains.add_chain(moments, &txns);
            }
        }
        chains
    }

    fn add_chain(&mut self, moments: Moments, txns: &[TxnIndex]) {
        let chain = ChainId::new(self.count);
        self.count += 1;

        let mut position = 0;
        for txn in txns {
            for moment in (moments.start(*txn).0..=moments.commit(*txn).0).map(MomentId) {
                self.chain_of[moment] = chain;
                self.position_of[moment] = position;
                position += 1;
            }
        }
    }
}

/// Links sessions greedily. It visits the moments in topological order, and passes the sessions that have
/// ended along the edges. A session that begins follows the latest of them that has no successor yet.
fn link_sessions(moments: Moments, sessions: &Sessions, graph: &Adjacency) -> NextSessions {
    let mut beginning_at = IndexVec::filled(None, moments.count());
    let mut ending_at = IndexVec::filled(None, moments.count());
    for (session, txns) in sessions.enumerate() {
        if let (Some(first), Some(last)) = (txns.first(), txns.last()) {
            beginning_at[moments.start(*first)] = Some(session);
            ending_at[moments.commit(*last)] = Some(session);
        }
    }

    let mut next_sessions = NextSessions::filled(None, sessions.len());
    let mut ended_before = IndexVec::filled(EndedSessions::default(), moments.count());
    let mut in_degrees = graph.in_degrees();
    let mut order: Vec<MomentId> =
        indexes(moments.count()).filter(|moment| in_degrees[*moment] == 0).collect();
    let mut visited = 0;
    while let Some(moment) = order.get(visited as usize).copied() {
        visited += 1;

        let mut ended = ended_before[moment];
        if let Some(beginning) = beginning_at[moment]
            && let Some(previous) = ended.iter().find(|ended| next_sessions[ended.session].is_none())
        {
            next_sessions[previous.session] = Some(beginning);
        }
        ended.remove_linked(&next_sessions);
        if let Some(session) = ending_at[moment] {
            ended.insert(EndedSession { time: visited, session });
        }

        for successor in graph.successors(moment) {
            for session in ended.iter() {
                ended_before[successor].insert(session);
            }
            in_degrees[successor] -= 1;
            if in_degrees[successor] == 0 {
                order.push(successor);
            }
        }
    }
    next_sessions
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct EndedSession {
    /// The position of the session's last moment in the topological order.
    time: u32,
    session: SessionId,
}

/// The latest few sessions that end before some moment. The latest one comes first.
#[derive(Clone, Copy, Default)]
struct EndedSessions([Option<EndedSession>; 4]);

impl EndedSessions {
    fn iter(&self) -> impl Iterator<Item = EndedSession> {
        self.0.iter().flatten().copied()
    }

    /// Inserts a session before the first entry that is empty or older, and drops the last entry. An empty
    /// entry compares as less than any session.
    fn insert(&mut self, session: EndedSession) {
        let new = Some(session);
        if self.0.contains(&new) {
            return;
        }

        if let Some(index) = self.0.iter().position(|entry| *entry < new) {
            self.0[index..].rotate_right(1);
            self.0[index] = new;
        }
    }

    /// Removes the sessions that already have a successor.
    fn remove_linked(&mut self, next_sessions: &NextSessions) {
        for entry in &mut self.0 {
            if entry.is_some_and(|ended| next_sessions[ended.session].is_some()) {
                *entry = None;
            }
        }
    }
}
