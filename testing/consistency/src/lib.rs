#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
// The first definition of a link counts: on docs.rs those of `links.md`, in the repository those of the
// README.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

#[cfg(feature = "formats")]
pub mod format;
#[cfg(feature = "generate")]
pub mod generate;
mod history;
mod index;
mod linear;
#[cfg(feature = "pages")]
mod markup;
pub mod spec;
pub mod txn;
mod weak;

pub use crate::{
    history::{Event, History, HistoryBuilder, Interval, Malformed, OpId, Operation, Outcome, Refused},
    linear::{
        Configuration, Counterexample, Flaw, Keep, Linearizer, Minimized, Minimizer, OPEN_MAX, Online,
        Options, Reduction, Reductions, Standing, Unknown, Verdict, Witness, check,
        explain::{self, Explanation},
    },
    spec::{Call, Decision, Growth, Nondeterministic, Spec},
    weak::{
        BadPattern, CausalModel, Convergence, Divergence, Guarantee, Guarantees, RegisterHistory, Sequencer,
        SequentialVerdict, SessionAction, SessionOp, SessionViolation, Staleness, Stuck, Unsuitable,
        VersionError, VersionedHistory, check_convergence, check_sequential, measure_staleness,
    },
};

/// Guides to the checkers.
#[cfg(any(doc, doctest))]
pub mod guide {
    #[doc = include_str!("../docs/formats.md")]
    pub mod formats {}
    #[doc = include_str!("../docs/isolation.md")]
    pub mod isolation {}
    #[doc = include_str!("../docs/linearizability.md")]
    pub mod linearizability {}
    #[doc = include_str!("../docs/transactions.md")]
    pub mod transactions {}
    #[doc = include_str!("../docs/weaker-models.md")]
    pub mod weaker_models {}
}
