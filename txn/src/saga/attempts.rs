//! How the write-ahead log (WAL) stores the failed attempts of a call.
//!
//! [`Record`] cannot grow, and nodes of 0.1.4 that share a replicated WAL must still read it. So the attempts
//! are written as a saga of a reserved plan that ends immediately, which those nodes skip. Its fingerprint is
//! the number of the real saga.
//!
//! [`Image`](super::Image) keeps the latest attempts of each step in [`Kept::steps`], after the steps of the
//! plan, so that they are dropped with their saga.

use alloc::{collections::BTreeMap, vec::Vec};

use bytes::{Buf, Bytes};

use super::record::{End, Kept, Record, STEPS_MAX};

/// The reserved plan name.
pub(super) const PLAN: &str = "quorate:attempts";

/// The failed attempts of a step's action or compensation.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Attempts {
    /// The saga number that their records have used. A checkpoint needs it to write them again.
    pub(super) number: u64,
    /// Their place in [`Kept::steps`]: the position of the step, plus the number of steps in the plan.
    pub(super) position: u32,
    pub(super) failed: u32,
    pub(super) undo: bool,
    pub(super) is_stuck: bool,
}

impl Attempts {
    /// The first of the two records. The second is [`Record::Ended`].
    pub(super) fn record(&self, saga: u64) -> Record {
        Record::Begun { number: self.number, plan: PLAN.into(), fingerprint: saga, input: self.encode() }
    }

    fn encode(&self) -> Bytes {
        let mut bytes = Vec::new();
        bytes.extend(self.number.to_le_bytes());
        bytes.extend(self.position.to_le_bytes());
        bytes.extend(self.failed.to_le_bytes());
        bytes.push(self.undo.into());
        bytes.push(self.is_stuck.into());
        bytes.into()
    }

    /// Ignores trailing bytes, so that a later version can add fields.
    fn decode(mut bytes: &[u8]) -> Option<Self> {
        Some(Self {
            number: bytes.try_get_u64_le().ok()?,
            position: bytes.try_get_u32_le().ok()?,
            failed: bytes.try_get_u32_le().ok()?,
            undo: bytes.try_get_u8().ok()? != 0,
            is_stuck: bytes.try_get_u8().ok()? != 0,
        })
    }
}

impl Kept {
    /// Stores the input of the record with this number. Returns `None` if it is corrupt.
    pub(super) fn put_attempts(&mut self, number: u64, input: &Bytes) -> Option<()> {
        let attempts = Attempts::decode(input)?;
        let position = attempts.position as usize;
        if attempts.number != number || position >= 2 * STEPS_MAX {
            return None;
        }

        self.set_step(position, End::Done(input.clone()));
        Some(())
    }

    /// Removes what follows the `steps` steps of the plan, and returns the attempts by step. Returns `None` if
    /// anything else is there.
    pub(super) fn take_attempts(&mut self, steps: usize) -> Option<BTreeMap<usize, Attempts>> {
        let mut by_step = BTreeMap::new();
        if self.steps.len() <= steps {
            return Some(by_step);
        }

        for (step, end) in self.steps.drain(steps..).enumerate() {
            if end != End::Open {
                by_step.insert(step, Attempts::decode(end.result()?)?);
            }
        }
        while self.steps.last() == Some(&End::Open) {
            self.steps.pop();
        }
        Some(by_step)
    }
}
