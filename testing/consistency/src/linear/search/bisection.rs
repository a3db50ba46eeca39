//! Locates the first return that no linearization explains.
//!
//! Usually that is the furthest return that a failed search has reached. But [lookahead](super::lookahead)
//! uses later returns to abandon states that explain everything up to the violation. If it has done so, a
//! binary search over the prefixes of the history finds the violation. Each of its rounds is a search that
//! looks ahead only within its prefix. A last round then collects the configurations at the violation.

use super::events::ReturnId;

/// A position that no search reaches.
const UNLIMITED: ReturnId = ReturnId(u32::MAX);

/// The limits of one search.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    /// Lookahead uses only the returns before this one.
    pub(super) horizon: ReturnId,
    /// The search succeeds when it has passed all returns before this one.
    pub(super) goal: ReturnId,
    /// Whether lookahead has abandoned a configuration in this round.
    pub(super) has_pruned: bool,
    stage: Stage,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// The search covers the whole history.
    First,
    /// The returns before `explained` can be linearized, and those before `unexplained` cannot.
    Bisecting { explained: ReturnId, unexplained: ReturnId },
    /// The violation is at the horizon, and the search will fail there.
    Last,
}

impl Round {
    /// The first round, for a history whose returns end at `end`.
    pub(super) const fn first(end: ReturnId) -> Self {
        Self { horizon: UNLIMITED, goal: end, has_pruned: false, stage: Stage::First }
    }

    /// The next round after this one has reached its goal, or `None` if the result is final.
    pub(super) fn after_success(self, end: ReturnId) -> Option<Self> {
        match self.stage {
            Stage::First | Stage::Last => None,
            Stage::Bisecting { unexplained, .. } => Some(Self::between(self.goal, unexplained, end)),
        }
    }

    /// The next round after this one has failed at the return `furthest`, or `None` if the result is final.
    pub(super) fn after_failure(self, furthest: ReturnId, end: ReturnId) -> Option<Self> {
        match self.stage {
            Stage::First if self.has_pruned => Some(Self::between(furthest, end, end)),
            Stage::First | Stage::Last => None,
            Stage::Bisecting { explained, .. } => {
                Some(Self::between(explained.max(furthest), self.goal, end))
            }
        }
    }

    fn between(explained: ReturnId, unexplained: ReturnId, end: ReturnId) -> Self {
        let distance = unexplained.0 - explained.0;
        if distance <= 1 {
            return Self { horizon: explained, goal: end, has_pruned: false, stage: Stage::Last };
        }

        let middle = ReturnId(explained.0 + distance / 2);
        Self {
            horizon: middle,
            goal: middle,
            has_pruned: false,
            stage: Stage::Bisecting { explained, unexplained },
        }
    }
}
