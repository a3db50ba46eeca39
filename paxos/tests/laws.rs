//! The property tests of `quorate_sim::machine_laws!`, on the Paxos log.

use quorate_subjects::paxos::log::Cluster;

quorate_sim::machine_laws!(@scaled log, Cluster::default());
