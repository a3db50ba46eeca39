//! A register that one node writes and a majority stores: the example of `quorate-machine`.

#[doc(inline)]
pub use quorate_machine::register::{Config, Event, Message, Register, Version};
