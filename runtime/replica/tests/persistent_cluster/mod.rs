//! Simulated clusters of a persistent state machine, with finite bandwidth. Sizes are scaled down.
#![allow(clippy::disallowed_types, reason = "a database is shared, and outlives its node")]

mod checks;
mod client;
mod database;
mod node;
mod rescues;

use core::time::Duration;

use quorate_machine::{Durable as _, NodeId, Rng, Seed, Tag};
use quorate_raft::{Image, Record, Role};
use quorate_replica::{
    Change, Command, Config, Event,
    persistent::{self, Applier, Message, Owner, Persistent},
};
use quorate_sim::{
    Bandwidth, Endurance, Invariant, Marks, NodeSet, Plan, Step, Subject, View, harness::pick,
};

use self::{
    client::Clients,
    database::Database,
    node::{Node, NodeCommand, NodeEvent},
};
use crate::cluster::{
    self,
    driver::{self, Driven, Start},
    encodings,
    load::{self, FIRST_UNDER_LOAD},
    options::{self, Options},
};

/// The time between two commands of a steady load.
const INTERVAL: Duration = Duration::from_millis(80);
const MANY_SESSIONS: u32 = 4_096;
/// The stream of the plan's random numbers that the databases draw from.
const DATABASE_STREAM: u64 = 0x6462;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cluster {
    /// Three to five voters.
    Fixed,
    /// Three of five nodes are the initial members. Clients replace members, transfer the leadership, and
    /// request compactions.
    Changing,
    /// Node 4 joins while a voter stays broken and clients never pause. A snapshot stream outlasts several
    /// compactions.
    Enduring,
}

impl Cluster {
    pub(crate) fn plan(self, seed: u64) -> Plan {
        let mut plan = match self {
            Self::Fixed => cluster::plan(seed),
            Self::Changing => cluster::five_nodes(seed),
            Self::Enduring => load::plan(seed, 4, INTERVAL),
        };
        plan.liveness = Duration::from_secs(60); // a follower pauses for 3 s after each stream that fails
        plan
    }

    fn limits(self, id: NodeId, plan: &Plan) -> Config {
        let mut rng = Rng::new(plan.seed).fork(options::LIMITS_STREAM);
        let mut raft = Options::of(plan).raft(id, if self == Self::Fixed { plan.nodes } else { 3 });
        if self == Self::Enduring {
            load::set_limits(&mut raft);
        } else {
            options::draw_limits(&mut raft, plan, &mut rng);
        }

        if self != Self::Fixed {
            raft.snapshot_part_bytes_max = 200; // the members must fit into one chunk
        }

        let snapshot_log_bytes_min = pick(&mut rng, &[100, 300, 1_500]).min(raft.log_bytes_max as u64 / 2);
        Config { snapshot_log_bytes_min, ..Config::new(raft) }
    }

    fn sessions_expire(self, plan: &Plan) -> bool {
        self != Self::Enduring && plan.seed.is_multiple_of(4)
    }

    /// Draws a node's settings, which differ between nodes and from one start to the next. Under load, they
    /// always let a follower catch up.
    fn settings(self, plan: &Plan, rng: &mut Rng) -> persistent::Settings {
        let (rate, backlog) = if self == Self::Enduring {
            (pick(rng, &[8 << 10, 100 << 20]), pick(rng, &[64 << 10, 4 << 30]))
        } else {
            (pick(rng, &[0, 4 << 10, 100 << 20]), pick(rng, &[0, 200, 4 << 30, 4 << 30]))
        };

        let mut settings = persistent::Settings::default();
        settings.trailing_log_bytes = pick(rng, &[0, 0, 200, 32 << 20]);
        settings.archive_bytes_max = pick(rng, &[0, 300, 1 << 30]);
        settings.sync_interval = pick(rng, &[0, 100, 1_000, 3_600_000].map(Duration::from_millis));
        settings.stream_bytes_per_second = rate;
        settings.stream_timeout = pick(rng, &[0, 60].map(Duration::from_secs));
        settings.backlog_bytes_max = backlog;
        settings.sessions_max =
            if self.sessions_expire(plan) { pick(rng, &[0, 2, 5]) } else { MANY_SESSIONS };
        settings
    }
}

fn owner(id: NodeId) -> Owner {
    Owner::new("simulated", id, id.0)
}

impl Subject for Cluster {
    type Machine = Driven<Node>;
    type App = Clients;

    fn config(&self, id: NodeId, plan: &Plan, clients: &Clients) -> Start<Node> {
        let cluster = *self;
        let options = Options::of(plan);
        let plan = plan.clone();
        let database = clients.database.clone();
        let recover = move |image, seed: Seed, now| {
            let mut rng = Rng::new(seed.number()).fork(2);
            let archive = database.disk.borrow().archive.clone();
            let mut config = cluster.limits(id, &plan);
            config.persistent = cluster.settings(&plan, &mut rng);
            let mut applier = Applier::open(Persistent::new(database), config, &owner(id))?;
            if rng.below(4) > 0 {
                applier = applier.with_archive(|bytes_max| archive.open(bytes_max));
            }
            let slowest = if cluster == Self::Enduring { 200 } else { 1_000 };
            let pause_max = Duration::from_millis(pick(&mut rng, &[1, slowest]));

            let mut node = Node::recover((applier, pause_max), image, seed, now)?;
            if options.replies_as_service {
                node.enable_mailbox();
            }
            Ok(node)
        };
        (options, Box::new(recover))
    }

