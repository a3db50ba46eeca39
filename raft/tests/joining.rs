//! What a joining node may pass as its initial members: any nodes.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeMap;

use quorate_machine::Rng;
use quorate_raft::{
    Body, Builder, Change, Command, Entry, Event, Identity, Image, Index, Lab, NodeId, RaftNode, Refusal,
    Role, Stage, Term,
};
use quorate_sim::{depth, harness::pick};
use quorate_subjects::raft::started_lab;

use crate::node::{A, B, C, D, MILLI, SECOND, add, builder, cluster, listing, node, outcome, rejection};

/// A second joining node.
const E: NodeId = NodeId(5);

fn restart(lab: &mut Lab<RaftNode>, id: NodeId, builder: Builder) {
    lab.crash(id);
    lab.start(id, builder).unwrap();
}

fn commit(lab: &mut Lab<RaftNode>, id: NodeId, command: Command) {
    let event = outcome(lab, id, command);
    assert!(matches!(event, Event::Proposed { .. }), "{event:?}");
    lab.run(3 * SECOND);
}

#[test]
fn a_snapshot_without_a_membership_does_not_make_the_list_count() {
    let mut lab = cluster(|builder| builder);
    restart(&mut lab, D, listing(D, &[A]));
    outcome(&mut lab, A, Command::Compact { upto: Index(1), state: "state".into() });

    // The node gets only the snapshot of the time before the first membership entry. It has no membership.
    let identity = Identity {
        stage: Stage::Admitted,
        cluster: node(&lab, A).identity().cluster,
        ..node(&lab, D).identity().clone()
    };
    let mut image = Image { identity: Some(identity), ..Image::default() };
    let leader = lab.disk(A).unwrap();
    image.term = leader.term;
    image.snapshot.clone_from(&leader.snapshot);
    image.base = image.snapshot.as_ref().unwrap().last;
    lab.replace_disk(D, image);
    lab.start(D, listing(D, &[A])).unwrap();
    assert_eq!(node(&lab, D).members().target(), [A]);

    assert_eq!(rejection(&mut lab, D, &Command::Campaign), Refusal::NotAVoter { node: D });
    lab.run(5 * SECOND);
    assert_eq!(node(&lab, D).status().counters.elections, 0);

    // The only node that it knows is gone before it is added.
    lab.crash(A);
    lab.run(3 * SECOND);
    commit(&mut lab, B, Command::ChangeMembership(vec![add(D), Change::Remove { id: A }]));
    assert_eq!(node(&lab, D).members().voters().ids(), [B, C, D]);
    assert!(node(&lab, D).members().addresses().values().eq(["b", "c", "new"]));
}

#[test]
fn a_change_that_edits_the_list_is_rejected() {
    let mut lab = cluster(|builder| builder);
    restart(&mut lab, D, listing(D, &[A]));

    // The change is "A and E", and waits until this node is a member.
    let tag = lab.submit(D, Command::ChangeMembership(vec![add(E)]));
    lab.submit(A, Command::ChangeMembership(vec![add(D)]));
    lab.run(5 * SECOND);

    let events = lab.take_events();
    let (_, event) = events.iter().find(|(_, event)| event.tag() == Some(tag)).unwrap();
    assert!(matches!(event, Event::Rejected { .. }), "{event:?}");
    assert_eq!(node(&lab, A).members().target(), [A, B, C, D]);
}

#[test]
fn a_joining_node_that_lists_itself_does_not_lead() {
    for list in [&[D][..], &[A, D], &[A, B, C, D]] {
        let mut lab = cluster(|builder| builder);
        restart(&mut lab, D, listing(D, list));
        lab.submit(D, Command::Campaign);
        lab.run(5 * SECOND);
        assert_eq!(node(&lab, D).status().counters.elections, 0, "{list:?}");

        commit(&mut lab, A, Command::ChangeMembership(vec![add(D)]));
        assert_eq!(node(&lab, D).members().voters().ids(), [A, B, C, D], "{list:?}");
        assert_eq!(node(&lab, D).leader(), Some(A), "{list:?}");
    }
}

#[test]
fn an_id_is_added_again_with_another_disk() {
    for again in [add(C), Change::AddLearner { id: C, address: "new".into() }] {
        let mut lab = cluster(|builder| builder);
        commit(&mut lab, C, Command::Propose("x".into()));
        commit(&mut lab, A, Command::ChangeMembership(vec![Change::Remove { id: C }]));

        lab.replace_disk(C, Image::default());
        lab.start(C, builder(C)).unwrap();
        commit(&mut lab, A, Command::ChangeMembership(vec![again]));

        assert!(node(&lab, C).waiting().is_none() && node(&lab, A).are_members_settled());
        assert!(
            node(&lab, C).entries().any(|(_, entry)| entry.payload.data().is_some_and(|data| data == "x"))
        );
    }
}

