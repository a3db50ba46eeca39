//! Extreme settings of each state machine.

mod commit;
mod sagas;
mod three_phase;
