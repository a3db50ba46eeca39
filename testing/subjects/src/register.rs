//! The example state machine of `quorate-machine`: a register that one node writes and a majority stores.

#[doc(inline)]
pub use quorate_machine::register::{Config, Event, Message, Register, Version};
