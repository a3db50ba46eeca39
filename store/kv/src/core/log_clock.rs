//! Extrapolates the log's time between the entries that this node applies.

use core::time::Duration;

use quorate_machine::Time;
use quorate_raft::Term;

/// The delay of entries may grow by this much without setting the clock back.
const LATE_MS_MAX: u64 = 1_000;
/// Two late entries show a new time of the log if they are applied at least this far apart, which is a little less than
/// the interval of an idle leader's ticks.
const AGREEMENT_INTERVAL: Duration = Duration::from_millis(900);
/// Their delays may differ by this much.
const AGREEMENT_MS_MAX: u64 = 250;
/// How far the clock may run beyond its confirmed time before it is in doubt. That is enough for the interval of an idle
/// leader's ticks, and an ordinary election.
const UNCONFIRMED_MS_MAX: u64 = 2_000;

/// A reading of a clock, from which its later times can be extrapolated.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    /// The node's time when the clock was read.
    pub(super) at: Time,
    /// What the clock showed, in milliseconds since the Unix epoch.
    pub(super) ms: u64,
}

impl Reading {
    /// What the clock shows now.
    pub(super) fn extrapolate(self, now: Time) -> u64 {
        let elapsed_ms = u64::try_from(now.since(self.at).as_millis()).unwrap_or(u64::MAX);
        self.ms.saturating_add(elapsed_ms)
    }

    /// The node's time when the clock shows `ms`, or the time of the reading if that is later.
    pub(super) fn time_of(self, ms: u64) -> Time {
        self.at + Duration::from_millis(ms.saturating_sub(self.ms))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct LogClock {
    /// The reading from which the log's time is extrapolated.
    pub(super) reading: Option<Reading>,
    /// The log's time when this node last saw it advance.
    pub(super) advanced: Option<Reading>,
    /// The latest time that is known to include no outage which other nodes have left out.
    confirmed_ms: u64,
    /// The latest term whose entries `reading` follows.
    term: Term,
    /// By how much the last entry of that term was behind the extrapolated time when this node applied it, unless that
    /// entry is [late](Self::late).
    delay_ms: u64,
    /// The first of the latest entries whose delay has grown. In a later term, those since then agree with it.
    late: Option<Reading>,
}

impl LogClock {
    pub(super) fn has_observed(&self, log_ms: u64) -> bool {
        log_ms == self.advanced.map_or(0, |advanced| advanced.ms)
    }

    /// Records that the log's time has advanced.
    ///
    /// After an outage, the nodes that have restarted continue the log's time from where it stood. A node that has kept
    /// running must set its clock back too, or it would stay in doubt, and its expiries would be late. But entries also
    /// look late if commits are slow, or if this node lags.
    ///
    /// An entry's *delay* is how far its time is behind this clock. The clock goes back only in a new term, and only
    /// if the delay has grown and then stays the same. Suppose, as the tests below do, that two entries are applied when
    /// the clock shows 120 s and 121 s, and that earlier ones had no delay:
    ///
    /// ```text
    /// term   their times   delays   treated as            the clock then shows
    /// same   101, 102      19, 19   slow commits or lag   121
    /// new    101, 104      19, 17   a catch-up            121
    /// new    101, 102      19, 19   an outage             102
    /// ```
    ///
    /// A delay that has lasted in the old term still counts as lag, so the clock goes back by that much less.
    pub(super) fn observe(&mut self, entry: Reading, term: Term) {
        self.advanced = Some(entry);
        self.confirmed_ms = entry.ms;

        let expected_ms = self.reading.map_or(0, |reading| reading.extrapolate(entry.at));
        let delay_ms = expected_ms.saturating_sub(entry.ms);

        let has_delay_grown = delay_ms > self.delay_ms.saturating_add(LATE_MS_MAX);
        if has_delay_grown && term == self.term && !self.has_delay_lasted(entry) {
            return;
        }

        if term == self.term || !has_delay_grown {
            self.delay_ms = delay_ms;
            if entry.ms > expected_ms {
                self.reading = Some(entry);
            }
        } else if self.is_delay_steady(entry) {
            self.reading = Some(Reading { at: entry.at, ms: entry.ms.saturating_add(self.delay_ms) });
        } else {
            return;
        }

        self.term = term;
        self.late = None;
    }

    /// Confirms the time that the clock shows now.
    pub(super) fn confirm(&mut self, now: Time) {
        self.confirmed_ms = self.reading.map_or(0, |reading| reading.extrapolate(now));
    }

    /// The confirmed time, if the clock has run so far beyond it that it may have counted an outage.
    pub(super) fn time_if_in_doubt(&self, now: Time) -> Option<u64> {
        let unconfirmed_ms = self.reading?.extrapolate(now).saturating_sub(self.confirmed_ms);
        (unconfirmed_ms > UNCONFIRMED_MS_MAX).then_some(self.confirmed_ms)
    }

    /// Continues from the confirmed time, as a node does after a restart.
    pub(super) fn leave_out_outage(&mut self, now: Time) {
        self.reading = Some(Reading { at: now, ms: self.confirmed_ms });
        self.delay_ms = 0;
    }

    /// Notes a late entry. Returns whether the first one was applied a while ago. Until then they may be those that were in
    /// flight when an outage began, and their delay is no lag.
    fn has_delay_lasted(&mut self, entry: Reading) -> bool {
        let first = self.late.get_or_insert(entry);
        entry.at.since(first.at) >= AGREEMENT_INTERVAL
    }

    /// Notes a late entry. Returns whether one that was applied a while ago was as late, which is not so during a catch-up.
    fn is_delay_steady(&mut self, entry: Reading) -> bool {
        if let Some(earlier) = self.late
            && earlier.extrapolate(entry.at).abs_diff(entry.ms) <= AGREEMENT_MS_MAX
        {
            return entry.at.since(earlier.at) >= AGREEMENT_INTERVAL;
        }

        self.late = Some(entry);
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Observes entries, each as this node's time and the log's. Returns the extrapolated time at the last of them.
    fn time_after(term: Term, entries: &[[u64; 2]]) -> u64 {
        let mut clock = LogClock::default();
        clock.observe(Reading { at: Time::ZERO, ms: 100_000 }, Term(1));

        let mut now = Time::ZERO;
        for &[now_ms, ms] in entries {
            now = Time::ZERO + Duration::from_millis(now_ms);
            clock.observe(Reading { at: now, ms }, term);
        }
        clock.reading.expect("it has observed entries").extrapolate(now)
    }

    #[test]
    fn a_steady_delay_sets_the_clock_back_only_in_a_new_term() {
        let entries = [[20_000, 101_000], [21_000, 102_000]];
        assert_eq!(time_after(Term(1), &entries), 121_000);
        assert_eq!(time_after(Term(2), &entries), 102_000);
    }

    #[test]
    fn a_catch_up_in_a_new_term_does_not_set_the_clock_back() {
        let fast = [[20_000, 101_000], [20_001, 101_010], [20_002, 105_000]];
        assert_eq!(time_after(Term(2), &fast), 120_002);

        let slow = [[20_000, 101_000], [21_000, 104_000], [22_000, 107_000]];
        assert_eq!(time_after(Term(2), &slow[..2]), 121_000);
        assert_eq!(time_after(Term(2), &slow), 122_000);
    }
}
