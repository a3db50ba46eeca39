use alloc::{collections::VecDeque, vec::Vec};

use quorate_machine::{Aside, Clock, Durable, NodeId, Rng, Seed, Time};
use thiserror::Error;

use super::{
    backlog::Backlog,
    config::{Config, ConfigError},
    deltas::Deltas,
    image::{Image, RecordError},
    pending::Pending,
    record::Record,
    request_table::RequestTable,
    round::Rounds,
    state::{Peer, Store},
    status::Counters,
    window::Window,
};

/// The bytes of quorum writes that a node admits before it has measured its links.
const FIRST_WRITE_WINDOW: usize = 4 << 20;

/// Why a node cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A record does not follow from the previous ones.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The write-ahead log belongs to another node.
    #[error("the journal belongs to another node")]
    OtherNode,
    /// [`Config::members`] lacks more than one member of this node's last start. They can be the only nodes that have a
    /// stored write. Remove them one at a time, or empty the disk if this node returns after its own removal.
    #[error("the members {removed:?} were removed at once, which can lose writes; remove one at a time")]
    SeveralRemoved {
        /// The members that the list lacks.
        removed: Vec<NodeId>,
    },
}

impl Durable for Store {
    type Config = Config;
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Ok(image.apply(&record)?)
    }

    fn recover(config: Config, mut image: Image, seed: Seed, now: Time) -> Result<Self, RecoverError> {
        config.validate()?;
        if image.origin.is_some_and(|origin| origin.node != config.id) {
            return Err(RecoverError::OtherNode);
        }

        let mut removed = image.others.clone();
        removed.retain(|id| !config.members.contains(id));
        if removed.len() > 1 {
            return Err(RecoverError::SeveralRemoved { removed });
        }

        let mut rng = Rng::new(seed.number());
        image.keys.rehash(rng.draw());
        let rounds = Rounds::new(&mut rng);
        // With this target, a write that was held back needs at least half of `give_up_after` to be admitted.
        let writes = Window::new(FIRST_WRITE_WINDOW, config.give_up_after / 3);
        let mut peers: Vec<_> = config.others().map(|id| Peer::new(id, &image)).collect();
        peers.sort_by_key(|peer| peer.id);
        let anti_entropy_at = now + config.compare_every;

        Ok(Self {
            config,
            time: Clock::starting(now),
            rng,
            issued: image.seen.clone(),
            disk: image,
            unsynced: VecDeque::new(),
            early: Deltas::default(),
            recent: Deltas::default(),
            pending: Pending::default(),
            is_origin_pending: false,
            download: None,
            majority_writes: writes.clone(),
            all_writes: writes,
            peers,
            requests: RequestTable::default(),
            backlog: Backlog::default(),
            to_repair: Vec::new(),
            rounds,
            check_at: Some(now),
            request_at: None,
            ask_at: Some(now),
            anti_entropy_at,
            turn: 0,
            has_reported_loss: false,
            counters: Aside::new(Counters::default()),
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        self.disk.checkpoint(self.config.id, self.config.message_bytes_max, record);
        for unsynced in &self.unsynced {
            record(unsynced.record.clone());
        }
    }
}
