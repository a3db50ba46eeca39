//! The bytes that a [socket](super::socket) has read ahead, and that wait to be decoded.

use std::{
    collections::VecDeque,
    pin::pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt as _};

use super::memory_budget::{FREE_BYTES, MemoryBudget, Reservation};

/// Memory is reserved and released in chunks of this size.
const CHUNK_BYTES: usize = 16 << 10;

/// Why a backlog has stopped growing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    /// It has the most that one client may use.
    Own,
    /// The budget of all clients is exhausted.
    Shared,
}

pub(super) struct Backlog {
    /// No chunk is empty, and all but the last are full.
    chunks: VecDeque<BytesMut>,
    /// Whether the stream has ended or failed after those chunks.
    has_ended: bool,
    /// Half of the budget, so that one client cannot take all of it.
    bytes_max: usize,
    memory: Reservation,
}

impl Backlog {
    pub(super) fn new(budget: Arc<MemoryBudget>) -> Self {
        let bytes_max = budget.bytes_max() / 2;
        Self { chunks: VecDeque::new(), has_ended: false, bytes_max, memory: Reservation::of(budget) }
    }

    /// Whether it holds neither bytes nor the end of the stream.
    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty() && !self.has_ended
    }

    pub(super) fn has_bytes(&self) -> bool {
        !self.chunks.is_empty()
    }

    /// Records that the stream has ended or failed.
    pub(super) fn end(&mut self) {
        self.has_ended = true;
    }

    /// The memory of its chunks.
    pub(super) fn bytes(&self) -> usize {
        self.chunks.len() * CHUNK_BYTES
    }

    /// Whether it uses memory that other clients could need.
    pub(super) fn uses_budget(&self) -> bool {
        self.memory.is_counted()
    }

    /// Whether the budget is too low for another backlog to begin using it.
    pub(super) fn is_budget_exhausted(&self) -> bool {
        self.memory.available_bytes() < FREE_BYTES + CHUNK_BYTES
    }

    /// Moves the oldest chunk to the end of `buffer`. Returns its length, or 0 at the end of the stream.
    pub(super) fn pop_into(&mut self, buffer: &mut BytesMut) -> usize {
        let chunk = self.chunks.pop_front().unwrap_or_default();
        buffer.extend_from_slice(&chunk);

        self.memory.resize(self.bytes());
        if self.chunks.is_empty() {
            self.chunks.shrink_to_fit();
        }
        chunk.len()
    }

    /// Reads what has arrived. It is ready only at a limit.
    pub(super) fn poll_fill(
        &mut self,
        context: &mut Context<'_>,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> Poll<Limit> {
        while !self.has_ended {
            let mut chunk = match self.take_open_chunk() {
                Ok(chunk) => chunk,
                Err(limit) => return Poll::Ready(limit),
            };
            let read = pin!(stream.read_buf(&mut chunk)).poll(context);
            if !chunk.is_empty() {
                self.chunks.push_back(chunk);
            }

            self.has_ended = matches!(ready!(read), Ok(0) | Err(_));
        }

        Poll::Pending
    }

    /// Takes the last chunk if it has space left, or else a new one.
    fn take_open_chunk(&mut self) -> Result<BytesMut, Limit> {
        if self.chunks.back().is_some_and(|last| last.len() < CHUNK_BYTES) {
            return Ok(self.chunks.pop_back().unwrap_or_default());
        }

        let bytes = self.bytes() + CHUNK_BYTES;
        if bytes > self.bytes_max.max(CHUNK_BYTES) {
            return Err(Limit::Own);
        }

        let fits = self.memory.resize(bytes);
        if !fits {
            self.memory.resize(self.bytes());
            return Err(Limit::Shared);
        }
        Ok(BytesMut::with_capacity(CHUNK_BYTES))
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    /// Fills the backlog from an endless stream, and returns its size.
    fn fill(backlog: &mut Backlog) -> usize {
        let mut context = Context::from_waker(Waker::noop());
        assert!(backlog.poll_fill(&mut context, &mut tokio::io::repeat(b'x')).is_ready());
        backlog.bytes()
    }

    #[test]
    fn backlogs_share_a_budget_and_release_it() {
        let budget = Arc::new(MemoryBudget::new(1 << 10));
        let half = budget.bytes_max() / 2;
        let [mut first, mut second, mut third] = std::array::from_fn(|_| Backlog::new(Arc::clone(&budget)));
        assert_eq!(fill(&mut first), half);
        assert_eq!(fill(&mut second), half);
        assert_eq!(fill(&mut third), FREE_BYTES);

        while !first.is_empty() {
            first.pop_into(&mut BytesMut::new());
        }
        assert_eq!(fill(&mut third), half);
        assert_eq!(fill(&mut first), FREE_BYTES);

        drop(second);
        assert_eq!(fill(&mut first), half);
    }
}
