//! A cluster whose members have addresses, and whose application compacts only on request. Its invariants concern
//! the events about snapshots, memberships and removals. [`members`](super::members) has those of the protocol.

use bytes::Bytes;
use litemap::LiteMap;
use quickcheck::Gen;
use quorate_machine::{Effect, EffectOf, NodeId, Rng, Tag, Time};
use quorate_raft::{Builder, Change, Command, Event, Image, Index, Members, Message, RaftNode, Refusal};
use quorate_sim::{
    Answers, App, Invariant, Marks, Plan, Step, StepKind, Subject, View, invariant,
    laws::{Scripted, below, some_node},
};

use super::{
    ELECTION_TIMEOUT,
    draw::{self, Scene},
    members::leases,
    script,
};
use crate::observe::events;
use crate::raft_spec::{self, Report, Settings};

/// Three initial members, and up to two nodes that join.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cluster;

fn address(id: NodeId) -> Bytes {
    id.to_string().into()
}

/// The application, whose state is the concatenation of all proposals. It takes snapshots only when it is
/// asked to, and ignores every third request.
#[derive(Debug, Default)]
pub struct Recorder {
    state: Vec<u8>,
    applied: Index,
    /// How often it was asked for a snapshot.
    requests: u64,
    /// Whether the latest delivery was a snapshot, whose membership may be older than its last entry.
    is_restored: bool,
    membership: Option<Members>,
    is_removed: bool,
    /// The clients' commands that have no outcome yet.
    submitted: LiteMap<Tag, Command>,
}

impl App<RaftNode> for Recorder {
    type Op = ();

    fn on_client(&mut self, _: u64, tag: Tag, command: &Command, _: &mut Answers<'_, Command, ()>) {
        self.submitted.insert(tag, command.clone());
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, ()>) {
        let submitted = event.tag().and_then(|tag| self.submitted.remove(&tag));
        match event {
            Event::Committed { first, entries } => {
                for data in entries.data() {
                    self.state.extend(data);
                }
                self.applied = first.plus(entries.len() as u64).previous();
                self.is_restored = false;
            }
            Event::Restore { snapshot } => {
                self.state = snapshot.parts().concat();
                self.applied = snapshot.last.index;
                self.is_restored = true;
            }
            Event::SnapshotNeeded { upto } => {
                assert_eq!(*upto, self.applied, "a snapshot is requested for what was delivered");
                self.requests += 1;
                if self.requests % 3 != 2 {
                    answers.submit(Command::Compact { upto: *upto, state: self.state.clone().into() });
                }
            }
            Event::Membership(members) => {
                let previous = self.membership.as_ref().map_or(Index::ZERO, Members::at);
                let earliest = if self.is_restored { previous } else { self.applied };
                assert!((earliest..=self.applied).contains(&members.at()), "{members:?} is out of order");
                self.membership = Some(members.clone());
            }
            Event::Removed => {
                assert!(!self.is_removed, "a removal is reported twice");
                self.is_removed = true;
            }
            Event::Rejected { error, .. } => {
                assert!(
                    submitted.is_none_or(|command| command == error.command),
                    "{error:?} returns another command"
                );
            }
            _ => {}
        }
    }

    fn on_crash(&mut self) {
        *self = Self::default();
    }
}

impl Subject for Cluster {
    type Machine = RaftNode;
    type App = Recorder;

    fn config(&self, id: NodeId, plan: &Plan, _: &Recorder) -> Builder {
        let initial = (1..=u64::from(plan.nodes.min(3))).map(NodeId).map(|id| (id, address(id)));
        let mut pick = crate::plans::limits(plan);
        let builder = Builder::new(id, initial).expect("distinct ids").election_timeout(ELECTION_TIMEOUT);
        let builder = builder.max_message_bytes(pick(&[320, 4_000])).lease_reads(leases::are_used(plan));
        builder.configure(|config| {
            config.log_bytes_max = pick(&[600, 2_000]);
            config.log_keep_entries = 2;
        })
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        super::image_with_wals(id, plan.nodes.min(3).into(), |_| super::SHARED_WAL)
    }

    fn app(&self, _: NodeId, _: &Plan) -> Recorder {
        Recorder::default()
    }

