//! Extreme settings of each state machine.

mod log;
mod registers;
