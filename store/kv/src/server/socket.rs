//! A client's socket, which keeps receiving requests while its replies are blocked.
//!
//! Blocking clients send a whole pipeline before they read a reply. If the node stopped reading once the socket's
//! buffers were full, each side would wait for the other forever. So a blocked write reads ahead into a [`Backlog`].
//!
//! A full backlog leaves only backpressure, which is enough for a client that reads slowly. A client that reads
//! nothing is then in a deadlock, and is disconnected. So is one that reads nothing while it holds a part of an exhausted
//! budget, because it could otherwise keep that from the others forever.

use std::{
    io,
    pin::{Pin, pin},
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use bytes::{BufMut as _, BytesMut};
use quorate_tls::Stream;
use socket2::SockRef;
use tokio::{
    io::{AsyncReadExt as _, AsyncWrite},
    task::yield_now,
    time::{Sleep, sleep},
};
use tokio_rustls::TlsStream;

use super::backlog::{Backlog, Limit};

/// The usual size of a read.
pub(super) const READ_BYTES: usize = 16 << 10;
/// A client at a limit is disconnected after this many checks without progress. Counting checks instead of
/// time keeps a pause of the node from being blamed on the client. Each check also tries to read ahead again, since
/// other clients may have released memory.
const STALLED_CHECKS_MAX: u32 = 32;
/// A client that waits for the budget gets more checks, so that it outlasts those that hold it.
const WAITING_CHECKS_MAX: u32 = 40;

pub(super) struct Socket {
    stream: Stream,
    backlog: Backlog,
    /// Whether the last read of the stream has filled its buffer.
    was_read_full: bool,
    /// Only an authenticated client may use the memory of a backlog.
    pub(super) is_authenticated: bool,
    check_interval: Duration,
    next_check: Option<Pin<Box<Sleep>>>,
    /// The number of checks at a limit since a write made progress or the backlog grew.
    stalled_checks: u32,
}

impl Socket {
    /// `stall_max` is how long a client at a limit may read nothing.
    pub(super) fn new(stream: Stream, backlog: Backlog, stall_max: Duration) -> Self {
        let check_interval = stall_max / STALLED_CHECKS_MAX;
        Self {
            stream,
            backlog,
            was_read_full: false,
            is_authenticated: false,
            check_interval,
            next_check: None,
            stalled_checks: 0,
        }
    }

    /// Appends the client's next bytes, and returns their number. It can be cancelled without losing any.
    pub(super) async fn read(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        if self.backlog.is_empty() {
            let read = self.stream.read_buf(buffer).await;
            self.was_read_full = buffer.len() == buffer.capacity();
            return read;
        }

        // Unlike a socket, the backlog would never make this task give way to others.
        yield_now().await;
        Ok(self.backlog.pop_into(buffer))
    }

    /// Whether more bytes have probably arrived. It is false after a single request, so that one costs no further read.
    pub(super) fn may_have_more(&self) -> bool {
        self.was_read_full || self.backlog.has_bytes()
    }

    /// Appends up to [`READ_BYTES`] that have already arrived. The next [`read`](Self::read) reports the end of the
    /// stream.
    pub(super) fn read_arrived(&mut self, buffer: &mut BytesMut) {
        self.was_read_full = false;
        if !self.backlog.is_empty() {
            self.backlog.pop_into(buffer);
            return;
        }

        buffer.reserve(READ_BYTES);
        let mut limited = buffer.limit(READ_BYTES);
        let mut context = Context::from_waker(Waker::noop());
        match pin!(self.stream.read_buf(&mut limited)).poll(&mut context) {
            Poll::Ready(Ok(0) | Err(_)) => self.backlog.end(),
            Poll::Ready(Ok(read)) => self.was_read_full = read == READ_BYTES,
            Poll::Pending => {}
        }
    }

    pub(super) fn into_stream(self) -> Stream {
        self.stream
    }

    /// Handles a blocked write of `bytes`, which are empty for a flush. It is ready with the number of those that
    /// were written after all. That is 0 if only buffered TLS records were, and the caller must then try again.
    fn poll_blocked(&mut self, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if !self.is_authenticated {
            return Poll::Pending;
        }

        let limit = self.fill_backlog(context);
        if limit.is_none() && !self.backlog.uses_budget() {
            return Poll::Pending;
        }

        let checks_max = if limit == Some(Limit::Shared) { WAITING_CHECKS_MAX } else { STALLED_CHECKS_MAX };
        loop {
            let check = self.next_check.get_or_insert_with(|| Box::pin(sleep(self.check_interval)));
            ready!(check.as_mut().poll(context));

            if limit.is_none() && !self.backlog.is_budget_exhausted() {
                self.next_check = None;
                continue;
            }

            // After a success, the check stays due until the send buffer is full again.
            let written = write_directly(&mut self.stream, bytes);
            let is_blocked = matches!(&written, Err(error) if error.kind() == io::ErrorKind::WouldBlock);
            if !is_blocked {
                self.stalled_checks = 0;
                return Poll::Ready(written);
            }

            self.stalled_checks += 1;
            self.next_check = None;
            if self.stalled_checks >= checks_max {
                self.warn_of_disconnection(limit);
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
        }
    }

    /// Reads ahead, and returns the limit that has stopped it, if any.
    fn fill_backlog(&mut self, context: &mut Context<'_>) -> Option<Limit> {
        let bytes_before = self.backlog.bytes();
        let filled = self.backlog.poll_fill(context, &mut self.stream);
        if self.backlog.bytes() > bytes_before {
            self.stalled_checks = 0;
        }

        match filled {
            Poll::Ready(limit) => Some(limit),
            Poll::Pending => None,
        }
    }

    fn warn_of_disconnection(&self, limit: Option<Limit>) {
        let reason = match limit {
            Some(Limit::Own) => {
                "its waiting commands are at their memory limit, so it must send shorter pipelines"
            }
            Some(Limit::Shared) => "the waiting commands of all clients together are at their memory limit",
            None => "its waiting commands hold memory that other clients need",
        };
        tracing::warn!(
            client = self.stream.socket().peer_addr().ok().map(tracing::field::display),
            waiting_bytes = self.backlog.bytes(),
            "disconnecting a client that reads no replies while {reason}; a part of its pipeline has run"
        );
    }
}

/// Writes without waiting until the socket is reported as writable. Linux reports that only when a third of the send
/// buffer is free, which can be more than a megabyte, so a slow reader would seem to read nothing.
///
/// With TLS, it writes buffered records instead of `bytes`, and returns 0.
fn write_directly(stream: &mut Stream, bytes: &[u8]) -> io::Result<usize> {
    let tls = match stream {
        Stream::Plain(socket) => return SockRef::from(&*socket).send(bytes),
        Stream::Secured(tls) => tls,
    };
    let TlsStream::Server(tls) = &mut **tls else { return Err(io::ErrorKind::Unsupported.into()) };

    let (socket, session) = tls.get_mut();
    session.write_tls(&mut &*SockRef::from(&*socket))?;
    Ok(0)
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        loop {
            let written = Pin::new(&mut self.stream).poll_write(context, bytes);
            if written.is_ready() {
                self.stalled_checks = 0;
                return written;
            }

            let written = ready!(self.poll_blocked(context, bytes))?;
            if written > 0 {
                return Poll::Ready(Ok(written));
            }
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while Pin::new(&mut self.stream).poll_flush(context)?.is_pending() {
            ready!(self.poll_blocked(context, &[]))?;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while Pin::new(&mut self.stream).poll_shutdown(context)?.is_pending() {
            ready!(self.poll_blocked(context, &[]))?;
        }
        Poll::Ready(Ok(()))
    }
}
