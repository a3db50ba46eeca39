//! All tests in one program, except for those of `serde` formats and those that count allocations.

extern crate alloc;

mod collect;
mod golden;
mod keyed;
mod maglev_fill;
mod map;
mod options;
mod partitions;
mod rendezvous_score;
mod replicas;
mod ring;
mod statistics;
