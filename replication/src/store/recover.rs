use alloc::{collections::VecDeque, vec::Vec};

use quorate_machine::{Aside, Clock, Durable, NodeId, Rng, Seed, Time};
use thiserror::Error;

use super::{
    backlog::Backlog,
    config::{Config, ConfigError},
    deltas::Deltas,
    image::{Image, RecordError},
    membership::check_change,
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
    /// [`Config::members`] differs from the recorded list in more than one member, so a majority of one list need not
    /// overlap with a majority of the other. A replacement counts as two changes.
    ///
    /// If this node returns after its own removal, empty its disk.
    #[error(
        "the list adds {added:?} and removes {removed:?} at once, so majorities need not overlap; stop any node that is \
         not in {recorded:?}, and add or remove one member at a time: stop a node before you remove it, restart all \
         members with the same list, and wait for `Status::settled` on all of them before the next change"
    )]
    SeveralChanges {
        /// The members of this node's last start.
        recorded: Vec<NodeId>,
        /// The members that only the new list has.
        added: Vec<NodeId>,
        /// The members that the new list lacks.
        removed: Vec<NodeId>,
    },
    /// [`Config::members`] adds a member before the previous one has joined. Some members may still have the list
    /// from before both additions, whose majorities need not overlap with those of the new one.
    #[error(
        "the list adds {added} while {joining} is still joining, so majorities need not overlap; stop {added}, run all \
         members with {recorded:?}, remove any that is permanently down, and wait for `Status::settled` on all of them"
    )]
    StillJoining {
        /// The members of this node's last start.
        recorded: Vec<NodeId>,
        /// The member that was added last, or this node if it has not vouched since its disk was empty.
        joining: NodeId,
        /// The member that the new list adds.
        added: NodeId,
    },
    /// [`Config::members`] removes a member that has not responded since the last change, or since this node's disk
    /// was empty. It may be the only member that has a stored write.
    #[error(
        "the list removes {removed}, which has not responded since the last change, and may have the last replica of a \
         stored write; start it, run all members with {recorded:?}, and wait for `Status::settled`. If it has never run, \
         or another member has already removed it, name it in `Config::lost` instead. If its disk is lost, first add back \
         the member that you removed last, if that still has its disk, and then remove {removed} with `Config::lost`"
    )]
    LastReplica {
        /// The members of this node's last start.
        recorded: Vec<NodeId>,
        /// The member that the new list lacks.
        removed: NodeId,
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

        check_change(&config, &image)?;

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
