//! Addresses for the nodes in quorate's own tests, which must be known before a node starts.

use std::{
    io,
    net::{TcpListener, TcpStream, UdpSocket},
};

/// Distinct TCP addresses on loopback, on which nothing listens.
///
/// Each port is left with a connection in `TIME_WAIT`. A node can bind it, but Linux does not assign it to
/// another test for a minute.
///
/// # Panics
/// If no socket can be opened.
pub fn free_addresses<const N: usize>() -> [String; N] {
    let reserve = || -> io::Result<_> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let _client = TcpStream::connect(address)?;
        // The side that closes first enters `TIME_WAIT`.
        drop(listener.accept()?);
        Ok((listener, address))
    };
    let reserved = [(); N].map(|()| reserve().expect("a free port on loopback"));

    reserved.map(|(listener, address)| {
        drop(listener);
        // A process that another thread is spawning holds a copy of the listener until its `exec`.
        while cfg!(unix) && TcpStream::connect(address).is_ok() {}
        address.to_string()
    })
}

/// Distinct UDP addresses on loopback, which are reserved until this process exits.
///
/// The ports are below those that the system assigns. A TCP listener on the same port keeps other callers
/// away, even while the node is down.
///
/// # Panics
/// If too few ports are free.
pub fn free_udp_addresses<const N: usize>() -> [String; N] {
    let mut free = (10_000..12_000).filter_map(|port| {
        let reservation = TcpListener::bind(("127.0.0.1", port)).ok()?;
        let address = UdpSocket::bind(("127.0.0.1", port)).ok()?.local_addr().ok()?;
        core::mem::forget(reservation);
        Some(address)
    });
    [(); N].map(|()| free.next().expect("a free port on loopback").to_string())
}
