//! A `Lab` whose nodes follow the recipe, with a client that writes 10 MB per second.
//!
//! The lab delivers all messages except the chunks of snapshots. It reports those as lost, and this driver passes
//! them through the recipe.

use std::{
    cell::Cell,
    collections::BTreeMap,
    rc::{Rc, Weak},
    time::Duration,
};

use quorate_machine::Rng;
use quorate_raft::{
    Builder, Bytes, Change, Command, Durable, Event, IgnoreReason, Image, Index, Lab, Message, NodeId,
    RaftNode, Role, Seed, WalId,
};

use super::{
    history::{History, WRITE_BYTES},
    model::{Database, Defect, Fetch, Transfer, number_of},
    recipe::{Replica, Result},
};

/// The client writes once per tick.
pub(super) const TICK: Duration = Duration::from_millis(50);
const BYTES_PER_SECOND: usize = 20 * WRITE_BYTES;
/// A transfer fails after this long without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    pub(super) voters: u64,
    /// How long the transfer of a whole database takes.
    pub(super) transfer: Duration,
    /// Whether a fetch reuses the files of the previous one. The link is ten times as fast as the writes.
    pub(super) is_incremental: bool,
    pub(super) log_bytes_max: usize,
    /// Whether the nodes expect checkpoints of their WAL, so that they do not record their own snapshots.
    pub(super) takes_checkpoints: bool,
    pub(super) defect: Option<Defect>,
}

impl Settings {
    /// A third of the log holds the writes during one transfer, and a few seconds more.
    pub(super) fn new(transfer_seconds: u64) -> Self {
        Self {
            voters: 3,
            transfer: Duration::from_secs(transfer_seconds),
            is_incremental: false,
            log_bytes_max: 3 * (usize::try_from(transfer_seconds).unwrap() + 5) * BYTES_PER_SECOND,
            takes_checkpoints: false,
            defect: None,
        }
    }
}

/// What the driver knows of a node, across its restarts.
#[derive(Default)]
pub(super) struct Node {
    /// `None` while the node is down.
    replica: Option<Replica<Database>>,
    /// The database while the node is down.
    pub(super) stored: Database,
    transfer: Weak<Cell<Transfer>>,
    /// The latest transfer that has received something.
    staged: Option<Transfer>,
    pub(super) fetches: u32,
}

impl Node {
    pub(super) fn database(&self) -> &Database {
        self.replica.as_ref().map_or(&self.stored, |replica| &replica.database)
    }

    pub(super) fn transfer(&self) -> Option<Transfer> {
        Some(self.transfer.upgrade()?.get())
    }
}

pub(super) struct Cluster {
    pub(super) lab: Lab<RaftNode>,
    pub(super) nodes: BTreeMap<NodeId, Node>,
    pub(super) history: History,
    pub(super) settings: Settings,
    pub(super) is_writing: bool,
    pub(super) log_bytes_peak: usize,
    /// How often a node has started with a database that was ahead of its whole log.
    pub(super) starts_ahead: u64,
    /// A bit for each node. Only nodes with the same bit reach each other.
    partition: u64,
    /// Whether messages are lost, duplicated and delayed, and the client uses any node.
    is_rough: bool,
    rng: Rng,
}

impl Cluster {
    /// Starts the initial members, which have the ids from zero on.
    pub(super) fn new(settings: Settings, seed: u64) -> Result<Self> {
        let mut cluster = Self {
            lab: Lab::with_seed(seed),
            nodes: BTreeMap::new(),
            history: History::default(),
            settings,
            is_writing: true,
            log_bytes_peak: 0,
            starts_ahead: 0,
            partition: 0,
            is_rough: false,
            rng: Rng::new(seed),
        };
        cluster.set_network(0, false);

        for id in 0..settings.voters {
            cluster.start(NodeId(id))?;
        }
        cluster.lab.submit(NodeId(0), Command::NewCluster);
        cluster.run_until(Duration::from_secs(10), |it| it.history.writes_acknowledged > 20)?;
        Ok(cluster)
    }

    pub(super) fn start(&mut self, id: NodeId) -> Result<()> {
        let members = (0..self.settings.voters).map(|id| (NodeId(id), ""));
        let builder = Builder::new(id, members)?;

        let node = self.nodes.entry(id).or_default();
        let database = Database { defect: self.settings.defect, ..node.stored };
        let builder = builder.configure(|config| {
            config.log_bytes_max = self.settings.log_bytes_max;
            config.log_keep_entries = 8;
            config.applied = database.state.applied; // a likely mistake, which the recipe must undo
        });

        let image = self.lab.disk(id).cloned().unwrap_or_default();
        self.starts_ahead += u64::from(database.state.applied > image.last());
        let (replica, mut raft) =
            Replica::start(database, builder, image, Seed::from_parts(self.rng.draw(), 0), self.lab.now())?;
        if self.settings.takes_checkpoints {
            raft.expect_checkpoints();
        }

        node.replica = Some(replica);
        Ok(self.lab.start_with(id, |_, _, _| Ok(raft))?)
    }

