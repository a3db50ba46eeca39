//! The laws of `quorate_sim::machine_laws!`, on the machines of Paxos.

use quorate_subjects::paxos::log::Cluster;

quorate_sim::machine_laws!(@scaled log, Cluster::default());
