use core::cell::Cell;
use std::{panic, sync::Once};

thread_local! {
    static QUIET: Cell<bool> = const { Cell::new(false) };
}

/// Runs the work without printing its panics. Panics of other threads are still printed.
pub(crate) fn quietly<T>(work: impl FnOnce() -> T) -> T {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !QUIET.get() {
                previous_hook(info);
            }
        }));
    });

    let _restored = RestoreOnDrop(QUIET.replace(true));
    work()
}

/// Restores the setting even if the work panics.
struct RestoreOnDrop(bool);

impl Drop for RestoreOnDrop {
    fn drop(&mut self) {
        QUIET.set(self.0);
    }
}
