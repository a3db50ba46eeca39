//! Sagas: a sequence of steps in several services. Either all take effect, or those that did are compensated
//! (H. Garcia-Molina, K. Salem, *Sagas*, 1987).
//!
//! A [`Plan`] has stages, and the steps of each stage run concurrently. Every step before the pivot has a
//! compensation. The pivot is the point of no return: once it has succeeded, the steps after it are retried
//! until they succeed. A `Script` (feature `serde`) is a plan whose steps are typed `async` functions.
//!
//! An [`Executor`](executor::Executor) runs any number of sagas. It does no I/O: it emits [the calls to
//! make](executor::Event::Run), and you [report](Report) how they ended. A call may be retried, so each has
//! an idempotency [`Key`]. Start with the [guide](crate::guide::sagas).
//!
//! Try-confirm-cancel (TCC) is a saga too: a stage of compensable steps that reserve, a pivot that decides,
//! and a stage of steps that confirm.

mod cancel;
mod compensation;
mod config;
#[cfg(feature = "serde")]
mod digest;
mod error;
mod event;
pub mod executor;
#[cfg(feature = "serde")]
mod layout;
mod open;
mod plan;
mod record;
mod run;
mod sagas;
#[cfg(feature = "serde")]
mod script;
mod shape;
mod slots;
#[cfg(feature = "serde")]
mod types;

#[cfg(feature = "serde")]
pub use self::script::{Act, DataError, Job, NotDone, ResultError, Script};
pub use self::{
    config::{Config, ConfigError},
    error::RecoverError,
    event::{Command, Event, Key, Refusal, Report, Run, Saga},
    plan::{Plan, PlanError, Step},
    record::{End, Image, Kept, Record, RecordError},
    sagas::Sagas,
};
