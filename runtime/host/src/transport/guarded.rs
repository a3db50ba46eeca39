//! Wraps the stream of a custom transport: limits the length of its writes, and contains its panics.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    task::{Context, Poll},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::ByteStream;

/// Some transports send each write as one message, and gRPC limits those to 4 MiB by default.
const WRITE_BYTES_MAX: usize = 1 << 20;

/// A panic would end the task that reconnects, so it becomes an I/O error. The stream is `None` afterwards.
pub(super) struct Guarded(Option<Box<dyn ByteStream>>);

impl Guarded {
    pub(super) fn new(stream: Box<dyn ByteStream>) -> Self {
        Self(Some(stream))
    }

    fn poll<T>(
        &mut self,
        poll: impl FnOnce(Pin<&mut dyn ByteStream>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let Some(stream) = self.0.as_deref_mut()
            && let Ok(polled) = catch_unwind(AssertUnwindSafe(|| poll(Pin::new(stream))))
        {
            return polled;
        }

        self.close();
        let error = io::Error::new(io::ErrorKind::InvalidData, "the transport's stream has panicked");
        Poll::Ready(Err(error))
    }

    fn close(&mut self) {
        let _ = catch_unwind(AssertUnwindSafe(|| drop(self.0.take())));
    }
}

impl AsyncRead for Guarded {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll(|stream| stream.poll_read(cx, to))
    }
}

impl AsyncWrite for Guarded {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().poll(|stream| stream.poll_write(cx, &bytes[..bytes.len().min(WRITE_BYTES_MAX)]))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll(|stream| stream.poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll(|stream| stream.poll_shutdown(cx))
    }
}

impl Drop for Guarded {
    fn drop(&mut self) {
        self.close();
    }
}
