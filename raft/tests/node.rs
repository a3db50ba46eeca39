//! The commands and events for snapshots, membership changes and leadership transfers.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{cell::Cell, rc::Rc, time::Duration};

use quorate_raft::{
    Body, Builder, Bytes, Change, Command, Effect, Envelope, Event, Image, Index, Lab, Members, MembersError,
    Message, NodeId, QuorumError, RaftNode, Refusal, Role, Seed, Stepper, Tag, Term, Time,
};
use quorate_sim::harness::digest;
use quorate_subjects::raft::{founded_image, started_lab};

pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const MILLI: Duration = Duration::from_millis(1);
pub(crate) const A: NodeId = NodeId(1);
pub(crate) const B: NodeId = NodeId(2);
pub(crate) const C: NodeId = NodeId(3);
pub(crate) const D: NodeId = NodeId(4);

pub(crate) fn builder(id: NodeId) -> Builder {
    Builder::new(id, [(A, "a"), (B, "b"), (C, "c")]).unwrap()
}

pub(crate) fn listing(id: NodeId, initial: &[NodeId]) -> Builder {
    Builder::new(id, initial.iter().map(|id| (*id, "listed"))).unwrap()
}

/// Three members with the id zero, of which `A` leads.
pub(crate) fn upgraded_cluster(edit: fn(Builder) -> Builder) -> Lab<RaftNode> {
    let mut lab = Lab::new();
    for id in [A, B, C] {
        lab.replace_disk(id, Image { incarnation: 1, ..Image::default() });
        lab.start(id, edit(builder(id))).unwrap();
    }
    lab.submit(A, Command::Campaign);
    lab.run(SECOND);
    lab.take_events();
    lab
}

/// Three members, of which `A` leads, and `D`, which waits to be added.
pub(crate) fn cluster(edit: fn(Builder) -> Builder) -> Lab<RaftNode> {
    let mut lab = started_lab(0, &[A, B, C, D], |id| edit(builder(id)));
    lab.run(2 * SECOND);
    let leader = node(&lab, A).status().leader.unwrap();
    assert!(matches!(outcome(&mut lab, leader, Command::TransferLeadership(Some(A))), Event::Done { .. }));
    lab.run(SECOND);
    lab.take_events();
    lab
}

pub(crate) fn node(lab: &Lab<RaftNode>, id: NodeId) -> &RaftNode {
    lab.node(id).unwrap()
}

/// A message between the WALs of two running nodes.
pub(crate) fn message(lab: &Lab<RaftNode>, from: NodeId, to: NodeId, term: Term, body: Body) -> Message {
    let sender = node(lab, from).identity();
    let envelope =
        Envelope { cluster: sender.cluster, from: sender.own.wal, to: node(lab, to).identity().own.wal };
    Message { envelope, term, body }
}

pub(crate) fn wait_for(lab: &mut Lab<RaftNode>, tag: Tag) -> Event {
    let events = std::iter::from_fn(|| lab.next_event(10 * SECOND));
    events.map(|(_, event)| event).take(1_000).find(|event| event.tag() == Some(tag)).unwrap()
}

pub(crate) fn outcome(lab: &mut Lab<RaftNode>, id: NodeId, command: Command) -> Event {
    let tag = lab.submit(id, command);
    wait_for(lab, tag)
}

/// Whether the node acknowledges a write, after some time for an election.
pub(crate) fn writes(lab: &mut Lab<RaftNode>, id: NodeId, data: &'static str) -> bool {
    lab.run(2 * SECOND);
    matches!(outcome(lab, id, Command::Propose(data.into())), Event::Proposed { .. })
}

/// The proposals in the node's log.
pub(crate) fn proposals(lab: &Lab<RaftNode>, id: NodeId) -> Vec<Bytes> {
    node(lab, id).entries().filter_map(|(_, entry)| entry.payload.data().cloned()).collect()
}

