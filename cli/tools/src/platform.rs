//! What differs between operating systems.

#[cfg(unix)]
pub use tokio::signal::unix::Signal as CtrlC;
#[cfg(windows)]
pub use tokio::signal::windows::{CtrlC, ctrl_c};

/// Catches Ctrl-C from now on.
#[cfg(unix)]
pub fn ctrl_c() -> std::io::Result<CtrlC> {
    tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt())
}
