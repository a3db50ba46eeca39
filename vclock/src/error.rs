//! The errors of clocks, contexts, siblings and causal delivery.

#[doc(inline)]
pub use crate::{
    buffer::{Full, Unsent},
    clock::NotRetired,
    context::RangeTooLong,
    dense::SlotError,
    dot::{Gap, Overflow},
    hlc::{HlcError, PackError},
    matrix::{MemberError, NotStable},
    siblings::{Amnesia, UpdateError},
    text::{TextError, TextMistake},
};
