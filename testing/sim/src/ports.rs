//! Addresses for the nodes in quorate's own tests, which must be known before a node starts.

use std::{
    io,
    net::{TcpListener, TcpStream},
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
    [(); N].map(|()| reserve().expect("a free port on loopback")).map(|(_, address)| address.to_string())
}
