//! Membership changes (Raft §6, thesis §4). These tests also run with mutants.

use quorate_machine::Tag;
use quorate_quorum::Voters;
use quorate_raft::{
    Body, Builder, Chunk, Command, Event, Image, Index, Refusal, Rejected, Role, Seed, Snapshot, Time,
};

use crate::lab::{ELECTION, HEARTBEAT, Lab, add, add_learner, carries_entries, id, is_hello, remove};

/// n1 leads, and has recorded the initial members.
pub(crate) fn led(nodes: usize, initial: u64) -> Lab {
    let mut lab = Lab::changing(nodes, initial);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    lab
}

pub(crate) fn is_done(lab: &Lab, tag: Tag) -> bool {
    matches!(lab.outcome(tag), Some(Event::Proposed { .. }))
}

/// Thesis §4.2.1: an unresponsive joining node gets no vote, so the others continue without it.
#[test]
pub(crate) fn an_unresponsive_member_does_not_join() {
    let mut lab = led(2, 1);
    lab.isolate(id(2));
    let change = lab.change(id(1), [add(2, "nowhere")]);
    lab.run();
    lab.run_heartbeats(id(1), 10);
    let write = lab.propose_and_run(id(1), "on");
    assert!(is_done(&lab, change));
    assert!(is_done(&lab, write));
    assert_eq!(lab.voters(id(1)), [1]);
}

/// A leader that has committed nothing in its term does not know whether another change is committed. It
/// begins none.
#[test]
pub(crate) fn a_new_leader_rejects_changes_until_it_has_committed_an_entry() {
    let mut lab = led(4, 3);
    lab.lose(|packet| matches!(packet.message.body, Body::Append { .. }));
    lab.elect(id(2));
    let change = lab.change(id(2), [add(4, "new")]);
    assert_eq!(lab.refusal(change), Some(Refusal::Changing));
}

/// Thesis §4.1: n1 has begun a change that no other node has, and another leader's entry replaces it.
#[test]
pub(crate) fn a_replaced_change_is_undone() {
    let mut lab = led(4, 3);
    lab.isolate(id(1));
    lab.change(id(1), [add(4, "new")]);
    lab.run();
    assert_eq!(lab.raft(id(1)).members().target().len(), 4);

    lab.elect(id(2));
    lab.heal();
    lab.run_heartbeats(id(2), 2);
    assert_eq!(lab.raft(id(1)).members().target().len(), 3);
}

/// n1 alone has the entry that completes its removal, and n2's no-op replaces that. Elected again, n1 is one
/// of the voters, and not its own follower.
#[test]
pub(crate) fn a_node_whose_removal_is_replaced_is_a_voter_again() {
    let mut lab = led(3, 3);
    lab.change(id(1), [remove(1)]);
    while let Some(packet) = lab.next() {
        if lab.voters(id(1)) == [2, 3] {
            break;
        }
        lab.deliver(packet);
    }
    lab.wire.clear();
    lab.lose(|packet| packet.to == id(1) || matches!(packet.message.body, Body::Append { .. }));
    lab.elect(id(2));
    lab.lose(|packet| packet.to == id(3) && matches!(packet.message.body, Body::Append { .. }));
    lab.run_heartbeats(id(2), 2);
    assert_eq!(lab.voters(id(1)), [1, 2, 3]);
    lab.crash(id(2), usize::MAX);
    lab.restart(id(2));
    lab.elect(id(1));
    lab.wake_at_deadline(id(1));
    let is_sent_to = |node| lab.wire.iter().any(|packet| packet.to == id(node));
    assert!(is_sent_to(2));
    assert!(!is_sent_to(1));
}

/// n2 is down. If n3 left, n1 could not decide alone. So n3 stays until n2 is back.
#[test]
pub(crate) fn a_change_waits_for_a_majority() {
    let mut lab = led(3, 3);
    lab.isolate(id(2));
    lab.run_heartbeats(id(1), usize::try_from(ELECTION.as_millis() / HEARTBEAT.as_millis()).unwrap_or(0) + 2);
    lab.change(id(1), [remove(3)]);
    lab.run();
    lab.run_heartbeats(id(1), 4);
    let write = lab.propose_and_run(id(1), "on");
    assert!(is_done(&lab, write));

    lab.heal();
    lab.run_heartbeats(id(1), 4);
    assert_eq!(lab.voters(id(1)), [1, 2]);
}