/// Restarts a node from another disk, and returns the one that it had.
pub(crate) fn swap_disk(lab: &mut Lab<RaftNode>, id: NodeId, disk: Image) -> Image {
    let earlier = lab.disk(id).unwrap().clone();
    lab.replace_disk(id, disk);
    lab.start(id, builder(id)).unwrap();
    earlier
}

pub(crate) fn wipe(lab: &mut Lab<RaftNode>, id: NodeId) -> Image {
    swap_disk(lab, id, Image::default())
}

/// What an operator does on a `member` after `id` has lost its WAL.
pub(crate) fn remove_and_add(lab: &mut Lab<RaftNode>, member: NodeId, id: NodeId) {
    for change in [Change::Remove { id }, add(id)] {
        lab.submit(member, Command::ChangeMembership(vec![change]));
        lab.run(2 * SECOND);
    }
    let members = node(lab, member).members();
    assert!(members.voters().contains(id) && !members.are_changing(), "{members:?}");
    assert_eq!(members.wal(id), Some(node(lab, id).identity().own.wal));
}

/// Why the command is rejected. It must come back unchanged.
pub(crate) fn rejection(lab: &mut Lab<RaftNode>, id: NodeId, command: &Command) -> Refusal {
    let event = outcome(lab, id, command.clone());
    let Event::Rejected { error, .. } = event else { panic!("{command:?} ended in {event:?}") };
    assert_eq!(error.command, *command);
    error.reason
}

pub(crate) fn add(id: NodeId) -> Change {
    Change::AddVoter { id, address: "new".into() }
}

#[test]
fn a_follower_replaces_the_leader_and_every_node_reports_each_step() {
    let mut lab = cluster(|builder| builder);
    lab.submit(B, Command::ChangeMembership(vec![Change::Remove { id: A }, add(D)]));
    lab.run(3 * SECOND);
    let events = lab.take_events();
    for id in [B, C] {
        let steps = events.iter().filter_map(|(of, event)| {
            let Event::Membership(members) = event else { return None };
            (*of == id).then(|| (members.voters().ids().to_vec(), members.are_changing()))
        });
        let preparing = (vec![A, B, C], true); // before and after the leader names the WAL of `D`
        assert!(steps.eq([preparing.clone(), preparing, (vec![A, B, C, D], true), (vec![B, C, D], false)]));
    }
    let addresses = node(&lab, D).members().addresses();
    assert!(addresses.values().eq(["b", "c", "new"]), "the initial addresses are in the log");
    assert_eq!(node(&lab, D).address(A).unwrap(), "a");
    assert!(matches!(outcome(&mut lab, D, Command::Propose("x".into())), Event::Proposed { .. }));
}

#[test]
fn one_list_replaces_the_only_voter() {
    let mut lab = started_lab(0, &[A, B], |id| listing(id, &[A]));
    lab.run(10 * MILLI);
    assert_eq!(node(&lab, A).role(), Role::Leader, "a sole voter leads without a timeout");
    assert_eq!(rejection(&mut lab, A, &Command::TransferLeadership(None)), Refusal::NoOtherVoter);
    lab.run(SECOND);
    lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: A }, add(B)]));
    lab.run(3 * SECOND);
    assert_eq!((node(&lab, B).role(), node(&lab, B).members().target()), (Role::Leader, vec![B]));
}

#[test]
fn an_invalid_change_is_returned_with_its_reason() {
    let mut lab = cluster(|builder| builder);
    let remove = |id| Change::Remove { id };
    let long = Change::AddLearner { id: D, address: vec![0; 256].into() };
    for (changes, reason) in [
        (vec![], Refusal::Empty),
        (vec![remove(D)], Refusal::NotAMember { node: D }),
        (vec![remove(B), add(B)], Refusal::NamedTwice { node: B }),
        (vec![remove(A), remove(B), remove(C)], Refusal::NoOtherVoter),
        ((4..=65).map(NodeId).map(add).collect(), Refusal::TooManyVoters),
        (vec![long], Refusal::TooLarge { bytes: 256, max: 255 }),
    ] {
        assert_eq!(rejection(&mut lab, A, &Command::ChangeMembership(changes)), reason);
    }
}

