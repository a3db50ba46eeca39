//! Meanings of messages that their names do not tell. The released kinds of message can't change, so later versions use values
//! of them that older versions never send, and ignore. Only this file knows these values.

use crate::{
    id::{Index, Term},
    message::Body,
};

/// Something that has no kind of message of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    /// The leader has stepped down, so the receiver may vote at once.
    SteppedDown,
    /// The leader has stepped down, and invites the receiver to succeed it (thesis §3.10).
    Succeed,
    /// The leader has stepped down without appending these batches of forwarded proposals. They are for the next one.
    NotTaken { incarnation: u64, batches: Batches },
    /// The sender leads, follows this, and asks what the receiver follows.
    AskAboutChanges { follows: Follows },
    /// The sender follows this, and asks its leader the same with `and_you`.
    FollowsChanges { follows: Follows, and_you: bool },
}

/// Batches of forwarded proposals, by their sequence numbers in one incarnation of their sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Batches {
    One(u64),
    /// All later ones, including those of later incarnations.
    After(u64),
}

impl Batches {
    /// No sequence number has this bit, so older versions find no such batch.
    const AFTER: u64 = 1 << 63;

    const fn of(number: u64) -> Self {
        if number & Self::AFTER == 0 { Self::One(number) } else { Self::After(number & !Self::AFTER) }
    }

    const fn number(self) -> u64 {
        match self {
            Self::One(sequence) => sequence,
            Self::After(sequence) => sequence | Self::AFTER,
        }
    }
}

/// Which entries about members a node understands. Each level includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Follows {
    /// None, as far as is known.
    #[default]
    Nothing,
    Changes,
    /// Also those with members that never vote. The first versions that follow changes take such members for removed ones.
    Learners,
}

impl Follows {
    /// The entries about members that this version can read.
    pub(crate) const ALL: Self = Self::Learners;

    /// The entries that a node can read that has sent this number in its question or answer.
    const fn of(level: u64) -> Self {
        if level == 0 { Self::Changes } else { Self::Learners }
    }

    const fn level(self) -> u64 {
        if matches!(self, Self::Learners) { 1 } else { 0 }
    }
}

/// No node starts so often.
const NO_INCARNATION: u64 = u64::MAX;

impl Notice {
    pub(crate) const fn into_body(self) -> Body {
        let incarnation = NO_INCARNATION;
        match self {
            Self::SteppedDown => Body::Commit { committed: Index::ZERO }, // a leader commits at least its no-op
            Self::Succeed => Body::Forwarded { incarnation, sequence: 0, first: None },
            Self::NotTaken { incarnation: of, batches } => {
                Body::Forwarded { incarnation, sequence: batches.number(), first: Some(Index(of)) }
            }
            Self::AskAboutChanges { follows } => Body::AskRead { incarnation, sequence: follows.level() },
            // An older leader takes the question for an answer to another node.
            Self::FollowsChanges { follows, and_you } => {
                let (sequence, index) = (if and_you { 1 } else { 0 }, Index(follows.level()));
                Body::AnsweredRead { incarnation, sequence, index }
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages mean what they are called")]
    pub(crate) const fn of(body: &Body) -> Option<Self> {
        Some(match body {
            Body::Commit { committed: Index::ZERO } => Self::SteppedDown,
            Body::Forwarded { incarnation: NO_INCARNATION, first: None, .. } => Self::Succeed,
            Body::Forwarded { incarnation: NO_INCARNATION, sequence, first: Some(of) } => {
                Self::NotTaken { incarnation: of.0, batches: Batches::of(*sequence) }
            }
            Body::AskRead { incarnation: NO_INCARNATION, sequence } => {
                Self::AskAboutChanges { follows: Follows::of(*sequence) }
            }
            Body::AnsweredRead { incarnation: NO_INCARNATION, sequence, index } => {
                Self::FollowsChanges { follows: Follows::of(index.0), and_you: *sequence == 1 }
            }
            _ => return None,
        })
    }

    /// How versions that don't know [`Self::Succeed`] are invited. The answer to a real question can look the same, so it means
    /// nothing to this one.
    pub(crate) const fn old_invitation(term: Term) -> Body {
        Body::PreVoted { campaign: term.next(), granted: true }
    }
}
