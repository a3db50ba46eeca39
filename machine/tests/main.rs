//! All tests of the contract in one program, so that what they share is compiled and linked once.

mod fleet;
mod lab;
mod note;
mod outbox;
mod pacer;
mod pair;
mod probe;
mod queue;
mod stepper;
mod values;