#[test]
pub(crate) fn a_change_that_the_leader_rejects_is_returned_to_the_follower() {
    let mut lab = cluster(|builder| builder);
    lab.submit(A, Command::ChangeMembership(vec![add(D)]));
    assert_eq!(
        rejection(&mut lab, B, &Command::ChangeMembership(vec![Change::Remove { id: C }])),
        Refusal::Busy
    );
}

/// Two leaders have appended different memberships at one index. The deposed one must not build on its own.
#[test]
pub(crate) fn a_change_does_not_build_on_an_uncommitted_membership() {
    let learn = |id| Command::ChangeMembership(vec![Change::AddLearner { id, address: "new".into() }]);
    let mut lab = cluster(|builder| builder);
    assert!(matches!(outcome(&mut lab, A, learn(D)), Event::Proposed { .. }));
    lab.run(SECOND);
    lab.lose(|from, to, _| from == A || to == A);
    lab.submit(A, Command::Propose("in the place of the next leader's no-op".into()));
    lab.submit(A, learn(NodeId(5)));
    lab.run(3 * SECOND / 2);
    assert!(matches!(outcome(&mut lab, B, learn(NodeId(6))), Event::Proposed { .. }));
    assert_eq!(node(&lab, A).members().at(), node(&lab, B).members().at());

    let tag = lab.submit(A, learn(NodeId(7)));
    lab.lose(|_, _, _| false);
    if let Event::Rejected { error, .. } = wait_for(&mut lab, tag) {
        lab.run(SECOND);
        lab.submit(A, error.command);
    }
    lab.run(SECOND);
    assert!(node(&lab, B).members().learners().iter().eq(&[4, 6, 7].map(NodeId)));
}

#[test]
fn a_transfer_is_rejected_unless_a_leader_names_a_voter() {
    let mut lab = cluster(|builder| builder);
    let to = |id| Command::TransferLeadership(Some(id));
    assert_eq!(rejection(&mut lab, B, &to(C)), Refusal::NotLeader { leader: Some(A) });
    assert_eq!(rejection(&mut lab, A, &to(D)), Refusal::NotAVoter { node: D });
    let first = lab.submit(A, to(B));
    assert_eq!(rejection(&mut lab, A, &to(C)), Refusal::Busy);
    assert_eq!(wait_for(&mut lab, first), Event::Done { tag: first });
    assert_eq!(node(&lab, B).role(), Role::Leader);
}

#[test]
pub(crate) fn a_transfer_to_a_node_that_dies_is_not_done() {
    let mut lab = cluster(|builder| builder.election_timeout(SECOND / 10));
    lab.crash(B);
    let tag = lab.submit(A, Command::TransferLeadership(Some(B)));
    // `A` has stepped down, and its messages are lost until `C` leads.
    lab.lose(|from, _, message| from == A && matches!(message.body, Body::PreVote { .. }));
    let event = wait_for(&mut lab, tag);
    assert_eq!(node(&lab, A).status().leader, Some(C));
    assert_eq!(event, Event::Unknown { tag });
}

#[test]
fn a_campaign_elects_a_node_of_a_new_cluster_before_any_timeout() {
    let mut lab: Lab<RaftNode> = Lab::new();
    for id in [A, B, C, D] {
        lab.start(id, builder(id)).unwrap();
    }
    lab.submit(A, Command::NewCluster);
    assert_eq!(rejection(&mut lab, D, &Command::Campaign), Refusal::NotAVoter { node: D });
    assert!(matches!(outcome(&mut lab, C, Command::Campaign), Event::Done { .. }));
    lab.run(20 * MILLI);
    assert_eq!(node(&lab, A).status().leader, Some(C));
    assert_eq!(rejection(&mut lab, A, &Command::Campaign), Refusal::LeaderMayBeAlive);
}

