//! The two forms in which the driver gives addresses to `quorate-gossip`, which does not interpret them.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::network::{Host, address, host_at};

#[derive(Clone, Copy)]
pub(crate) enum Addresses {
    /// As in `10.100.100.42:7946`.
    Text,
    /// Four bytes for the IP address and two for the port, which is as long as those of foca.
    Binary,
}

impl Addresses {
    pub(crate) fn encode(self, host: Host) -> Vec<u8> {
        let address = address(host);
        match self {
            Self::Text => address.to_string().into_bytes(),
            Self::Binary => [&address.ip().octets()[..], &address.port().to_be_bytes()].concat(),
        }
    }

    pub(crate) fn decode(self, bytes: &[u8]) -> Host {
        let address = match self {
            Self::Text => String::from_utf8_lossy(bytes).parse().expect("a socket address"),
            Self::Binary => {
                let (ip, port) = bytes.split_first_chunk::<4>().expect("an IP address");
                let port = port.try_into().expect("a port");
                SocketAddrV4::new(Ipv4Addr::from(*ip), u16::from_be_bytes(port))
            }
        };
        host_at(address)
    }
}
