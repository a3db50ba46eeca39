//! A replicated counter in simulated clusters. The reply to each addition must be the sum right after it.

mod client;
mod counter;
pub(crate) mod driver;
pub(crate) mod encodings;
mod late;
pub(crate) mod load;
mod mailbox;
pub(crate) mod marks;
pub(crate) mod options;
pub(crate) mod rescues;
mod session_clients;
pub(crate) mod slow;

use core::{marker::PhantomData, ops::Range, time::Duration};
use std::collections::BTreeMap;

use quorate_consistency::spec;
use quorate_machine::{Durable, NodeId, Rng, Seed, Tag, Time};
use quorate_quorum::Voters;
use quorate_raft::{Image, Index, RaftNode, Record};
use quorate_replica::{Change, Command, Config, Event, Replica, Request, Response, Seen, Sessions, replay};
use quorate_sim::{
    Bounds, Fault, Invariant, Linearizable, Loss, Marks, NodeSet, Plan, PlannedCommand, Step, Subject,
    Trigger, View, Who, depth::is_full, generate, harness::pick, invariant,
};

use client::Client;
pub(crate) use counter::Counter;
use driver::{Driven, Start};
pub(crate) use late::Late;
use options::Options;
use rescues::Rescues;
use session_clients::SessionClients;

pub(crate) type Counters = Sessions<Counter>;
type SumQuery = fn(&Counters) -> i64;
pub(crate) type NodeCommand = Command<Request<i64>, SumQuery>;
pub(crate) type NodeEvent = Event<Response<i64>, i64>;

/// A node with its state.
pub(crate) type Node = Replica<Counters, SumQuery>;

/// The interface through which the tests start and inspect each kind of node.
pub(crate) trait Kind:
    Durable<
        Message = quorate_raft::Message,
        Command = NodeCommand,
        Record = Record,
        Event = NodeEvent,
        Config = (Config, Counters),
        Image = Image,
        Error: core::fmt::Debug,
    > + Clone
    + 'static
{
    /// Only a detached node can replay its log before its first step.
    fn enable_replay_before_start(&mut self) {}

    /// Only the applier of a detached node can reply to callers itself.
    fn reply_as_service(&mut self) {}

    fn has_replayed_before_start(&self) -> bool {
        false
    }

    /// Whether it has served a lease read. Only the wrapper of a detached node observes that.
    fn has_read_by_lease(&self) -> bool {
        false
    }

    fn raft(&self) -> &RaftNode;
    fn counters(&self) -> quorate_replica::Counters;
    fn applied(&self) -> Index;
    /// The sum after the last applied entry, if it is known.
    fn sum(&self) -> Option<i64>;
    /// The sum that a client of this node reads from its own state.
    fn sum_with(&self, seen: Seen) -> Option<i64>;
    fn seen(&self) -> Seen;
}

impl Kind for Node {
    fn raft(&self) -> &RaftNode {
        self.raft()
    }

    fn counters(&self) -> quorate_replica::Counters {
        self.counters()
    }

    fn applied(&self) -> Index {
        self.applied()
    }

    fn sum(&self) -> Option<i64> {
        Some(read_sum(self.state()))
    }

    fn sum_with(&self, seen: Seen) -> Option<i64> {
        self.state_with(seen).map(read_sum)
    }

    fn seen(&self) -> Seen {
        self.seen()
    }
}

/// A session limit that is never reached. A client's first request, `Open`, has no field for the amount that
/// the client adds afterwards, so the amount travels as the excess of `sessions_max` over this limit.
const SESSIONS: u64 = 1_000_000;
const LARGE_STATE_BYTES: usize = 600;
/// The stream of the plan's random numbers that [`with_long_logs`] draws from.
const LONG_LOGS_STREAM: u64 = 0x6c6f_6e67;
/// The stream of [`with_lost_disk`].
const LOST_DISK_STREAM: u64 = 0x6c6f_7374;

