//! Membership changes: Raft §6, thesis §4.

use core::cell::Cell;
use std::rc::Rc;

use quorate_quorum::Voters;
use quorate_raft::{
    Body, Command, Config, Durable, Event, Image, Index, Message, Raft, Refusal, Role, Snapshot, Time,
};

use crate::lab::{ELECTION, Lab, Packet, id};

/// An application stores the image in a database of its own, and rebuilds the snapshot from its chunks.
#[test]
fn a_rebuilt_snapshot_keeps_the_members() {
    let mut lab = Lab::changing(2, 1);
    lab.elect(id(1));
    lab.change(id(1), |members| members.add(id(2), ""));
    lab.run_heartbeats(id(1), 6);
    lab.compact(id(1), &["the state"]);
    lab.run();
    let stored = lab.disk(id(1));
    let snapshot = stored.snapshot.as_ref().expect("a snapshot");
    assert_eq!(&Snapshot::new(snapshot.last, snapshot.raw_parts().to_vec()), snapshot);

    // Without them, the entries that are kept for followers still have the members.
    let image =
        Image { snapshot: Some(Snapshot::new(snapshot.last, snapshot.parts().to_vec())), ..stored.clone() };
    let config = Config::new(id(1), Voters::majority([id(1)]).expect("one voter"));
    let raft = Raft::recover(config, image, 0, Time::ZERO).expect("a valid image");
    assert_eq!(raft.members(), lab.raft(id(1)).members());
}

/// n3 has restarted and knows no leader, and the faulty n2 reports that it has stepped down.
#[test]
fn only_the_sender_of_a_notice_has_stepped_down() {
    let mut lab = Lab::new(3);
    lab.elect(id(1));
    lab.restart_with(id(3), |_| {});
    let message = Message { term: lab.status(id(1)).term, body: Body::Commit { committed: Index::ZERO } };
    lab.deliver(Packet { from: id(2), to: id(3), message });
    lab.run_heartbeats(id(1), 1);
    assert_eq!(lab.status(id(3)).leader, Some(id(1)));
}

/// The successor is the only voter. It is woken late, while it waits for its disk.
#[test]
fn the_deadline_of_a_lone_successor_advances() {
    let mut lab = Lab::changing(2, 2);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    lab.change(id(1), |members| members.remove(id(1)));
    while lab.role(id(2)) != Role::Candidate {
        let packet = lab.next().expect("the transfer continues");
        lab.deliver(packet);
    }
    lab.hold_disk(id(2), true);
    lab.run();
    let before = lab.deadline(id(2));
    lab.wait(id(2), ELECTION * 2);
    assert!(lab.deadline(id(2)) > before);
}

/// A faulty follower keeps sending new batches during a leadership transfer. The leader remembers only some.
#[test]
fn a_leader_that_transfers_leadership_remembers_few_batches() {
    let mut lab = Lab::with(&[&[][..]; 3], |config| config.outstanding_max = 4);
    lab.elect(id(1));
    lab.lose(|packet| matches!(packet.message.body, Body::Appended { .. }));
    lab.propose(id(1), "before");
    lab.run();
    lab.hand_over(id(1));
    let term = lab.status(id(1)).term;
    for sequence in 1..50 {
        let body = Body::Forward { incarnation: 1, sequence, payloads: vec!["x".into()].into() };
        lab.deliver(Packet { from: id(2), to: id(1), message: Message { term, body } });
    }
    lab.lose(|_| false);
    let given_back = Rc::new(Cell::new(0));
    let count = Rc::clone(&given_back);
    lab.lose(move |packet| {
        let answers = matches!(packet.message.body, Body::Forwarded { first: Some(_), .. });
        count.set(count.get() + u32::from(answers));
        false
    });
    lab.run_heartbeats(id(1), 2);
    assert_eq!(given_back.get(), 4 + 2, "and one notice per follower about all later batches");
}

/// The configured voters may be a joint configuration. Then both sides decide, permanently.
#[test]
fn joint_voters_that_are_fixed_stay() {
    let sides = [[1, 2, 3], [3, 4, 5]].map(|side| side.map(id));
    let voters = Voters::joint(sides[0], sides[1]).expect("distinct ids");
    let mut lab = Lab::with(&[&[][..]; 5], |config| config.voters = voters.clone());
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 3);
    let write = lab.propose(id(1), "a");
    lab.run();
    assert!(matches!(lab.outcome(write), Some(Event::Proposed { .. })));
    assert_eq!(*lab.raft(id(1)).members().voters(), voters);
}

