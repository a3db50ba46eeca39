//! What an operator sees of a cluster, and the commands that steer it.

use quorate_machine::{NodeId, Tag};
use quorate_raft::{Index, Refusal, Role};
use quorate_replica::{Change, Command, Failure, MemberProgress, MemberRole};

use crate::{
    databases::{Cluster, LedgerQuery, Node},
    persistent::{ALL, SECOND, with_absent_follower},
};

type NodeCommand = Command<(u64, String), LedgerQuery>;

/// A healthy cluster with a short log, its leader, and the followers.
pub(crate) fn healthy_cluster() -> (Cluster, NodeId, [NodeId; 2]) {
    let mut cluster = Cluster::new(1);
    cluster.run_with_writes(SECOND, 10);
    cluster.run(SECOND / 4);
    let leader = cluster.leader().unwrap();
    let followers: Vec<_> = ALL.into_iter().filter(|id| *id != leader).collect();
    (cluster, leader, followers.try_into().unwrap())
}

fn node(cluster: &Cluster, id: NodeId) -> &Node {
    cluster.lab.node(id).unwrap()
}

fn progress(cluster: &Cluster, leader: NodeId, id: NodeId) -> MemberProgress {
    node(cluster, leader).members().into_iter().find(|member| member.id == id.0).unwrap().progress.unwrap()
}

/// Runs the cluster until the command has ended.
fn outcome(cluster: &mut Cluster, tag: Tag) -> Result<(), Failure> {
    let ended = (0..3_000).find_map(|_| {
        cluster.tick();
        cluster.outcomes.remove(&tag)
    });
    ended.unwrap()
}

pub(crate) fn execute(cluster: &mut Cluster, id: NodeId, command: NodeCommand) -> Result<(), Failure> {
    let tag = cluster.ask(id, command);
    outcome(cluster, tag)
}

#[test]
fn every_node_lists_the_members_and_the_leader_their_progress() {
    use MemberRole::{Joining, Learner, Voter};
    let (mut cluster, leader, [down, up]) = healthy_cluster();
    assert_eq!(execute(&mut cluster, leader, Command::AddLearner(NodeId(4), "four:1".into())), Ok(()));

    cluster.run(SECOND / 4);
    let add = Change { add: vec![(NodeId(5), "five:1".into())], remove: vec![] };
    assert_eq!(execute(&mut cluster, leader, Command::Change(add)), Ok(()));

    cluster.run(SECOND / 4);
    cluster.kill(down);
    cluster.run_with_writes(SECOND, 10);
    cluster.run(SECOND / 4);

    let members = node(&cluster, up).members();
    let roles: Vec<_> = members.iter().map(|member| (member.id, member.role)).collect();
    assert_eq!(roles, [(1, Voter), (2, Voter), (3, Voter), (4, Learner), (5, Joining)]);
    assert_eq!(members[3].address, "four:1");
    assert!(members.iter().all(|member| member.progress.is_none()));

    let [own, up, down, learner] = [leader, up, down, NodeId(4)].map(|id| progress(&cluster, leader, id));
    assert_eq!([own.lag, up.lag, down.lag, learner.match_index], [0, 0, 50, 0]);
    assert!(up.last_contact.unwrap() < SECOND / 10);
    assert!(down.last_contact.unwrap() > SECOND);
    assert_eq!(learner.last_contact, None);
}

#[test]
fn a_follower_in_a_snapshot_stream_reports_that_it_is_catching_up() {
    let (mut cluster, leader, absent) = with_absent_follower(1);
    cluster.slow_link_to.set(Some(absent));
    cluster.start(absent).unwrap();
    let follower = node(&cluster, absent);
    assert!(follower.applied() <= follower.committed());

    cluster.run(SECOND);

    assert_eq!(execute(&mut cluster, absent, Command::ReadBarrier), Err(Failure::CatchingUp));
    let follower = node(&cluster, absent);
    assert!(follower.is_catching_up());
    assert!(!node(&cluster, leader).is_catching_up());
    assert_eq!(follower.committed(), node(&cluster, leader).committed());
    assert!(progress(&cluster, leader, absent).is_receiving_snapshot);

    cluster.slow_link_to.set(None);
    cluster.settle_and_check(&ALL);
    assert!(!node(&cluster, absent).is_catching_up());
    assert!(!progress(&cluster, leader, absent).is_receiving_snapshot);
}