    fn app(&self, id: NodeId, plan: &Plan) -> Clients {
        let mut rng = Rng::new(plan.seed).fork(DATABASE_STREAM);
        let (bytes, is_flaky) = match self {
            Self::Enduring => (32 << 10, false),
            _ => (pick(&mut rng, &[0, 400, 2_000]), rng.below(4) == 0),
        };

        let database = Database::new(bytes, is_flaky, rng.fork(id.0));
        let mut state = Persistent::new(database.clone());
        persistent::initialize(&mut state, &owner(id)).unwrap();

        database.disk.borrow_mut().lose_power(0);
        // Retries must end: a removed node never finds a leader, and they can overflow a tiny backlog again
        // and again.
        let retries_max = if *self == Self::Enduring { u32::MAX } else { 8 };
        Clients::new(database, retries_max)
    }

    fn command(&self, k: u64, rng: &mut Rng) -> NodeCommand {
        let node = |rng: &mut Rng| NodeId(1 + rng.below(5));
        match (rng.below(32), self) {
            (0, Self::Enduring) if k >= FIRST_UNDER_LOAD => load::add_node_4(),
            (0..=2, Self::Changing) => {
                Command::Change(Change { add: vec![(node(rng), "".into())], remove: vec![node(rng)] })
            }
            (3, Self::Changing) => Command::HandOver,
            (20, Self::Changing) => Command::TransferLeadership(Some(node(rng))),
            (21..=22, Self::Changing) => Command::Compact,
            (4..=7, _) => Command::Read(Database::sum),
            (12..=19, _) => Command::OpenSession,
            // A long history with many unknown outcomes could not be checked, so all writes are in sessions.
            (8..=11, _) | (_, Self::Enduring) => Command::ReadBarrier,
            _ => Command::Write(1 + rng.below(1_000) as i64),
        }
    }

    fn tag_of(&self, event: &NodeEvent) -> Option<Tag> {
        event.tag()
    }

    fn is_success(&self, event: &NodeEvent) -> bool {
        matches!(event, Event::Applied { .. })
    }

    fn is_leader_event(&self, event: &NodeEvent) -> bool {
        matches!(event, Event::Role { role: Role::Leader, .. })
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        Options::of(plan).first_image(id, if *self == Self::Fixed { plan.nodes } else { 3 })
    }

    fn are_equivalent(&self, checkpoint: &Image, records: &Image) -> bool {
        driver::are_equivalent(checkpoint, records)
    }

    fn bandwidth(&self, _: &Plan) -> Bandwidth {
        load::bandwidth()
    }

    /// Only entries and chunks are scaled, so headers count for nothing.
    fn message_bytes(&self, message: &Message) -> usize {
        message.bytes_bound().saturating_sub(quorate_raft::Message::OVERHEAD_BYTES)
    }

    fn record_bytes(&self, record: &Record) -> usize {
        record.bytes_bound() - Record::OVERHEAD_BYTES
    }

    fn disks_lost_max(&self, plan: &Plan) -> usize {
        if *self == Self::Fixed { usize::from(plan.nodes - 1) / 2 } else { 0 }
    }

    /// All nodes. A leader outside of a smaller core may not reach all of it, and a client that retries would
    /// wait forever.
    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn endurance(&self, _: &Plan) -> Option<Endurance> {
        // Commits wait if the only other healthy voter needs a snapshot.
        let endurance = Endurance::new(load::duration(), INTERVAL).stall_max(Duration::from_secs(15));
        (*self == Self::Enduring).then_some(endurance.breaking(1, NodeSet::first(3)))
    }

    /// Node 4 votes, and no healthy node lags by more than about two seconds of the load.
    fn under_load(&self, view: &View<'_, Self>) -> Result<(), String> {
        let joining = view.node(NodeId(4)).and_then(|node| node.machine());
        if !joining.is_some_and(|node| node.inner.raft().members().voters().contains(NodeId(4))) {
            return Err("node 4 has no vote".into());
        }
        checks::have_caught_up(view, 30)
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        checks::have_caught_up(view, 0)?;
        encodings::have_migrated(view, |machine| machine.inner.raft())
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut invariants = checks::invariants(*self);
        invariants.push(encodings::one_per_cluster::<Self>(|machine| machine.inner.raft()));
        invariants
    }

    fn marks(&self) -> &'static [&'static str] {
        checks::marks(*self)
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        checks::mark(view, step, self.marks(), marks);
    }
}
