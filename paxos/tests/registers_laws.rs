//! The property tests of `quorate_sim::machine_laws!`, on registers.

use quorate_subjects::paxos::registers::Cluster;

quorate_sim::machine_laws!(@scaled registers, Cluster);