pub(crate) fn read_sum(counters: &Counters) -> i64 {
    counters.state().sum
}

/// What clients do if the outcome of an addition is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clients {
    /// They give up.
    Plain,
    /// They retry it in a session.
    InSession,
    /// They retry it in a session, but there can be only a few sessions, so some expire early.
    InFewSessions,
    /// They give up. They also replace members, and submit an operator's other commands. Three of the five
    /// nodes are initial members.
    Reconfiguring,
    /// They give up. They also create the cluster, and replace lost disks, whose nodes return with empty ones.
    ReplacingDisks,
    /// They retry it without a session, which is a bug.
    RetryingWithoutSession,
    /// They give up, and move to other nodes without their session token, which is a bug.
    LosingToken,
}

impl Clients {
    const fn give_up(self) -> bool {
        matches!(self, Self::Plain | Self::Reconfiguring | Self::ReplacingDisks | Self::LosingToken)
    }
}

/// A cluster of nodes of the kind `K`.
pub(crate) struct Cluster<K> {
    clients: Clients,
    has_large_state: bool,
    has_fragile_state: bool,
    kind: PhantomData<fn() -> K>,
}

impl<K: Kind> Cluster<K> {
    pub(crate) const fn of(clients: Clients) -> Self {
        Self { clients, has_large_state: false, has_fragile_state: false, kind: PhantomData }
    }

    /// Snapshots exceed `log_bytes_max`. As in a service, nodes expect checkpoints, and replay a long log
    /// before they start. For plans [`with_long_logs`].
    pub(crate) const fn with_large_state(self) -> Self {
        Self { has_large_state: true, ..self }
    }

    /// Half of the commands leave a state that cannot be stored. No operator raises the limit of a full log, so this is for
    /// clients that give up.
    pub(crate) const fn with_fragile_state(self) -> Self {
        Self { has_fragile_state: true, ..self }
    }
}

impl<K: Kind> Subject for Cluster<K> {
    type Machine = Driven<K>;
    type App = Client;

    fn config(&self, id: NodeId, plan: &Plan, _: &Client) -> Start<K> {
        let mut options = Options::of(plan);
        let mut rng = Rng::new(plan.seed).fork(options::LIMITS_STREAM);
        let initial = if self.clients == Clients::Reconfiguring { 3 } else { u64::from(plan.nodes) };
        let contact = 1 + rng.below(initial);
        let known = if id.0 > initial && options.has_one_contact { contact..=contact } else { 1..=initial };
        let mut raft = quorate_raft::Config::new(id, Voters::majority(known.map(NodeId)).unwrap());
        raft.lease_reads = options.uses_leases;
        options::draw_limits(&mut raft, plan, &mut rng);
        if matches!(self.clients, Clients::Reconfiguring | Clients::ReplacingDisks) {
            raft.snapshot_part_bytes_max = 200; // the members must fit into one chunk
        }

        let has_large_state = self.has_large_state;
        if has_large_state {
            raft.log_bytes_max = LARGE_STATE_BYTES;
            options.expects_checkpoints = true;
        }

        let mut config = Config {
            commands_max: pick(&mut rng, &[2, 16_384, 16_384]),
            // Beyond `raft.outcome_timeout`, the replica submits rejected commands and queries to Raft again.
            give_up_after: Duration::from_secs(pick(&mut rng, &[1, 3, 3])),
            retry_after: Duration::from_millis(pick(&mut rng, &[1, 10, 200])),
            snapshot_log_bytes_min: pick(&mut rng, &[300, 300, 1_500, u64::MAX])
                .min(raft.log_bytes_max as u64 / 2),
            snapshot_piece_bytes: pick(&mut rng, &[1, 1 << 20, usize::MAX]),
            ..Config::new(raft)
        };

        let padding = if has_large_state { LARGE_STATE_BYTES } else { 0 };
        let is_checked = rng.below(2) == 0;
        let mut counter = Counter::new(is_checked, padding);
        counter.is_fragile = self.has_fragile_state;
        let mut state = Counters::new(counter);

        let recover = move |image, seed: Seed, now| {
            if options.keeps_state {
                config.raft.applied = load_own_state(&mut state, &image, seed.number());
            }

            let mut node = K::recover((config, state), image, seed, now)?;
            if has_large_state {
                node.enable_replay_before_start();
            }
            if options.replies_as_service {
                node.reply_as_service();
            }
            Ok(node)
        };
        (options, Box::new(recover))
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        match self.clients {
            Clients::ReplacingDisks => Image::default(),
            Clients::Reconfiguring => Options::of(plan).first_image(id, 3),
            _ => Options::of(plan).first_image(id, plan.nodes),
        }
    }

