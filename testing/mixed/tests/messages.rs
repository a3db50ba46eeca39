//! Checks that both versions decode a message to the same kind and the same fields.

use crate::{
    current, released,
    settings::{Ids, Protocol, Settings},
};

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
    "Hello",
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
    "Hello",
];

/// A decoded message, as `Debug` prints it.
#[derive(Debug, PartialEq, Eq)]
pub struct Description {
    /// Whether the envelope is not zero.
    pub has_ids: bool,
    pub header: String,
    pub body: String,
}

/// Checks an encoded message, and returns its kind. In a cluster with the id zero, only a message with the envelope zero
/// counts, because the release has another encoding for those.
pub fn check(settings: &Settings, bytes: &[u8]) -> Option<&'static str> {
    let protocol = settings.protocol;
    let mut description = current::describe(protocol, bytes);
    description.body = description.body.replace(", is_upgraded: false", ""); // the release's `Hello` lacks this field
    let by_release = released::describe(protocol, bytes);

    // The release lacks this kind. It must see the response to a batch that it has not forwarded.
    if protocol != Protocol::Paxos && description.body.starts_with("Promised") {
        let ignored = format!("Forwarded {{ incarnation: {},", u64::MAX - 1);
        assert!(by_release.body.starts_with(&ignored), "the release decodes a promise as {by_release:?}");
        return None;
    }
    assert_eq!(description, by_release, "the release decodes this message differently");

    let kinds = if protocol == Protocol::Paxos { PAXOS_KINDS } else { RAFT_KINDS };
    let name = description.body.split([' ', '(']).next().unwrap();
    let kind = kinds.iter().find(|kind| **kind == name);
    assert!(kind.is_some(), "the list of the kinds of message lacks {name}");
    if settings.ids == Ids::Zero && description.has_ids { None } else { kind.copied() }
}
