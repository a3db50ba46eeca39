//! Where incoming connections come from: the host's own socket, or the application's transport.

use std::{
    fmt, io,
    net::{IpAddr, SocketAddr},
};

use bytes::BytesMut;
use quorate_machine::NodeId;
use quorate_tls::Stream;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    sync::mpsc,
    time::timeout,
};

use super::{ByteStream, Connection, Listener, RetryingListener, gate::UNRESPONSIVE_MAX};

/// The source of incoming connections. `L` is the listening socket, before and after it is registered with
/// the runtime.
pub(crate) enum Acceptor<L = Listener> {
    Socket(L),
    Application(mpsc::Receiver<Connection>),
}

/// An incoming connection. `S` is a socket before TLS, and its stream afterwards.
pub(crate) enum Inbound<S = Stream> {
    Socket(S, SocketAddr),
    Authenticated(Connection),
}

impl Acceptor {
    /// Must be called within a tokio runtime.
    pub(crate) fn into_tokio(self, node: NodeId) -> io::Result<Acceptor<RetryingListener>> {
        match self {
            Self::Socket(listener) => RetryingListener::new(listener, Some(node)).map(Acceptor::Socket),
            Self::Application(connections) => Ok(Acceptor::Application(connections)),
        }
    }
}

impl Acceptor<RetryingListener> {
    /// `None` once the application has dropped all handles.
    pub(crate) async fn next(&mut self) -> Option<Inbound<TcpStream>> {
        match self {
            Self::Socket(listener) => {
                let (socket, address) = listener.accept().await;
                Some(Inbound::Socket(socket, address))
            }
            Self::Application(connections) => connections.recv().await.map(Inbound::Authenticated),
        }
    }
}

impl Inbound {
    /// The IP address of the other end. `None` for a custom transport.
    pub(crate) const fn source(&self) -> Option<IpAddr> {
        match self {
            Self::Socket(_, address) => Some(address.ip()),
            Self::Authenticated(_) => None,
        }
    }

    pub(crate) fn bytes(&mut self) -> &mut dyn ByteStream {
        match self {
            Self::Socket(stream, _) => stream,
            Self::Authenticated(connection) => &mut connection.stream,
        }
    }

    /// Shuts a custom stream down, and waits until the peer closes it. Unlike a socket, it may discard what
    /// was flushed when it is dropped, as QUIC does.
    pub(crate) async fn linger(&mut self) -> io::Result<()> {
        let Self::Authenticated(Connection { stream, .. }) = self else { return Ok(()) };
        stream.shutdown().await?;
        stream.read(&mut [0]).await.map(drop)
    }

    /// Reads more bytes. Fails if the peer is unreachable: TCP detects that on the host's own sockets. On
    /// other streams, the notices that a peer sends each second stop arriving.
    pub(crate) async fn read(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        match self {
            Self::Socket(stream, _) => stream.read_buf(buffer).await,
            Self::Authenticated(connection) => {
                timeout(UNRESPONSIVE_MAX, connection.stream.read_buf(buffer)).await?
            }
        }
    }
}

impl<S> fmt::Display for Inbound<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(_, address) => address.fmt(f),
            Self::Authenticated(connection) => connection.peer.fmt(f),
        }
    }
}
