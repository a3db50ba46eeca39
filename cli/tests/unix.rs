//! Tests of what only Unix has: signals, Unix sockets, named pipes, symbolic links and permission bits.

mod dumps;
mod serve;
mod signals;
