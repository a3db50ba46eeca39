//! Parses sizes, times and addresses.

use std::{
    net::{Ipv4Addr, SocketAddr, ToSocketAddrs as _, UdpSocket},
    time::Duration,
};

use quorate_machine::settings;
use serde::de::value::{self, StrDeserializer};

use crate::terminal;

const ADDRESS_FORM: &str = "write an address as 127.0.0.1:7001 or node-a:7001, or the port alone";

/// Parses a size in bytes, like `4096`, `64K`, `1MiB` or `1.5G`. Units are powers of 1024.
pub fn bytes(text: &str) -> Result<u64, String> {
    settings::parse_size(text).map_err(|error| error.to_string())
}

/// Parses a duration as configuration files write it, like `250ms`, `1.5s` or `1m30s`.
pub fn duration(text: &str) -> Result<Duration, String> {
    settings::duration(StrDeserializer::<value::Error>::new(text)).map_err(|_| {
        "a duration needs a unit (ns, us, ms, s, m, h or d), as in 250ms, 1.5s or 1m30s".to_owned()
    })
}

/// Parses an address that needs no lookup: `127.0.0.1:7001`, `localhost:7001`, or the port alone.
fn address(text: &str) -> Option<SocketAddr> {
    let port = match text.split_once(':') {
        Some((host, port)) if host.eq_ignore_ascii_case("localhost") => port,
        _ => text,
    };
    match port.parse() {
        Ok(port) => Some(SocketAddr::from((Ipv4Addr::LOCALHOST, port))),
        Err(_) => text.parse().ok(),
    }
}

/// Parses an address to connect to: `192.0.2.7:7001`, `node-a:7001`, or the port alone. A name is not
/// resolved.
pub fn reachable(text: &str) -> Result<String, String> {
    if let Some(address) = address(text) {
        return Ok(address.to_string());
    }

    let is_name = |host: &str| {
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
    };
    match text.rsplit_once(':') {
        Some((host, port)) if is_name(host) && port.parse::<u16>().is_ok() => Ok(text.to_owned()),
        _ => Err(ADDRESS_FORM.to_owned()),
    }
}

/// Like [`reachable`], but rejects a mistyped IP address. The resolver would read `10.0.1:7001` as 10.0.0.1,
/// and `0:7001` as all interfaces.
pub fn resolvable(text: &str) -> Result<String, String> {
    let is_numeric = text.bytes().all(|byte| byte.is_ascii_digit() || b".:".contains(&byte));
    if is_numeric && address(text).is_none() {
        return Err(ADDRESS_FORM.to_owned());
    }
    reachable(text)
}

/// Like [`resolvable`], but resolves a name to one address, preferably of IPv4.
pub fn resolved(text: &str) -> Result<SocketAddr, String> {
    look_up(text)?.into_iter().next().ok_or_else(|| "the name has no address".to_owned())
}

/// Like [`resolved`], for an address to listen on: a name must have an address on this host.
pub fn listen_address(text: &str) -> Result<SocketAddr, String> {
    if let Some(address) = address(text) {
        return Ok(address);
    }

    let is_own = |address: &SocketAddr| UdpSocket::bind((address.ip(), 0)).is_ok();
    let Some(own) = choose_local(look_up(text)?, is_own) else {
        return Err("the name has no address on this host; use 0.0.0.0:PORT for all interfaces".to_owned());
    };
    if own.ip().is_loopback() {
        // Many systems map their own name to loopback, in /etc/hosts.
        terminal::eprint(format_args!("warning: {text} is {own} here, which other hosts cannot reach"));
    }
    Ok(own)
}

/// The first own address, preferably one that other hosts can reach.
fn choose_local(found: Vec<SocketAddr>, is_own: impl Fn(&SocketAddr) -> bool) -> Option<SocketAddr> {
    found.into_iter().filter(is_own).min_by_key(|address| address.ip().is_loopback())
}

/// All addresses, those of IPv4 first.
fn look_up(text: &str) -> Result<Vec<SocketAddr>, String> {
    if let Some(address) = address(text) {
        return Ok(vec![address]);
    }

    let name = resolvable(text)?;
    let found = name.to_socket_addrs().map_err(|error| format!("the name cannot be resolved: {error}"))?;
    let mut found: Vec<_> = found.collect();
    found.sort_by_key(SocketAddr::is_ipv6);
    Ok(found)
}

/// Parses a node's id and its address, like `1=127.0.0.1:7101`.
pub fn id_and_address(text: &str) -> Result<(u64, String), String> {
    let Some((number, node)) = text.split_once('=') else {
        return Err("write the node's id before its address, as in 1=127.0.0.1:7101".to_owned());
    };
    let number = number.parse().map_err(|_| format!("{number:?} is not a node id"))?;
    Ok((number, reachable(node)?))
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, time::Duration};

    use super::{bytes, choose_local, duration, id_and_address, listen_address, reachable};

    #[test]
    fn sizes_have_binary_units() {
        assert_eq!(bytes("4096"), Ok(4096));
        assert_eq!(bytes("64K"), Ok(64 << 10));
        assert_eq!(bytes("1MiB"), Ok(1 << 20));
        assert_eq!(bytes("2gb"), Ok(2 << 30));
        assert_eq!(bytes("1.5G"), Ok(3 << 29));
        for wrong in ["", "K", "1X", "1,5G", "4.096", "4.096B", "-1", "99999999999999999999", "99999999999G"]
        {
            assert!(bytes(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_duration_needs_a_unit() {
        assert_eq!(duration("250ms"), Ok(Duration::from_millis(250)));
        assert_eq!(duration("1m"), Ok(Duration::from_secs(60)));
        assert_eq!(duration("1.5s"), Ok(Duration::from_millis(1_500)));
        assert_eq!(duration("1h30m"), Ok(Duration::from_mins(90)));
        for wrong in ["", "5", "s", "-1s", "1,500ms", "1mo", "18446744073709551615m"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_peer_needs_an_id_and_an_address() {
        assert_eq!(id_and_address("2=127.0.0.1:7102"), Ok((2, "127.0.0.1:7102".to_owned())));
        for wrong in ["127.0.0.1:7101", "a=127.0.0.1:7101", "1=localhost", "1="] {
            assert!(id_and_address(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn host_names_are_accepted_without_a_lookup() {
        for text in ["node-a:7001", "192.0.2.7:7001", "[2001:db8::7]:7001"] {
            assert_eq!(reachable(text).as_deref(), Ok(text));
        }
        assert_eq!(reachable("7001").as_deref(), Ok("127.0.0.1:7001"));
        for wrong in ["", "node-a", ":7001", "node-a:x", "a b:7001"] {
            assert!(reachable(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_port_alone_or_localhost_means_loopback() {
        for written in ["7001", "localhost:7001", "LocalHost:7001", "127.0.0.1:7001"] {
            assert_eq!(listen_address(written), Ok(([127, 0, 0, 1], 7001).into()), "{written}");
        }
        for wrong in ["", "70000", "127.1:7001", "0:7001", "127.0.0.1"] {
            assert!(listen_address(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_name_is_bound_at_an_own_address_and_preferably_not_on_loopback() {
        let found: [SocketAddr; 3] =
            ["127.0.1.1:1", "192.0.2.7:1", "192.0.2.8:1"].map(|text| text.parse().unwrap());
        let [loopback, foreign, own] = found;
        assert_eq!(choose_local(found.to_vec(), |address| *address != foreign), Some(own));
        assert_eq!(choose_local(found.to_vec(), |address| *address == loopback), Some(loopback));
        assert_eq!(choose_local(found.to_vec(), |_| false), None);
    }
}
