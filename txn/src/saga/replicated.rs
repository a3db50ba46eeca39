//! An executor with failover, on a replicated log. `quorate-service` adds the I/O, and is its only user.
//!
//! The nodes agree on a [`Log`]: the executor's records, and the requests that it has yet to answer. Applying an
//! [`Entry`] needs no plan, so nodes with different scripts never diverge.
//!
//! Each node has a [`Runner`], and at most one of them owns the log. It runs the executor, and appends its records where
//! a plain driver would sync them. A claim fences the previous owner: the log ignores whatever that still appends. So an
//! owner that does not know yet that it is fenced only repeats calls, with their idempotency keys.
//!
//! Entries may be lost, delayed, reordered and written twice.

mod answer;
mod entry;
mod log;
mod open_sagas;
mod owner;
mod requests;
mod runner;
mod settings;
mod snapshot;
mod view;

pub use self::{
    entry::{Entry, Request, StepName},
    log::{Cursor, Log, SagaState},
    open_sagas::OpenSagas,
    requests::RequestState,
    runner::{Action, Runner, Standing},
    settings::{Limits, Settings},
    snapshot::Part,
    view::{Query, View},
};
