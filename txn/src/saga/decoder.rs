//! Lets a plan check stored values against the types of the script that has made it.

use alloc::{format, string::String};
use core::{
    fmt,
    hash::{Hash, Hasher},
};

use super::format::Format;
#[cfg(feature = "serde")]
use super::type_check::Type;

/// The type of a stored input or result. All decoders are equal, so that the plans of a script equal handwritten ones
/// with the same steps.
#[derive(Clone, Copy)]
pub struct Decoder {
    pub(super) check: fn(&[u8]) -> Result<(), Mismatch>,
    /// `None` in a plan without types.
    #[cfg(feature = "serde")]
    pub(super) value_type: Option<fn() -> Type>,
}

/// A stored saga does not fit its plan.
#[derive(Default)]
pub(super) struct Mismatch {
    /// What is wrong with one of its values. Only JSON has the names to say that.
    pub(super) problem: Option<String>,
}

impl Decoder {
    /// For a plan without types.
    pub(super) const ANY: Self = Self {
        check: |_| Ok(()),
        #[cfg(feature = "serde")]
        value_type: None,
    };

    /// Checks that a stored input or result has this type.
    pub(super) fn check(self, bytes: &[u8]) -> Result<(), Mismatch> {
        (self.check)(bytes)
    }

    /// Whether this type reads a result that was encoded from the type `given` as the same value.
    #[cfg_attr(
        not(feature = "serde"),
        expect(unused_variables, clippy::unused_self, reason = "there are no types")
    )]
    pub(super) fn reads_like(self, given: Self, format: Format, result: &[u8]) -> bool {
        let value = format.value_in(result);

        #[cfg(feature = "serde")]
        if let (Some(expects), Some(given), Some(value)) = (self.value_type, given.value_type, value) {
            return expects().reads(given(), format, value);
        }
        value.is_some()
    }
}

impl Mismatch {
    /// Says which value of the saga has the problem.
    pub(super) fn of(self, value: fmt::Arguments<'_>) -> Self {
        Self { problem: self.problem.map(|problem| format!("{value}: {problem}")) }
    }
}

impl PartialEq for Decoder {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Decoder {}

impl Hash for Decoder {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
