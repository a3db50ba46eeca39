use alloc::{collections::BTreeMap, vec::Vec};
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Agenda, Aside, Clock, Durable, NodeId, OutboxOf, Rng, Time};

use crate::{
    builder::{Builder, Tuning},
    claim::{Claim, Status, Version},
    config::{Config, ConfigError},
    event::Event,
    join::Gone,
    leave::Leaving,
    message::{Body, Message},
    probe::{IndirectProbe, Probe},
    published::Published,
    rumours::Rumours,
    status::Counters,
    succession::Predecessor,
    suspicion::Suspicion,
    table::Table,
    task::Task,
    tell::{Broadcast, Errand, Heard},
};

/// One member of a group, as a sans-IO state machine. It keeps nothing on disk.
///
/// Start it with a [`Builder`], and [drive](crate::guide::driver) it with a [`Stepper`](crate::Stepper).
///
/// ```
/// use quorate_gossip::{Builder, Command, Effect, NodeId, Stepper, Time};
///
/// # let (random_seed, now) = (7, Time::ZERO);
/// let mut node = Stepper::new(Builder::lan(NodeId(2), "10.0.0.2:7946").start(random_seed, now)?);
/// node.submit(now, Command::Join(vec!["10.0.0.1:7946".into()]));
///
/// // It reports an address, and then sends a message there.
/// let Some(Effect::Emit(event)) = node.poll(now) else { panic!() };
/// let Some(Effect::Send { to, .. }) = node.poll(now) else { panic!() };
/// assert_eq!(event.route(), Some((to, "10.0.0.1:7946".into())));
/// # Ok::<(), quorate_gossip::ConfigError>(())
/// ```
#[derive(Clone, Debug)]
#[doc(alias = "Foca", alias = "Memberlist", alias = "Chitchat", alias = "SWIM")]
pub struct Gossip {
    pub(crate) config: Config,
    pub(crate) tuning: Tuning,
    pub(crate) clock: Clock,
    pub(crate) rng: Rng,
    pub(crate) agenda: Agenda<Task>,
    /// All that is known of the group, this node included.
    pub(crate) table: Table,
    pub(crate) rumours: Rumours,
    /// Numbers this node's requests and messages.
    pub(crate) number: u64,

    pub(crate) probe: Option<Probe>,
    /// Probes on behalf of others, by number.
    pub(crate) indirect_probes: BTreeMap<u64, IndirectProbe>,
    /// Lifeguard's local health: how many of this node's recent probes failed for reasons of its own.
    pub(crate) trouble: u32,
    pub(crate) suspicions: BTreeMap<NodeId, Suspicion>,

    /// The addresses that the caller has given, to meet somebody at if everybody is gone.
    pub(crate) contacts: Vec<Bytes>,
    /// Those of forgotten nodes that were down, for the same. The latest is at the end.
    pub(crate) forgotten: Vec<Bytes>,
    /// Nodes that are down or have left.
    pub(crate) gone: BTreeMap<NodeId, Gone>,
    /// When to compare tables again.
    pub(crate) compare_at: Time,
    /// Whether the table is being fetched from a first contact.
    pub(crate) is_new: bool,
    /// A node that may be spoken to in this step although it is not up: its address was given to the driver.
    pub(crate) contact: Option<NodeId>,
    pub(crate) predecessor: Option<Predecessor>,
    /// How many more probes must succeed until this process counts as established again, after it was frozen or isolated.
    pub(crate) probation: u32,
    /// The life of another process with this node's id that wanted to join this one.
    pub(crate) joined_by: Option<u32>,
    pub(crate) presence: Presence,

    /// What each live node has published, this one included. For a node that is gone, only the versions that were known.
    pub(crate) published: BTreeMap<NodeId, Published>,
    /// When each of this node's tombstones was written, by version. Empty if they never expire.
    pub(crate) tombstones: BTreeMap<u64, Time>,
    /// How many messages this node has told everybody.
    pub(crate) told: u64,
    pub(crate) broadcasts: BTreeMap<Errand, Broadcast>,
    pub(crate) heard: BTreeMap<NodeId, Heard>,
    /// The live members that came last, the newest at the end.
    pub(crate) newest: Vec<NodeId>,

    pub(crate) is_full: bool,
    pub(crate) counters: Aside<Counters>,
}

/// Whether this node takes part.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Presence {
    Here,
    Leaving(Leaving),
    Gone,
}

impl Durable for Gossip {
    type Config = Config;
    type Image = ();
    type Error = ConfigError;

    fn absorb((): &mut (), (): ()) -> Result<(), ConfigError> {
        Ok(())
    }

