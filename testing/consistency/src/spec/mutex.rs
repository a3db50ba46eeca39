//! The specification of a lock.

#[cfg(feature = "formats")]
use alloc::{borrow::ToOwned as _, string::String};

use super::Spec;
#[cfg(feature = "formats")]
use crate::format::{Entry, Mistake, Recorded, Value, need::unknown};

/// A lock that one process holds at a time. Any process may release it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mutex;

/// An operation on a [`Mutex`]. It returns when it is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MutexOp {
    /// Waits until the lock is free, and takes it.
    Acquire,
    /// Releases the lock.
    Release,
}

impl Spec for Mutex {
    type Op = MutexOp;
    type Ret = ();
    /// Whether the lock is held.
    type State = bool;
    type Key = ();

    fn init(&self, (): &()) -> bool {
        false
    }

    fn step(&self, held: &bool, op: &MutexOp, _: Option<&()>) -> Option<bool> {
        match op {
            MutexOp::Acquire => (!held).then_some(true),
            MutexOp::Release => held.then_some(false),
        }
    }

    fn key(&self, _: &MutexOp) {}

    fn same(&self, one: &MutexOp, other: &MutexOp) -> bool {
        one == other
    }
}

/// `acquire`, `release`.
#[cfg(feature = "formats")]
impl Recorded for Mutex {
    fn op(&self, entry: &Entry) -> Result<MutexOp, Mistake> {
        match entry.f.as_str() {
            "acquire" => Ok(MutexOp::Acquire),
            "release" => Ok(MutexOp::Release),
            _ => unknown(entry),
        }
    }

    fn ret(&self, _: &MutexOp, _: &Entry) -> Result<(), Mistake> {
        Ok(())
    }

    fn shown(&self, held: &bool) -> Value {
        Value::Word(if *held { "held" } else { "free" }.to_owned())
    }

    fn holds(&self, held: &bool) -> String {
        if *held { "the mutex is held" } else { "the mutex is free" }.to_owned()
    }
}
