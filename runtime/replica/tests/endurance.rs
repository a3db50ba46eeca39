//! A large state, slow links, a node that has to catch up, and a voter that stays broken while clients never
//! pause.
//!
//! Sizes are scaled down. A snapshot takes six seconds on a link, and the log is compacted every two to four.

use core::{fmt::Debug, marker::PhantomData, time::Duration};

use quorate_machine::{Durable, NodeId, Rng, Tag};
use quorate_raft::{Image, RaftNode, Record};
use quorate_replica::{
    Command, Config, Event, Request,
    on_leader::{self, OnLeader},
};
use quorate_sim::{
    Bandwidth, Endurance, Invariant, Marks, Node, NodeSet, Plan, Step, Subject, View, depth::is_full,
    harness::pick, invariant,
};

use crate::{
    cluster::{
        self, Counter, Counters, Kind, Late,
        driver::{self, Driven, Recover, Start},
        load::{self, FIRST_UNDER_LOAD, LOG_BYTES_MAX},
        options::{self, Options},
        read_sum, same_states, sweep,
    },
    lab::founded_image,
    on_leader::{Settings, Sum},
};

const STATE_BYTES: usize = 64 << 10;
/// The time between two commands that reach the log.
const INTERVAL: Duration = Duration::from_millis(50);
/// A node has caught up if it lacks at most this many entries, which is two seconds of the load.
const LAG_MAX: u64 = 40;

/// The node under test: a replica, or a state machine that runs only on the leader.
pub(crate) trait Server:
    Durable<
        Image = Image,
        Record = Record,
        Message: Clone + Debug,
        Command: Clone + Debug,
        Event: Clone + Debug,
        Error: Debug,
    > + Clone
    + 'static
{
    /// The last of these nodes is down until the endurance phase. It joins then, unless it is among the
    /// initial members.
    const NODES: u8;
    const INITIAL_MEMBERS: u8;
    /// The number of commands for each one that reaches the log.
    const COMMANDS_PER_ENTRY: u32;

    fn start(raft: quorate_raft::Config, rng: &mut Rng) -> Recover<Self>;
    fn command(k: u64, rng: &mut Rng) -> Self::Command;
    /// The command that an event answers, and whether it has succeeded.
    fn outcome(event: &Self::Event) -> Option<(Tag, bool)>;
    fn raft_message(message: &Self::Message) -> Option<&quorate_raft::Message>;
    fn log(&self) -> &RaftNode;
    /// The last entry whose effect is in the state.
    fn applied(&self) -> u64;
    /// The state after that entry, if it is known.
    fn total(&self) -> Option<u64>;
}

impl<K: Kind> Server for K {
    const NODES: u8 = 4;
    const INITIAL_MEMBERS: u8 = 3;
    const COMMANDS_PER_ENTRY: u32 = 1;

    fn start(raft: quorate_raft::Config, rng: &mut Rng) -> Recover<Self> {
        // With short pieces, writing or restoring the state takes a second.
        let snapshot_log_bytes_min = 2 << 10;
        let snapshot_piece_bytes = pick(rng, &[64, 4 << 10, 4 << 10]);
        let config = Config { snapshot_log_bytes_min, snapshot_piece_bytes, ..Config::new(raft) };
        let config = (config, Counters::new(Counter::large(STATE_BYTES)));
        Box::new(move |image, seed, now| Self::recover(config, image, seed, now))
    }

    fn command(k: u64, rng: &mut Rng) -> cluster::NodeCommand {
        match rng.below(32) {
            0 if k >= FIRST_UNDER_LOAD => load::add_node_4(),
            1 => Command::Read(read_sum),
            _ => Command::Write(Request::Plain(1)),
        }
    }

    fn outcome(event: &cluster::NodeEvent) -> Option<(Tag, bool)> {
        assert!(!matches!(event, Event::Broken(_)), "{event:?}");
        Some((event.tag()?, matches!(event, Event::Applied { .. })))
    }

    fn raft_message(message: &quorate_raft::Message) -> Option<&quorate_raft::Message> {
        Some(message)
    }

    fn log(&self) -> &RaftNode {
        self.raft()
    }

    fn applied(&self) -> u64 {
        Kind::applied(self).0
    }

    fn total(&self) -> Option<u64> {
        self.sum().map(i64::unsigned_abs)
    }
}

impl Server for OnLeader<Sum> {
    const NODES: u8 = 5;
    const INITIAL_MEMBERS: u8 = 5;
    const COMMANDS_PER_ENTRY: u32 = 4;

    fn start(raft: quorate_raft::Config, _: &mut Rng) -> Recover<Self> {
        // The simulator's clients avoid broken nodes. Without records of its own, a leader would never notice
        // that its disk hangs.
        let machine = Settings { ballast: STATE_BYTES, tick: Some(Duration::from_secs(1)), is_old: false };
        let config = on_leader::Config { raft, machine, ..crate::on_leader::config(NodeId(1), 1) };
        Box::new(|image, seed, now| Self::recover(config, image, seed, now))
    }

    fn command(_: u64, _: &mut Rng) -> on_leader::Command<u64> {
        on_leader::Command::Machine(1)
    }

    fn outcome(event: &Self::Event) -> Option<(Tag, bool)> {
        assert_ne!(*event, on_leader::Event::Broken);
        Some((crate::on_leader::Cluster.tag_of(event)?, matches!(event, on_leader::Event::Machine(_))))
    }

    fn raft_message(message: &Self::Message) -> Option<&quorate_raft::Message> {
        if let on_leader::Message::Log(message) = message { Some(message) } else { None }
    }

    fn log(&self) -> &RaftNode {
        self.raft()
    }

