//! The properties common to all state machines.

use quorate_subjects::txn::{three_phase::Sites, transfers::Transfers, trips::Trips, vms::Vms};

quorate_sim::machine_laws!(@scaled commit, Transfers);
quorate_sim::machine_laws!(@scaled executor, Vms);
quorate_sim::machine_laws!(@scaled saga, Trips);
quorate_sim::machine_laws!(@scaled three_phase, Sites);
