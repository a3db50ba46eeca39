//! Decides when to request a gap from a peer.
//!
//! What is missing may be lost, or only late. A request is the experiment that shows which: if its response
//! arrives before the original, it was needed (*useful*).
//!
//! After a useful request, the next gap does not wait, and its response has the whole gap. After any other,
//! the next gap waits twice as long as before, but no longer than a response takes, and gets one batch.

use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::Time;

use super::{interval::Interval, round::GapRequest};

/// The maximum number of gaps that are requested concurrently.
pub(crate) const GAPS_MAX: usize = 256;

/// The shortest and the longest wait of a gap after a request that was not useful.
const BACKOFF_MIN: Duration = Duration::from_millis(2);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// Without requests, the backoff halves after this time.
const BACKOFF_HALF_LIFE: Duration = Duration::from_secs(4);
/// After this time without a response, a peer is overdue.
const RESPONSE_TIME_MAX: Duration = Duration::from_millis(300);
/// For how long a lost response makes a peer unreliable.
const UNRELIABLE_FOR: Duration = Duration::from_secs(4);

/// The requests to one peer for one kind of gap. All lists of gaps are sorted, and without overlaps.
#[derive(Clone, Debug, Default)]
pub(crate) struct GapRequests {
    /// The requests that wait for a response.
    open: Vec<Request>,
    /// The gaps to request at `due`, unless they are filled by then.
    waiting: Vec<Interval>,
    waits_since: Time,
    due: Time,
    /// How long a gap waits. It doubles with each round of requests, and a useful response resets it.
    backoff: Duration,
    requested_at: Time,
    requested_in: u64,
    /// The request whose response time is being measured.
    timed: Option<Request>,
    /// Whether the last request was needed. If not, the next ones ask for little.
    is_useful: bool,
    /// When the first request since the last response was sent, even if another peer has filled its gap.
    unanswered_since: Option<Time>,
    /// When a response was last found to be lost.
    lost_at: Option<Time>,
}

#[derive(Clone, Copy, Debug)]
struct Request {
    gap: Interval,
    round: u64,
    at: Time,
}

impl GapRequests {
    pub(crate) fn deadline(&self) -> Option<Time> {
        if self.waiting.is_empty() { None } else { Some(self.due) }
    }

    pub(crate) fn awaits_response(&self) -> bool {
        !self.open.is_empty()
    }

    /// Whether this is one of the requests, and its gap is still missing. A probe may have overtaken the response.
    pub(crate) fn has(&self, request: GapRequest) -> bool {
        let was_overtaken = !self.waiting.is_empty() && request.has_number(self.requested_in);
        was_overtaken || self.open.iter().any(|open| request.has_number(open.round))
    }

    pub(crate) const fn is_useful(&self) -> bool {
        self.is_useful
    }

    /// What was requested together with the first write of a gap, if that still waits for a response.
    pub(crate) fn open_for(&self, gap: Interval) -> Option<Interval> {
        let first = self.open.partition_point(|request| request.gap.is_before(gap));
        let requested = self.open.get(first)?.gap;
        requested.has_start_of(gap).then_some(requested)
    }

    /// Whether the peer has left requests without a response for so long that nothing should wait for it.
    pub(crate) fn is_overdue(&self, now: Time) -> bool {
        self.unanswered_since.is_some_and(|at| now.since(at) >= RESPONSE_TIME_MAX)
    }

    /// Whether the peer's recent responses have all arrived in time.
    pub(crate) fn is_reliable(&self, now: Time) -> bool {
        let is_lossy = self.lost_at.is_some_and(|at| now.since(at) < UNRELIABLE_FOR);
        !is_lossy && !self.is_overdue(now)
    }

    /// Returns the parts of the gaps to request now, in `round`. `responded` is the peer's latest response.
    pub(crate) fn poll(
        &mut self,
        now: Time,
        gaps: &[Interval],
        wait_min: Duration,
        responded: u64,
        round: u64,
    ) -> Vec<Interval> {
        self.open.retain(|request| !overlapping(gaps, request.gap).is_empty());
        self.expire_unanswered(responded);

        let wanted = gaps.iter().filter_map(|gap| self.unrequested(*gap));
        let wanted: Vec<_> = wanted.take(GAPS_MAX - self.open.len()).collect();
        self.update_waiting(now, &wanted);

        self.due = self.waits_since + self.backoff_at(now).max(wait_min);
        if self.waiting.is_empty() || now < self.due {
            return Vec::new();
        }

        let has_waited = |gap: &Interval| {
            overlapping(&self.waiting, *gap).first().is_some_and(|waiting| waiting.has_start_of(*gap))
        };
        let (overdue, later): (Vec<_>, Vec<_>) = wanted.into_iter().partition(has_waited);
        self.open_requests(now, &overdue, responded, round);

        self.waiting = later;
        self.waits_since = now;
        self.due = now + self.backoff.max(wait_min);
        overdue
    }

