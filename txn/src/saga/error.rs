//! The errors of plans, scripts, configurations and recovery.

use alloc::string::String;

use thiserror::Error;

use super::event::Saga;
#[cfg(feature = "serde")]
pub use super::script::{DataError, ResultError};
pub use super::{config::ConfigError, plan::PlanError, record::RecordError};

/// Why a node cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The configuration or a plan is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A record does not follow from the previous ones.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An open saga has a plan that the configuration lacks, that has changed, or that is now generated
    /// differently from the saga's input. Or the types of a script can no longer decode the saga's input or one
    /// of its results. Keep the old plan under its name until its sagas have ended.
    #[error("saga {saga} follows plan {plan}, which has changed or is gone")]
    PlanChanged {
        /// The saga.
        saga: Saga,
        /// The name of its plan.
        plan: String,
    },
}
