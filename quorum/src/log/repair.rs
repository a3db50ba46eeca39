//! How much a sender retransmits when a receiver reports a gap, in a log or in the chunks of a snapshot.
//!
//! The receiver keeps what has arrived behind the gap, so the sender begins with one message. A needless report
//! then costs little, however much is in flight. But a receiver reports one gap per round trip, so the sender
//! resends more if the next one follows soon.

use core::{
    hash::{Hash, Hasher},
    ops::Range,
    time::Duration,
};

use quorate_machine::{Time, pacer::time_for_copy};

/// The first retransmission has up to this size, or one message. That repairs nearby gaps too, and cannot fill a
/// link.
const FIRST_BYTES: usize = 64 << 10;
/// By what factor retransmissions grow while the receiver has nothing behind them.
const GROWTH: usize = 4;
/// Gaps count as frequent, and a queue as short, up to so many heartbeat intervals.
pub(super) const PROMPT_HEARTBEATS: u32 = 8;
/// The longest wait between two copies, in heartbeat intervals.
const HEARTBEATS_MAX: u32 = 32;

/// The latest retransmission to one receiver. Positions count entries or chunks.
#[derive(Clone, Copy, Debug, Default)]
pub struct Repair(Option<Resent>);

#[derive(Clone, Copy, Debug)]
struct Resent {
    /// The positions after `after` and up to `upto` were sent again.
    after: u64,
    upto: u64,
    bytes: usize,
    at: Time,
    /// Until then, reports of the same gap are ignored: they may be older than the copy.
    quiet_until: Time,
    /// The length of that wait.
    wait: Duration,
    /// The highest `upto` so far.
    furthest: u64,
}

/// A message that was sent, and is not acknowledged.
#[derive(Clone, Copy, Debug)]
pub struct Unacknowledged {
    /// The last position in it.
    pub upto: u64,
    /// Its size.
    pub bytes: usize,
}

/// How busy the sender keeps its link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Load {
    /// The link has capacity to spare.
    Light,
    /// Needless copies may delay what waits for the window.
    Heavy,
}

impl Repair {
    /// The receiver lacks the position after `after`. `messages` begins with the one that has it.
    ///
    /// Returns up to which position to retransmit now, if at all.
    pub fn on_gap(
        &mut self,
        now: Time,
        after: u64,
        messages: impl Iterator<Item = Unacknowledged>,
        load: Load,
        heartbeat: Duration,
    ) -> Option<u64> {
        if let Some(before) = self.0.as_mut().filter(|before| before.after == after) {
            return before.repeat(now, messages, heartbeat);
        }

        let Unacknowledged { upto, bytes } = join(messages, self.bytes_max(now, after, load, heartbeat))?;
        let wait = backoff(heartbeat, bytes, heartbeat);
        let furthest = self.0.map_or(upto, |before| before.furthest.max(upto));
        self.0 = Some(Resent { after, upto, bytes, at: now, quiet_until: now + wait, wait, furthest });
        Some(upto)
    }

    /// The receiver lacks the first of the `sent` chunks of a snapshot. Returns those to retransmit now.
    pub fn on_missing_chunk(
        &mut self,
        now: Time,
        sent: Range<u32>,
        chunks: &[impl AsRef<[u8]>],
        heartbeat: Duration,
    ) -> Range<u32> {
        let first = sent.start;
        let messages = sent.zip(chunks.iter().skip(first as usize)).map(|(number, chunk)| Unacknowledged {
            upto: u64::from(number) + 1,
            bytes: chunk.as_ref().len(),
        });

        let Some(upto) = self.on_gap(now, first.into(), messages, Load::Heavy, heartbeat) else {
            return first..first;
        };
        first..u32::try_from(upto).unwrap_or(u32::MAX)
    }

    /// Whether the receiver has had nothing behind the latest retransmission.
    pub fn is_continued_at(&self, after: u64) -> bool {
        self.0.is_some_and(|before| before.upto == after)
    }

    /// How much to retransmit for a new gap. It is always at least one message.
    fn bytes_max(&self, now: Time, after: u64, load: Load, heartbeat: Duration) -> usize {
        let Some(before) = self.0 else { return FIRST_BYTES };
        let is_continued = self.is_continued_at(after);
        if after < before.furthest && !is_continued {
            return 0; // a copy of it may still be on its way, so one message is enough
        }

        let is_prompt = now.since(before.at) <= heartbeat.saturating_mul(PROMPT_HEARTBEATS);
        if is_prompt && load == Load::Light {
            usize::MAX
        } else if is_continued {
            before.bytes.saturating_mul(GROWTH).max(FIRST_BYTES)
        } else {
            FIRST_BYTES
        }
    }
}

impl Resent {
    /// The same gap is reported again: the copy is lost too, or only late. If it was long, its first message is
    /// enough to find out.
    fn repeat(
        &mut self,
        now: Time,
        messages: impl Iterator<Item = Unacknowledged>,
        heartbeat: Duration,
    ) -> Option<u64> {
        if now < self.quiet_until {
            return None;
        }

        let copy = join(messages, FIRST_BYTES)?;
        self.upto = copy.upto;
        self.bytes = copy.bytes;
        self.wait = backoff(self.wait, copy.bytes, heartbeat);
        self.quiet_until = now + self.wait;
        Some(copy.upto)
    }
}

/// Doubles the wait between two copies of this size, until they cannot fill a link. So it stays short for small
/// ones.
fn backoff(wait: Duration, bytes: usize, heartbeat: Duration) -> Duration {
    let wait_max = time_for_copy(bytes).clamp(heartbeat, heartbeat.saturating_mul(HEARTBEATS_MAX));
    wait.saturating_mul(2).min(wait_max)
}

/// The first of the messages, and as many more as fit into `bytes_max`.
fn join(mut messages: impl Iterator<Item = Unacknowledged>, bytes_max: usize) -> Option<Unacknowledged> {
    let mut joined = messages.next()?;
    for message in messages {
        let bytes = joined.bytes.saturating_add(message.bytes);
        if bytes > bytes_max {
            break;
        }
        joined = Unacknowledged { upto: message.upto, bytes };
    }
    Some(joined)
}

/// Omits the times, which are specific to one run.
impl Hash for Repair {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.map(|resent| (resent.after, resent.upto)).hash(hasher);
    }
}
