//! Checks that the addresses of a member let it reach the others, and be reached by them.

use std::net::{IpAddr, SocketAddr};

use crate::problem::Problem;

/// The addresses of this machine's interfaces.
pub(super) fn own_addresses() -> Result<Vec<IpAddr>, Problem> {
    let failed = |error| Problem::new(format!("the network interfaces cannot be read: {error}"));
    Ok(if_addrs::get_if_addrs().map_err(failed)?.iter().map(if_addrs::Interface::ip).collect())
}

/// Checks that a member may listen on this address. `own` lists the addresses of this host.
pub(super) fn check(listen: SocketAddr, advertises: bool, own: &[IpAddr]) -> Result<(), Problem> {
    let ip = listen.ip();
    if ip.is_loopback() {
        return Ok(());
    }

    if ip.is_unspecified() && !advertises {
        return Err(Problem::new(format!(
            "{ip} means every address of this host, but other members need a specific one"
        ))
        .hint("name the address at which the other members reach this host, in --listen or --advertise"));
    }

    if !ip.is_unspecified() && !own.contains(&ip) {
        return Err(Problem::new(format!("{ip} is not an address of this host")));
    }
    Ok(())
}

/// A member on loopback can only reach members on this machine.
pub(super) fn check_reach(listen: SocketAddr, join: &[SocketAddr]) -> Result<(), Problem> {
    if listen.ip().is_loopback()
        && let Some(other) = first_remote(join)
    {
        return Err(Problem::new(format!("{other} cannot be reached from {}", listen.ip()))
            .hint("use --listen with an address of this host that the other member can reach"));
    }
    Ok(())
}

/// Members on other hosts cannot respond to a loopback address.
pub(super) fn check_advertised(advertised: Option<SocketAddr>, join: &[SocketAddr]) -> Result<(), Problem> {
    if let Some(own) = advertised
        && own.ip().is_loopback()
        && let Some(other) = first_remote(join)
    {
        return Err(Problem::new(format!("{own} cannot be reached from {}", other.ip()))
            .hint("use --advertise with an address that the other member can reach"));
    }
    Ok(())
}

/// The first address that is not on loopback.
fn first_remote(addresses: &[SocketAddr]) -> Option<&SocketAddr> {
    addresses.iter().find(|address| !address.ip().is_loopback())
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::{check, check_advertised, check_reach};

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_member_listens_on_addresses_of_this_machine() {
        let own = ["127.0.0.1:0", "192.0.2.7:0", "[2001:db8::7]:0"].map(|own| address(own).ip());
        let outcome = |listen| match check(address(listen), false, &own) {
            Ok(()) => "fine".to_owned(),
            Err(problem) => problem.to_string(),
        };

        for listen in ["127.0.0.1:1", "127.1.2.3:1", "[::1]:1", "192.0.2.7:1", "[2001:db8::7]:1"] {
            assert_eq!(outcome(listen), "fine");
        }

        for listen in ["0.0.0.0:1", "[::]:1"] {
            assert!(outcome(listen).contains("means every address of this host"));
        }

        for listen in ["192.0.2.8:1", "224.0.0.1:1", "255.255.255.255:1"] {
            assert!(outcome(listen).ends_with("is not an address of this host"));
        }
    }

    #[test]
    fn listening_on_every_address_needs_an_advertised_one() {
        for listen in ["0.0.0.0:1", "[::]:1"].map(address) {
            assert!(check(listen, true, &[]).is_ok());
        }

        let join = [address("192.0.2.8:1")];
        assert!(check_advertised(Some(address("192.0.2.7:1")), &join).is_ok());
        assert!(check_advertised(Some(address("127.0.0.1:1")), &join).is_err());
    }

    #[test]
    fn a_member_on_loopback_joins_members_on_loopback() {
        let join = [address("127.0.0.1:1"), address("192.0.2.8:1")];
        assert!(check_reach(address("127.0.0.1:2"), &join[..1]).is_ok());
        assert!(check_reach(address("127.0.0.1:2"), &join).is_err());
        assert!(check_reach(address("192.0.2.7:2"), &join).is_ok());
    }
}