    fn are_equivalent(&self, checkpoint: &Image, records: &Image) -> bool {
        driver::are_equivalent(checkpoint, records)
    }

    fn survives_wipe(&self) -> bool {
        self.clients == Clients::ReplacingDisks
    }

    fn app(&self, id: NodeId, _: &Plan) -> Client {
        Client::new(self.clients, id)
    }

    fn command(&self, _: u64, rng: &mut Rng) -> NodeCommand {
        // The amount of an addition. Its remainders also select the rarer commands.
        let by = 1 + rng.below(1_000);
        match (rng.below(3), self.clients) {
            (0, Clients::Reconfiguring) if by.is_multiple_of(32) => Command::HandOver,
            (0, Clients::Reconfiguring) if by % 32 == 1 => Command::Move("elsewhere".into()),
            (0, Clients::Reconfiguring) if by % 32 == 2 => {
                Command::AddLearner(NodeId(1 + rng.below(5)), "".into())
            }
            (0, Clients::Reconfiguring) if by % 32 == 3 => Command::OkToStop(NodeId(1 + rng.below(5))),
            (0, Clients::Reconfiguring) if by % 32 == 5 => match rng.below(6) {
                0 => Command::TransferLeadership(None),
                id => Command::TransferLeadership(Some(NodeId(id))),
            },
            (0, Clients::Reconfiguring) if by % 32 == 6 => Command::CheckReady,
            (0, Clients::Reconfiguring) if by % 32 == 9 => Command::NewCluster,
            (0, Clients::Reconfiguring) if by % 32 == 10 => {
                Command::ReplaceLearnerWal(NodeId(1 + rng.below(5)), "".into())
            }
            (0, Clients::Reconfiguring) if by % 32 == 11 => {
                Command::ReplaceVoterWal(NodeId(1 + rng.below(5)), "".into())
            }
            (0, Clients::Reconfiguring) if by % 16 == 13 => Command::ReadBarrier,
            (0, Clients::ReplacingDisks) if !by.is_multiple_of(4) => {
                Command::ReplaceVoterWal(NodeId(1 + rng.below(3)), "".into())
            }
            (0, Clients::Reconfiguring) if by % 16 == 7 => Command::Compact,
            (0, Clients::Reconfiguring) if by.is_multiple_of(4) => Command::Change(replacement(rng)),
            (0, _) if by.is_multiple_of(3) => Command::Snapshot,
            (0, _) => Command::Read(read_sum),
            (_, Clients::InSession) => Command::Write(Request::Open { sessions_max: SESSIONS + by }),
            // Here the amount is also the session limit.
            (_, Clients::InFewSessions) => Command::Write(Request::Open { sessions_max: 1 + by % 4 }),
            (
                _,
                Clients::Plain
                | Clients::Reconfiguring
                | Clients::ReplacingDisks
                | Clients::RetryingWithoutSession
                | Clients::LosingToken,
            ) => Command::Write(Request::Plain(by as i64)),
        }
    }

    fn tag_of(&self, event: &NodeEvent) -> Option<Tag> {
        event.tag()
    }

    fn disks_lost_max(&self, plan: &Plan) -> usize {
        if self.clients == Clients::Reconfiguring { 0 } else { usize::from(plan.nodes - 1) / 2 }
    }

