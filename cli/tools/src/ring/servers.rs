//! Reads servers as twemproxy and libmemcached write them: `HOST:PORT:WEIGHT`.

use std::net::Ipv6Addr;

const UNPRIVILEGED_PORT_MIN: u16 = 1024;

const HASH_TAG: &str = "hash_tag is not supported: twemproxy then hashes only the part of a key between its two characters. \
    Remove this line, and give that part as the key";

/// What the names in a list of nodes mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Naming {
    /// A name is any text.
    Plain,
    /// A name may end in a weight.
    Libmemcached,
    /// A line may also be an item of twemproxy's `servers`: `- HOST:PORT:WEIGHT [NAME]`.
    Twemproxy,
}

impl Naming {
    /// Splits a server into the name that is hashed and the weight, if it has one.
    pub(super) fn split_weight(self, server: &str) -> Option<(&str, &str)> {
        if self == Self::Plain {
            return None;
        }

        let (address, weight) = server.rsplit_once(':')?;
        if weight.is_empty() {
            return None;
        }
        if self == Self::Twemproxy && address.starts_with('/') {
            // twemproxy hashes the path of a Unix socket with the colon after it.
            return Some((server.strip_suffix(weight)?, weight));
        }

        let (host, port) = address.rsplit_once(':')?;
        let is_host = if host.contains(':') {
            // `::1:6379:1` could also be a host and a port, but no cache listens on such a low port.
            let could_be_port = weight.parse::<u16>().is_ok_and(|port| port >= UNPRIVILEGED_PORT_MIN);
            let is_host_and_port = is_ipv6(address) && could_be_port;
            is_ipv6(host) && !is_host_and_port
        } else {
            !host.is_empty()
        };
        (is_host && port.parse::<u16>().is_ok()).then_some((address, weight))
    }

    /// Whether the line begins a YAML document, or the servers of a pool.
    pub(super) fn begins_pool(self, line: &str) -> bool {
        self == Self::Twemproxy && matches!(line.trim(), "---" | "servers:")
    }

    /// Whether the program may be configured to hash only a part of this key, which the list does not show.
    pub(super) fn may_have_hash_tag(self, key: &str) -> bool {
        self == Self::Twemproxy && key.split_once('{').is_some_and(|(_, rest)| rest.contains('}'))
    }

    /// Rewrites a line with such a server as `NAME weight=N`. The words after it stay.
    pub(super) fn normalize_line(self, line: &str) -> Result<String, String> {
        let mut item = line.trim();
        if self == Self::Twemproxy {
            // Three dots end a YAML document.
            if self.begins_pool(item) || item == "..." {
                return Ok(String::new());
            }
            if item.split(':').next().is_some_and(|setting| setting.trim() == "hash_tag") {
                return Err(HASH_TAG.to_owned());
            }
            let is_setting = item.ends_with(':') || item.contains(": ");
            if is_setting && !item.starts_with('/') {
                return Err(format!("{item:?} is not a server: list only the servers of one pool"));
            }
            if let Some(rest) = item.strip_prefix("- ") {
                item = rest.trim().trim_matches(['"', '\'']);
            }
        }

        let mut words = item.split_whitespace().peekable();
        let Some((mut name, weight)) = words.next().and_then(|server| self.split_weight(server)) else {
            return Ok(line.to_owned());
        };

        if self == Self::Twemproxy
            && let Some(alias) = words.next_if(|word| !word.contains('='))
        {
            // Our ring drops memcached's default port from every name before it hashes it. twemproxy drops it
            // only from addresses, so the placements would differ.
            if alias.ends_with(":11211") {
                return Err(format!(
                    "a server name that ends in :11211, such as {alias:?}, is not supported"
                ));
            }
            name = alias;
        }

        let rest: Vec<_> = words.collect();
        Ok(format!("{name} weight={weight} {}", rest.join(" ")))
    }
}

fn is_ipv6(host: &str) -> bool {
    host.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::Naming;

    #[test]
    fn only_a_number_after_the_port_is_a_weight() {
        for address in ["cache:11211", "10.0.0.1:6379", "[::1]:6379", "::1:6379", "2001:db8::7:1:11211"] {
            assert_eq!(Naming::Twemproxy.split_weight(address), None, "{address}");
            assert_eq!(Naming::Twemproxy.split_weight(&format!("{address}:2")), Some((address, "2")));
        }
        assert_eq!(Naming::Twemproxy.split_weight("/run/cache:2"), Some(("/run/cache:", "2")));
        assert_eq!(Naming::Twemproxy.split_weight("north:rack:2"), None);
        assert_eq!(Naming::Plain.split_weight("cache:11211:2"), None);
    }
}
