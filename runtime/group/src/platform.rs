//! Makes a socket on `[::]` work with IPv4 on every operating system.

use std::{io, net::SocketAddr};

use tokio::net::UdpSocket;

pub(crate) async fn bind(listen: &str) -> io::Result<UdpSocket> {
    // Windows makes a socket dual-stack only on request.
    #[cfg(windows)]
    if let Ok(address @ SocketAddr::V6(_)) = listen.parse() {
        let socket = socket2::Socket::new(socket2::Domain::IPV6, socket2::Type::DGRAM, None)?;
        socket.set_only_v6(false)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        return UdpSocket::from_std(socket.into());
    }
    UdpSocket::bind(listen).await
}

/// The form of `to` that a socket on `local` can send to. Only Linux accepts an IPv4 address for an IPv6
/// socket.
pub(crate) fn destination(local: SocketAddr, to: SocketAddr) -> SocketAddr {
    match (local, to) {
        (SocketAddr::V6(_), SocketAddr::V4(to)) => (to.ip().to_ipv6_mapped(), to.port()).into(),
        _ => to,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_an_ipv6_socket_gets_mapped_addresses() {
        let destination = |local: &str, to: &str| {
            super::destination(local.parse().unwrap(), to.parse().unwrap()).to_string()
        };
        assert_eq!(destination("[::]:1", "127.0.0.1:2"), "[::ffff:127.0.0.1]:2");
        assert_eq!(destination("[::]:1", "[::1]:2"), "[::1]:2");
        assert_eq!(destination("0.0.0.0:1", "127.0.0.1:2"), "127.0.0.1:2");
    }
}
