use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    str::FromStr,
};

use socket2::SockRef;

use super::AddressError;

/// The longest name of a host, in bytes.
const NAME_BYTES_MAX: usize = 253;

/// A node's network address: `192.0.2.7:7101`, `[2001:db8::7]:7101` or `node-a.example.org:7101`.
///
/// A host name is resolved for each new connection, so the node may move to another IP address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address(String);

impl Address {
    /// The socket address, or `None` for a host name.
    pub fn to_socket(&self) -> Option<SocketAddr> {
        self.0.parse().ok()
    }

    /// The address that the node itself should bind. For a host name, which may resolve to several addresses
    /// or to a forwarded one, that is this port on all interfaces, with both IPv6 and IPv4 if available.
    pub fn to_listen(&self) -> SocketAddr {
        if let Some(socket) = self.to_socket() {
            return socket;
        }

        SocketAddr::new(unspecified(), self.port())
    }

    pub(crate) fn port(&self) -> u16 {
        let port = self.0.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        port.unwrap_or(0)
    }
}

/// A socket at `[::]` also accepts connections over IPv4, unless the system has no IPv6 or keeps the two
/// apart.
fn unspecified() -> IpAddr {
    if is_dual_stack() { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }
}

fn is_dual_stack() -> bool {
    let Ok(socket) = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)) else { return false };
    matches!(SockRef::from(&socket).only_v6(), Ok(false))
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        if let Ok(address) = text.parse::<SocketAddr>() {
            return Ok(address.into());
        }

        let is_name = |host: &str| {
            let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
            (1..=NAME_BYTES_MAX).contains(&host.len()) && host.bytes().all(plain)
        };
        match text.rsplit_once(':') {
            Some((host, port)) if is_name(host) && port.parse::<u16>().is_ok() => Ok(Self(text.to_owned())),
            _ => Err(AddressError::Text { text: text.to_owned() }),
        }
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Self {
        Self(address.to_string())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};

    use super::Address;

    #[test]
    fn a_node_with_a_name_listens_on_all_addresses() {
        let listen = |text: &str| text.parse::<Address>().unwrap().to_listen();
        assert_eq!(listen("192.0.2.7:7101").to_string(), "192.0.2.7:7101");
        let everywhere = listen("node-a:7101");
        assert!(everywhere.ip().is_unspecified() && everywhere.port() == 7101, "{everywhere}");

        let listener = TcpListener::bind(listen("node-a:0")).unwrap();
        let port = listener.local_addr().unwrap().port();
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
        let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok();
        assert_eq!(TcpStream::connect((Ipv6Addr::LOCALHOST, port)).is_ok(), has_ipv6);
    }

    #[test]
    fn addresses_and_names_are_kept_and_other_texts_are_rejected() {
        for text in ["192.0.2.7:7101", "[2001:db8::7]:7101", "node-a.example.org:7101", "localhost:1"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        for text in
            ["", "7101", ":7101", "node-a", "node-a:", "node-a:70000", "2001:db8::7:7101", "a b:1", "a/b:1"]
        {
            let error = text.parse::<Address>().unwrap_err().to_string();
            assert!(error.contains(&format!("{text:?}")), "{error}");
        }
    }
}
