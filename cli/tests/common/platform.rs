//! What differs between operating systems.

#[cfg(unix)]
pub use rustix::process::Signal;

use super::Running;

/// How the message about a missing file or directory begins.
pub const NOT_FOUND: &str = if cfg!(windows) { "The system cannot find the" } else { "No such file" };

#[cfg(unix)]
impl Running {
    pub fn signal(&self, signal: Signal) {
        rustix::process::kill_process(rustix::process::Pid::from_child(&self.child), signal).unwrap();
    }

    /// Stops the process with SIGTERM. It must exit successfully.
    pub fn stop(&mut self) {
        self.signal(Signal::TERM);
        assert!(self.wait().success(), "{}", self.said());
    }
}

#[cfg(not(unix))]
impl Running {
    /// Kills the process, because there is no signal that asks it to stop.
    pub fn stop(&mut self) {
        self.child.kill().unwrap();
        self.wait();
    }
}

/// The permission bits of a file.
#[cfg(unix)]
pub fn mode(file: &std::path::Path) -> u32 {
    std::os::unix::fs::MetadataExt::mode(&std::fs::metadata(file).unwrap()) & 0o777
}
