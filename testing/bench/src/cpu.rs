//! The CPU time and the instructions of this process. On a shared machine, wall-clock time would include other
//! processes.

use core::{hint::black_box, time::Duration};
use std::{fs, io};

use rustix::time::{ClockId, clock_gettime};

/// The CPU time of all threads since the start of the process.
pub fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let nanos = u32::try_from(time.tv_nsec).unwrap_or(0);
    Duration::new(u64::try_from(time.tv_sec).unwrap_or(0), nanos)
}

/// Does work once, and returns its CPU time with its result. Its instructions are [`counted`].
pub fn timed<T>(work: impl FnOnce() -> T) -> (Duration, T) {
    let mut work = Some(work);
    let mut result = None;

    let start = cpu_time();
    counted(&mut || result = work.take().map(|work| work()));
    let time = cpu_time().saturating_sub(start);

    (time, result.expect("the work has run"))
}

/// Does work once. `instructions-primitives.sh` makes callgrind count only inside this function.
#[inline(never)]
pub fn counted(work: &mut dyn FnMut()) {
    black_box(work)();
    black_box(()); // prevents a tail call
}

/// `instructions-primitives.sh` makes callgrind write its counts after this function, and reset them.
#[inline(never)]
fn dump_counts() {
    black_box("a body that no other function has");
}

/// Reads the counts of the callgrind that runs this process.
#[derive(Debug)]
pub struct Callgrind {
    out_file: String,
    dumps: u32,
}

impl Callgrind {
    /// Takes the argument of `--callgrind-out-file`.
    pub const fn new(out_file: String) -> Self {
        Self { out_file, dumps: 0 }
    }

    /// The instructions that were [`counted`] since the last call.
    ///
    /// # Errors
    /// If callgrind has not written them.
    pub fn take(&mut self) -> io::Result<u64> {
        dump_counts();
        self.dumps += 1;

        let path = format!("{}.{}", self.out_file, self.dumps);
        let missing = || io::Error::other(format!("{path} has no counts; run instructions-primitives.sh"));
        let profile = fs::read_to_string(&path).map_err(|_| missing())?;
        let total = profile.lines().find_map(|line| line.strip_prefix("totals: "));
        total.and_then(|total| total.parse().ok()).ok_or_else(missing)
    }
}
