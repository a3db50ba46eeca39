//! Lamport, hybrid, interval tree and Bloom clocks.

mod bloom;
mod checks;
mod hlc;
mod itc;
mod lamport;
mod ntp64;
mod system;
