//! All tests in one program, except for those that count allocations.

mod golden;
mod keyed;
mod partitions;
mod replicas;
mod ring;
mod statistics;
mod values;