    /// All nodes. A leader outside a smaller core may not reach all of it, and a client that retries would
    /// wait forever.
    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn is_leader_event(&self, event: &NodeEvent) -> bool {
        matches!(event, Event::Role { role: quorate_raft::Role::Leader, .. })
    }

    fn marks(&self) -> &'static [&'static str] {
        if self.has_fragile_state {
            return marks::WITH_FRAGILE_STATE;
        }
        if self.has_large_state { marks::WITH_LARGE_STATE } else { marks::of(self.clients) }
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        marks::mark(view, step, marks);
    }

    /// No log stays full, and no node keeps positions, unless the state cannot be stored.
    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let mut may_keep_positions = false;
        for node in view.nodes() {
            let Some(machine) = node.machine() else { continue };
            let is_unstorable = self.has_fragile_state && machine.sum().is_none_or(|sum| sum % 2 == 1);
            if machine.raft().needs_snapshot() && !is_unstorable {
                return Err(format!("the log of {} is full, and nobody compacts it", node.id()));
            }

            // If the last command has repaired the state just before a fallback to positions, only a further write can
            // replace that snapshot.
            let status = machine.raft().status();
            let awaits_write = self.has_fragile_state && status.snapshot.index == status.last.index;
            if is_unstorable || (awaits_write && encodings::checkpoint_has_positions(machine)) {
                may_keep_positions = true;
            }
        }

        if may_keep_positions {
            return Ok(());
        }
        encodings::have_migrated(view, |machine| machine.raft())
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut invariants: Vec<Box<dyn Invariant<Self>>> = vec![
            same_states::<Self, _>(|node| {
                node.machine().and_then(|machine| Some((machine.applied().0, machine.sum()?)))
            }),
            Box::new(Rescues::default()),
            encodings::one_per_cluster::<Self>(|machine| machine.raft()),
            encodings::initial_state_comes_first::<Self>(|machine| machine.raft()),
            invariant("reads ask a quorum unless leases are on", |view: &View<'_, Self>, step| {
                let node = view.node(step.node).and_then(|node| node.machine());
                if node.is_some_and(|node| node.has_read_by_lease()) && !Options::of(view.plan()).uses_leases
                {
                    return Err(format!("{} has answered a read alone", step.node));
                }
                Ok(())
            }),
        ];

        if self.clients != Clients::ReplacingDisks {
            invariants.push(no_warnings::<Self>(|machine| machine.raft()));
        }

        // Long logs have too many unknown outcomes for this check.
        if !self.has_large_state {
            invariants.push(Box::new(Linearizable::new(spec::Counter { initial: 0 })));
        }

        // The reply to a retried command can be older than what its client has read since.
        if self.clients.give_up() {
            invariants.push(Box::new(SessionClients::new(self.clients == Clients::LosingToken)));
        }
        invariants
    }
}

/// Brings the state to some committed entry, as an application does that loads it from a disk of its own.
/// Returns that entry's index.
fn load_own_state(state: &mut Counters, image: &Image, seed: u64) -> Index {
    let first = image.snapshot.as_ref().map_or(Index::ZERO, |snapshot| snapshot.last.index);
    let applied =
        first.plus(Rng::new(seed).below(1 + image.committed.min(image.last()).distance_from(first)));
    let mut image = image.clone();
    image.entries.truncate(usize::try_from(applied.distance_from(image.base.index)).unwrap());
    replay(state, &image).unwrap();
    applied
}

/// Replaces one of five nodes by another.
fn replacement(rng: &mut Rng) -> Change {
    let mut node = || NodeId(1 + rng.below(5));
    Change { add: vec![(node(), "".into())], remove: vec![node()] }
}

