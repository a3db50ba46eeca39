//! Sagas: steps in several services, of which all take effect, or those that did are compensated (H. Garcia-Molina, K. Salem, *Sagas*, 1987).
//!
//! A [`Plan`] has stages, and each stage has steps that run concurrently. Every step before the pivot has a compensation. Once the pivot has
//! succeeded there is no way back, and the steps after it are retried until they succeed. A `Script` (feature `serde`) is a plan whose steps
//! are typed `async` functions.
//!
//! An [`Executor`](executor::Executor) runs any number of sagas. It does no I/O: it emits [the calls to make](executor::Event::Run), and you
//! [report](Report) how they ended. A call may be retried, so each has an idempotency [`Key`]. Start with the [guide](crate::guide::sagas).
//!
//! Try–confirm–cancel (TCC) is a saga, too: a stage of undoable steps that reserve, a pivot that decides, and a stage of steps that confirm.

mod cancel;
mod config;
mod error;
mod event;
pub mod executor;
#[cfg(feature = "serde")]
mod layout;
mod open;
mod places;
mod plan;
mod record;
mod run;
mod sagas;
#[cfg(feature = "serde")]
mod script;
mod shape;
#[cfg(feature = "serde")]
mod types;
mod undo;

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
