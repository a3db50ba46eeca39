use alloc::{collections::VecDeque, vec::Vec};
use core::{
    fmt,
    hash::{Hash, Hasher},
};

use quorate_machine::{Aside, NodeId, OutboxOf, Rng, Ticket, Time};

use super::{
    config::Config,
    image::Image,
    message::{Changes, Version},
    pending::Pending,
    record::Record,
    request::Request,
    status::{Counters, Status},
};
use crate::clock::{Clock, Dot, Origin};

/// One node of a replicated store, as a [`Machine`](quorate_machine::Machine).
///
/// [`Durable::recover`](quorate_machine::Durable::recover) makes one: from [`Image::default`] for an empty disk, else from the image
/// of its journal. The seed must be a new number at every start, for instance the time: the node names its writes by it when its disk is
/// empty.
///
/// ```
/// use quorate_replication::{Command, Durable, Effect, Event, NodeId, Seen, Stepper, Store, Time};
/// use quorate_replication::store::{Config, Copies, Image};
///
/// let (id, seed, now) = (NodeId(1), 1_700_000_000, Time::ZERO);
/// let mut node = Stepper::new(Store::recover(Config::new(id, [id]), Image::default(), seed, now)?);
/// let (key, value) = ("cart".into(), Some("milk".into()));
/// node.submit(now, Command::Put { key, value, copies: Copies::One, seen: Seen::default() });
///
/// let (mut wal, mut events) = (Vec::new(), Vec::new());
/// while let Some(effect) = node.poll(now) {
///     match effect {
///         Effect::Send { .. } => unreachable!("there is no other node"),
///         Effect::Persist { ticket, record } => {
///             wal.push(record);
///             if let Some(ticket) = ticket {
///                 node.persisted(now, ticket); // after an fsync
///             }
///         }
///         Effect::Emit(event) => events.push(event),
///     }
/// }
/// assert!(matches!(events[..], [Event::Stored { .. }]));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct Store {
    pub(crate) config: Config,
    pub(crate) time: quorate_machine::Clock,
    pub(crate) rng: Rng,
    /// What this node has on disk. Callers and other nodes are told of nothing else, so no answer can be taken back by a crash.
    pub(crate) disk: Image,
    /// What `disk.seen` will be when all records are durable.
    pub(crate) issued: Clock,
    pub(crate) unsynced: VecDeque<(Ticket, Record)>,
    pub(crate) pending: Pending,
    /// Whether a new life, or a change of the members, is not on disk yet.
    pub(crate) is_unborn: bool,
    pub(crate) parts: Parts,
    /// Changes whose earlier state this node does not have yet.
    pub(crate) early: VecDeque<(usize, Changes)>,
    /// By id.
    pub(crate) peers: Vec<Peer>,
    /// In the order of their deadlines.
    pub(crate) requests: VecDeque<Request>,
    /// What reads have found in this step that too few nodes have. It is sent once for all of them.
    pub(crate) sought: Vec<Dot>,
    /// The numbers of the first and the last question since the start. The first one is random, so that no answer to an earlier
    /// instance is taken for one of these.
    pub(crate) rounds: (u64, u64),
    pub(crate) ask_at: Option<Time>,
    pub(crate) compare_at: Time,
    /// Whose turn it is to be compared with.
    pub(crate) turn: usize,
    pub(crate) knows_loss: bool,
    pub(crate) counters: Aside<Counters>,
}

/// Without the keys, and without the seed, from which the secret of their hash table follows.
impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store")
            .field("config", &self.config)
            .field("status", &self.status())
            .field("clock", &self.disk.seen)
            .field("peers", &self.peers)
            .finish_non_exhaustive()
    }
}

/// Changes that come in parts.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Parts {
    /// The last part is not on disk yet.
    pub(crate) are_unsynced: bool,
    /// For how many more comparisons this node waits for the next part. Until then, no other node begins with its parts.
    pub(crate) awaited: u8,
}

