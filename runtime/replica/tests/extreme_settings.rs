//! Extreme settings of each state machine.

mod on_leader;
mod persistent;