/// What all nodes must agree on.
#[derive(Default)]
struct History {
    leaders: BTreeMap<Term, NodeId>,
    committed: BTreeMap<u64, Entry>,
    /// How often a joining node has led, and has restarted with entries or a snapshot but no membership.
    joiner_led: usize,
    restarted_without_membership: usize,
}

impl History {
    fn run(&mut self, lab: &mut Lab<RaftNode>, millis: u32) {
        let end = lab.now() + millis * MILLI;
        while let Some(id) = lab.next_step(end) {
            let Some(node) = lab.node(id) else { continue };
            let uses_its_list = id >= D && node.members().at() == Index::ZERO;
            assert!(!uses_its_list || node.role() == Role::Follower, "{id} campaigns with its list");
        }

        for (id, event) in lab.take_events() {
            self.check(id, &event);
        }
    }

    fn check(&mut self, id: NodeId, event: &Event) {
        if let Event::Role { role: Role::Leader, term, .. } = event {
            assert_eq!(*self.leaders.entry(*term).or_insert(id), id, "two leaders in {term:?}");
            self.joiner_led += usize::from(id >= D);
        }
        if let Event::Committed { first, entries } = event {
            for (index, entry) in (first.0..).zip(entries.iter()) {
                assert_eq!(self.committed.entry(index).or_insert_with(|| entry.clone()), entry);
            }
        }
        if let Event::Membership(members) = event {
            assert!([A, B, C].iter().all(|id| members.voters().contains(*id)), "a list has reached the log");
        }
        assert_ne!(*event, Event::Removed, "{id} was never removed");
    }
}

/// A joining node lists one node, which may be itself, the other joining node or no node at all.
/// Each message has one entry, so that a node can have any prefix of the log.
fn drawn(id: NodeId, rng: &mut Rng) -> Builder {
    let builder = if id < D { builder(id) } else { listing(id, &[pick(rng, &[A, B, C, D, E, NodeId(9)])]) };
    builder.configure(|config| config.batch_entries_max = 1)
}

/// Restarts, partitions, compacts and transfers the leadership while two nodes join.
fn join_under_faults(seed: u64) -> History {
    let ids = [A, B, C, D, E];
    let mut rng = Rng::new(seed);
    let mut history = History::default();

    // While an initial member has never responded to a leader, the log gets no membership entry.
    let mut lab = started_lab(seed, &ids, |id| drawn(id, &mut rng));
    lab.crash(C);
    lab.submit(A, Command::Propose("early".into()));
    history.run(&mut lab, 1_500);
    if rng.below(2) == 0 {
        for id in [A, B] {
            lab.submit(
                id,
                Command::Compact { upto: node(&lab, id).status().delivered, state: "state".into() },
            );
        }
    }
    lab.start(C, drawn(C, &mut rng)).unwrap();

    for step in 0..60 {
        let id = pick(&mut rng, &ids);
        match rng.below(8) {
            0 | 1 => {
                restart(&mut lab, id, drawn(id, &mut rng));
                let has_log = node(&lab, id).status().last.index > Index::ZERO;
                let uses_its_list = id >= D && node(&lab, id).members().at() == Index::ZERO;
                history.restarted_without_membership += usize::from(has_log && uses_its_list);
            }
            2 => lab.lose(move |from, to, _| from == id || to == id),
            // The joining nodes get snapshots and the first entry, but nothing after those.
            3 => lab.lose(|_, to, message| {
                let is_later = matches!(message.body, Body::Append { prev, .. } if prev.index == Index(1));
                to >= D && is_later
            }),
            4 => {
                let upto = node(&lab, id).status().delivered;
                lab.submit(id, Command::Compact { upto, state: "state".into() });
            }
            5 => _ = lab.submit(id, Command::ChangeMembership(vec![add(pick(&mut rng, &[D, E]))])),
            6 => {
                let leader = node(&lab, id).leader().unwrap_or(id);
                lab.submit(leader, Command::TransferLeadership(Some(id)));
                lab.submit(id, Command::Campaign);
            }
            _ => _ = lab.submit(id, Command::Propose(format!("{step}").into())),
        }
        history.run(&mut lab, [2, 20, 400][step % 3]);
    }

    lab.lose(|_, _, _| false);
    for _ in 0..3 {
        history.run(&mut lab, 2_000);
        lab.submit(A, Command::ChangeMembership(vec![add(D), add(E)]));
    }
    history.run(&mut lab, 2_000);
    for id in ids {
        assert_eq!(node(&lab, id).members().voters().ids(), ids, "seed {seed}");
        assert_eq!(node(&lab, id).status().delivered, node(&lab, A).status().delivered, "seed {seed}");
    }
    history
}

#[test]
fn joining_nodes_may_list_any_node() {
    let histories: Vec<_> = depth::seeds(100).map(join_under_faults).collect();
    if depth::requires_coverage() {
        assert!(histories.iter().any(|history| history.joiner_led > 0));
        assert!(histories.iter().any(|history| history.restarted_without_membership > 0));
    }
}
