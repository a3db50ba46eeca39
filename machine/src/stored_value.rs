//! Checks that a user's value survives being stored. For `quorate-txn` and `quorate-replica`; not part of the public API.
//!
//! A writer reads its value back, and compares the two by their `digest`. A reader writes its value again, and applies the
//! [`Rule`] for changed types.

mod digest;
mod leaves;
mod reader;
mod rule;

pub use self::{
    digest::{DigestError, Summary, digest, hash, shape, summarize},
    leaves::{Event, Leaf, MARK_I128, MARK_U128, Observer, Pass, Reading, child_position},
    reader::Reader,
    rule::{Rule, Scan},
};

/// A decimal type writes a negated zero with its sign, and reads it without. It is the same number.
#[inline]
pub fn without_sign_of_zero(text: &str) -> &str {
    match text.strip_prefix('-') {
        Some(digits) if digits.starts_with('0') && digits.bytes().all(|digit| b"0.".contains(&digit)) => {
            digits
        }
        _ => text,
    }
}
