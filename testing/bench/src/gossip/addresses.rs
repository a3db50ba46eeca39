//! The address of each node, and its two forms for `quorate-gossip`, which does not interpret addresses.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};

use quorate_gossip::Bytes;

/// The IP address of node 0.
const FIRST_ADDRESS: u32 = Ipv4Addr::new(10, 100, 100, 0).to_bits();

pub(super) fn address(id: u64) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from_bits(FIRST_ADDRESS + u32::try_from(id).expect("a small id")), 7946)
}

/// The inverse of [`address`].
pub(super) fn id_at(address: impl Into<SocketAddr>) -> u64 {
    let SocketAddr::V4(address) = address.into() else { unreachable!("all nodes have IPv4 addresses") };
    u64::from(address.ip().to_bits() - FIRST_ADDRESS)
}

/// The form in which the driver gives addresses to quorate.
#[derive(Clone, Copy, Debug)]
pub enum Addresses {
    /// As in `10.100.100.42:7946`.
    Text,
    /// Four bytes for the IP address and two for the port, which is as long as those of foca.
    Binary,
}

impl Addresses {
    pub(super) fn encode(self, address: SocketAddrV4) -> Bytes {
        match self {
            Self::Text => address.to_string().into(),
            Self::Binary => [&address.ip().octets()[..], &address.port().to_be_bytes()].concat().into(),
        }
    }

    pub(super) fn decode(self, bytes: &[u8]) -> SocketAddrV4 {
        match self {
            Self::Text => String::from_utf8_lossy(bytes).parse().expect("a socket address"),
            Self::Binary => {
                let (ip, port) = bytes.split_first_chunk::<4>().expect("an IP address");
                let port = port.try_into().expect("a port");
                SocketAddrV4::new(Ipv4Addr::from(*ip), u16::from_be_bytes(port))
            }
        }
    }
}
