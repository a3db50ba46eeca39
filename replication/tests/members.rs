//! Membership changes, one node at a time.

pub(crate) mod careless;
pub(crate) mod oracle;

use core::time::Duration;
use std::collections::BTreeSet;

use quorate_machine::{Durable, NodeId, Rng, Seed, Time};
use quorate_replication::store::{Config, Copies, Event, Image, RecoverError, Refusal, Store};
use quorate_sim::depth;

use crate::lab::{Lab, any, get, got, nobody, put, refusal, some, stored};

fn majority_write(lab: &mut Lab, id: u64, among: &[u64]) {
    stored(lab.run(id, put("key", Some("value"), Copies::Majority, &nobody()), among));
}

fn majority_read(lab: &mut Lab, id: u64, among: &[u64]) -> Event {
    lab.run(id, get("key", Copies::Majority, &nobody()), among)
}

fn change(lab: &mut Lab, members: &[u64], parts: &[&[u64]]) {
    for id in members {
        lab.restart_with(*id, members);
    }
    for part in parts {
        lab.meet(part);
    }
}

/// Whether a node would start with these members.
fn try_members(lab: &Lab, id: u64, members: &[u64]) -> Result<(), RecoverError> {
    let config = Config::new(NodeId(id), ids(members));
    Store::recover(config, lab.image(id), Seed::from_parts(0, 0), Time::ZERO).map(drop)
}

