//! The checks of liveness: what must succeed once the faults have ended.

use std::time::Duration;

use quorate_machine::{NodeId, Tag};

use crate::{
    cluster::Cluster,
    coverage::Mark,
    network::{DELAY_MAX, Network},
    node::{Membership, Request},
    settings::{Draw, NODES, Protocol},
    storm::draw_change,
};

/// How long any one result may take. That is five times the timeout of a command.
const PATIENCE: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often a client submits a command before the run fails.
const ATTEMPTS: usize = 3;

/// Ends all faults. Every member must catch up without the help of a later command, and each kind of command must succeed.
pub fn check(cluster: &mut Cluster) {
    heal(cluster);
    cluster.run(DELAY_MAX);
    settle(cluster);

    if cluster.settings.protocol != Protocol::FixedRaft {
        change_membership(cluster);
    }
    if cluster.settings.protocol == Protocol::Raft {
        transfer_leadership(cluster);
    }
    serve_clients(cluster);

    settle(cluster);
    for id in NODES {
        cluster.assert_no_invalid_messages(id);
    }
}

/// A voter of a recovered cluster loses its disk. The operator removes it, and adds it again.
pub fn replace_a_voter(cluster: &mut Cluster) {
    let leader = settle(cluster);
    let voters = cluster.status(leader).unwrap().voters;
    let id = cluster.rng.pick(&voters);

    cluster.wipe(id);
    for to in [Membership::Absent, Membership::Voter] {
        assert!(repeat_change(cluster, id, to), "{id} does not become {to:?}{}", cluster.describe());
    }
    cluster.mark(Mark::Replacement, id);
}

/// Submits a change to the leader once per second. Returns whether it has completed in time.
fn repeat_change(cluster: &mut Cluster, id: NodeId, to: Membership) -> bool {
    for _ in 0..PATIENCE.as_secs() {
        if let [leader] = cluster.leaders()[..] {
            let status = cluster.status(leader).unwrap();
            if status.membership(id) == to && !status.is_changing && status.committed == status.last {
                return true;
            }
            cluster.lab.submit(leader, Request::Change { id, to });
        }
        cluster.run(Duration::from_secs(1));
    }
    false
}

fn heal(cluster: &mut Cluster) {
    cluster.set_network(&Network::default());
    for id in NODES {
        cluster.lab.delay_disk(id, Duration::from_millis(1));
        cluster.lab.resume(id);
        cluster.start(id);
    }
}

/// Waits until the cluster is settled, and returns its leader.
fn settle(cluster: &mut Cluster) -> NodeId {
    let leader = wait_for(cluster, settled_leader);
    leader.unwrap_or_else(|| panic!("the cluster has not settled{}", cluster.describe()))
}

/// The only leader, if no change is in progress and every member has applied all that any node has ever delivered.
fn settled_leader(cluster: &Cluster) -> Option<NodeId> {
    let [leader] = cluster.leaders()[..] else { return None };
    let status = cluster.status(leader)?;

    let has_caught_up = |id: NodeId| {
        let member = cluster.status(id).unwrap();
        cluster.applied(id) == status.last && !member.is_changing
    };
    let is_complete = status.committed == status.last && status.last == cluster.history.last_index();
    let is_settled =
        is_complete && status.voters.contains(&leader) && status.members().into_iter().all(has_caught_up);
    is_settled.then_some(leader)
}

/// Submits a random change to a random member, and checks that it completes.
fn change_membership(cluster: &mut Cluster) {
    for _ in 0..ATTEMPTS {
        let leader = settle(cluster);
        let status = cluster.status(leader).unwrap();
        let Some((id, to)) = draw_change(cluster, &status) else { return };
        let member = cluster.rng.pick(&status.members());

        let tag = cluster.lab.submit(member, Request::Change { id, to });
        wait_for(cluster, |cluster| cluster.outcome(tag));
        let next_leader = settle(cluster);
        if cluster.status(next_leader).unwrap().membership(id) == to {
            cluster.mark_under(Mark::Change, member, leader);
            return;
        }
    }
    panic!("no membership change has completed{}", cluster.describe());
}

fn transfer_leadership(cluster: &mut Cluster) {
    for _ in 0..ATTEMPTS {
        let leader = settle(cluster);
        let mut others = cluster.status(leader).unwrap().voters;
        others.retain(|id| *id != leader);
        if others.is_empty() {
            return;
        }

        let successor = cluster.rng.pick(&others);
        let tag = cluster.lab.submit(leader, Request::Transfer(successor));
        if succeeds(cluster, tag) && settle(cluster) == successor {
            cluster.mark_under(Mark::Transfer, successor, leader);
            return;
        }
    }
    panic!("no leadership transfer has succeeded{}", cluster.describe());
}

/// Checks that every member serves a read and a write.
fn serve_clients(cluster: &mut Cluster) {
    let leader = settle(cluster);
    let status = cluster.status(leader).unwrap();
    for id in status.members() {
        serve(cluster, id, "read", Cluster::read);
        serve(cluster, id, "write", Cluster::write);
    }

    for id in status.learners {
        cluster.mark(Mark::Learner, id);
    }
}

fn serve(cluster: &mut Cluster, id: NodeId, kind: &str, submit: fn(&mut Cluster, NodeId) -> Tag) {
    for _ in 0..ATTEMPTS {
        let tag = submit(cluster, id);
        if succeeds(cluster, tag) {
            return;
        }
        cluster.run(Duration::from_millis(100));
    }
    panic!("{id} has served no {kind}{}", cluster.describe());
}

fn succeeds(cluster: &mut Cluster, tag: Tag) -> bool {
    wait_for(cluster, |cluster| cluster.outcome(tag)) == Some(true)
}

fn wait_for<T>(cluster: &mut Cluster, result: impl Fn(&Cluster) -> Option<T>) -> Option<T> {
    let end = cluster.lab.now() + PATIENCE;
    while cluster.lab.now() < end {
        if let Some(found) = result(cluster) {
            return Some(found);
        }
        cluster.run(POLL_INTERVAL);
    }
    None
}
