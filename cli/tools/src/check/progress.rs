//! Shows the progress of long searches, and ends them at Ctrl-C.

use std::{
    cell::{Cell, OnceCell},
    time::{Duration, Instant},
};

use indicatif::ProgressBar;

use crate::{interrupt::Interrupt, terminal};

/// The number of steps between two checks for Ctrl-C.
const CHUNK_STEPS: u64 = 1 << 16;
/// Shorter searches have no progress bar, and Ctrl-C ends the process as usual.
const DISPLAY_DELAY: Duration = Duration::from_secs(1);

/// The progress of the searches in all files.
#[derive(Debug)]
pub(super) struct Progress {
    display_at: Instant,
    display: OnceCell<ProgressDisplay>,
    is_interrupted: Cell<bool>,
}

#[derive(Debug)]
struct ProgressDisplay {
    bar: ProgressBar,
    /// `None` if signals cannot be caught.
    interrupt: Option<Interrupt>,
}

impl Progress {
    pub(super) fn new() -> Self {
        let display_at = Instant::now() + DISPLAY_DELAY;
        Self { display_at, display: OnceCell::new(), is_interrupted: Cell::new(false) }
    }

    /// Whether the user has pressed Ctrl-C. Results that are not known by then are unknown.
    pub(super) fn is_interrupted(&self) -> bool {
        self.is_interrupted.get()
    }

    /// Runs a search until it ends, has taken `steps` steps, or is interrupted by Ctrl-C. `resume` continues
    /// the search for a number of steps, and `is_unfinished` says whether its result needs more.
    pub(super) fn run<T>(
        &self,
        steps: u64,
        mut resume: impl FnMut(u64) -> T,
        is_unfinished: impl Fn(&T) -> bool,
    ) -> T {
        let mut done = 0;
        loop {
            let chunk_steps = CHUNK_STEPS.min(steps - done);
            let result = resume(chunk_steps);
            done += chunk_steps;

            let continues = is_unfinished(&result) && done < steps && self.update_display(done, steps);
            if !continues {
                if let Some(display) = self.display.get() {
                    display.bar.set_position(0);
                }
                return result;
            }
        }
    }

    /// Removes the progress bar, so that something else can be printed.
    pub(super) fn clear(&self) {
        if let Some(display) = self.display.get() {
            display.bar.finish_and_clear();
        }
    }

    /// Shows the progress once the check has run long enough. Returns whether the search may continue.
    fn update_display(&self, done: u64, steps: u64) -> bool {
        if Instant::now() < self.display_at {
            return true;
        }

        let display = self.display.get_or_init(|| {
            let interrupt = Interrupt::watch().ok();
            if interrupt.is_some() {
                terminal::eprint(
                    "this search is taking a while: Ctrl-C stops it and prints the results so far",
                );
            }
            ProgressDisplay {
                bar: terminal::bar(steps, "{elapsed} [{bar:40}] {human_pos} of {human_len} steps"),
                interrupt,
            }
        });
        if display.bar.is_finished() {
            display.bar.reset();
        }

        display.bar.set_length(steps);
        display.bar.set_position(done);
        self.is_interrupted.set(display.interrupt.as_ref().is_some_and(Interrupt::is_pressed));
        !self.is_interrupted()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::{CHUNK_STEPS, Progress};

    #[test]
    fn a_search_runs_to_its_end_or_to_the_last_step() {
        let progress = Progress::new();
        let mut chunk_steps = Vec::new();
        progress.run(u64::MAX, |steps| chunk_steps.push(steps), |()| false);
        assert_eq!(chunk_steps, [CHUNK_STEPS]);
        let mut chunk_steps = Vec::new();
        progress.run(2 * CHUNK_STEPS + 7, |steps| chunk_steps.push(steps), |()| true);
        assert_eq!(chunk_steps, [CHUNK_STEPS, CHUNK_STEPS, 7]);
        assert!(progress.display.get().is_none(), "a short search has no progress bar");
    }

    #[test]
    fn a_long_search_is_shown_and_can_be_interrupted() {
        let mut progress = Progress::new();
        progress.display_at = Instant::now();

        let mut chunks = 0;
        progress.run(3 * CHUNK_STEPS, |_| chunks += 1, |()| true);
        let shown = progress.display.get().map(|display| display.bar.length());
        assert_eq!(chunks, 3);
        assert_eq!(shown, Some(Some(3 * CHUNK_STEPS)));

        let interrupt = progress.display.get().and_then(|display| display.interrupt.as_ref());
        interrupt.expect("a long search catches Ctrl-C").press();

        chunks = 0;
        progress.run(3 * CHUNK_STEPS, |_| chunks += 1, |()| true);
        assert_eq!(chunks, 1);
        assert!(progress.is_interrupted());
    }
}