/// No fault of the simulator makes a node log a warning for its operator.
pub(crate) fn no_warnings<S: Subject + 'static>(raft: fn(&S::Machine) -> &RaftNode) -> Box<dyn Invariant<S>> {
    invariant("a healthy node needs no operator", move |view: &View<'_, S>, step| {
        let machine = view.node(step.node).and_then(quorate_sim::Node::machine);
        match machine.and_then(|machine| raft(machine).last_ignored()) {
            Some(ignored) if ignored.reason.needs_operator() => Err(format!("{}: {ignored}", step.node)),
            _ => Ok(()),
        }
    })
}

/// Nodes that have applied the same commands have the same state, also after restarts. `state` returns a
/// node's last applied index and its state, if that is known.
pub(crate) fn same_states<S: Subject + 'static, T: Copy + PartialEq + 'static>(
    state: fn(&quorate_sim::Node<S>) -> Option<(u64, T)>,
) -> Box<dyn Invariant<S>> {
    let mut states = BTreeMap::new();
    invariant("same state at the same index", move |view: &View<'_, S>, step| {
        let Some((applied, state)) = view.node(step.node).and_then(state) else { return Ok(()) };
        if *states.entry(applied).or_insert(state) == state {
            return Ok(());
        }
        Err(format!("{} differs from another node at {applied}", step.node))
    })
}

/// Runs the plans of these seeds. In the full tier they must reach all marks but `unreached`.
pub(crate) fn sweep(
    subject: &impl Subject,
    seeds: Range<u64>,
    plan: impl Fn(u64) -> Plan + Sync,
    unreached: &[&str],
) {
    let tally = quorate_sim::sweep(subject, seeds, plan).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    if is_full() {
        assert_eq!(tally.marks.missed(), unreached, "no run has tested this");
    }
}

pub(crate) fn plan(seed: u64) -> Plan {
    let bounds = Bounds { nodes: 3..=5, safety: Duration::from_secs(4), ..Bounds::default() };
    options::fit(generate::mix(seed, &bounds))
}

/// Five nodes that never lose their disks, so that any of them may become the only member.
pub(crate) fn five_nodes(seed: u64) -> Plan {
    let bounds =
        Bounds { nodes: 5..=5, disks_lost_max: 0, safety: Duration::from_secs(4), ..Bounds::default() };
    options::fit(generate::mix(seed, &bounds))
}

/// Three nodes, of which one loses its disk.
pub(crate) fn with_lost_disk(seed: u64) -> Plan {
    let bounds =
        Bounds { nodes: 3..=3, disks_lost_max: 0, safety: Duration::from_secs(8), ..Bounds::default() };
    let mut plan = options::fit(generate::mix(seed, &bounds));

    let mut rng = Rng::new(plan.seed).fork(LOST_DISK_STREAM);
    let at = Time::ZERO + rng.span(Duration::ZERO..plan.safety / 2);
    let who = Who::Node(NodeId(1 + rng.below(3)));
    plan.faults.push((Trigger::At(at), Fault::Wipe { who, down: rng.span(Duration::ZERO..plan.safety / 4) }));
    plan
}

/// Gives a plan a steady load and few checkpoints. Each node crashes once more, in the second half.
pub(crate) fn with_long_logs(mut plan: Plan) -> Plan {
    const COMMANDS: u32 = 120;

    let mut rng = Rng::new(plan.seed).fork(LONG_LOGS_STREAM);
    plan.disk.checkpoint_every = pick(&mut rng, &[25, 40, 60]);

    plan.commands.clear();
    for nth in 0..COMMANDS {
        let at = Time::ZERO + plan.safety / COMMANDS * nth;
        let node = NodeId(1 + rng.below(plan.nodes.into()));
        plan.commands.push(PlannedCommand { at, node, k: nth.into() });
    }

    for node in NodeSet::first(plan.nodes).iter() {
        let at = Time::ZERO + rng.span(plan.safety / 2..plan.safety);
        let down = rng.span(Duration::ZERO..plan.safety / 10);
        plan.faults.push((Trigger::At(at), Fault::Crash { who: Who::Node(node), down, loss: Loss::Suffix }));
    }
    plan
}