#[test]
fn the_leader_transfers_its_leadership_and_other_nodes_name_it() {
    let (mut cluster, leader, [first, second]) = healthy_cluster();
    let mut transfer = |id, to| execute(&mut cluster, id, Command::TransferLeadership(to));
    assert_eq!(transfer(first, Some(first)), Err(Failure::NotLeader { leader: leader.0 }));
    assert_eq!(
        transfer(leader, Some(NodeId(9))),
        Err(Failure::Refused(Refusal::NotAVoter { node: NodeId(9) }))
    );
    assert_eq!(transfer(leader, Some(leader)), Ok(()));
    assert_eq!(transfer(leader, Some(second)), Ok(()));
    assert_eq!(cluster.leader(), Some(second));
    assert_eq!(execute(&mut cluster, second, Command::TransferLeadership(None)), Ok(()));
    assert!(cluster.leader().is_some_and(|next| next != second));
}

#[test]
pub(crate) fn a_transfer_to_a_node_that_has_just_failed_is_a_failure() {
    let (mut cluster, leader, [down, _]) = healthy_cluster();
    cluster.kill(down);
    let tag = cluster.ask(leader, Command::TransferLeadership(Some(down)));
    assert_eq!(outcome(&mut cluster, tag), Err(Failure::TransferTimedOut));

    let leader = cluster.leader().unwrap();
    let again = execute(&mut cluster, leader, Command::TransferLeadership(Some(down)));
    assert_eq!(again, Err(Failure::Refused(Refusal::Unreachable { node: down })));
}

/// Raft rejects a second transfer, so the leader begins it when the first has failed.
#[test]
pub(crate) fn a_leader_steps_down_although_its_transfer_to_a_failed_node_is_in_progress() {
    let (mut cluster, leader, [down, up]) = healthy_cluster();
    cluster.kill(down);
    cluster.run_with_writes(SECOND / 10, 10); // so the transfer waits for the successor to catch up

    let transfer = cluster.ask(leader, Command::TransferLeadership(Some(down)));
    assert_eq!(execute(&mut cluster, leader, Command::HandOver), Ok(()));
    assert_ne!(node(&cluster, leader).raft().role(), Role::Leader);
    assert_eq!(outcome(&mut cluster, transfer), Err(Failure::TransferTimedOut));

    cluster.run(SECOND / 10);
    assert_eq!(cluster.leader(), Some(up));
}

/// At the time of the second check, the leader's last contact with the stopped node is still recent.
#[test]
pub(crate) fn a_node_must_stay_while_another_one_has_just_stopped() {
    let (mut cluster, leader, [first, second]) = healthy_cluster();
    let check = |cluster: &mut Cluster, id| execute(cluster, leader, Command::OkToStop(id));
    assert_eq!(ALL.map(|id| check(&mut cluster, id)), [Ok(()); 3]);

    cluster.kill(first);
    for id in [second, leader] {
        assert_eq!(check(&mut cluster, id), Err(Failure::NeededForQuorum { node: id.0 }));
    }

    assert_eq!(check(&mut cluster, first), Ok(()));
    let stranger = NodeId(9);
    assert_eq!(check(&mut cluster, stranger), Err(Failure::Refused(Refusal::NotAMember { node: stranger })));

    let on_follower = execute(&mut cluster, second, Command::OkToStop(first));
    assert_eq!(on_follower, Err(Failure::NotLeader { leader: leader.0 }));
}

