//! All tests of transactions in one program.

mod costs;
mod doubt;
mod late;
mod laws;
mod lost_participant;
mod scripts;
mod stuck;
mod three_phase;
mod timeouts;
mod transfers;
mod trips;
mod two_phase;
mod types;
mod uncalled;
