use alloc::{collections::BTreeMap, vec::Vec};

use bytes::Bytes;
use quorate_machine::{Agenda, Aside, Clock, Durable, NodeId, OutboxOf, Rng, Time};

use crate::{
    absence::Stale,
    anti_entropy::Comparison,
    broadcast::{Broadcast, Errand, Progress, Window},
    builder::{Builder, Tuning},
    claim::{Claim, Status, Version},
    config::{Config, ConfigError},
    dissemination::Updates,
    event::Event,
    id_conflict::Predecessor,
    keys::KeyRequest,
    leave::Leaving,
    mass_failure::Outage,
    member_table::Table,
    membership::Gone,
    message::{Body, Message},
    newest::Newest,
    probe::{IndirectProbe, Probe},
    published::Published,
    received::Received,
    summary::Counters,
    suspicion::Suspicion,
    timer::Timer,
};

/// One member of a SWIM cluster, as a sans-IO state machine. It keeps nothing on disk.
///
/// Start it with a [`Builder`], and [drive](crate::guide) it with a [`Stepper`](crate::Stepper).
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
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Gossip {
    pub(crate) config: Config,
    pub(crate) tuning: Tuning,
    pub(crate) clock: Clock,
    pub(crate) started_at: Time,
    pub(crate) rng: Rng,
    pub(crate) timers: Agenda<Timer>,
    /// The member table, including this node. It has at most `members_max` rows.
    pub(crate) table: Table,
    pub(crate) updates: Updates,
    /// Whether a [`Timer::Gossip`] is pending. There is at most one, since each schedules the next.
    pub(crate) is_gossip_scheduled: bool,
    /// The last sequence number used for a request.
    pub(crate) number: u64,

    pub(crate) probe: Option<Probe>,
    /// Probes on behalf of others, by number.
    pub(crate) indirect_probes: BTreeMap<u64, IndirectProbe>,
    /// Lifeguard's local health multiplier. It rises when probe failures suggest that this node itself is
    /// slow.
    pub(crate) local_health: u32,
    /// Whether no message has arrived since a probe began that then failed, or that had only seed addresses.
    pub(crate) is_isolated: bool,
    pub(crate) outage: Outage,
    /// One for each other node whose status is `Suspect`.
    pub(crate) suspicions: BTreeMap<NodeId, Suspicion>,
    pub(crate) stale: Stale,
    /// The claims that wait for an indirect probe before they are applied, by the number of its request.
    pub(crate) candidates: BTreeMap<u64, Claim>,

    /// The seed addresses, kept for rejoining the group.
    pub(crate) seed_addresses: Vec<Bytes>,
    /// The addresses of dead nodes that were forgotten, most recent last. Also kept for rejoining.
    pub(crate) forgotten: Vec<Bytes>,
    /// Exactly those other nodes in the table that are down or have left.
    pub(crate) gone: BTreeMap<NodeId, Gone>,
    /// The earliest time for the next anti-entropy comparison.
    pub(crate) compare_at: Time,
    /// The first mismatch of checksums since the last comparison, or since they matched in a quiet group.
    pub(crate) differs_since: Option<Time>,
    pub(crate) comparison: Comparison,
    /// How many comparisons have found no new member while this node was joining.
    pub(crate) fruitless_comparisons: u32,
    /// Whether this node is still joining, that is, may not know all members yet.
    pub(crate) is_joining: bool,
    /// A node that may be sent to in this step even if it is not up, because the driver was given its
    /// address.
    pub(crate) contact: Option<NodeId>,
    pub(crate) predecessor: Option<Predecessor>,
    /// How many more probes must succeed until this process counts as established again, after it was frozen
    /// or isolated.
    pub(crate) probation: u32,
    /// The process id of another process with this node's id that tried to join this one.
    pub(crate) joined_by: Option<u32>,
    pub(crate) presence: Presence,

    /// The keys of each live node, including this one. For a node that is gone, only the versions that were
    /// known, and the changes that a search has found.
    pub(crate) published: BTreeMap<NodeId, Published>,
    /// The pending request for each publisher's keys. Each has exactly one [`Timer::Want`].
    pub(crate) key_requests: BTreeMap<NodeId, KeyRequest>,
    /// When each of this node's tombstones was written, by version. Empty if they never expire.
    pub(crate) tombstones: BTreeMap<u64, Time>,
    /// The number of broadcasts that this node has started.
    pub(crate) broadcast_number: u64,
    pub(crate) window: Window,
    pub(crate) broadcasts: BTreeMap<Errand, Broadcast>,
    pub(crate) broadcast_progress: BTreeMap<NodeId, Progress>,
    pub(crate) received: BTreeMap<NodeId, Received>,
    pub(crate) newest: Newest,

    pub(crate) is_full: bool,
    pub(crate) counters: Aside<Counters>,
}

