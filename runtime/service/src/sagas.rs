//! [the saga guide]: quorate_txn::guide::sagas
//! [Deployments]: quorate_txn::guide::sagas#deployments
#![doc = include_str!("../docs/sagas.md")]

mod calls;
mod error;
mod handle;
mod log;
mod requests;
mod task;
mod waiters;

#[doc(inline)]
pub use quorate_txn::saga::replicated::{Entry as SagaEntry, Settings, StepName};
pub use quorate_txn::saga::{
    ConfigError, DataError, RecoverError, ResultError,
    executor::{Act, Failure, Job, Key, NotDone, OpenCall, Outcome, Refusal, Results, Script, Status},
};

pub use self::{
    calls::Worker,
    error::Error,
    handle::Sagas,
    log::{HasSagas, SagaLog},
};