/// The leader's lease depends on `B` alone, and `C` would vote for `B`.
#[test]
pub(crate) fn a_campaign_does_not_end_a_lease() {
    let mut lab = cluster(|builder| builder.lease_reads(true));
    lab.lose(|from, to, _| [from, to] == [A, C] || [from, to] == [C, A]);
    lab.run(SECOND);
    lab.lose(|from, to, _| from == A || to == A);
    lab.run(2 * MILLI);
    lab.submit(B, Command::Campaign);
    lab.submit(B, Command::Propose("x".into()));
    lab.run(30 * MILLI);
    let Event::Readable { index, .. } = outcome(&mut lab, A, Command::Read) else { panic!("no lease") };
    assert!(node(&lab, B).status().committed <= index);
}

/// Polls a single node for this long, and responds to each request for a snapshot with `compact`. Returns the
/// events.
fn poll(
    node: &mut Stepper<RaftNode>,
    now: &mut Time,
    duration: Duration,
    compact: fn(Index) -> Command,
) -> Vec<Event> {
    let end = *now + duration;
    let mut events = Vec::new();
    while *now < end {
        while let Some(effect) = node.poll(*now) {
            assert!(events.len() < 1_000, "the loop does not end");
            match effect {
                Effect::Persist { ticket: Some(ticket), .. } => node.persisted(*now, ticket),
                Effect::Emit(event) => {
                    if let Event::SnapshotNeeded { upto } = event {
                        node.submit(*now, compact(upto));
                    }
                    events.push(event);
                }
                Effect::Persist { .. } | Effect::Send { .. } => {}
            }
        }
        *now += node.timeout(*now);
    }
    events
}

#[test]
pub(crate) fn a_snapshot_is_requested_again_after_a_timeout_until_one_is_accepted() {
    let builder = Builder::new(A, [(A, "a")]).unwrap().configure(|config| config.log_bytes_max = 1_000);
    let mut node =
        Stepper::new(builder.start(founded_image(A, 1), Seed::from_parts(1, 0), Time::ZERO).unwrap());
    let mut now = Time::ZERO;
    node.submit(now, Command::Propose(vec![0; 600].into()));
    let requests = |events: Vec<Event>| {
        events.iter().filter(|event| matches!(event, Event::SnapshotNeeded { .. })).count()
    };
    let beyond = |upto: Index| Command::Compact { upto: upto.plus(9), state: Bytes::new() };
    let rejected = requests(poll(&mut node, &mut now, 7 * SECOND, beyond));
    let empty = |upto| Command::Compact { upto, state: Bytes::new() };
    let accepted = requests(poll(&mut node, &mut now, 3 * SECOND, empty));
    // The next request does not wait for the timeout of the last.
    node.submit(now, Command::Propose(vec![0; 600].into()));
    let next = requests(poll(&mut node, &mut now, SECOND / 10, empty));
    assert_eq!(rejected, 3);
    assert_eq!(accepted, 1);
    assert_eq!(next, 1);
}

#[test]
fn a_full_log_asks_for_a_snapshot_although_it_is_short() {
    let builder = Builder::new(A, [(A, "a")]).unwrap().configure(|config| config.log_bytes_max = 1_000);
    let mut node =
        Stepper::new(builder.start(founded_image(A, 1), Seed::from_parts(1, 0), Time::ZERO).unwrap());
    let mut now = Time::ZERO;
    let compact = |upto| Command::Compact { upto, state: Bytes::new() };
    let mut propose = || {
        poll(&mut node, &mut now, SECOND, compact);
        node.submit(now, Command::Propose(vec![0; 900].into()));
        poll(&mut node, &mut now, SECOND, compact)
    };
    assert!(matches!(
        propose()[..],
        [Event::Rejected { .. }, Event::SnapshotNeeded { .. }, Event::Compacted { .. }]
    ));
    assert!(propose().iter().any(|event| matches!(event, Event::Proposed { .. })));
}