/// A follower does not send what no leader could take.
#[test]
fn members_with_long_addresses_are_rejected_immediately() {
    let mut lab = Lab::changing_with(3, 3, |config| config.proposal_bytes_max = 100);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    for node in [1, 2] {
        let change = lab.change(id(node), |members| members.add(id(4), "x".repeat(100)));
        let outcome = lab.outcome(change);
        assert!(
            matches!(outcome, Some(Event::Refused { refusal: Refusal::TooLarge { .. }, .. })),
            "{outcome:?}"
        );
    }
}

/// Otherwise proposals would wait for a successor that does not exist.
#[test]
fn a_single_member_goes_on_leading() {
    let mut lab = Lab::changing(1, 1);
    lab.elect(id(1));
    lab.hand_over(id(1));
    let write = lab.propose(id(1), "on");
    lab.run();
    assert!(matches!(lab.outcome(write), Some(Event::Proposed { .. })));
}

/// Two of five have never been up. No node runs an older version, so each can be removed.
#[test]
fn lost_members_can_be_removed_one_by_one() {
    let mut lab = Lab::changing(5, 5);
    lab.all_follow_changes();
    lab.crash(id(4), 0);
    lab.crash(id(5), 0);
    lab.elect(id(1));
    for lost in [4, 5] {
        let removal = lab.change(id(1), |members| members.remove(id(lost)));
        lab.run();
        lab.run_heartbeats(id(1), 3);
        assert!(matches!(lab.outcome(removal), Some(Event::Proposed { .. })), "{:?}", lab.outcome(removal));
    }
    assert_eq!(lab.voters(id(1)), [1, 2, 3]);
}

/// All three members are replaced in one change, while the log is compacted. The new ones get the snapshot,
/// with the members in it.
#[test]
fn all_members_can_be_replaced_in_one_change() {
    let mut lab = Lab::changing(6, 3);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    lab.propose(id(1), "old");
    lab.run();
    let replace = |members: quorate_raft::Members| {
        let members = members.add(id(4), "four")?.add(id(5), "five")?.add(id(6), "six")?;
        members.remove(id(1))?.remove(id(2))?.remove(id(3))
    };
    let change = lab.change(id(2), replace); // any node forwards it
    lab.run();
    lab.run_heartbeats(id(1), 3);
    assert!(matches!(lab.outcome(change), Some(Event::Proposed { .. })), "{:?}", lab.outcome(change));
    let leader = [4, 5, 6].map(id).into_iter().find(|id| lab.role(*id) == Role::Leader).expect("a leader");
    assert_eq!(lab.voters(leader), [4, 5, 6]);
    assert_eq!(lab.raft(leader).members().addresses()[&id(5)], "five");

    lab.propose(leader, "new");
    lab.run();
    assert_eq!(lab.applied(leader), ["old", "new"]);
    lab.compact(leader, &["state"]);
    lab.run();
    lab.crash(leader, usize::MAX);
    lab.restart(leader);
    assert_eq!(lab.voters(leader), [4, 5, 6], "the snapshot has the members");
}

/// A proposal that looks like a membership entry would change the membership unnoticed.
#[test]
fn proposals_cannot_pose_as_members() {
    let mut lab = Lab::changing(1, 1);
    lab.elect(id(1));
    lab.change(id(1), |members| members.add(id(2), "new"));
    lab.run();
    let entry = lab.raft(id(1)).entries().last().expect("the change").1.clone();
    let quorate_raft::Payload::Data(bytes) = entry.payload else { panic!("members are data") };
    let tag = lab.submit(id(1), Command::Propose(bytes));
    assert!(matches!(lab.outcome(tag), Some(Event::Refused { refusal: Refusal::Reserved, .. })));
}

/// Naming the leader itself, or a node that is not a voter, changes nothing.
#[test]
fn a_leader_transfers_leadership_to_the_voter_that_is_named() {
    for (named, leader) in [(2, 2), (3, 3), (1, 1), (9, 1)] {
        let mut lab = Lab::with(&[&[][..]; 3], |_| {});
        lab.elect(id(1));
        lab.run();
        lab.hand_over_to(id(1), id(named));
        lab.run();
        assert_eq!(lab.status(id(leader)).leader, Some(id(leader)), "n{named} was named");
    }
}