    /// Some unsynced records may survive, or a checkpoint of the WAL that has just been written. So may the
    /// database's unsynced transactions.
    pub(super) fn crash(&mut self, id: NodeId) {
        let mut records = Vec::new();
        let mut image = Image::default();
        if self.settings.takes_checkpoints && self.rng.below(2) == 0 {
            self.raft(id).checkpoint(&mut |record| records.push(record));
        } else {
            image = self.lab.disk(id).unwrap().clone();
            records.extend(self.lab.unsynced(id).take(self.rng.below(4) as usize).cloned());
        }
        for record in records {
            RaftNode::absorb(&mut image, record).unwrap();
        }
        self.lab.replace_disk(id, image);

        let node = self.nodes.get_mut(&id).unwrap();
        node.stored = node.replica.take().unwrap().database;
        if self.rng.below(3) > 0 {
            node.stored.state = node.stored.synced;
            node.stored.cluster = node.stored.synced_cluster;
        }
        self.assert_complete(id);

        for transfer in self.nodes.values().filter_map(|node| node.transfer.upgrade()) {
            if transfer.get().source == id && !transfer.get().left.is_zero() {
                transfer.set(Transfer { has_failed: true, ..transfer.get() });
            }
        }
    }

    /// The node must be down.
    pub(super) fn lose_wal(&mut self, id: NodeId) {
        self.lab.replace_disk(id, Image::default());
    }

    /// The node must be down.
    pub(super) fn lose_database(&mut self, id: NodeId) {
        self.nodes.insert(id, Node::default());
    }

    pub(super) fn set_network(&mut self, partition: u64, is_rough: bool) {
        self.partition = partition;
        self.is_rough = is_rough;

        let mut losses = Rng::new(self.rng.draw());
        self.lab.lose(move |from, to, message| {
            let is_lost = is_rough && losses.below(50) == 0;
            is_lost || !are_linked(partition, from, to) || message.snapshot_index().is_some()
        });

        let mut delays = Rng::new(self.rng.draw());
        self.lab.delay(move |_, _, _| match delays.below(200) {
            0 if is_rough => Duration::from_secs(5),
            1..20 if is_rough => Duration::from_millis(40),
            _ => Duration::from_millis(10),
        });
    }

    pub(super) fn raft(&self, id: NodeId) -> &RaftNode {
        self.lab.node(id).unwrap()
    }

    pub(super) fn is_up(&self, id: NodeId) -> bool {
        self.lab.node(id).is_some()
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        let statuses = self.nodes.keys().filter_map(|id| Some(self.lab.node(*id)?.status()));
        let leaders = statuses.filter(|status| status.role == Role::Leader);
        leaders.max_by_key(|status| status.term).map(|status| status.id)
    }

    pub(super) fn submit_to_leader(&mut self, command: Command) {
        if let Some(leader) = self.leader() {
            self.lab.submit(leader, command);
        }
    }

    pub(super) fn add_voter(&mut self, id: NodeId) {
        self.submit_to_leader(Command::ChangeMembership(vec![Change::AddVoter {
            id,
            address: Bytes::new(),
        }]));
    }

    /// Whether the leader's latest membership is settled, and has all nodes with their current WALs.
    pub(super) fn has_all_members(&self) -> bool {
        let Some(leader) = self.leader().map(|id| self.raft(id)) else { return false };
        let is_member = |id: &NodeId| self.wal(*id).is_some() && leader.members().wal(*id) == self.wal(*id);
        leader.are_members_settled() && self.nodes.keys().all(is_member)
    }

    fn wal(&self, id: NodeId) -> Option<WalId> {
        Some(self.lab.disk(id)?.identity.as_ref()?.own.wal)
    }

    /// The operator's next step: remove a member whose WAL is lost, or else add a missing node.
    pub(super) fn repair(&mut self) {
        let Some(leader) = self.leader() else { return };
        let members = self.raft(leader).members();
        let target = members.target();

        let is_lost = |id: &&NodeId| members.wal(**id).is_some_and(|named| Some(named) != self.wal(**id));
        if let Some(&id) = target.iter().find(is_lost) {
            self.lab.submit(leader, Command::ChangeMembership(vec![Change::Remove { id }]));
        } else if let Some(&id) = self.nodes.keys().find(|id| !members.addresses().contains_key(id)) {
            self.add_voter(id);
        }
    }

    /// Whether the node lags by less than half a second.
    pub(super) fn has_caught_up(&self, id: NodeId) -> bool {
        let Some(raft) = self.lab.node(id) else { return false };
        raft.waiting().is_none() && raft.status().delivered.plus(10) >= self.history.acknowledged
    }

    pub(super) fn run(&mut self, duration: Duration) -> Result<()> {
        self.run_until(duration, |_| false)?;
        Ok(())
    }

