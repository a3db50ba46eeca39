//! Checks that both versions decode a message to the same kind and the same fields.

use crate::{current, released, settings::Protocol};

pub const RAFT_KINDS: &[&str] = &[
    "PreVote",
    "PreVoted",
    "Vote",
    "Voted",
    "Append",
    "Appended",
    "Rejected",
    "Commit",
    "Snapshot",
    "Received",
    "Forward",
    "Forwarded",
    "AskRead",
    "AnsweredRead",
    "Nudge",
    "SteppedDown",
    "TimeoutNow",
    "NotAppended",
    "Removed",
    "MissingRange",
    "RejectedWithRanges",
    "QuerySupport",
    "ReportSupport",
];

pub const PAXOS_KINDS: &[&str] = &[
    "PreVote",
    "PreVoted",
    "Prepare",
    "Promised",
    "Accept",
    "Accepted",
    "Commit",
    "Fetch",
    "Fetched",
    "Part",
    "Forward",
    "Forwarded",
    "AskRead",
    "AnsweredRead",
    "Nudge",
    "Probe",
    "FetchWithRanges",
    "MissingRange",
];

/// A decoded message, as `Debug` prints it in the current code.
#[derive(Debug, PartialEq, Eq)]
pub struct Description {
    pub header: String,
    pub body: String,
}

/// Checks an encoded message, and returns its kind.
pub fn check(protocol: Protocol, bytes: &[u8]) -> &'static str {
    let description = current::describe(protocol, bytes);
    assert_eq!(
        description,
        released::describe(protocol, bytes),
        "the release decodes this message differently"
    );

    let kinds = if protocol == Protocol::Paxos { PAXOS_KINDS } else { RAFT_KINDS };
    let name = description.body.split([' ', '(']).next().unwrap();
    let kind = kinds.iter().find(|kind| **kind == name);
    kind.unwrap_or_else(|| panic!("the list of the kinds of message lacks {name}"))
}
