//! All tests of transactions in one program.

mod baseline;
mod cancel;
mod compensations;
mod costs;
mod driver;
mod generated;
mod late;
mod laws;
mod lost_participant;
mod outcomes;
mod overload;
mod participant_down;
mod scripts;
mod stuck;
mod termination;
mod three_phase;
mod timeouts;
mod transfers;
mod transports;
mod trips;
mod two_phase;
mod types;
mod uncalled;
mod values;
mod vms;
