//! The process of a server, and its CPU time.

use core::{iter::Sum, ops::Sub, time::Duration};
use std::{
    fs::{self, File},
    io,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use crate::Problem;

/// A server that is killed when this is dropped.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
    /// The file with its output.
    log: PathBuf,
}

/// How much CPU time was spent in the program and in the kernel.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CpuTime {
    pub(crate) user: Duration,
    pub(crate) kernel: Duration,
}

impl Process {
    pub(crate) fn start(command: &mut Command, log: PathBuf) -> io::Result<Self> {
        let file = File::create(&log)?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(Self { child, log })
    }

    /// Returns an error with the last lines of the log if the server has exited.
    pub(crate) fn check(&mut self) -> Result<(), Problem> {
        let Some(status) = self.child.try_wait()? else { return Ok(()) };

        let log = fs::read_to_string(&self.log)?;
        let lines: Vec<&str> = log.lines().collect();
        let last_lines = lines[lines.len().saturating_sub(5)..].join("\n");
        Err(format!("a server has ended ({status}):\n{last_lines}").into())
    }

    /// Includes the children that have exited. Redis rewrites its log in one.
    pub(crate) fn cpu_time(&self) -> io::Result<CpuTime> {
        let text = fs::read_to_string(format!("/proc/{}/stat", self.child.id()))?;
        // The second field is the program's name in parentheses, which can contain spaces.
        let fields = text.rsplit(')').next().unwrap_or_default();
        // `utime`, `stime`, `cutime` and `cstime` are the 12th to 15th field after the name.
        let mut ticks = fields.split_whitespace().skip(11).map_while(|field| field.parse::<u32>().ok());

        let ticks_per_second =
            f64::from(u32::try_from(rustix::param::clock_ticks_per_second()).unwrap_or(100));
        let mut next =
            || Duration::from_secs_f64(f64::from(ticks.next().unwrap_or_default()) / ticks_per_second);
        let own = CpuTime { user: next(), kernel: next() };
        let children = CpuTime { user: next(), kernel: next() };
        Ok([own, children].into_iter().sum())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // These calls fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Sum for CpuTime {
    fn sum<I: Iterator<Item = Self>>(times: I) -> Self {
        times.fold(Self::default(), |sum, time| Self {
            user: sum.user + time.user,
            kernel: sum.kernel + time.kernel,
        })
    }
}

impl Sub for CpuTime {
    type Output = Self;

    fn sub(self, before: Self) -> Self {
        Self {
            user: self.user.saturating_sub(before.user),
            kernel: self.kernel.saturating_sub(before.kernel),
        }
    }
}
