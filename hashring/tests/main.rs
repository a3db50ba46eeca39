//! All tests in one program, except for those that count allocations.

mod collect;
mod config;
mod golden;
mod keyed;
mod map;
mod parse;
mod partitions;
mod replicas;
mod ring;
mod statistics;
mod values;
