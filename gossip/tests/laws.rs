//! The properties common to all state machines.

use quorate_subjects::gossip::Group;

quorate_sim::machine_laws!(@scaled gossip, Group);
