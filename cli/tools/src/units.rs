//! Parses sizes, times and addresses.

use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

/// Bytes, like `4096`, `64K`, `1MiB` or `2G`. Units are powers of 1024.
pub fn bytes(text: &str) -> Result<u64, String> {
    let (number, unit) = split(text);
    let shift = match unit.to_ascii_lowercase().trim_end_matches('b').trim_end_matches('i') {
        "" => 0,
        "k" => 10,
        "m" => 20,
        "g" => 30,
        _ => return Err(format!("{unit:?} is not a unit of size; use K, M or G")),
    };
    let number: u64 = number.parse().map_err(|_| "write a size as 4096, 64K, 1M or 2G".to_owned())?;
    number.checked_mul(1 << shift).ok_or_else(|| "that is more than 64 bits can hold".to_owned())
}

/// A duration, like `250ms`, `2s` or `1m`.
pub fn span(text: &str) -> Result<Duration, String> {
    let (number, unit) = split(text);
    let millis: u64 = match unit {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "" => return Err("a duration needs a unit: 250ms, 2s or 1m".to_owned()),
        _ => return Err(format!("{unit:?} is not a unit of time; use ms, s or m")),
    };
    let number: u64 = number.parse().map_err(|_| "write a duration as 250ms, 2s or 1m".to_owned())?;
    number.checked_mul(millis).map(Duration::from_millis).ok_or_else(|| "that is too long".to_owned())
}

/// `127.0.0.1:7001`, `localhost:7001`, or the port alone.
pub fn address(text: &str) -> Result<SocketAddr, String> {
    let port = text.split_once(':').filter(|(host, _)| host.eq_ignore_ascii_case("localhost"));
    let port = port.map_or(text, |(_, port)| port);
    match port.parse() {
        Ok(port) => Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, port))),
        Err(_) => {
            text.parse().map_err(|_| "write an address as 127.0.0.1:7001, or the port alone".to_owned())
        }
    }
}

/// Like [`address`], or the name or address of another host, as in `node-a:7001`.
pub fn reachable(text: &str) -> Result<String, String> {
    if let Ok(address) = address(text) {
        return Ok(address.to_string());
    }
    let is_name = |host: &str| {
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
    };
    match text.rsplit_once(':') {
        Some((host, port)) if is_name(host) && port.parse::<u16>().is_ok() => Ok(text.to_owned()),
        _ => Err("write an address as 127.0.0.1:7001 or node-a:7001, or the port alone".to_owned()),
    }
}

/// `1=127.0.0.1:7101`: a node's number and its address.
pub fn numbered(text: &str) -> Result<(u64, String), String> {
    let Some((number, node)) = text.split_once('=') else {
        return Err("write the node's id before its address, as in 1=127.0.0.1:7101".to_owned());
    };
    let number = number.parse().map_err(|_| format!("{number:?} is not a node id"))?;
    Ok((number, reachable(node)?))
}

fn split(text: &str) -> (&str, &str) {
    let end = text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len());
    text.split_at(end)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{address, bytes, numbered, reachable, span};

    #[test]
    fn sizes_have_binary_units() {
        assert_eq!(bytes("4096"), Ok(4096));
        assert_eq!(bytes("64K"), Ok(64 << 10));
        assert_eq!(bytes("1MiB"), Ok(1 << 20));
        assert_eq!(bytes("2gb"), Ok(2 << 30));
        for wrong in ["", "K", "1T", "-1", "99999999999999999999", "99999999999G"] {
            assert!(bytes(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn spans_need_units() {
        assert_eq!(span("250ms"), Ok(Duration::from_millis(250)));
        assert_eq!(span("1m"), Ok(Duration::from_secs(60)));
        for wrong in ["", "5", "s", "1h", "18446744073709551615m"] {
            assert!(span(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn peers_are_numbered() {
        assert_eq!(numbered("2=127.0.0.1:7102"), Ok((2, "127.0.0.1:7102".to_owned())));
        for wrong in ["127.0.0.1:7101", "a=127.0.0.1:7101", "1=localhost", "1="] {
            assert!(numbered(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn other_machines_have_names() {
        for text in ["node-a:7001", "192.0.2.7:7001", "[2001:db8::7]:7001"] {
            assert_eq!(reachable(text).as_deref(), Ok(text));
        }
        assert_eq!(reachable("7001").as_deref(), Ok("127.0.0.1:7001"));
        for wrong in ["", "node-a", ":7001", "node-a:x", "a b:7001"] {
            assert!(reachable(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn addresses_may_be_short() {
        for written in ["7001", "localhost:7001", "LocalHost:7001", "127.0.0.1:7001"] {
            assert_eq!(address(written), Ok(([127, 0, 0, 1], 7001).into()), "{written}");
        }
        for wrong in ["", "70000", "example.org:7001", "127.0.0.1"] {
            assert!(address(wrong).is_err(), "{wrong}");
        }
    }
}