    fn command(&self, k: u64, rng: &mut Rng) -> Command {
        let id = NodeId(1 + rng.below(5));
        match rng.below(24) {
            0 | 1 => Command::ChangeMembership(vec![Change::AddVoter { id, address: address(id) }]),
            2 => Command::ChangeMembership(vec![Change::AddLearner { id, address: address(id) }]),
            3 => Command::ChangeMembership(vec![Change::Remove { id }]),
            4 => Command::TransferLeadership(Some(id)),
            5 => Command::TransferLeadership(None),
            6 => Command::Campaign,
            7 => Command::Read,
            _ => Command::Propose(k.to_be_bytes().to_vec().into()),
        }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn is_leader_event(&self, event: &Event) -> bool {
        matches!(event, Event::Role { role: quorate_raft::Role::Leader, .. })
    }

    /// A change may leave a single voter.
    fn disks_lost_max(&self, _: &Plan) -> usize {
        0
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut states: LiteMap<Index, Vec<u8>> = LiteMap::new();
        let mut memberships: LiteMap<Index, Members> = LiteMap::new();
        let settings = |plan: &Plan| Settings { voters: plan.nodes.min(3).into() };

        vec![
            raft_spec::invariant::<Self>(settings, |node| node, |event| Report::of(event)),
            invariant("one state per index", move |view: &View<'_, Self>, step| {
                let Some(app) = view.node(step.node).map(quorate_sim::Node::app) else { return Ok(()) };
                let first = states.entry(app.applied).or_insert_with(|| app.state.clone());
                if *first == app.state { Ok(()) } else { Err(format!("another state at {}", app.applied)) }
            }),
            invariant("one membership per index, with its addresses", move |_, step| {
                for event in events(step) {
                    let Event::Membership(members) = event else { continue };
                    let has_addresses = members.addresses().iter().all(|(id, at)| *at == address(*id));
                    let first = memberships.entry(members.at()).or_insert_with(|| members.clone());
                    if !has_addresses || first != members {
                        return Err(format!("{} reports {members:?}", step.node));
                    }
                }
                Ok(())
            }),
            Box::new(RemovalsAreReported::default()),
            invariant("a leader has the address of every follower", |view: &View<'_, Self>, step| {
                let Some(node) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
                match node.progress().find(|peer| node.address(peer.id).is_none()) {
                    Some(peer) => Err(format!("{} has none", peer.id)),
                    None => Ok(()),
                }
            }),
        ]
    }

    fn marks(&self) -> &'static [&'static str] {
        &[
            "a transfer succeeds",
            "a request is repeated",
            "a node is removed without receiving the entry",
            "a snapshot has several chunks",
            "the leader rejects a forwarded change",
        ]
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        let is_message = matches!(step.kind, StepKind::Receive(_));
        let Some(node) = view.node(step.node) else { return };
        // The application ignores the second request for a snapshot, so the third one repeats it.
        let is_repeated_request = node.app().requests == 3;
        let is_in_own_membership =
            || node.machine().is_some_and(|raft| raft.members().addresses().contains_key(&step.node));

        for event in events(step) {
            match event {
                Event::Done { .. } if is_message => marks.hit("a transfer succeeds"),
                Event::SnapshotNeeded { .. } if is_repeated_request => {
                    marks.hit("a request is repeated");
                }
                Event::Removed if is_in_own_membership() => {
                    marks.hit("a node is removed without receiving the entry");
                }
                Event::Restore { snapshot } if snapshot.parts().len() > 1 => {
                    marks.hit("a snapshot has several chunks");
                }
                Event::Rejected { error, .. }
                    if is_message
                        && error.reason == Refusal::Busy
                        && matches!(error.command, Command::ChangeMembership(_)) =>
                {
                    marks.hit("the leader rejects a forwarded change");
                }
                _ => {}
            }
        }
    }
}

impl Scripted for Cluster {
    fn message(&self, g: &mut Gen, near: &RaftNode) -> Message {
        if below(g, 8) == 0 { draw::hello(g, Scene::of(near)) } else { draw::message(g, Scene::of(near)) }
    }

    fn plausible_command(&self, g: &mut Gen, near: &RaftNode) -> Command {
        let change = |g: &mut Gen| {
            let id = some_node(g, 5);
            let address = vec![b'a'; if below(g, 8) == 0 { 256 } else { 2 }].into();
            match below(g, 3) {
                0 => Change::AddVoter { id, address },
                1 => Change::AddLearner { id, address },
                _ => Change::Remove { id },
            }
        };
        match below(g, 8) {
            0 => Command::ChangeMembership((0..below(g, 4)).map(|_| change(g)).collect()),
            1 => Command::TransferLeadership((below(g, 2) == 0).then(|| some_node(g, 5))),
            2 if below(g, 2) == 0 => Command::NewCluster,
            2 => Command::Campaign,
            _ => draw::command(g, Scene::of(near)),
        }
    }

    fn effects_max(&self) -> usize {
        250
    }

    fn bad_configs(&self, id: NodeId) -> Vec<Builder> {
        let good = Builder::new(id, [(id, "")]).expect("one id");
        vec![good.clone().max_message_bytes(192), good.election_timeout(core::time::Duration::ZERO)]
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, plan: &Plan) -> Option<Builder> {
        Some(Builder::from(draw::config(g, id, plan)))
    }

    fn depends_on_disk(&self, effect: &EffectOf<RaftNode>) -> Option<bool> {
        match effect {
            Effect::Send { message, .. } => Some(script::needs_sync(message)),
            Effect::Emit(Event::Committed { .. } | Event::Proposed { .. } | Event::Membership(_)) => {
                Some(true)
            }
            Effect::Emit(_) | Effect::Persist { .. } => None,
        }
    }
}

/// A member that has known of its removal for an election timeout, without a leader, has reported it.
#[derive(Default)]
struct RemovalsAreReported {
    /// The latest time on each node's clock.
    clocks: LiteMap<NodeId, Time>,
    /// Since when each node has known of its removal, without a leader.
    known_since: LiteMap<NodeId, Time>,
}

impl Invariant<Cluster> for RemovalsAreReported {
    fn name(&self) -> &'static str {
        "a member that learns of its removal reports it"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(raft) = node.machine() else { return Ok(()) };
        if step.kind == StepKind::Started {
            self.clocks.remove(&step.node);
            self.known_since.remove(&step.node);
        }
        let now = self.clocks.entry(step.node).or_default();
        *now = step.local.max(*now);

        let Recorder { membership, applied, is_removed, .. } = node.app();
        let was_member = membership
            .as_ref()
            .is_some_and(|members| members.wal(step.node) == Some(raft.identity().own.wal));
        let has_applied_all = *applied == raft.status().committed;
        if !was_member || !has_applied_all || !raft.knows_own_removal() || raft.leader().is_some() {
            self.known_since.remove(&step.node);
            return Ok(());
        }

        let since = *self.known_since.entry(step.node).or_insert(*now);
        if !is_removed && step.kind == StepKind::Wake && now.since(since) >= ELECTION_TIMEOUT {
            return Err(format!("{} has reported nothing", step.node));
        }
        Ok(())
    }
}
