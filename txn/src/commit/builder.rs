use quorate_machine::{Durable, Seed, Time};

use super::{Commit, Config, Image, RecoverError};

/// A [`Config`] with further settings. [`start`](Self::start) takes the place of
/// [`Commit::recover`](Durable::recover).
///
/// ```
/// use quorate_txn::commit::{Builder, Config, Image};
/// use quorate_txn::{NodeId, Seed, Time};
///
/// let builder = Builder::new(Config::new(NodeId(1))).cooperative_termination(false);
/// let node = builder.start(Image::default(), Seed::random(), Time::ZERO)?;
/// assert_eq!(node.open(), 0);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[must_use]
pub struct Builder {
    config: Config,
    is_cooperative: bool,
    has_wal_id: bool,
}

impl Builder {
    /// This configuration, with the defaults of the other settings.
    pub const fn new(config: Config) -> Self {
        Self { config, is_cooperative: true, has_wal_id: true }
    }

    /// Whether the participants of this node's transactions may ask each other for the outcome. Default:
    /// `true`. The setting may change at a restart, and other nodes can have any setting and version.
    ///
    /// Turn it off if participants can be down for long:
    ///
    /// - A participant that is down does not make the others remember every later transaction of this node.
    /// - A delayed transaction costs messages in proportion to its participants, not to their square.
    /// - In return, a participant that is in doubt stays so until it reaches this node.
    pub const fn cooperative_termination(mut self, is_enabled: bool) -> Self {
        self.is_cooperative = is_enabled;
        self
    }

    /// Treats an empty image as an existing WAL with the id zero. The caller must guarantee that no node id ever has a
    /// second WAL. For `quorate-shards`; not part of the public API.
    #[doc(hidden)]
    pub const fn without_wal_id(mut self) -> Self {
        self.has_wal_id = false;
        self
    }

    /// Starts the node from the image of its WAL.
    ///
    /// # Errors
    /// If the configuration is invalid, or the WAL belongs to another node.
    pub fn start(self, image: Image, seed: Seed, now: Time) -> Result<Commit, RecoverError> {
        let mut node = Commit::recover(self.config, image, seed, now)?;
        node.is_cooperative = self.is_cooperative;
        if !self.has_wal_id {
            node.uncreated = None;
        }
        Ok(node)
    }
}
