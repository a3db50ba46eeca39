//! Membership changes, one node at a time.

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

/// Nodes 1 and 2 have the write, and are to be replaced by nodes 4 and 5.
#[test]
pub(crate) fn a_node_rejects_the_removal_of_two_members_at_once() {
    let mut lab = Lab::with(5, |config| {
        let members = if config.id <= NodeId(3) { [1, 2, 3] } else { [3, 4, 5] };
        config.members = members.map(NodeId).to_vec();
    });
    majority_write(&mut lab, 1, &[1, 2]);

    let config = Config::new(NodeId(3), [3, 4, 5].map(NodeId));
    let error = Store::recover(config, lab.image(3), Seed::from_parts(0, 0), Time::ZERO).err();
    assert_eq!(error, Some(RecoverError::SeveralRemoved { removed: vec![NodeId(1), NodeId(2)] }));
    assert_eq!(refusal(&majority_read(&mut lab, 4, &[4, 5])), Some(Refusal::NoAnswer));
}

/// Nodes 1 and 2 have the write. The others cannot reach them, and two of those were no members when it was
/// stored.
#[test]
pub(crate) fn a_read_after_two_members_have_returned_does_not_miss_a_write() {
    let mut lab = Lab::new(5);
    change(&mut lab, &[1, 2, 3, 4], &[&[1, 2, 3, 4]]);
    change(&mut lab, &[1, 2, 3], &[&[1, 2, 3]]);
    majority_write(&mut lab, 1, &[1, 2]);
    change(&mut lab, &[1, 2, 3, 4], &[&[1, 2], &[3, 4]]);
    change(&mut lab, &[1, 2, 3, 4, 5], &[&[1, 2], &[3, 4, 5]]);
    assert_eq!(refusal(&majority_read(&mut lab, 3, &[3, 4, 5])), Some(Refusal::NoAnswer));
    lab.meet(&[1, 2, 3, 4, 5]);
    assert_eq!(got(majority_read(&mut lab, 3, &[3, 4, 5])).0, ["value"]);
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

/// Removes a node, or lets one return, once all members count for reads. It keeps its old disk unless several others
/// were removed meanwhile. Returns whether there was a change.
fn change_any(
    lab: &mut Lab,
    rng: &mut Rng,
    members: &mut Vec<u64>,
    expected: &mut BTreeSet<&'static str>,
) -> bool {
    let node = any(rng, &lab.all());
    if *members == [node] || !members.iter().all(|id| lab.status(*id).vouches) {
        return false;
    }
    if let Some(at) = members.iter().position(|id| *id == node) {
        members.remove(at);
    } else {
        members.insert(0, node);
        let config = Config::new(NodeId(node), members.iter().copied().map(NodeId));
        if Store::recover(config, lab.image(node), Seed::from_parts(0, 0), Time::ZERO).is_err() {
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
