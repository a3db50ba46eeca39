//! Parsing and resolution of addresses.

use std::{
    io::{self, ErrorKind},
    net::{Ipv6Addr, SocketAddr, ToSocketAddrs as _},
    thread,
};

use tokio::sync::oneshot;

use crate::Error;

/// Parses an IP address and a port, the only form that members advertise.
pub(crate) fn parse(text: &[u8]) -> Option<SocketAddr> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

/// Checks that this is a host and a port. The host is not resolved, since the result can change.
pub(crate) fn validate(address: &str) -> Result<(), Error> {
    let is_named = |(host, port): (&str, &str)| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
        !host.is_empty() && host.bytes().all(is_plain) && port.parse::<u16>().is_ok()
    };
    if address.parse::<SocketAddr>().is_ok() || address.rsplit_once(':').is_some_and(is_named) {
        Ok(())
    } else {
        Err(Error::Address { address: address.to_owned() })
    }
}

/// Resolves a name on a detached thread, because a runtime that shuts down waits for its blocking tasks.
pub(crate) async fn look_up(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(socket) = address.parse() {
        return Ok(vec![socket]);
    }

    let name = address.to_owned();
    let (result, found) = oneshot::channel();
    thread::Builder::new().name("quorate-lookup".to_owned()).spawn(move || {
        let _ = result.send(name.to_socket_addrs().map(Iterator::collect)); // fails if the member has stopped
    })?;
    found.await.map_err(io::Error::other)?
}

/// Resolves the advertised address of this member, whose socket is bound to `listen`.
pub(crate) async fn resolve(address: &str, listen: SocketAddr) -> Result<SocketAddr, Error> {
    validate(address)?;
    let unknown = |source| Error::Unknown { address: address.to_owned(), source };
    let found = look_up(address).await.map_err(unknown)?;
    if found.is_empty() {
        return Err(unknown(ErrorKind::NotFound.into()));
    }
    let usable = found.into_iter().find(|found| can_receive(listen, *found));
    usable.ok_or_else(|| Error::Family { address: address.to_owned(), listen })
}

/// Whether the IP versions match. A socket on `[::]` can receive both.
fn can_receive(listen: SocketAddr, at: SocketAddr) -> bool {
    listen.ip() == Ipv6Addr::UNSPECIFIED || canonical(listen).is_ipv4() == canonical(at).is_ipv4()
}

/// The form in which addresses can be compared: a dual-stack socket reports IPv4 addresses as IPv6 ones.
pub(crate) const fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

    use super::{can_receive, look_up, validate};

    #[test]
    fn a_lookup_uses_no_thread_that_the_runtime_waits_for() {
        static HAS_THREAD: AtomicBool = AtomicBool::new(false);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .on_thread_start(|| HAS_THREAD.store(true, Relaxed))
            .build()
            .unwrap();

        let found = runtime.block_on(look_up("localhost:1")).unwrap();
        assert!(found[0].ip().is_loopback());
        assert!(!HAS_THREAD.load(Relaxed));
    }

    #[test]
    fn only_a_dual_stack_socket_receives_both_ip_versions() {
        let versions = |listen: &str| {
            ["192.0.2.7:1", "[2001:db8::7]:1"]
                .map(|at| can_receive(listen.parse().unwrap(), at.parse().unwrap()))
        };
        assert_eq!(["0.0.0.0:1", "[::ffff:192.0.2.8]:1"].map(versions), [[true, false]; 2]);
        assert_eq!(["[::1]:1", "[::]:1"].map(versions), [[false, true], [true, true]]);
    }

    #[test]
    fn an_address_is_a_host_and_a_port() {
        for address in ["192.0.2.7:9301", "[2001:db8::7]:9301", "node7.example:9301", "node_7:0"] {
            assert!(validate(address).is_ok(), "{address}");
        }
        let wrong =
            ["", "9301", ":9301", "192.0.2.7", "node7:http", "2001:db8::7:9301", "a b:1", "node7:65536"];
        for address in wrong {
            assert!(validate(address).is_err(), "{address}");
        }
    }
}
