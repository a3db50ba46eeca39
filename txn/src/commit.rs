//! Two-phase commit: several nodes do something together, or none does.
//!
//! The node that [begins](Command::Begin) a transaction coordinates it. It asks every participant to [prepare](Event::Prepare) its
//! share. If all vote yes, it writes its decision to disk, and all [finish](Event::Finish) with a commit; otherwise with an abort.
//!
//! A participant that has voted yes must wait for the decision. If it cannot reach the coordinator it asks the other participants, and
//! if none of them knows either, it waits: guessing could split the transaction. [`Commit::in_doubt`] lists what waits.
//!
//! An abort is presumed: a coordinator writes down only what it commits, so whatever it does not know was aborted (C. Mohan, B. Lindsay,
//! R. Obermarck, *Transaction Management in the R\* Distributed Database Management System*, 1986).

mod config;
mod coordinator;
mod event;
mod message;
mod node;
mod participant;
mod record;
mod step;
mod task;
mod watermarks;

pub use self::{
    config::{Config, ConfigError},
    event::{Command, Event, Refusal},
    message::{Body, Message, Outcome, Txn, Vote},
    node::{Commit, Counters, RecoverError},
    record::{Held, Image, Record, RecordError},
};