impl Parts {
    /// The next part, or the question for it, may be lost several times. To begin anew would cost all parts so far.
    const PATIENCE: u8 = 10;

    pub(crate) const fn expecting_next() -> Self {
        Self { are_unsynced: true, awaited: Self::PATIENCE }
    }
}

/// What this node knows of another one.
#[derive(Clone, Debug)]
pub(crate) struct Peer {
    pub(crate) id: NodeId,
    /// What it had on disk when it last said so.
    pub(crate) known: Clock,
    /// The latest state of the peer that this node's disk includes.
    pub(crate) included: Clock,
    /// The latest question whose answer this node's disk includes, if the peer vouches for itself. 0 if there is none.
    pub(crate) answered: u64,
    /// Later states and answers, which this node's disk will include when it has confirmed these tickets.
    pub(crate) later: VecDeque<(Ticket, Clock, u64)>,
    /// Whether it waits to hear that its changes are on disk.
    pub(crate) is_owed: bool,
}

/// Without the tickets, which belong to one run.
impl Hash for Peer {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.id, &self.known, &self.included, self.answered, self.is_owed).hash(state);
        for (_, later, answered) in &self.later {
            (later, answered).hash(state);
        }
    }
}

impl Peer {
    pub(crate) fn include(&mut self, state: Clock, round: u64) {
        self.included = state;
        self.answered = self.answered.max(round);
    }

    pub(crate) fn new(id: NodeId) -> Self {
        Self {
            id,
            known: Clock::default(),
            included: Clock::default(),
            answered: 0,
            later: VecDeque::new(),
            is_owed: false,
        }
    }
}

impl Store {
    /// How this node is doing.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use quorate_replication::{Command, Event, Lab, NodeId, Seen, Store, store::{Config, Copies}};
    /// # let ids = [1, 2, 3].map(NodeId);
    /// let mut lab: Lab<Store> = Lab::new(); // with three nodes
    /// # for id in ids { lab.start(id, Config::new(id, ids))?; }
    /// # lab.run(Duration::from_secs(1));
    /// let status = lab.node(NodeId(1)).unwrap().status();
    /// assert!(status.vouches); // all others have responded, so this node counts towards read quorums
    /// assert_eq!(status.keys, 0);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn status(&self) -> Status {
        Status {
            origin: self.origin(),
            keys: self.disk.keys.len(),
            deleted: self.disk.keys.deleted(),
            bytes: self.disk.keys.bytes,
            requests: self.requests.len(),
            vouches: self.vouches(),
            counters: self.counters.clone().into_inner(),
        }
    }

    /// What this node has on disk of a key, without asking others.
    pub fn versions(&self, key: &[u8]) -> &[Version] {
        self.disk.versions(key)
    }

    /// What this node's writes are called, unless that is not on disk yet.
    pub(crate) fn origin(&self) -> Option<Origin> {
        self.disk.origin.filter(|_| !self.is_unborn)
    }

    /// Whether this node's answers count for reads. After its disk was lost, another node may be the only one that has what this one has
    /// confirmed. After the members changed, one that stays may be the only one that has what a majority of the earlier ones has confirmed. So all
    /// must answer first.
    pub(crate) fn vouches(&self) -> bool {
        self.origin().is_some() && self.knows_members() && self.disk.missing.is_empty()
    }

    /// Whether the members are those that the disk names.
    pub(crate) fn knows_members(&self) -> bool {
        self.disk.others.iter().eq(self.peers.iter().map(|peer| &peer.id))
    }

    /// How many nodes have this write on disk.
    pub(crate) fn copies_of(&self, dot: Dot) -> usize {
        let others = self.peers.iter().filter(|peer| peer.known.contains(dot)).count();
        usize::from(self.disk.seen.contains(dot)) + others
    }

    pub(crate) fn issue(&mut self, record: Record, out: &mut OutboxOf<Self>) {
        let ticket = out.persist(record.clone());
        self.unsynced.push_back((ticket, record));
    }
}