#[test]
fn a_state_of_any_size_and_content_reaches_a_new_node_in_small_messages() {
    let small =
        |builder: Builder| builder.max_message_bytes(300).configure(|config| config.log_keep_entries = 0);
    // Bytes that look like a membership.
    let reserved = node(&cluster(small), A).entries().find_map(|(_, entry)| match &entry.payload {
        quorate_raft::Payload::Data(data) => Some(data.clone()),
        quorate_raft::Payload::Noop => None,
    });
    for state in [Bytes::new(), reserved.unwrap(), (0..=255).cycle().take(10_000).collect()] {
        let mut lab = cluster(small);
        lab.lose(|_, _, message| {
            assert!(postcard::to_vec(message).unwrap().len() <= 300, "{message:?}");
            false
        });
        let upto = node(&lab, A).status().delivered;
        let compacted = outcome(&mut lab, A, Command::Compact { upto, state: state.clone() });
        assert!(matches!(compacted, Event::Compacted { .. }), "{compacted:?}");
        lab.submit(A, Command::ChangeMembership(vec![add(D)]));
        lab.run(2 * SECOND);
        let mut events = lab.take_events().into_iter().filter(|(id, _)| *id == D).map(|(_, event)| event);
        let restored = events
            .find_map(|event| if let Event::Restore { snapshot } = event { Some(snapshot) } else { None });
        assert_eq!(restored.unwrap().parts().concat(), state);
        assert!(matches!(events.next(), Some(Event::Membership(members)) if members.target() == [A, B, C]));
    }
}

#[test]
fn progress_names_a_member_that_never_answered() {
    let mut lab = cluster(|builder| builder);
    lab.crash(D);
    lab.submit(A, Command::ChangeMembership(vec![add(D)]));
    lab.run(SECOND);
    let last = node(&lab, A).status().last.index;
    let progress = node(&lab, A).progress().map(|peer| (peer.id, peer.matched, peer.last_contact.is_some()));
    assert!(progress.eq([(B, last, true), (C, last, true), (D, Index::ZERO, false)]));
    assert_eq!(node(&lab, B).progress().count(), 0);
    assert!(node(&lab, A).progress().map(|peer| peer.is_responsive).eq([true, true, false]));
}

#[test]
fn an_invalid_list_of_initial_members_is_an_error() {
    let long = "x".repeat(Members::ADDRESS_BYTES_MAX + 1);
    assert_eq!(Builder::new(A, [(A, long)]), Err(MembersError::AddressTooLong { bytes: 256 }));
    assert_eq!(Builder::new(A, [(A, "a"), (A, "b")]), Err(QuorumError::Duplicate { node: A }.into()));
    assert_eq!(Builder::new::<&str>(A, []), Err(QuorumError::Empty.into()));
}

/// The proposals that a node has delivered, and where it has reported `D` as a learner: without its WAL, and with it.
fn history(events: &[(NodeId, Event)], node: NodeId) -> Vec<Bytes> {
    let mut history = Vec::new();
    for (_, event) in events.iter().filter(|(id, _)| *id == node) {
        if let Event::Committed { entries, .. } = event {
            history.extend(entries.data().cloned());
        }
        if matches!(event, Event::Membership(members) if members.learners().contains(&D)) {
            history.push("learner".into());
        }
    }
    history
}

#[test]
pub(crate) fn a_node_that_catches_up_or_restarts_reports_a_membership_at_its_place_in_the_log() {
    let mut lab = cluster(|builder| builder);
    lab.crash(C);
    let learner = Command::ChangeMembership(vec![Change::AddLearner { id: D, address: "new".into() }]);
    for command in [Command::Propose("before".into()), learner, Command::Propose("after".into())] {
        lab.submit(A, command);
        lab.run(SECOND);
    }
    assert_eq!(history(&lab.take_events(), A), ["before", "learner", "learner", "after"]);

    lab.crash(B);
    for id in [B, C] {
        lab.start(id, builder(id)).unwrap();
    }
    lab.run(SECOND);

    let events = lab.take_events();
    for id in [B, C] {
        assert_eq!(history(&events, id), ["before", "learner", "learner", "after"], "node {id}");
    }
}