/// Thesis §4.2.2: a leader that removes itself leads until that is committed, and then another member leads
/// immediately.
#[test]
pub(crate) fn a_removed_leader_finishes_the_change() {
    let mut lab = led(3, 3);
    lab.change(id(1), [remove(1)]);
    lab.run();
    assert!(lab.role(id(2)) == Role::Leader || lab.role(id(3)) == Role::Leader);
    assert_eq!(lab.role(id(1)), Role::Follower);
    assert_eq!(lab.voters(id(2)), [2, 3]);
}

/// Thesis §4.2.2: n1 removes itself and crashes when no other node has the last entry of that change. n2
/// cannot win n1's vote, because its log is shorter, so n1 must be elected once more.
#[test]
pub(crate) fn a_removed_node_can_finish_its_removal() {
    let mut lab = led(2, 2);
    lab.change(id(1), [remove(1)]);
    while let Some(packet) = lab.next() {
        if lab.voters(id(1)) == [2] {
            break;
        }
        lab.deliver(packet);
    }
    lab.crash(id(1), usize::MAX);
    lab.wire.clear();
    lab.restart(id(1));
    for _ in 0..3 {
        lab.campaign(id(2));
        lab.campaign(id(1));
    }
    assert_eq!(lab.voters(id(2)), [2]);
    assert_eq!(lab.role(id(2)), Role::Leader);
}

/// n3 is not sent the last entry of the change that removes it, until it requests votes.
#[test]
pub(crate) fn a_removed_member_learns_of_its_removal() {
    let mut lab = led(4, 4);
    lab.isolate(id(3));
    lab.change(id(1), [remove(3)]);
    lab.run();
    lab.run_heartbeats(id(1), 2);
    assert!(lab.raft(id(3)).members().target().contains(&id(3)));
    assert_eq!(lab.voters(id(1)), [1, 2, 4]);

    lab.heal();
    lab.campaign(id(3));
    lab.campaign(id(3));
    let removed = lab.raft(id(3));
    assert_eq!(lab.voters(id(3)), [1, 2, 4]);
    assert!(removed.are_members_settled());
    assert_eq!(lab.role(id(1)), Role::Leader);
}

/// Pre-vote responses arrive after one of their senders has become the leader. They are not a leadership
/// transfer.
#[test]
pub(crate) fn a_late_response_deposes_no_node() {
    let mut lab = led(3, 3);
    let term = lab.status(id(1)).term;
    let body = Body::PreVoted { campaign: term.next(), granted: true };
    lab.deliver(lab.packet(id(1), id(2), term, body));
    lab.run();
    lab.run_heartbeats(id(1), 2);
    assert_eq!(lab.role(id(1)), Role::Leader);
    assert_eq!(lab.status(id(1)).term, term);
}

/// An operator restarts n3 with itself as the only member, while the others can't be reached.
#[test]
pub(crate) fn a_member_that_is_restarted_with_another_list_does_not_lead_alone() {
    for mut lab in [Lab::changing(3, 3), Lab::changing(3, 3).with_id_zero()] {
        lab.elect(id(1));
        lab.run_heartbeats(id(1), 2);

        lab.isolate(id(3));
        lab.restart_with(id(3), |config| config.voters = Voters::majority([id(3)]).expect("one"));
        lab.campaign(id(3));
        assert_ne!(lab.role(id(3)), Role::Leader);
    }
}

/// A cluster of three voters and two learners, n4 and n5. n1 leads.
fn with_learners() -> Lab {
    let mut lab = led(5, 3);
    lab.change(id(1), [add_learner(4, "four"), add_learner(5, "five")]);
    lab.run();
    lab.run_heartbeats(id(1), 2);
    lab
}

