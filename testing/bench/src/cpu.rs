//! The CPU time and the instructions of this process. On a shared machine, wall-clock time would include other
//! processes.

mod callgrind;

use core::time::Duration;

use rustix::time::{ClockId, clock_gettime};

pub use self::callgrind::{Callgrind, counted};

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
