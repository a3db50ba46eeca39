//! All tests of the store are one program, so that shared code is compiled and linked once.

mod clock;
mod command;
mod disk;
mod laws;
mod locks;
mod operation;
mod redis;
mod rescue;
mod roles;
mod server;
mod session;
mod sim;
mod store;
mod transactions;
mod watch;
