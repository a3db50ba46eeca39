//! A condition variable that makes no system call while no thread waits.

use std::{
    sync::{
        Condvar, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

#[derive(Default)]
pub(crate) struct Signal {
    changed: Condvar,
    /// A thread counts itself before it releases the mutex. So a thread that changes the value afterwards
    /// sees the count, and one that changed it before has no need to wake it.
    waiters: AtomicUsize,
}

impl Signal {
    /// Releases the mutex until [`notify`](Self::notify) is called. It may return earlier.
    pub(crate) fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        self.waiters.fetch_add(1, Ordering::Relaxed);
        let guard = self.changed.wait(guard).unwrap_or_else(PoisonError::into_inner);
        self.waiters.fetch_sub(1, Ordering::Relaxed);
        guard
    }

    /// Like [`wait`](Self::wait), for at most `timeout`.
    pub(crate) fn wait_timeout<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        timeout: Duration,
    ) -> MutexGuard<'a, T> {
        self.waiters.fetch_add(1, Ordering::Relaxed);
        let (guard, _) = self.changed.wait_timeout(guard, timeout).unwrap_or_else(PoisonError::into_inner);
        self.waiters.fetch_sub(1, Ordering::Relaxed);
        guard
    }

    /// Wakes all waiting threads. The caller must have locked the mutex during or after its change.
    pub(crate) fn notify(&self) {
        if self.waiters.load(Ordering::Relaxed) > 0 {
            self.changed.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Mutex, thread};

    use super::Signal;

    /// Each thread passes the turn and waits without releasing the mutex in between, so every turn needs a
    /// wake-up.
    #[test]
    fn two_threads_take_turns() {
        let turn = Mutex::new(0);
        let signal = Signal::default();
        let play = |first| {
            let mut turn = turn.lock().unwrap();
            for own in (first..100).step_by(2) {
                while *turn != own {
                    turn = signal.wait(turn);
                }
                *turn += 1;
                signal.notify();
            }
        };

        thread::scope(|scope| {
            scope.spawn(|| play(0));
            play(1);
        });
        assert_eq!((turn.into_inner().unwrap(), signal.waiters.into_inner()), (100, 0));
    }
}
