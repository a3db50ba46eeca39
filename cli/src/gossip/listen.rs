//! Decides where a member may listen, so that no port is exposed to other hosts by mistake.

use std::net::{IpAddr, SocketAddr};

use crate::problem::Problem;

/// The addresses of this machine's interfaces.
pub(super) fn own_addresses() -> Result<Vec<IpAddr>, Problem> {
    let failed = |error| Problem::new(format!("the network interfaces cannot be read: {error}"));
    Ok(if_addrs::get_if_addrs().map_err(failed)?.iter().map(if_addrs::Interface::ip).collect())
}

/// Whether a member may listen on this address, given whether its group has its own secret and whether it
/// advertises another address.
pub(super) fn check(
    listen: SocketAddr,
    has_secret: bool,
    advertises: bool,
    own: &[IpAddr],
) -> Result<(), Problem> {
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
    if !has_secret {
        return Err(Problem::new(format!("anyone who can reach {ip} could join the group"))
            .hint("give all members the same --secret-file"));
    }
    Ok(())
}

/// A member on loopback can only reach members on this machine.
pub(super) fn check_reach(listen: SocketAddr, join: &[SocketAddr]) -> Result<(), Problem> {
    match join.iter().find(|other| listen.ip().is_loopback() && !other.ip().is_loopback()) {
        Some(other) => Err(Problem::new(format!("{other} cannot be reached from {}", listen.ip()))
            .hint("use --listen with an address of this host that the other member can reach")),
        None => Ok(()),
    }
}

/// Members on other hosts cannot respond to a loopback address.
pub(super) fn check_advertised(advertised: Option<SocketAddr>, join: &[SocketAddr]) -> Result<(), Problem> {
    let loopback = advertised.filter(|address| address.ip().is_loopback());
    match loopback.zip(join.iter().find(|other| !other.ip().is_loopback())) {
        Some((own, other)) => Err(Problem::new(format!("{own} cannot be reached from {}", other.ip()))
            .hint("use --advertise with an address that the other member can reach")),
        None => Ok(()),
    }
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
        let outcome = |listen, has_secret| match check(address(listen), has_secret, false, &own) {
            Ok(()) => "fine".to_owned(),
            Err(problem) => problem.to_string(),
        };

        for listen in ["127.0.0.1:1", "127.1.2.3:1", "[::1]:1"] {
            assert_eq!(outcome(listen, false), "fine");
        }

        for listen in ["192.0.2.7:1", "[2001:db8::7]:1"] {
            assert_eq!(outcome(listen, true), "fine");
            assert!(outcome(listen, false).contains("could join the group\nhint: give all members"));
        }

        for listen in ["0.0.0.0:1", "[::]:1"] {
            assert!(outcome(listen, true).contains("means every address of this host"));
        }

        for listen in ["192.0.2.8:1", "224.0.0.1:1", "255.255.255.255:1"] {
            assert!(outcome(listen, true).ends_with("is not an address of this host"));
        }
    }

    #[test]
    fn listening_on_every_address_needs_an_advertised_one_and_a_secret() {
        for listen in ["0.0.0.0:1", "[::]:1"].map(address) {
            assert!(check(listen, true, true, &[]).is_ok());
            assert!(
                check(listen, false, true, &[]).unwrap_err().to_string().contains("could join the group")
            );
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
