//! Tests of what only Unix has: signals, Unix sockets, named pipes, symbolic links and permission bits.

#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod clocks;
mod dumps;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod faults;
mod serve;
mod signals;
