//! Shares the state's thread between local reads and the applier. While both have work, they take turns, and
//! each gets half of the time.

use std::{collections::VecDeque, time::Duration};

use quorate_machine::Time;

/// How long reads run before the applier gets a turn.
const TURN: Duration = Duration::from_millis(5);

/// The local reads that wait for their turn.
pub(crate) struct ReadQueue<R> {
    waiting: VecDeque<R>,
    /// When the applier has had as much time as the reads' last turn took.
    due_at: Time,
    /// Whether reads were left at the end of that turn.
    has_backlog: bool,
}

impl<R> ReadQueue<R> {
    pub(crate) const fn new() -> Self {
        Self { waiting: VecDeque::new(), due_at: Time::ZERO, has_backlog: false }
    }

    pub(crate) fn push(&mut self, read: R) {
        self.waiting.push_back(read);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn is_due(&self, now: Time) -> bool {
        self.due_at <= now
    }

    /// Runs reads for one turn.
    pub(crate) fn take_turn(&mut self, clock: impl Fn() -> Time, mut run: impl FnMut(R)) {
        let began = clock();
        // A slow command cannot be interrupted, so the reads get its extra time afterwards.
        let overrun = if self.has_backlog { began.since(self.due_at) } else { Duration::ZERO };
        let until = began + TURN + overrun;

        let mut now = began;
        while now < until {
            let Some(read) = self.waiting.pop_front() else { break };
            run(read);
            now = clock();
        }

        self.due_at = now + now.since(began).saturating_sub(overrun);
        self.has_backlog = !self.waiting.is_empty();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::{Duration, ReadQueue, Time};

    #[test]
    fn reads_get_half_of_the_time_whatever_a_read_and_a_command_take() {
        let costs = [100, 3_000, 100_000].map(Duration::from_micros);
        for (read, command) in costs.into_iter().flat_map(|read| costs.map(|command| (read, command))) {
            let mut queue = ReadQueue::new();
            for _ in 0..20_000 {
                queue.push(read);
            }

            let clock = Cell::new(Time::ZERO);
            let mut applying = Duration::ZERO;
            while applying < Duration::from_secs(1) {
                applying += command;
                clock.set(clock.get() + command);
                if queue.is_due(clock.get()) {
                    queue.take_turn(|| clock.get(), |read| clock.set(clock.get() + read));
                }
            }

            let share = applying.div_duration_f64(clock.get().since(Time::ZERO));
            assert!((0.45..0.55).contains(&share), "{share} with reads of {read:?}, commands of {command:?}");
        }
    }
}
