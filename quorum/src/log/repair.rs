//! How much a sender retransmits when a receiver reports a gap, in a log or in the chunks of a snapshot.
//!
//! The receiver keeps what has arrived behind the gap, so the sender begins with one message. It sends more only if
//! the gap turns out to be longer. So a needless report costs little, however much is in flight.

use core::{
    hash::{Hash, Hasher},
    ops::Range,
    time::Duration,
};

use quorate_machine::{Time, pacer::time_for_copy};

/// The first retransmission has up to this size, or one message. That repairs nearby gaps too, and cannot fill a link.
const FIRST_BYTES: usize = 64 << 10;
/// By what factor retransmissions grow while the receiver has nothing behind them.
const GROWTH: usize = 4;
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
    /// For so long, reports of a gap among them are ignored: they may be older than this copy.
    wait: Duration,
}

/// A message that was sent, and is not acknowledged.
#[derive(Clone, Copy, Debug)]
pub struct Unacknowledged {
    /// The last position in it.
    pub upto: u64,
    /// Its size.
    pub bytes: usize,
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
        heartbeat: Duration,
    ) -> Option<u64> {
        let mut bytes_max = FIRST_BYTES;
        let mut wait = heartbeat;
        if let Some(before) = self.0 {
            if (before.after..before.upto).contains(&after) && now < before.at + before.wait {
                return None;
            }

            if after == before.after {
                wait = before.wait;
            } else if after == before.upto {
                bytes_max = bytes_max.max(before.bytes.saturating_mul(GROWTH));
            }
        }

        let Unacknowledged { upto, bytes } = join(messages, bytes_max)?;

        // Copies of one message back off until they cannot fill a link. So small ones do not back off.
        let wait_max = time_for_copy(bytes).clamp(heartbeat, heartbeat.saturating_mul(HEARTBEATS_MAX));
        let wait = wait.saturating_mul(2).min(wait_max);

        self.0 = Some(Resent { after, upto, bytes, at: now, wait });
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

        let upto = self.on_gap(now, first.into(), messages, heartbeat);
        first..upto.and_then(|upto| u32::try_from(upto).ok()).unwrap_or(first)
    }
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