    /// Lets a gap wait again if the peer has responded to a later probe, which shows that the link does not
    /// merely have a queue.
    fn expire_unanswered(&mut self, responded: u64) {
        for request in &self.open {
            if request.round <= responded {
                self.waiting.push(request.gap);
                self.waits_since = self.requested_at;
                self.is_useful = false;
            }
        }
        self.open.retain(|request| request.round > responded);
        self.waiting.sort_unstable();
    }

    /// Forgets the waiting gaps that are filled. If none is left, the wanted ones begin to wait.
    fn update_waiting(&mut self, now: Time, wanted: &[Interval]) {
        self.waiting
            .retain(|waiting| overlapping(wanted, *waiting).iter().any(|gap| waiting.has_start_of(*gap)));
        if self.waiting.is_empty() {
            self.waiting.extend_from_slice(wanted);
            self.waits_since = now;
        }
    }

    /// Notes that these gaps are requested in `round`, and doubles the backoff.
    fn open_requests(&mut self, now: Time, gaps: &[Interval], responded: u64, round: u64) {
        self.open.extend(gaps.iter().map(|gap| Request { gap: *gap, round, at: now }));
        if self.timed.is_some_and(|timed| timed.round <= responded) {
            self.lost_at = Some(now);
            self.timed = None;
        }
        if self.timed.is_none() {
            self.timed = self.open.last().copied();
        }
        self.open.sort_unstable_by_key(|request| request.gap);

        self.backoff = self.backoff_at(now).saturating_mul(2).clamp(BACKOFF_MIN, BACKOFF_MAX);
        self.requested_at = now;
        self.requested_in = round;
        if !gaps.is_empty() {
            self.unanswered_since.get_or_insert(now);
        }
    }

    fn backoff_at(&self, now: Time) -> Duration {
        let halvings = now.since(self.requested_at).as_secs() / BACKOFF_HALF_LIFE.as_secs();
        let backoff = self.backoff / (1 << halvings.min(16));
        if backoff < BACKOFF_MIN { Duration::ZERO } else { backoff }
    }

    /// The first part of a gap that is not requested. While a gap's start is in doubt, the rest waits.
    fn unrequested(&self, mut gap: Interval) -> Option<Interval> {
        let first = self.open.partition_point(|request| request.gap.is_before(gap));
        for request in &self.open[first..] {
            if !request.gap.overlaps(gap) {
                break;
            }
            if !request.gap.has_start_of(gap) {
                return Interval::new(gap.origin, gap.after, request.gap.after);
            }
            if !self.is_useful {
                return None;
            }
            gap = Interval::new(gap.origin, request.gap.last, gap.last)?;
        }
        Some(gap)
    }

    /// Handles the last delta of a response, which is useful if it was still missing.
    pub(crate) fn on_response(&mut self, now: Time, delta: Interval, is_useful: bool) {
        self.open.retain(|request| !request.gap.overlaps(delta));
        self.unanswered_since = if self.open.is_empty() { None } else { Some(now) };
        self.is_useful = is_useful;
        if is_useful {
            self.backoff = Duration::ZERO;
            self.waiting.clear();
        }

        // A longer wait would cost more time than a request.
        if let Some(timed) = self.timed
            && timed.gap.overlaps(delta)
        {
            self.backoff = self.backoff.min(now.since(timed.at));
            self.timed = None;
        }
    }
}

/// The gaps that overlap an interval. This runs for each gap at each message, so it is a binary search.
fn overlapping(sorted: &[Interval], interval: Interval) -> &[Interval] {
    let first = sorted.partition_point(|gap| gap.is_before(interval));
    let rest = &sorted[first..];
    let count = rest.iter().take_while(|gap| gap.overlaps(interval)).count();
    &rest[..count]
}
