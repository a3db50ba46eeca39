//! Compares consistent hashing algorithms.

mod common;

fn main() {
    common::measure("hashring", quorate_bench::hashring::TABLES);
}
