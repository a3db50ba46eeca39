//! All tests of the store are one program, so that shared code is compiled and linked once.

mod clock;
mod command;
#[cfg(target_os = "linux")]
mod disk;
mod laws;
mod locks;
mod operation;
#[cfg(unix)]
mod redis;
mod rescue;
mod roles;
mod server;
mod session;
mod sim;
mod store;
mod transactions;
mod watch;