/// Whether this node is still a member.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Presence {
    Member,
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

    /// The low-level API, for generic drivers. Applications use [`Builder::start`], which has more options.
    fn recover(config: Config, (): (), seed: u64, now: Time) -> Result<Self, ConfigError> {
        Builder::from(config).start(seed, now)
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

impl Gossip {
    /// Starts a node with the settings for a local network: short for [`Builder::lan`] and
    /// [`Builder::start`]. Draw a new random `seed` at every start.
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
        // Process id 0 is never used.
        let life = u32::try_from(1 + rng.below(u64::from(u32::MAX))).unwrap_or(1);
        let own = Claim {
            node: config.id,
            version: Version { number: 0, life },
            status: Status::Up,
            by: NodeId(0),
            keys: 0,
            address: config.address.clone(),
        };

        let mut timers = Agenda::default();
        timers.add(now, Timer::Probe);
        timers.add(now + config.heal_every, Timer::Heal);

        Self {
            config,
            tuning,
            clock: Clock::starting(now),
            started_at: now,
            rng,
            timers,
            table: Table::new(&own),
            updates: Updates::default(),
            is_gossip_scheduled: false,
            number: 0,
            probe: None,
            indirect_probes: BTreeMap::new(),
            local_health: 0,
            is_isolated: false,
            outage: Outage::default(),
            suspicions: BTreeMap::new(),
            stale: Stale::default(),
            candidates: BTreeMap::new(),
            seed_addresses: Vec::new(),
            forgotten: Vec::new(),
            gone: BTreeMap::new(),
            compare_at: now,
            differs_since: None,
            comparison: Comparison::default(),
            fruitless_comparisons: 0,
            is_joining: true,
            contact: None,
            predecessor: None,
            probation: 0,
            joined_by: None,
            presence: Presence::Member,
            published: BTreeMap::new(),
            key_requests: BTreeMap::new(),
            tombstones: BTreeMap::new(),
            broadcast_number: 0,
            window: Window::default(),
            broadcasts: BTreeMap::new(),
            broadcast_progress: BTreeMap::new(),
            received: BTreeMap::new(),
            newest: Newest::default(),
            is_full: false,
            counters: Aside::new(Counters::default()),
        }
    }

    /// This node's claim about itself.
    pub(crate) fn own(&self) -> Claim {
        self.claim_about(self.config.id).unwrap_or_else(|| unreachable!("the table begins with this node"))
    }

    pub(crate) fn claim_about(&self, id: NodeId) -> Option<Claim> {
        let suspected_by = self.suspicions.get(&id).map(Suspicion::last_suspected_by);
        let by = suspected_by.or_else(|| self.gone.get(&id).map(|gone| gone.by)).unwrap_or(NodeId(0));
        self.table.get(id).map(|row| row.claim(by))
    }

    /// Changes this node's own claim, sets its version to `number`, and disseminates it.
    pub(crate) fn update_own_claim(&mut self, now: Time, number: u64, change: impl FnOnce(&mut Claim)) {
        let mut own = self.own();
        own.version.number = number;
        change(&mut own);
        self.table.update(&own);
        self.disseminate(now, own.node);
    }

    pub(crate) fn next_number(&mut self) -> u64 {
        self.number += 1;
        self.number
    }

    /// Sends a message with as many piggybacked updates as fit.
    pub(crate) fn send(&mut self, to: NodeId, body: Body, out: &mut OutboxOf<Self>) {
        let capacity = self.capacity_for_claims(&body);
        let mut claims = self.claim_to_refute(to, capacity);
        self.take_updates(capacity, &mut claims);
        self.send_claims(to, body, claims, out);
    }

    /// Sends a message whose receiver was not chosen at random. Each update is sent only a few times, and
    /// would miss members if many of its copies went to the same ones.
    pub(crate) fn send_without_updates(&self, to: NodeId, body: Body, out: &mut OutboxOf<Self>) {
        let claims = self.claim_to_refute(to, self.capacity_for_claims(&body));
        self.send_claims(to, body, claims, out);
    }

    /// A node that is wrongly considered suspect or gone, or confused with its predecessor, must learn of
    /// that to refute it.
    fn claim_to_refute(&self, to: NodeId, capacity: usize) -> Vec<Claim> {
        let mut claims = Vec::new();
        if self.contact == Some(to) || self.table.get(to).is_some_and(|row| row.status != Status::Up) {
            claims.extend(self.claim_about(to).filter(|claim| claim.bytes() <= capacity));
        }
        claims
    }

    /// Sends a message, if the driver has an address for it.
    pub(crate) fn send_claims(&self, to: NodeId, body: Body, claims: Vec<Claim>, out: &mut OutboxOf<Self>) {
        if self.contact == Some(to) || self.table.get(to).is_some_and(|row| row.status.is_live()) {
            out.send(to, Message { sender: self.own(), sum: self.table.sum(), body, claims });
        }
    }

    pub(crate) fn capacity_for_claims(&self, body: &Body) -> usize {
        let taken = Message::overhead(&self.own()) + body.bytes_bound();
        self.config.message_bytes_max.saturating_sub(taken)
    }

    /// Sends to an address that may not belong to a live node. The ping carries no updates, since each is
    /// sent only a few times.
    pub(crate) fn ping_at(&mut self, id: NodeId, address: Bytes, sender: Claim, out: &mut OutboxOf<Self>) {
        out.emit(Event::Contact { id, address });
        let body = Body::Ping(self.next_number());
        let claims = self.claim_about(id).into_iter().collect();
        out.send(id, Message { sender, sum: self.table.sum(), body, claims });
    }

    /// Routes this step's messages for node `id` to `address`.
    pub(crate) fn reach(&mut self, id: NodeId, address: Bytes, out: &mut OutboxOf<Self>) {
        out.emit(Event::Contact { id, address });
        self.contact = Some(id);
    }

    /// Ends the effect of [`reach`](Self::reach). A driver keeps only the latest address of each id, so a
    /// live member gets its own back.
    pub(crate) fn restore_route(&mut self, address: &Bytes, out: &mut OutboxOf<Self>) {
        let Some(id) = self.contact.take() else { return };
        let Some(row) = self.table.get(id) else { return };
        if row.status.is_live() && row.address != address {
            out.emit(Event::Contact { id: row.id, address: row.address.clone() });
        }
    }

    /// Asserts in debug builds those invariants of the fields that take constant time to check.
    pub(crate) fn check(&self) {
        self.table.check();

        debug_assert!(self.table.len() <= self.config.members_max, "the table exceeds its limit");
        debug_assert_eq!(
            self.table.len(),
            1 + self.table.live() + self.gone.len(),
            "each other node must be either live or gone"
        );
        debug_assert!(self.suspicions.len() <= self.table.live(), "a node that is not live is suspected");
        debug_assert!(self.window.exempt <= self.broadcast_number, "a future broadcast is exempt");
    }
}
