//! The rule that only a member with encryption and long secrets uses addresses beyond loopback.

use std::net::SocketAddr;

use crate::{Config, Error};

/// A shorter secret could be guessed.
pub(crate) const SECRET_BYTES_MIN: usize = 16;

/// How a member protects its datagrams.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Protection {
    /// Whether it encrypts what it sends. Accepting plaintext reveals nothing, since the responses are encrypted.
    encrypts: bool,
    /// This includes the secrets that are only accepted, since they admit a member too.
    has_short_secret: bool,
}

impl Protection {
    pub(crate) fn new(config: &Config) -> Self {
        let is_short = |secret: &String| secret.len() < SECRET_BYTES_MIN;
        Self {
            encrypts: config.encryption.key.is_some(),
            has_short_secret: is_short(&config.secret) || config.accepted.iter().any(is_short),
        }
    }

    /// Checks that the member may listen on this address, advertise it, or send to it.
    pub(crate) const fn check(self, address: SocketAddr) -> Result<(), Error> {
        if address.ip().to_canonical().is_loopback() {
            return Ok(());
        }

        if !self.encrypts {
            return Err(Error::NoEncryption { address });
        }
        if self.has_short_secret {
            return Err(Error::ShortSecret { address });
        }
        Ok(())
    }
}