/// Both learners respond to n1, but no voter does. These three of five nodes are not a majority of the
/// voters.
#[test]
pub(crate) fn learners_decide_nothing() {
    let mut lab = with_learners();
    lab.lose(|packet| [packet.from, packet.to].iter().any(|node| [id(2), id(3)].contains(node)));
    let write = lab.propose(id(1), "x");
    let read = lab.read(id(1));
    lab.run();
    lab.run_heartbeats(id(1), 1);
    assert_eq!(lab.log(id(4)), lab.log(id(1)));
    assert!(lab.outcome(write).is_none());
    assert!(lab.outcome(read).is_none());

    lab.campaign(id(4));
    assert_eq!(lab.role(id(4)), Role::Follower);
}

/// n4 gets all entries, and its clients write and read. n5 is down, and nothing waits for it, even when n4
/// becomes a voter.
#[test]
pub(crate) fn an_unresponsive_learner_delays_nothing() {
    let mut lab = with_learners();
    lab.isolate(id(5));
    let write = lab.propose_and_run(id(4), "x");
    let read = lab.read(id(4));
    lab.run();
    assert!(matches!(lab.outcome(read), Some(Event::Readable { .. })));

    lab.change(id(1), [add(4, "four")]);
    lab.run();
    lab.run_heartbeats(id(1), 2);
    assert!(is_done(&lab, write));
    assert_eq!(lab.applied(id(4)), ["x"]);
    assert_eq!(lab.voters(id(1)), [1, 2, 3, 4]);
}

/// A demoted leader, like a removed one, leads until the change is committed. Then it follows.
#[test]
pub(crate) fn a_leader_can_become_a_learner() {
    let mut lab = led(3, 3);
    lab.change(id(1), [add_learner(1, "one")]);
    lab.run();
    let next = if lab.role(id(2)) == Role::Leader { id(2) } else { id(3) };
    let write = lab.propose_and_run(next, "on");
    lab.run_heartbeats(next, 1);
    assert!(is_done(&lab, write));
    assert_eq!(lab.applied(id(1)), ["on"]);
    assert_eq!(lab.voters(id(1)), [2, 3]);
}

/// n4 is not sent the entry that removes it, and cannot be elected. It still sends pre-vote requests, since
/// it has no leader.
#[test]
pub(crate) fn a_removed_learner_learns_of_its_removal() {
    let mut lab = with_learners();
    lab.change(id(1), [remove(4)]);
    lab.run();
    assert!(lab.raft(id(4)).members().learners().contains(&id(4)));

    lab.campaign(id(4));
    assert!(!lab.raft(id(4)).members().addresses().contains_key(&id(4)));
}

/// n3 is dead, so the removal of n2 waits. It keeps waiting when n2 is elected.
#[test]
pub(crate) fn a_new_leader_does_not_count_on_dead_voters() {
    let mut lab = led(3, 3);
    lab.isolate(id(3));
    lab.run_heartbeats(id(1), 10);
    lab.change(id(1), [remove(2)]);
    lab.run_heartbeats(id(1), 2);
    lab.transfer(id(1));
    lab.run();
    assert_eq!(lab.role(id(2)), Role::Leader);
    assert!(lab.raft(id(2)).progress().any(|peer| peer.id == id(3) && !peer.is_responsive));
    let write = lab.propose(id(2), "on");
    lab.run_heartbeats(id(2), 2);
    assert!(is_done(&lab, write));
}

/// n3 responds to heartbeats, but its disk hangs. Without n2, nothing could be committed.
#[test]
pub(crate) fn a_change_does_not_count_on_a_hung_disk() {
    let mut lab = led(3, 3);
    lab.hold_disk(id(3), true);
    lab.change(id(1), [remove(2)]);
    lab.run_heartbeats(id(1), 4);
    let write = lab.propose(id(1), "on");
    lab.run_heartbeats(id(1), 2);
    assert!(is_done(&lab, write));
}

