//! All tests of Raft in one program, so that what they share is compiled and linked once.

mod codec;
mod departures;
mod disk;
mod explore;
mod figure_2;
#[allow(unreachable_pub, reason = "the tests of the mutants call this as well")]
mod images;
mod laws;
#[allow(unreachable_pub, reason = "the tests of the mutants call this as well")]
mod limits;
#[allow(unreachable_pub, reason = "the tests of the mutants call this as well")]
mod liveness;
#[allow(unreachable_pub, reason = "the tests of the mutants call this as well")]
mod node;
mod overload;
#[allow(unreachable_pub, reason = "the tests of the mutants call this as well")]
mod reordered;
mod settings;
mod sim;