fn ids(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Nodes 1 to 3 form a cluster. Nodes 4 and 5 are already running with all five in their lists.
fn three_of_five() -> Lab {
    Lab::with(5, |config| {
        if config.id <= NodeId(3) {
            config.members.truncate(3);
        }
    })
}

/// Restarts all members with this list, and waits as the guide says.
fn settle(lab: &mut Lab, members: &[u64]) {
    change(lab, members, &[members, members]);
    assert!(members.iter().all(|id| lab.status(*id).settled), "{members:?} do not settle");
}

/// Nodes 1, 2 and 3 have the write. Of those, only node 3 stays, and the others cannot reach it.
#[test]
pub(crate) fn a_read_after_two_members_were_removed_does_not_miss_a_write() {
    let mut lab = Lab::new(5);
    majority_write(&mut lab, 1, &[1, 2, 3]);
    change(&mut lab, &[2, 3, 4, 5], &[&[2, 3], &[4, 5]]);
    change(&mut lab, &[3, 4, 5], &[&[4, 5]]);
    assert_eq!(refusal(&majority_read(&mut lab, 4, &[4, 5])), Some(Refusal::NoAnswer));
    lab.meet(&[3, 4, 5]);
    assert_eq!(got(majority_read(&mut lab, 4, &[4, 5])).0, ["value"]);
}

#[test]
pub(crate) fn a_node_rejects_several_changes_at_once() {
    let lab = three_of_five();
    let cases: [[&[u64]; 3]; 4] = [
        [&[1, 2, 3, 4, 5], &[4, 5], &[]],
        [&[3], &[], &[1, 2]],
        [&[2, 3, 4], &[4], &[1]],
        [&[3, 4, 5], &[4, 5], &[1, 2]],
    ];
    for [members, added, removed] in cases {
        let error = RecoverError::SeveralChanges {
            recorded: ids(&[1, 2, 3]),
            added: ids(added),
            removed: ids(removed),
        };
        assert_eq!(try_members(&lab, 3, members), Err(error));
    }
}

/// All peers respond to node 1, but nodes 2 and 3 still have their first list, and form a majority of it.
#[test]
pub(crate) fn a_node_rejects_a_second_addition_until_all_have_the_first() {
    let mut lab = three_of_five();
    let all = [1, 2, 3, 4, 5];
    lab.restart_with(1, &[1, 2, 3, 4]);
    lab.meet_repeatedly(&all, 2);
    assert!(lab.status(1).vouches && !lab.status(1).settled);

    let error =
        RecoverError::StillJoining { recorded: ids(&[1, 2, 3, 4]), joining: NodeId(4), added: NodeId(5) };
    assert_eq!(try_members(&lab, 1, &all), Err(error));

    // The steps that the error names.
    majority_write(&mut lab, 2, &[2, 3]);
    settle(&mut lab, &[1, 2, 3, 4]);
    settle(&mut lab, &all);
    assert_eq!(got(majority_read(&mut lab, 5, &[1, 4, 5])).0, ["value"]);
}

/// Nodes 1 and 2 have the write. Node 3 has removed node 1, has not met node 2 since, and rejects its removal.
fn after_a_rejected_removal() -> Lab {
    let mut lab = Lab::new(3);
    majority_write(&mut lab, 1, &[1, 2]);
    lab.restart_with(3, &[2, 3]);

    let error = RecoverError::LastReplica { recorded: ids(&[2, 3]), removed: NodeId(2) };
    assert_eq!(try_members(&lab, 3, &[3]), Err(error));
    lab
}

#[test]
pub(crate) fn a_second_removal_waits_for_the_last_replica() {
    let mut lab = after_a_rejected_removal();
    settle(&mut lab, &[2, 3]);
    settle(&mut lab, &[3]);
    assert_eq!(got(majority_read(&mut lab, 3, &[3])).0, ["value"]);
}

#[test]
fn a_removed_member_returns_if_the_last_replica_is_lost() {
    let mut lab = after_a_rejected_removal();
    lab.restart_with(3, &[1, 2, 3]);
    lab.declare_lost(3, 2);
    settle(&mut lab, &[1, 3]);
    assert_eq!(got(majority_read(&mut lab, 3, &[1, 3])).0, ["value"]);
}

#[test]
fn the_only_survivor_serves_once_the_others_are_declared_lost() {
    let mut lab = after_a_rejected_removal();
    lab.declare_lost(3, 2);
    settle(&mut lab, &[3]);
    lab.assert_all_serve(&[3], 0);
}

#[test]
fn a_dead_minority_is_removed_without_a_declaration() {
    let mut lab = Lab::new(5);
    majority_write(&mut lab, 5, &[3, 4, 5]);
    change(&mut lab, &[1, 2, 3, 4], &[]);
    settle(&mut lab, &[1, 2, 3]);
    assert_eq!(got(majority_read(&mut lab, 1, &[1, 2])).0, ["value"]);
}

#[test]
fn the_addition_of_a_node_that_never_starts_is_taken_back() {
    for size in 1..=4 {
        let mut lab = Lab::new(size);
        let members = lab.all();
        for id in &members {
            lab.restart_with(*id, &[&members[..], &[9]].concat());
        }
        settle(&mut lab, &members);
    }
}

/// Node 2 accepts a write while node 3 is still one of its members. Since that one is stopped, node 1 must
/// acknowledge the write.
#[test]
pub(crate) fn a_write_during_a_removal_survives_the_next_one() {
    let mut lab = Lab::new(3);
    lab.restart_with(1, &[1, 2]);
    lab.meet(&[1, 2]);
    majority_write(&mut lab, 2, &[1, 2]);
    lab.restart_with(2, &[1, 2]);
    lab.meet(&[1, 2]);
    lab.restart_with(1, &[1]);
    assert_eq!(got(majority_read(&mut lab, 1, &[1])).0, ["value"]);
}

#[test]
pub(crate) fn a_node_that_starts_from_a_checkpoint_counts_for_reads_as_before() {
    let mut lab = Lab::new(3);
    let mut image = Image::default();
    lab.store(1).checkpoint(&mut |record| Store::absorb(&mut image, record).expect("its own records"));
    lab.start_from(1, image);
    assert_eq!(got(majority_read(&mut lab, 1, &[1, 2])).0, [""; 0]);
}

/// Writes or reads on any member, which reaches only some others.
fn ask(lab: &mut Lab, rng: &mut Rng, members: &[u64], expected: &mut BTreeSet<&'static str>) {
    const VALUES: [&str; 8] = ["0", "1", "2", "3", "4", "5", "6", "7"];
    let id = any(rng, members);
    let among = some(members, rng, id);
    if rng.below(2) == 0 {
        let value = any(rng, &VALUES);
        let write = lab.run(id, put("key", Some(value), Copies::Majority, &nobody()), &among);
        if matches!(write, Event::Stored { .. }) {
            expected.insert(value);
        }
    } else if let Event::Got { values, .. } = majority_read(lab, id, &among) {
        let misses = expected.iter().find(|value| !values.iter().any(|held| held == value.as_bytes()));
        assert_eq!(misses, None, "a read on node {id} of {members:?} misses a stored write");
    }
}

/// Removes a node, or lets one return, once the last change is complete. It keeps its old disk unless it rejects
/// the list. Returns whether there was a change.
fn change_any(
    lab: &mut Lab,
    rng: &mut Rng,
    members: &mut Vec<u64>,
    expected: &mut BTreeSet<&'static str>,
) -> bool {
    let node = any(rng, &lab.all());
    if *members == [node] || !members.iter().all(|id| lab.status(*id).settled) {
        return false;
    }
    if let Some(at) = members.iter().position(|id| *id == node) {
        members.remove(at);
    } else {
        members.insert(0, node);
        if try_members(lab, node, members).is_err() {
            lab.wipe_with(node, members);
        }
    }
    for id in members.clone() {
        lab.restart_with(id, members);
        let some = some(members, rng, id);
        lab.deliver_among(&some);
        ask(lab, rng, members, expected); // perhaps on one that still has the earlier members
    }
    true
}

#[test]
pub(crate) fn reads_of_majorities_find_all_writes_while_members_change() {
    let mut changes = 0;
    for seed in depth::seeds(200) {
        let mut rng = Rng::new(seed);
        let mut lab = Lab::with(5, |config| {
            config.give_up_after = Duration::from_millis(300);
            config.siblings_max = 1_000;
        });
        let mut members = lab.all();
        let mut expected = BTreeSet::new();
        for _ in 0..30 {
            match rng.below(4) {
                0 => changes += usize::from(change_any(&mut lab, &mut rng, &mut members, &mut expected)),
                1 => {
                    let id = any(&mut rng, &members);
                    let some = some(&members, &mut rng, id);
                    lab.meet(&some);
                }
                _ => ask(&mut lab, &mut rng, &members, &mut expected),
            }
        }

        lab.meet_repeatedly(&members, 5);
        lab.assert_all_serve(&members, seed);
    }
    assert!(!depth::requires_coverage() || changes > 200, "only {changes} changes");
}
