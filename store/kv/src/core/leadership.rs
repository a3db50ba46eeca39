//! Notices when a leader may have missed an outage: it was just elected, or it was paused.

use core::time::Duration;

use quorate_machine::Time;

/// A leader that wakes this much too late was paused, and may have been replaced meanwhile.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Whether this node has led without an interruption.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Leadership {
    #[default]
    Following,
    /// A step after this time shows a pause.
    Leading { until: Time },
    /// The node was paused, and has yet to begin a leadership transfer.
    Paused,
    /// It has begun one. If it still leads at this time, no other node has replaced it or can take over.
    Resigning { verified_at: Time },
}

impl Leadership {
    /// The state of a leader whose next step is due at `deadline`.
    pub(super) fn awake_by(deadline: Time) -> Self {
        Self::Leading { until: deadline + PAUSE_MIN }
    }

    pub(super) fn is_uninterrupted(self, now: Time) -> bool {
        matches!(self, Self::Leading { until } if now <= until)
    }
}
