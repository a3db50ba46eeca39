//! Name lookups, which may be slow and cannot be cancelled.

use std::{
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs as _},
    thread,
    time::Duration,
};

use tokio::{sync::oneshot, time::timeout};

use super::Address;

/// How many addresses of one name are tried.
const FOUND_MAX: usize = 8;

type Lookup = oneshot::Receiver<io::Result<Vec<SocketAddr>>>;

/// Resolves one address, with at most one lookup at a time.
pub(super) struct Resolver {
    address: Address,
    pending: Option<Lookup>,
    /// The result of the latest lookup, or nothing if that has failed.
    found: Vec<IpAddr>,
}

impl Resolver {
    pub(super) const fn new(address: Address) -> Self {
        Self { address, pending: None, found: Vec::new() }
    }

    /// A name whose next lookup finds these addresses.
    #[cfg(test)]
    #[cfg(target_os = "linux")]
    pub(super) fn resolved(addresses: Vec<SocketAddr>) -> Self {
        let (result, lookup) = oneshot::channel();
        result.send(Ok(addresses)).unwrap();
        Self { address: "localhost:1".parse().unwrap(), pending: Some(lookup), found: Vec::new() }
    }

    pub(super) const fn address(&self) -> &Address {
        &self.address
    }

    pub(super) fn is_name(&self) -> bool {
        self.address.to_socket().is_none()
    }

    pub(super) fn found(&self) -> &[IpAddr] {
        &self.found
    }

    /// The current addresses of the host. If this times out or is cancelled, the next call continues to wait
    /// for the same lookup, so even the slowest one is used.
    pub(super) async fn resolve(&mut self, within: Duration) -> io::Result<Vec<SocketAddr>> {
        if let Some(socket) = self.address.to_socket() {
            return Ok(vec![socket]);
        }

        self.found.clear();
        let lookup = match &mut self.pending {
            Some(lookup) => lookup,
            None => self.pending.insert(start_lookup(self.address.to_string())?),
        };
        let Ok(found) = timeout(within, lookup).await else {
            return Err(io::Error::new(io::ErrorKind::TimedOut, "the name lookup has not finished"));
        };
        self.pending = None;

        let addresses = found.map_err(io::Error::other)??;
        self.found = addresses.iter().map(SocketAddr::ip).collect();
        Ok(addresses)
    }
}

/// Uses a detached thread, because a runtime that shuts down waits for its blocking tasks.
fn start_lookup(name: String) -> io::Result<Lookup> {
    let (result, lookup) = oneshot::channel();
    thread::Builder::new().name("quorate-lookup".to_owned()).spawn(move || {
        let found = name.to_socket_addrs().map(|found| found.take(FOUND_MAX).collect());
        let _ = result.send(found); // fails if the host has stopped, or the peer was removed
    })?;
    Ok(lookup)
}
