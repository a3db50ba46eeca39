//! All tests in one program, except for those of `serde` formats and those that count allocations.

mod collect;
mod golden;
mod keyed;
mod map;
mod parse;
mod partitions;
mod replicas;
mod ring;
mod statistics;