#[test]
pub(crate) fn a_node_must_stay_while_another_one_is_catching_up() {
    let (mut cluster, leader, absent) = with_absent_follower(1);
    cluster.start(absent).unwrap();
    cluster.busy_until.insert(absent, cluster.lab.now() + 2 * SECOND);
    cluster.run(SECOND);
    assert!(node(&cluster, leader).raft().progress().any(|peer| peer.id == absent && peer.is_responsive));

    let check = |cluster: &mut Cluster| execute(cluster, leader, Command::OkToStop(leader));
    assert_eq!(check(&mut cluster), Err(Failure::NeededForQuorum { node: leader.0 }));

    cluster.run(3 * SECOND);
    assert_eq!(check(&mut cluster), Ok(()));
}

#[test]
fn a_compaction_empties_the_log_and_can_be_retried() {
    let (mut cluster, ..) = healthy_cluster();
    for id in [ALL, ALL].concat() {
        assert_eq!(execute(&mut cluster, id, Command::Compact), Ok(()));
        let status = node(&cluster, id).raft().status();
        assert!(status.committed > Index(20));
        assert_eq!(status.snapshot.index, status.committed);
        assert_eq!(status.first, status.committed.next());
    }

    for id in ALL {
        cluster.cut_power(id);
        cluster.start(id).unwrap();
    }
    cluster.settle_and_check(&ALL);
}

#[test]
fn a_compaction_keeps_nothing_for_a_dead_follower_that_needs_a_snapshot_anyway() {
    let (mut cluster, leader, absent) = with_absent_follower(1);
    let status = |cluster: &Cluster| node(cluster, leader).raft().status();
    let before = status(&cluster);
    assert!(progress(&cluster, leader, absent).match_index + 1 < before.first.0);

    cluster.run(SECOND / 4);
    assert_eq!(execute(&mut cluster, leader, Command::Compact), Ok(()));
    assert_eq!(status(&cluster).first, status(&cluster).committed.next());

    cluster.start(absent).unwrap();
    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn a_compaction_keeps_the_entries_that_a_follower_lacks() {
    let (mut cluster, leader, [down, _]) = healthy_cluster();
    cluster.kill(down);
    cluster.run_with_writes(SECOND / 2, 10);
    assert_eq!(execute(&mut cluster, leader, Command::Compact), Ok(()));

    let first = node(&cluster, leader).raft().status().first;
    assert_eq!(first.0, progress(&cluster, leader, down).match_index + 1);

    cluster.start(down).unwrap();
    cluster.settle_and_check(&ALL);
    assert_eq!(cluster.counters(leader).opened, 0);
}

/// The removal is in the leader's log, but joint consensus has not begun. It will leave two voters.
#[test]
pub(crate) fn a_node_must_stay_while_another_one_is_being_removed() {
    for phase in 0..5 {
        let (mut cluster, leader, [needed, removed]) = healthy_cluster();
        for id in ALL {
            cluster.lab.delay_disk(id, SECOND / 10);
        }

        cluster.run(phase * SECOND / 100);
        cluster.ask(leader, Command::Change(Change { add: vec![], remove: vec![removed] }));
        cluster.tick();

        let outcome = execute(&mut cluster, leader, Command::OkToStop(needed));
        assert_eq!(outcome, Err(Failure::NeededForQuorum { node: needed.0 }));
    }
}

#[test]
pub(crate) fn a_node_must_stay_while_the_leaders_disk_hangs() {
    let (mut cluster, leader, [needed, _]) = healthy_cluster();
    cluster.lab.delay_disk(leader, 600 * SECOND);
    cluster.run_with_writes(SECOND / 10, 10);

    let outcome = execute(&mut cluster, leader, Command::OkToStop(needed));
    assert_eq!(outcome, Err(Failure::NeededForQuorum { node: needed.0 }));
    assert_eq!(execute(&mut cluster, leader, Command::OkToStop(leader)), Ok(()));
}
