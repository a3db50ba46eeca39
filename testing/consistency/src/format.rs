//! Reads and writes history files in the formats of Jepsen, Porcupine, AWDIT, Plume, `PolySI` and dbcop, and
//! in this crate's native format.
//!
//! [`Recording::read`] parses a text into [entries](Entry), and [`Recording::write`] writes entries in any
//! format that can represent them. [`assemble()`] builds a [`History`](crate::History) from entries, for a
//! specification that implements [`Recorded`]. [`Recording::transactions`] builds a [transaction
//! history](crate::txn::History), and [`assemble_bank`] and [`assemble_long_fork`] read two of Jepsen's
//! workloads. Anything unrecognized is an error with its line number, so a file is never checked in part.
//!
//! An [`Object`] is a specification that is chosen at run time. A [`Case`] checks entries against it, without
//! generic code.

mod assemble;
mod awdit;
mod bank;
mod case;
mod dbcop;
mod drain;
mod edn;
mod entry;
mod error;
mod etcd;
mod guess;
mod independent;
mod json;
mod lines;
mod long_fork;
mod native;
pub(crate) mod need;
mod nesting;
mod numbers;
mod object;
mod object_kind;
mod partial;
mod plume;
mod porcupine;
mod reader;
mod recorded;
mod recording;
mod sessions;
mod txn;
mod value;
mod versions;
mod words;
mod write;

pub use self::{
    assemble::{Assembled, FailedCas, assemble},
    bank::{assemble_bank, bank_places},
    case::{Case, Trial},
    drain::without_drains,
    entry::{Entry, Kind},
    error::{FormatError, Mistake},
    guess::Format,
    independent::{independent, is_independent},
    long_fork::assemble_long_fork,
    object::{Object, ObjectKey, ObjectOp, ObjectRet, ObjectState, WrongInit},
    object_kind::ObjectKind,
    reader::Reader,
    recorded::Recorded,
    recording::{Header, Order, Recording, read, text},
    sessions::read_sessions,
    txn::{RecordedOp, Transactions, assemble_transactions},
    value::Value,
    versions::{Versions, assemble_versions},
    words::Noted,
    write::write,
};