    /// Superseded by [`Builder::start`], which has more options.
    fn recover(config: Config, (): (), seed: u64, now: Time) -> Result<Self, ConfigError> {
        Builder::from(config).start(seed, now)
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

impl Gossip {
    /// Starts a node with the settings for a local network: short for [`Builder::lan`] and [`Builder::start`]. Draw a new random `seed` at
    /// every start.
    ///
    /// ```
    /// use std::hash::{BuildHasher, RandomState};
    /// use quorate_gossip::{Gossip, NodeId, Time};
    ///
    /// let gossip = Gossip::new(NodeId(1), "10.0.0.1:7946", RandomState::new().hash_one(()), Time::ZERO)?;
    /// assert!(gossip.summary().is_member);
    /// # Ok::<(), quorate_gossip::ConfigError>(())
    /// ```
    ///
    /// # Errors
    /// If the id is reserved or the address is too long.
    pub fn new(id: NodeId, address: impl Into<Bytes>, seed: u64, now: Time) -> Result<Self, ConfigError> {
        Builder::lan(id, address).start(seed, now)
    }

    /// The settings must be valid.
    pub(crate) fn start(Builder { config, tuning }: Builder, seed: u64, now: Time) -> Self {
        let mut rng = Rng::new(seed);
        // Life 0 is nobody's.
        let life = u32::try_from(1 + rng.below(u64::from(u32::MAX))).unwrap_or(1);
        let own = Claim {
            node: config.id,
            version: Version { number: 0, life },
            status: Status::Up,
            by: NodeId(0),
            keys: 0,
            address: config.address.clone(),
        };
        let mut agenda = Agenda::default();
        agenda.add(now, Task::Probe);
        agenda.add(now + config.heal_every, Task::Heal);
        Self {
            config,
            tuning,
            clock: Clock::starting(now),
            rng,
            agenda,
            table: Table::new(&own),
            rumours: Rumours::default(),
            number: 0,
            probe: None,
            indirect_probes: BTreeMap::new(),
            trouble: 0,
            suspicions: BTreeMap::new(),
            contacts: Vec::new(),
            forgotten: Vec::new(),
            gone: BTreeMap::new(),
            compare_at: now,
            is_new: true,
            contact: None,
            predecessor: None,
            probation: 0,
            joined_by: None,
            presence: Presence::Here,
            published: BTreeMap::new(),
            tombstones: BTreeMap::new(),
            told: 0,
            broadcasts: BTreeMap::new(),
            heard: BTreeMap::new(),
            newest: Vec::new(),
            is_full: false,
            counters: Aside::new(Counters::default()),
        }
    }

    /// What this node says of itself.
    pub(crate) fn own(&self) -> Claim {
        self.claim_about(self.config.id).unwrap_or_else(|| unreachable!("the table begins with this node"))
    }

    pub(crate) fn claim_about(&self, id: NodeId) -> Option<Claim> {
        let suspected_by = self.suspicions.get(&id).map(Suspicion::last_suspected_by);
        let by = suspected_by.or_else(|| self.gone.get(&id).map(|gone| gone.by)).unwrap_or(NodeId(0));
        self.table.get(id).map(|row| row.claim(by))
    }

    /// Makes a claim about this node that replaces all with a lower number than `number`, and spreads it.
    pub(crate) fn renew(&mut self, now: Time, number: u64, change: impl FnOnce(&mut Claim)) {
        let mut own = self.own();
        own.version.number = number;
        change(&mut own);
        self.table.update(&own);
        self.spread(now, own.node);
    }

    pub(crate) fn next_number(&mut self) -> u64 {
        self.number += 1;
        self.number
    }

    /// Sends a message, and with it as much news as fits.
    pub(crate) fn send(&mut self, to: NodeId, body: Body, out: &mut OutboxOf<Self>) {
        let room = self.room_for_claims(&body);
        let mut claims = Vec::new();
        // Who is wrongly taken for gone, or for its predecessor, must hear that to object.
        if self.contact == Some(to) || self.table.get(to).is_some_and(|row| row.status != Status::Up) {
            claims.extend(self.claim_about(to).filter(|claim| claim.bytes() <= room));
        }
        self.take_rumours(room, &mut claims);
        self.send_claims(to, body, claims, out);
    }

    /// Sends a message, if the driver has an address for it.
    pub(crate) fn send_claims(&self, to: NodeId, body: Body, claims: Vec<Claim>, out: &mut OutboxOf<Self>) {
        if self.contact == Some(to) || self.table.get(to).is_some_and(|row| row.status.is_live()) {
            out.send(to, Message { sender: self.own(), sum: self.table.sum(), body, claims });
        }
    }

    pub(crate) fn room_for_claims(&self, body: &Body) -> usize {
        let taken = Message::overhead(&self.own()) + body.bytes_bound();
        self.config.message_bytes_max.saturating_sub(taken)
    }

    /// Sends to an address that may not belong to a live node. The ping carries no updates, since each is sent only a few times.
    pub(crate) fn ping_at(&mut self, id: NodeId, address: Bytes, out: &mut OutboxOf<Self>) {
        self.reach(id, address, out);
        let number = self.next_number();
        self.send_claims(id, Body::Ping(number), self.claim_about(id).into_iter().collect(), out);
        self.contact = None;
    }

    /// Has the driver send to this address what this step says to node `id`.
    pub(crate) fn reach(&mut self, id: NodeId, address: Bytes, out: &mut OutboxOf<Self>) {
        out.emit(Event::Contact { id, address });
        self.contact = Some(id);
    }

    /// Ends the effect of [`reach`](Self::reach). A driver keeps only the latest address of each id, so a live member gets its own back.
    pub(crate) fn restore_route(&mut self, address: &Bytes, out: &mut OutboxOf<Self>) {
        let row = self.contact.take().and_then(|id| self.table.get(id));
        if let Some(row) = row.filter(|row| row.status.is_live() && row.address != address) {
            out.emit(Event::Contact { id: row.id, address: row.address.clone() });
        }
    }

    /// An interval that grows when this node is in trouble, so that it blames others less.
    pub(crate) fn patient(&self, span: Duration) -> Duration {
        span.saturating_mul(1 + self.trouble)
    }
}
