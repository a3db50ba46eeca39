//! Sagas: steps in several services, of which all take effect, or those that did are undone (H. Garcia-Molina, K. Salem, *Sagas*, 1987).
//!
//! A [`Plan`] has stages, and each stage has steps that run side by side. Up to the pivot every step can be undone. Once the pivot has
//! succeeded there is no way back, and the steps after it are repeated until they succeed.
//!
//! [`Sagas`] runs any number of sagas. It calls nobody: it says [what to run](Event::Run), and hears [how it ended](Report). A call
//! may be repeated, so every one has a [`Key`] by which the called service recognises it and acts once.
//!
//! Try–confirm–cancel is a saga, too: a stage of undoable steps that reserve, a pivot that decides, and a stage of steps that confirm.

mod config;
mod event;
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
#[cfg(feature = "serde")]
mod types;
mod undo;

#[cfg(feature = "serde")]
pub use self::script::{Act, DataError, Job, NotDone, Script};
pub use self::{
    config::{Config, ConfigError},
    event::{Command, Event, Key, Refusal, Report, Run, Saga},
    plan::{Plan, PlanError, Step},
    record::{End, Image, Kept, Record, RecordError},
    sagas::{RecoverError, Sagas},
};
