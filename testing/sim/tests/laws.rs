//! Runs the state machine property tests on the register.

use quorate_subjects::toy::Toy;

quorate_sim::machine_laws!(@scaled register, Toy::default());
