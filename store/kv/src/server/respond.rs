//! Writes replies in either version of the protocol.

use std::{
    fmt,
    io::{self, Write as _},
};

use bytes::Bytes;
use tokio::io::{AsyncWrite, AsyncWriteExt as _, BufWriter};

use crate::reply::Reply;

/// The sending side of a connection.
pub(super) struct Output<W> {
    socket: BufWriter<W>,
    line: Vec<u8>,
    /// The version of the protocol, 2 or 3.
    pub(super) protocol: u8,
}

impl<W: AsyncWrite + Unpin> Output<W> {
    pub(super) fn new(buffer_bytes: usize, socket: W) -> Self {
        Self { socket: BufWriter::with_capacity(buffer_bytes, socket), line: Vec::new(), protocol: 2 }
    }

    pub(super) fn socket_mut(&mut self) -> &mut W {
        self.socket.get_mut()
    }

    pub(super) fn into_socket(self) -> W {
        self.socket.into_inner()
    }

    /// Writes a reply. Nested replies use an explicit stack, so they can be of any depth.
    pub(super) async fn write(&mut self, reply: Reply) -> io::Result<()> {
        let mut first = Some(reply);
        let mut stack = Vec::new();
        while let Some(reply) = first.take().or_else(|| stack.pop()) {
            match reply {
                Reply::Simple(line) => self.write_line('+', line).await?,
                // The error line may contain text of the client.
                Reply::Error(line) => self.write_line('-', line.replace(['\r', '\n'], " ")).await?,
                Reply::Integer(number) => self.write_line(':', number).await?,
                Reply::Bulk(bytes) => self.write_bytes('$', &bytes).await?,
                Reply::Nil if self.protocol == 2 => self.write_line('$', -1).await?,
                Reply::Nil => self.write_line('_', "").await?,
                Reply::Array(items) => {
                    self.write_array(items.len()).await?;
                    stack.extend(items.into_iter().rev());
                }
                Reply::Map(pairs) => {
                    let (kind, length) =
                        if self.protocol == 2 { ('*', 2 * pairs.len()) } else { ('%', pairs.len()) };
                    self.write_line(kind, length).await?;
                    stack.extend(pairs.into_iter().rev().flat_map(|(key, value)| [value, key]));
                }
            }
        }

        Ok(())
    }

    /// Begins an array. Its items follow.
    pub(super) async fn write_array(&mut self, length: usize) -> io::Result<()> {
        self.write_line('*', length).await
    }

    /// Writes a null array. Version 2 distinguishes it from other values,
    /// and some clients count on that.
    pub(super) async fn write_null_array(&mut self) -> io::Result<()> {
        if self.protocol == 2 { self.write_line('*', -1).await } else { self.write_line('_', "").await }
    }

    /// Writes text for people, which version 3 distinguishes from other strings.
    pub(super) async fn write_text(&mut self, text: &Bytes) -> io::Result<()> {
        if self.protocol == 2 {
            return self.write_bytes('$', text).await;
        }
        self.write_bytes('=', &[b"txt:", &**text].concat()).await
    }

    async fn write_bytes(&mut self, kind: char, bytes: &[u8]) -> io::Result<()> {
        self.write_line(kind, bytes.len()).await?;
        self.socket.write_all(bytes).await?;
        self.socket.write_all(b"\r\n").await
    }

    async fn write_line(&mut self, kind: char, rest: impl fmt::Display) -> io::Result<()> {
        self.line.clear();
        write!(self.line, "{kind}{rest}\r\n")?;
        self.socket.write_all(&self.line).await
    }

    pub(super) async fn flush(&mut self) -> io::Result<()> {
        self.socket.flush().await
    }

    pub(super) async fn shutdown(&mut self) -> io::Result<()> {
        self.socket.shutdown().await
    }
}