    /// Returns whether the condition has become true in time. An error means that the recipe has stopped a node.
    pub(super) fn run_until(&mut self, limit: Duration, is_done: impl Fn(&Self) -> bool) -> Result<bool> {
        let end = self.lab.now() + limit;
        while self.lab.now() < end {
            self.tick()?;
            if is_done(self) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn tick(&mut self) -> Result<()> {
        if self.is_writing {
            self.act_as_client();
        }

        let end = self.lab.now() + TICK;
        while let Some(id) = self.lab.next_step(end) {
            for (id, event) in self.lab.take_events() {
                self.on_event(id, &event)?;
            }
            self.assert_complete(id);
        }

        for (from, to, message) in self.lab.lost() {
            self.deliver_if_chunk(from, to, message)?;
        }
        for id in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.advance_transfer(id);
        }
        Ok(())
    }

    fn act_as_client(&mut self) {
        let any = NodeId(self.rng.below(self.nodes.len() as u64));
        let contact = if self.is_rough { Some(any) } else { self.leader() };
        let Some(id) = contact.filter(|id| self.is_up(*id)) else { return };

        let proposal = self.history.next_proposal();
        let number = number_of(&proposal);
        let write = self.lab.submit(id, Command::Propose(proposal));
        self.history.open_writes.insert(write, number);

        if number.is_multiple_of(4) {
            let read = self.lab.submit(id, Command::Read);
            self.history.open_reads.insert(read, self.history.acknowledged);
        }
    }

    pub(super) fn on_event(&mut self, id: NodeId, event: &Event) -> Result<()> {
        let raft = self.lab.node(id).unwrap();
        self.log_bytes_peak = self.log_bytes_peak.max(raft.status().log_bytes);
        let ignored = raft.last_ignored().filter(|ignored| ignored.reason != IgnoreReason::FromOtherWal);
        assert!(!ignored.is_some_and(|ignored| ignored.reason.needs_operator()), "{ignored:?}");

        let replica = self.nodes.get_mut(&id).unwrap().replica.as_mut().unwrap();
        if let Some(command) = replica.handle(raft, self.lab.now(), event)? {
            self.lab.submit(id, command);
        }
        self.history.check(event, replica.database.state);
        Ok(())
    }

    fn deliver_if_chunk(&mut self, from: NodeId, to: NodeId, message: Message) -> Result<()> {
        let is_lost = self.is_rough && self.rng.below(50) == 0;
        if message.snapshot_index().is_none() || is_lost || !are_linked(self.partition, from, to) {
            return Ok(());
        }
        let Some(Node { replica: Some(replica), transfer, staged, fetches, .. }) = self.nodes.get_mut(&to)
        else {
            return Ok(());
        };

        let now = self.lab.now();
        let start_fetch = || {
            let left = match staged {
                Some(staged) if self.settings.is_incremental => staged.left + now.since(staged.began_at) / 10,
                _ => self.settings.transfer,
            };
            let shared = Rc::new(Cell::new(Transfer::new(from, now, left)));
            *transfer = Rc::downgrade(&shared);
            *fetches += 1;
            Fetch(shared)
        };

        if replica.admits(self.lab.node(to).unwrap(), &message, start_fetch)? {
            if self.is_rough && self.rng.below(10) == 0 {
                self.lab.send(from, to, message.clone());
            }
            self.lab.send(from, to, message);
        }
        Ok(())
    }

    fn advance_transfer(&mut self, id: NodeId) {
        let Some(shared) = self.nodes[&id].transfer.upgrade() else { return };
        let mut transfer = shared.get();
        if transfer.has_failed || transfer.left.is_zero() {
            return;
        }

        let now = self.lab.now();
        if self.is_up(transfer.source) && are_linked(self.partition, id, transfer.source) {
            if transfer.checkpoint.is_none() {
                let database = self.nodes[&transfer.source].database();
                transfer.checkpoint = Some(database.state);
                transfer.cluster = database.cluster;
            }
            transfer.left = transfer.left.saturating_sub(TICK);
            transfer.advanced_at = now;
            self.nodes.get_mut(&id).unwrap().staged = Some(transfer);
        }
        transfer.has_failed = now.since(transfer.advanced_at) > STALL_TIMEOUT;
        shared.set(transfer);
    }

    /// The recipe's invariant: the synced database has all entries that the WAL has dropped.
    fn assert_complete(&self, id: NodeId) {
        let Some(node) = self.nodes.get(&id) else { return };
        let snapshot = self.lab.disk(id).and_then(|image| image.snapshot.as_ref());
        let covered = snapshot.map_or(Index::ZERO, |snapshot| snapshot.last.index);
        assert!(covered <= node.database().synced.applied, "{id} could lose entries in a power failure");
    }
}

fn are_linked(partition: u64, one: NodeId, other: NodeId) -> bool {
    (partition >> one.0) & 1 == (partition >> other.0) & 1
}