#[test]
fn polling_at_the_last_instant_ends() {
    for image in [Image::default(), founded_image(A, 3)] {
        let mut node = Stepper::new(builder(A).start(image, Seed::from_parts(7, 0), Time::ZERO).unwrap());
        node.submit(Time::ZERO, Command::Read);
        let effects = std::iter::from_fn(|| node.poll(Time::MAX));
        assert!((1..100).contains(&effects.take(100).count()));
    }
}

/// A follower turns its edits into a whole membership, based on the one that it knows. A new learner, and the first entry
/// of any other change, leave the voters as they are. So only the index shows that the leader's membership is newer.
#[test]
pub(crate) fn a_change_does_not_undo_one_that_its_node_has_not_seen() {
    let add_learner = Change::AddLearner { id: D, address: "d".into() };
    let add_voter = Change::AddVoter { id: D, address: "d".into() };
    for first in [add_learner, add_voter] {
        let mut lab = cluster(|builder| builder);
        lab.crash(D);
        lab.lose(|_, to, message| to == C && matches!(message.body, Body::Append { .. }));
        let confirmed = outcome(&mut lab, A, Command::ChangeMembership(vec![first]));
        assert!(matches!(confirmed, Event::Proposed { .. }), "{confirmed:?}");

        let second = Change::AddLearner { id: NodeId(5), address: "e".into() };
        lab.submit(C, Command::ChangeMembership(vec![second]));
        lab.run(20 * MILLI);
        lab.lose(|_, _, _| false);
        lab.run(SECOND);

        let members = node(&lab, A).members();
        assert!(members.addresses().contains_key(&D), "{members:?}");
    }
}

/// On x86-64, each move of a larger value is a call of `memcpy`.
#[test]
fn an_effect_has_at_most_128_bytes() {
    let bytes = size_of::<quorate_machine::EffectOf<RaftNode>>();
    assert!(bytes <= 128, "it has {bytes}");
}

/// The leader appends its own batch, and the followers forward theirs.
#[test]
fn a_full_batch_fits_into_the_largest_message() {
    const MESSAGE_BYTES_MAX: usize = 1_400;
    const PROPOSALS_PER_NODE: usize = 60;

    let mut lab = cluster(|builder| builder.max_message_bytes(MESSAGE_BYTES_MAX));
    let largest = Rc::new(Cell::new(0));
    let observed = Rc::clone(&largest);
    lab.lose(move |_, _, message| {
        observed.set(observed.get().max(message.bytes_bound()));
        false
    });

    for id in [A, B, C] {
        for _ in 0..PROPOSALS_PER_NODE {
            lab.submit(id, Command::Propose(vec![7; 10].into()));
        }
    }
    lab.run(SECOND);

    let events = lab.take_events();
    let proposed = events.iter().filter(|(_, event)| matches!(event, Event::Proposed { .. }));
    assert_eq!(proposed.count(), 3 * PROPOSALS_PER_NODE);
    assert!(largest.get() > MESSAGE_BYTES_MAX - 100, "no batch is full");
    assert!(largest.get() <= MESSAGE_BYTES_MAX, "a message may take {} bytes", largest.get());
}

/// The exhaustive search merges states with equal digests.
#[test]
fn nodes_with_different_logs_have_different_digests() {
    let [first, second] = ["a", "b"].map(|data| {
        let mut lab = cluster(|builder| builder);
        outcome(&mut lab, A, Command::Propose(data.into()));

        digest(node(&lab, A))
    });
    assert_ne!(first, second);
}