/// n2 lacks only a few entries, but these may be large.
#[test]
pub(crate) fn a_joining_node_that_lacks_entries_does_not_vote() {
    let mut lab = Lab::changing_with(2, 1, |config| {
        config.batch_bytes_max = 300;
        config.proposal_bytes_max = 100;
        config.snapshot_part_bytes_max = 100;
    });
    lab.elect(id(1));
    for _ in 0..20 {
        lab.propose(id(1), "an entry of which only two fit into a message");
    }
    lab.run_heartbeats(id(1), 2);
    lab.lose(|packet| {
        matches!(&packet.message.body, Body::Append { prev, entries, .. } if prev.index > Index(5) && prev.index < Index(20) && !entries.is_empty())
            || matches!(packet.message.body, Body::Rejected { hint, .. } | Body::RejectedWithRanges { hint, .. } if hint.index > Index(5))
    });
    lab.change(id(1), [add(2, "")]);
    lab.run_heartbeats(id(1), 4);
    assert!(lab.status(id(2)).last.index > Index(5));
    assert_eq!(lab.voters(id(1)), [1]);

    lab.heal();
    lab.run_heartbeats(id(1), 4);
    assert_eq!(lab.voters(id(1)), [1, 2]);
}

/// n5 never responds. Its addition can be cancelled, although there is a learner and the new leader has had
/// no contact with n3.
#[test]
pub(crate) fn a_stuck_addition_can_be_cancelled() {
    let mut lab = led(5, 3);
    lab.change(id(1), [add_learner(4, "")]);
    lab.run_heartbeats(id(1), 4);
    lab.lose(|packet| [packet.from, packet.to].iter().any(|node| [id(3), id(5)].contains(node)));
    lab.change(id(1), [add(5, "")]);
    lab.run_heartbeats(id(1), 4);
    lab.compact(id(2), &["the state"]);
    lab.transfer(id(1));
    lab.run();
    lab.run_heartbeats(id(2), 2);
    assert!(lab.raft(id(2)).members().are_changing());
    let cancel = lab.change(id(2), [remove(5)]);
    lab.run_heartbeats(id(2), 2);
    assert!(is_done(&lab, cancel));
    assert!(lab.raft(id(2)).are_members_settled());
}

/// The cluster has grown from n1 alone to three nodes. Two of them restart with the initial list.
#[test]
pub(crate) fn a_restart_follows_the_members_in_the_log() {
    let mut lab = led(3, 1);
    lab.change(id(1), [add(2, ""), add(3, "")]);
    lab.run_heartbeats(id(1), 4);
    lab.compact(id(2), &["the state"]);
    lab.restart_with(id(2), |_| {}); // it is not in its own list
    lab.restart_with(id(1), |_| {});
    lab.isolate(id(1));
    lab.campaign(id(1));
    assert_ne!(lab.role(id(1)), Role::Leader);
    assert_eq!(lab.voters(id(2)), [1, 2, 3]);
}

/// n2 has the entry that adds it, but misses a later one while the change waits for n3.
#[test]
fn a_joining_node_gets_no_vote_while_it_lags_by_more_than_two_election_timeouts() {
    let two_election_timeouts = 12; // in heartbeats
    for (heartbeats, voters) in [(2, vec![1, 2, 3]), (two_election_timeouts + 1, vec![1])] {
        let mut lab = led(3, 1);
        lab.lose(|packet| packet.to == id(3) && !is_hello(packet));
        lab.change(id(1), [add(2, "n2"), add(3, "n3")]);
        lab.run_heartbeats(id(1), 2);

        lab.lose(|packet| packet.to == id(3) || carries_entries(packet));
        lab.propose(id(1), "missed");
        lab.run_heartbeats(id(1), heartbeats);

        lab.lose(|packet| packet.to == id(2) && carries_entries(packet));
        lab.run_heartbeats(id(1), 3);
        assert_eq!(lab.voters(id(1)), voters, "n2 has lagged for {heartbeats} heartbeats");
    }
}

