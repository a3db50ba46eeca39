//! Describes the release's messages with the names that the current code has for their kinds and fields.

use std::fmt::Debug;

use released_paxos::log::{self as paxos, Index, LogId};
use released_raft as raft;

use crate::messages::Description;

/// In the round of Raft's rejection, this bit says that the follower reports its missing ranges.
const HAS_RANGES: u64 = 1 << 63;
/// The sequence number of a response to a read that reports a missing range instead.
const MISSING_RANGE: u64 = u64::MAX - 1;

pub fn raft(message: &raft::Message) -> Description {
    let body = match message.body {
        raft::Body::Rejected { prev, hint, round } if round & HAS_RANGES != 0 => {
            format!("RejectedWithRanges {{ prev: {prev:?}, hint: {hint:?}, round: {} }}", round & !HAS_RANGES)
        }
        raft::Body::AnsweredRead { incarnation, sequence: MISSING_RANGE, index } => {
            missing_range(raft::Index(incarnation), index)
        }
        // The current code always sends the highest level of support, so it has no field for that.
        ref body @ (raft::Body::AskRead { .. } | raft::Body::AnsweredRead { .. }) => {
            format!("{body:?}").replace(" { supports: Learners }", "").replace("supports: Learners, ", "")
        }
        ref body => format!("{body:?}"),
    };
    Description { header: format!("{:?}", message.term), body }
}

pub fn paxos(message: &paxos::Message) -> Description {
    let body = match message.body {
        paxos::Body::Ask => "PreVote".to_owned(),
        paxos::Body::Answered { free } => format!("PreVoted {{ free: {free} }}"),
        paxos::Body::Fetch { after, held: Some((LogId::ZERO, 0)) } => {
            format!("Probe {{ target: {after:?} }}")
        }
        paxos::Body::Fetch { after, held: Some((LogId::ZERO, 1)) } => {
            format!("FetchWithRanges {{ after: {after:?} }}")
        }
        paxos::Body::AnsweredRead { incarnation, sequence: MISSING_RANGE, upto } => {
            missing_range(Index(incarnation), upto)
        }
        ref body => format!("{body:?}"),
    };
    Description { header: format!("{:?}", (message.epoch, message.ballot, message.committed)), body }
}

fn missing_range<I: Copy + Debug>(after: I, upto: I) -> String {
    format!("MissingRange {{ after: {after:?}, upto: {upto:?} }}")
}
