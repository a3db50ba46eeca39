//! Nothing is sent that a crash can undo. Each kind of message says what must be on its sender's disk, or why
//! nothing must.
//!
//! A message that needs nothing on disk can carry a term that its sender then loses. It may raise the receiver's
//! term, but it does not prove that the sender has left an earlier one.

use quorate_raft::{Body, ClusterId, Message, Stage, WalId};

use super::{Checked, Output, Spec, Step, elections::has_vote, rule};

impl Spec {
    #[expect(clippy::match_same_arms, reason = "each kind of message has its own reason")]
    pub(super) fn durability_output(&self, step: &Step<'_>, output: &Output<'_>) -> Checked {
        let Output::Send(to, &Message { term, ref body, .. }) = *output else { return Ok(()) };
        let disk = step.disk;

        // With its own vote on disk, no later process of this node leads the term. So nothing that a leader
        // names within its term can get a second meaning.
        let as_leader = rule("a leader's own vote is on disk", has_vote(disk, term, step.status.id));
        let vote = |candidate| rule("a vote is on disk before it is sent", has_vote(disk, term, candidate));
        let request = |incarnation| {
            rule("a request has an incarnation that is on disk", incarnation <= disk.incarnation)
        };
        // The specification counts an entry as committed only once a quorum has it on disk.
        let commit =
            |index| rule("what is reported as committed is on a quorum", index <= self.committed.index);

        match *body {
            // A pre-vote binds neither node. A late one costs an election at most.
            Body::PreVote { .. } | Body::PreVoted { .. } => Ok(()),
            Body::Vote { .. } => vote(step.status.id),
            Body::Voted { granted: true } => vote(to.node),
            // A denial can only make an election fail.
            Body::Voted { granted: false } => Ok(()),

            // The leader's entries need not be on its disk, since its own copy counts only once they are.
            Body::Append { committed, .. } | Body::Commit { committed } => as_leader.and(commit(committed)),
            // Nor need the chunks: a restarted leader sends other bytes only in a later term, which discards these.
            Body::Snapshot { last, .. } => as_leader.and(commit(last.index)),
            Body::Appended { matched, .. } => {
                let equal = self.logs.common(self.logs.of_leader(term), step.log_on_disk);
                rule("a follower acknowledges the leader's entries on its disk", matched <= equal)?;
                rule("a follower's term is on disk before it acknowledges", disk.term >= term)
            }
            // These raise no match index. Their round says that the sender had not voted in a later term, which
            // stays true.
            Body::Rejected { .. } | Body::RejectedWithRanges { .. } | Body::Received { .. } => Ok(()),
            // A restarted node does not vote for that long, whatever its term and its settings are.
            Body::Promised { duration, .. } => {
                rule("a promise is on disk before it is sent", duration <= disk.promise)
            }

            Body::Forward { incarnation, .. } | Body::AskRead { incarnation, .. } => request(incarnation),
            // A position holds only for this term. A read index is a lower bound, whichever entry is committed there.
            Body::Forwarded { .. } | Body::AnsweredRead { .. } => as_leader,

            // It only raises a term, or postpones a timeout.
            Body::Nudge => Ok(()),

            // These need no record of their own: a crash ends the leadership too.
            Body::SteppedDown | Body::TimeoutNow | Body::NotAppended { .. } => as_leader,
            Body::Removed { at } => commit(at),
            // Others put this WAL into a pledge or a membership, and count on its own pledge.
            Body::Hello(hello) => {
                let unrecorded = (WalId::ZERO, Stage::Admitted, ClusterId::ZERO);
                let on_disk =
                    disk.identity.as_ref().map_or(unrecorded, |it| (it.own.wal, it.stage, it.cluster));
                rule(
                    "an identity is on disk before it is sent",
                    (hello.wal, hello.stage, hello.cluster) == on_disk,
                )
            }
            // It only causes a retransmission.
            Body::MissingRange { .. } => Ok(()),
        }
    }
}
