//! Handles Ctrl-C: the first asks for the results so far, the second ends the process.

use std::{
    process,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use crate::{platform, problem::Problem};

/// The exit code after an interruption, as in shells.
pub const EXIT_CODE: u8 = 130;

/// Whether the user has pressed Ctrl-C since `watch`.
#[derive(Clone, Debug, Default)]
pub struct Interrupt {
    is_pressed: Arc<AtomicBool>,
}

impl Interrupt {
    /// Catches Ctrl-C from now on.
    pub fn watch() -> Result<Self, Problem> {
        let interrupt = Self::default();
        let runtime = crate::runtime()?;
        let mut signals = {
            let _runtime_guard = runtime.enter();
            let failed = |error| Problem::new(format!("signals cannot be caught: {error}"));
            platform::ctrl_c().map_err(failed)?
        };

        let is_pressed = Arc::clone(&interrupt.is_pressed);
        thread::spawn(move || {
            runtime.block_on(async move {
                while signals.recv().await.is_some() {
                    let was_pressed = is_pressed.swap(true, Ordering::Relaxed);
                    if was_pressed {
                        process::exit(i32::from(EXIT_CODE));
                    }
                }
            });
        });
        Ok(interrupt)
    }

    /// Acts as if the user had pressed Ctrl-C.
    #[cfg(test)]
    pub fn press(&self) {
        self.is_pressed.store(true, Ordering::Relaxed);
    }

    pub fn is_pressed(&self) -> bool {
        self.is_pressed.load(Ordering::Relaxed)
    }
}
