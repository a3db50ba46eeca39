//! The answer to a request, as it is stored.

use serde::{Deserialize, Serialize};

use crate::saga::Refusal;

/// A fixed code for each [`Refusal`], which can then change. Add variants only at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Answer {
    Accepted,
    UnknownPlan,
    Busy,
    TooLarge { bytes: u64, max: u64 },
    NotRunning,
    NotStuck,
    InvalidPlan,
    UnknownSaga,
    TooLate,
    InvalidResult,
    OtherCall,
    IdInUse,
    InvalidId,
    TooManyOutcomes,
    OtherPlan,
}

impl From<Refusal> for Answer {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::UnknownPlan => Self::UnknownPlan,
            Refusal::Busy => Self::Busy,
            Refusal::TooLarge { bytes, max } => Self::TooLarge { bytes: bytes as u64, max: max as u64 },
            Refusal::NotRunning => Self::NotRunning,
            Refusal::NotStuck => Self::NotStuck,
            Refusal::InvalidPlan { .. } => Self::InvalidPlan,
            Refusal::UnknownSaga => Self::UnknownSaga,
            Refusal::TooLate => Self::TooLate,
            Refusal::InvalidResult => Self::InvalidResult,
            Refusal::OtherCall => Self::OtherCall,
            Refusal::IdInUse => Self::IdInUse,
            Refusal::InvalidId => Self::InvalidId,
            Refusal::TooManyOutcomes => Self::TooManyOutcomes,
            Refusal::OtherPlan => Self::OtherPlan,
        }
    }
}

impl Answer {
    pub(super) fn result(self) -> Result<(), Refusal> {
        let size = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
        let refusal = match self {
            Self::Accepted => return Ok(()),
            Self::UnknownPlan => Refusal::UnknownPlan,
            Self::Busy => Refusal::Busy,
            Self::TooLarge { bytes, max } => Refusal::TooLarge { bytes: size(bytes), max: size(max) },
            Self::NotRunning => Refusal::NotRunning,
            Self::NotStuck => Refusal::NotStuck,
            Self::InvalidPlan => Refusal::InvalidPlan {
                problem: "the node that runs the sagas cannot read all of this input, or its steps are too many",
                step: None,
            },
            Self::UnknownSaga => Refusal::UnknownSaga,
            Self::TooLate => Refusal::TooLate,
            Self::InvalidResult => Refusal::InvalidResult,
            Self::OtherCall => Refusal::OtherCall,
            Self::IdInUse => Refusal::IdInUse,
            Self::InvalidId => Refusal::InvalidId,
            Self::TooManyOutcomes => Refusal::TooManyOutcomes,
            Self::OtherPlan => Refusal::OtherPlan,
        };
        Err(refusal)
    }
}
