//! Criterion benchmarks of every primitive.

fn main() {}
