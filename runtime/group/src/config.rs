use std::fmt;

use quorate_gossip::Builder;
use quorate_machine::NodeId;

/// The configuration of a [`Member`](crate::Member). It implements `Deserialize`, so you can read it from a
/// file.
#[derive(Clone)]
pub struct Config {
    pub(crate) listen: String,
    /// The shared secret that authenticates datagrams.
    pub(crate) secret: String,
    /// Further secrets, for receiving only.
    pub(crate) accepted: Vec<String>,
    pub(crate) encryption: Encryption,
    /// Set if the configuration file itself has a secret. The member then does not start.
    pub(crate) secret_field: Option<SecretField>,
    /// The id with which the configuration was created.
    pub(crate) id: NodeId,
    /// The settings of gossip, which must be the same on all members. `gossip.address` is the advertised host
    /// and port; if it is empty, the listen address is advertised. Leave `gossip.id` as it is, or the member does
    /// not start.
    pub gossip: quorate_gossip::Config,
}

/// A field of a configuration file that has a secret or a key, and the field to use instead.
#[derive(Clone, Copy)]
pub(crate) struct SecretField {
    pub(crate) field: &'static str,
    pub(crate) replacement: &'static str,
}

/// The settings for encryption. Only a member on loopback may do without a key.
#[derive(Clone, Default)]
pub(crate) struct Encryption {
    /// The key for sending and receiving.
    pub(crate) key: Option<[u8; 32]>,
    /// Further keys, for receiving only.
    pub(crate) accepted: Vec<[u8; 32]>,
    /// Whether plaintext is accepted although there is a `key`.
    pub(crate) accepts_plaintext: bool,
}

impl Config {
    /// Configures member `id` of the group with this shared secret. The id must be unique in the group. The
    /// member listens on `listen`, a host and a port; if the port is 0, the operating system chooses one.
    ///
    /// Anyone who knows or guesses the secret can join, so use a long random string. Beyond loopback, the member
    /// starts only if it [encrypts](Self::encrypt), and if the secret has at least 16 bytes.
    pub fn new(id: u64, listen: impl Into<String>, secret: impl Into<String>) -> Self {
        Self::from_builder(Builder::lan(NodeId(id), ""), listen, secret)
    }

    /// Like [`new`](Self::new), with the id and all settings of a [`GossipBuilder`](crate::GossipBuilder). If
    /// its address is empty, the listen address is advertised.
    ///
    /// ```
    /// use std::time::Duration;
    /// use quorate_group::{Config, GossipBuilder, NodeId};
    ///
    /// let builder = GossipBuilder::wan(NodeId(1), "").fanout(6).tombstone_ttl(Duration::from_secs(60));
    /// let config = Config::from_builder(builder, "127.0.0.1:9301", "a long random text");
    /// assert_eq!(config.gossip.probe_every, Duration::from_secs(5));
    /// ```
    pub fn from_builder(builder: Builder, listen: impl Into<String>, secret: impl Into<String>) -> Self {
        let gossip = quorate_gossip::Config::from(builder);
        Self {
            listen: listen.into(),
            secret: secret.into(),
            accepted: Vec::new(),
            encryption: Encryption::default(),
            secret_field: None,
            id: gossip.id,
            gossip,
        }
    }

    /// Also accepts datagrams that are authenticated with this secret. The member still sends with the secret
    /// passed to [`new`](Self::new). Beyond loopback, this one needs at least 16 bytes too.
    ///
    /// To rotate the secret without downtime, restart the members one by one in three rounds, and finish each
    /// round before the next:
    ///
    /// ```
    /// # use quorate_group::Config;
    /// # let (id, listen, old, new) = (1, "127.0.0.1:9301", "old", "new");
    /// let first = Config::new(id, listen, old).accept_secret(new);
    /// let second = Config::new(id, listen, new).accept_secret(old);
    /// let third = Config::new(id, listen, new);
    /// ```
    #[must_use]
    #[doc(alias = "rotate", alias = "keyring")]
    pub fn accept_secret(mut self, secret: impl Into<String>) -> Self {
        self.accepted.push(secret.into());
        self
    }

    /// Encrypts all messages with XChaCha20-Poly1305, and rejects plaintext. The key must be 32 random
    /// bytes, not a password. Members still need the same secret, but that is no protection if the key is
    /// weak or leaks. Datagrams grow by 24 bytes. The crate's `docs/guide.md` explains key rotation.
    ///
    /// A member without a key neither listens on, advertises nor sends to an address beyond loopback.
    ///
    /// To switch a running group to encryption, restart the members one by one in three rounds, and finish
    /// each round before the next. The first round still sends plaintext, so this works only on loopback:
    ///
    /// ```
    /// # let config = || quorate_group::Config::new(1, "127.0.0.1:9301", "secret");
    /// # let key = [1; 32];
    /// let first = config().accept_key(key);
    /// let second = config().encrypt(key).accept_plaintext();
    /// let third = config().encrypt(key);
    /// ```
    #[must_use]
    #[doc(alias = "SecretKey")]
    pub const fn encrypt(mut self, key: [u8; 32]) -> Self {
        self.encryption.key = Some(key);
        self
    }

    /// Also accepts datagrams that are encrypted with this key. It is never used for sending.
    ///
    /// Rotating the key takes three rounds of restarts too:
    ///
    /// ```
    /// # let config = || quorate_group::Config::new(1, "127.0.0.1:9301", "secret");
    /// # let old = [1; 32];
    /// # let new = [2; 32];
    /// let first = config().encrypt(old).accept_key(new);
    /// let second = config().encrypt(new).accept_key(old);
    /// let third = config().encrypt(new);
    /// ```
    #[must_use]
    #[doc(alias = "rotate", alias = "keyring")]
    pub fn accept_key(mut self, key: [u8; 32]) -> Self {
        self.encryption.accepted.push(key);
        self
    }

    /// Also accepts datagrams that are only authenticated with the secret, while a group switches to or from
    /// [encryption](Self::encrypt).
    #[must_use]
    #[doc(alias = "GossipVerifyIncoming")]
    pub const fn accept_plaintext(mut self) -> Self {
        self.encryption.accepts_plaintext = true;
        self
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { listen, secret: _, accepted: _, encryption, secret_field: _, id: _, gossip } = self;
        f.debug_struct("Config")
            .field("listen", listen)
            .field("encrypts", &encryption.key.is_some())
            .field("gossip", gossip)
            .finish_non_exhaustive()
    }
}