    fn applied(&self) -> u64 {
        self.raft().status().delivered.0
    }

    fn total(&self) -> Option<u64> {
        Some(*self.image())
    }
}

struct Cluster<S>(PhantomData<fn() -> S>);

const RETAINED: &str = "the log is kept behind a snapshot transfer";

impl<S: Server> Subject for Cluster<S> {
    type Machine = Driven<S>;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> Start<S> {
        let options = Options::of(plan);
        let mut rng = Rng::new(plan.seed).fork(options::LIMITS_STREAM);
        let mut raft = options.raft(id, S::INITIAL_MEMBERS);
        load::set_limits(&mut raft);
        raft.log_keep_entries = pick(&mut rng, &[0, 4_096]);
        raft.snapshot_part_bytes_max = 256;
        (options, S::start(raft, &mut rng))
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, k: u64, rng: &mut Rng) -> S::Command {
        S::command(k, rng)
    }

    fn tag_of(&self, event: &S::Event) -> Option<Tag> {
        S::outcome(event).map(|(tag, _)| tag)
    }

    fn is_success(&self, event: &S::Event) -> bool {
        S::outcome(event).is_some_and(|(_, has_succeeded)| has_succeeded)
    }

    fn first_image(&self, id: NodeId, _: &Plan) -> Image {
        founded_image(id, NodeSet::first(S::INITIAL_MEMBERS).iter())
    }

    fn are_equivalent(&self, checkpoint: &Image, records: &Image) -> bool {
        driver::are_equivalent(checkpoint, records)
    }

    fn bandwidth(&self, _: &Plan) -> Bandwidth {
        load::bandwidth()
    }

    /// Only entries and snapshots are scaled, so headers count for nothing.
    fn message_bytes(&self, message: &S::Message) -> usize {
        S::raft_message(message)
            .map_or(0, |message| message.bytes_bound() - quorate_raft::Message::OVERHEAD_BYTES)
    }

    fn record_bytes(&self, record: &Record) -> usize {
        record.bytes_bound() - Record::OVERHEAD_BYTES
    }

    fn endurance(&self, _: &Plan) -> Option<Endurance> {
        let endurance = Endurance::new(load::duration(), INTERVAL / S::COMMANDS_PER_ENTRY);
        Some(endurance.stall_max(Duration::from_secs(8)).breaking(1, NodeSet::first(S::NODES - 1)))
    }

    fn under_load(&self, view: &View<'_, Self>) -> Result<(), String> {
        have_caught_up(view, LAG_MAX)
    }

    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let mut servers = view.nodes().iter().filter_map(Node::machine);
        let was_added =
            servers.any(|server| server.log().members().target().contains(&NodeId(S::NODES.into())));
        if was_added { have_caught_up(view, 0) } else { Ok(()) }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let states = same_states::<Self, _>(|node| {
            node.machine().and_then(|server| Some((server.applied(), server.total()?)))
        });

        // A follower holds up to twice the limit. The snapshot's size and the limit may be kept for a
        // transfer.
        let bounded_log = invariant("memory is bounded", |view: &View<'_, Self>, step| {
            let server = view.node(step.node).and_then(Node::machine);
            let bytes = server.map_or(0, |server| server.log().status().log_bytes);
            if bytes > STATE_BYTES + 3 * LOG_BYTES_MAX {
                Err(format!("{} holds {bytes} bytes of log", step.node))
            } else {
                Ok(())
            }
        });
        vec![states, bounded_log]
    }

    fn marks(&self) -> &'static [&'static str] {
        &[
            RETAINED,
            "down",
            "crash loop",
            "hung process",
            "slow disk",
            "hung disk",
            "send only",
            "receive only",
        ]
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        for fault in view.nodes().iter().filter_map(Node::lasting_fault) {
            marks.hit(fault.name());
        }

        let Some(server) = view.node(step.node).and_then(Node::machine) else { return };
        let included = server.log().status().snapshot.index;

        // `log_keep_entries` keeps half of the limit at most.
        if server.log().status().log_bytes > LOG_BYTES_MAX && server.log().status().first < included {
            let kept = server.log().entries().take_while(|(at, _)| *at <= included);
            if kept.map(|(_, entry)| entry.bytes_bound()).sum::<usize>() > LOG_BYTES_MAX / 2 {
                marks.hit(RETAINED);
            }
        }
    }
}

/// The last node votes, and all healthy nodes keep up.
fn have_caught_up<S: Server>(view: &View<'_, Cluster<S>>, lag_max: u64) -> Result<(), String> {
    let core = || view.core().iter().filter_map(|id| view.node(id)?.machine());
    let latest = core().map(|server| server.applied()).max().unwrap_or(0);
    let has_joined = |raft: &RaftNode| {
        raft.members().voters().contains(NodeId(S::NODES.into())) && !raft.members().are_changing()
    };

    match core().find(|server| latest - server.applied() > lag_max || !has_joined(server.log())) {
        Some(server) => {
            Err(format!("{} of {latest} entries are applied: {:?}", server.applied(), server.log().status()))
        }
        None => Ok(()),
    }
}

fn endure<S: Server>() {
    let plan = |seed| load::plan(seed, S::NODES, INTERVAL / S::COMMANDS_PER_ENTRY);
    sweep(&Cluster::<S>(PhantomData), 0..if is_full() { 20 } else { 1 }, plan, &[]);
}

#[test]
fn a_replica_joins_under_load() {
    endure::<cluster::Node>();
}

#[test]
fn a_replica_with_a_slow_applier_joins_under_load() {
    endure::<Late>();
}

#[test]
fn a_node_of_a_machine_on_the_leader_catches_up_under_load() {
    endure::<OnLeader<Sum>>();
}
