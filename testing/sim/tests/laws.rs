//! The laws of machines on the register, and each law on a register that breaks it.

use quorate_subjects::toy::Toy;

quorate_sim::machine_laws!(@scaled register, Toy::default());
