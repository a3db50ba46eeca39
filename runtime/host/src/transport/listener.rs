use std::{
    io,
    net::{SocketAddr, TcpListener},
};

use socket2::SockRef;

/// The most connections that wait to be accepted. The system may have a lower limit, as Linux has in
/// `/proc/sys/net/core/somaxconn`.
const QUEUE_MAX: i32 = 65_535;

/// An error from parsing or binding an address.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AddressError {
    /// The address is not on loopback.
    #[error(
        "{address} is not a loopback address: traffic is neither authenticated nor encrypted, \
         so anyone who can reach the port could read and change all data"
    )]
    NotLoopback {
        /// The address.
        address: SocketAddr,
    },
    /// The address cannot be bound, for example because it is in use.
    #[error("cannot listen on {address}: {source}")]
    Bind {
        /// The address.
        address: SocketAddr,
        /// The system's error.
        source: io::Error,
    },
    /// The text is not an address.
    #[error(
        "{text:?} is not an address: write HOST:PORT, with brackets around an IPv6 address, as in [::1]:7101"
    )]
    Text {
        /// The text.
        text: String,
    },
}

/// A bound socket that accepts connections.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    address: SocketAddr,
}

impl Listener {
    /// Binds a loopback address. If the port is 0, the system chooses one. This works outside a runtime.
    ///
    /// # Errors
    /// [`AddressError`]
    pub fn bind(address: SocketAddr) -> Result<Self, AddressError> {
        require_loopback(address)?;
        Self::bind_any(address)
    }

    /// Binds any address. The code that accepts connections must encrypt and authenticate them: a
    /// [`Host`](crate::Host) needs [`Network::with_certificates`](crate::Network::with_certificates), and
    /// [`serve_metrics`](crate::serve_metrics) rejects such a listener. The exception is
    /// [`Pages::with_public_access`](crate::Pages::with_public_access).
    ///
    /// # Errors
    /// [`AddressError::Bind`]
    pub fn bind_any(address: SocketAddr) -> Result<Self, AddressError> {
        let failed = |source| AddressError::Bind { address, source };
        let socket = TcpListener::bind(address).map_err(failed)?;
        // The standard library's backlog is 128. Beyond that, a burst of clients waits seconds for
        // retransmissions.
        SockRef::from(&socket).listen(QUEUE_MAX).map_err(failed)?;
        let address = socket.local_addr().map_err(failed)?;
        Ok(Self { socket, address })
    }

    /// The bound address.
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Registers the socket with the current tokio runtime.
    ///
    /// # Errors
    /// If the socket cannot be registered.
    ///
    /// # Panics
    /// Outside a tokio runtime with I/O enabled.
    pub fn into_tokio(self) -> io::Result<tokio::net::TcpListener> {
        self.socket.set_nonblocking(true)?;
        tokio::net::TcpListener::from_std(self.socket)
    }
}

pub(crate) fn require_loopback(address: SocketAddr) -> Result<(), AddressError> {
    if !address.ip().is_loopback() {
        return Err(AddressError::NotLoopback { address });
    }
    Ok(())
}