/// An application stores the image in a database of its own, and rebuilds the snapshot from its chunks.
#[test]
fn a_rebuilt_snapshot_keeps_the_members() {
    let mut lab = Lab::changing(2, 1);
    lab.elect(id(1));
    lab.change(id(1), [add(2, "")]);
    lab.run_heartbeats(id(1), 6);
    lab.compact(id(1), &["the state"]);
    lab.run();
    let stored = lab.disk(id(1));
    let snapshot = stored.snapshot.as_ref().expect("a snapshot");
    let rows: Vec<_> = snapshot.raw_parts().into_iter().map(Chunk::into_stored).collect();
    let rebuilt = Snapshot::new(snapshot.last, rows.into_iter().map(Chunk::from_stored).collect());
    assert_eq!(&rebuilt, snapshot);

    let base = snapshot.last;
    let identity = stored.identity.clone();
    let image = Image { identity, term: base.term, base, snapshot: Some(rebuilt), ..Image::default() };
    let builder = Builder::new(id(1), [(id(1), "")]).expect("one voter");
    let raft = builder.start(image, Seed::from_parts(0, 0), Time::ZERO).expect("a valid image");
    assert_eq!(raft.members(), lab.raft(id(1)).members());
}

/// A leader treats the joint initial voters of an earlier release like a change that another leader has begun.
#[test]
fn joint_initial_voters_become_the_new_side() {
    let [old, new] = [[3, 4, 5], [1, 2, 3]].map(|side| side.map(id));
    let voters = Voters::joint(new, old).expect("distinct ids");
    let incoming: Vec<_> = voters.incoming().map(|voter| voter.0).collect();
    let mut lab = Lab::changing_with(5, 5, |config| config.voters = voters.clone()).with_id_zero();
    lab.elect(id(3));
    lab.run_heartbeats(id(3), 3);
    let write = lab.propose_and_run(id(3), "a");
    assert!(is_done(&lab, write));
    assert_eq!(lab.voters(id(3)), incoming);
}

/// A follower does not send what no leader could take.
#[test]
fn members_with_long_addresses_are_rejected_immediately() {
    let mut lab = Lab::changing_with(3, 3, |config| config.proposal_bytes_max = 100);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    let address = "x".repeat(100);
    for node in [1, 2] {
        let change = lab.change(id(node), [add(4, &address)]);
        let outcome = lab.outcome(change);
        assert!(
            matches!(
                outcome,
                Some(Event::Rejected { error: Rejected { reason: Refusal::TooLarge { .. }, .. }, .. })
            ),
            "{outcome:?}"
        );
    }
}

/// Two of five have never been up.
#[test]
fn members_that_never_ran_can_be_removed_one_by_one() {
    let mut lab = Lab::changing(5, 5);
    lab.crash(id(4), 0);
    lab.crash(id(5), 0);
    lab.elect(id(1));
    for lost in [4, 5] {
        let removal = lab.change(id(1), [remove(lost)]);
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
    let mut lab = led(6, 3);
    lab.propose_and_run(id(1), "old");
    let replace = [add(4, "four"), add(5, "five"), add(6, "six"), remove(1), remove(2), remove(3)];
    let change = lab.change(id(2), replace); // any node forwards it
    lab.run();
    lab.run_heartbeats(id(1), 3);
    assert!(matches!(lab.outcome(change), Some(Event::Proposed { .. })), "{:?}", lab.outcome(change));
    let leader = [4, 5, 6].map(id).into_iter().find(|id| lab.role(*id) == Role::Leader).expect("a leader");
    assert_eq!(lab.voters(leader), [4, 5, 6]);
    assert_eq!(lab.raft(leader).members().addresses()[&id(5)], "five");

    lab.propose_and_run(leader, "new");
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
    let mut lab = Lab::changing(2, 1);
    lab.elect(id(1));
    lab.change(id(1), [add(2, "new")]);
    lab.run();
    let entry = lab.raft(id(1)).entries().last().expect("the change").1.clone();
    let quorate_raft::Payload::Data(bytes) = entry.payload else { panic!("members are data") };
    let tag = lab.submit(id(1), Command::Propose(bytes));
    assert_eq!(lab.refusal(tag), Some(Refusal::Reserved));
}

#[test]
pub(crate) fn unrecorded_members_stay_out_of_the_log() {
    let mut lab = Lab::changing(3, 3);
    lab.raft_mut(id(1)).leave_members_unrecorded();
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    assert_eq!(lab.log(id(2)), [1]);
}
