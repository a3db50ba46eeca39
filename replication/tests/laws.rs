//! The properties of `quorate_sim::machine_laws!`, checked on stores.

use quorate_replication::store::Copies;
use quorate_subjects::replication::store::Cluster;

quorate_sim::machine_laws!(@scaled store, Cluster { copies: Copies::Majority });
