//! Complete searches of the first start of the Paxos log and the registers, and of a replacement during which the earlier
//! write-ahead log (WAL) returns.

use quorate_machine::NodeId;
use quorate_paxos::{
    identity::{ClusterId, Identity, Peer, Stage, WalId},
    log::{Command, Log, Role},
};
use quorate_sim::depth;
use quorate_stateright::{App, Budget, Kind, Report, Scope, Script};

use crate::{
    checks::search_from,
    logs::Chore,
    paxos::{OnPaxos, change_to},
    registers::Swaps,
};

/// The identity of a node once the first `count` nodes have created their cluster.
pub(crate) fn founded(id: NodeId, count: u64) -> Identity {
    let peer = |node: NodeId| Peer { node, wal: WalId(1 + node.0) };
    let initial = (0..count).map(NodeId).map(peer).collect();
    Identity { own: peer(id), stage: Stage::Admitted, cluster: ClusterId(1), initial }
}

/// Two clusters have no initial WAL in common.
pub(crate) fn has_one_cluster(identities: &[&Identity]) -> bool {
    let admitted = || identities.iter().filter(|identity| identity.stage == Stage::Admitted);
    admitted().all(|one| {
        let mut others = admitted().filter(|other| other.cluster != one.cluster);
        others.all(|other| other.initial.iter().all(|member| !one.initial.contains(member)))
    })
}

/// An initial member is admitted only once each of them has the same pledge on disk.
pub(crate) fn have_all_pledged(identities: &[&Identity], on_disks: &[&Identity]) -> bool {
    let has_pledged = |member: &Peer, cluster| {
        on_disks.iter().any(|it| it.own == *member && it.stage >= Stage::Pledged && it.cluster == cluster)
    };
    let mut admitted = identities.iter().filter(|identity| identity.stage == Stage::Admitted);
    admitted.all(|identity| identity.initial.iter().all(|member| has_pledged(member, identity.cluster)))
}

#[track_caller]
fn assert_reached(report: &Report, mark: &str) {
    assert!(!depth::is_full() || report.reached.contains(&mark), "the search has not reached `{mark}`");
}

/// All nodes have just started with empty disks, and their first messages are in flight.
fn first_start<A: App>(script: &mut Script<'_, A>) {
    for id in 0..script.world().app.nodes() {
        script.restart(id);
    }
}

#[test]
pub(crate) fn the_paxos_log_creates_one_cluster() {
    let founding = |nodes| OnPaxos::new(nodes, nodes, &[Chore::NewCluster]);
    let request = Budget { chores: 1, ..Budget::NONE };
    let duplicates = Scope { duplicating: true, ..Scope::PLAIN };
    let wrong_path = Budget { lost_disks: 1, returned_disks: 1, ..request };
    for report in [
        search_from(first_start, founding(2), Scope::SLOW_DISK, Budget { crashes: 1, ..request }),
        search_from(first_start, founding(2), duplicates, Budget { lost_disks: 1, ..request }),
        search_from(first_start, founding(2), Scope::PLAIN, wrong_path),
        search_from(|_| {}, founding(3), Scope::PLAIN, request),
    ] {
        assert_reached(&report, "a cluster is created");
    }
}

#[test]
pub(crate) fn the_registers_create_one_cluster() {
    let request = Budget { chores: 1, writes: 1, ..Budget::NONE };
    let wrong_path = Budget { lost_disks: 1, returned_disks: 1, ..request };
    for report in [
        search_from(
            first_start,
            Swaps::at_first_start(2),
            Scope::SLOW_DISK,
            Budget { crashes: 1, ..request },
        ),
        search_from(first_start, Swaps::at_first_start(2), Scope::PLAIN, wrong_path),
    ] {
        assert_reached(&report, "a swap succeeds");
    }
}

fn all(_: u64, _: u64) -> bool {
    true
}

fn among(ids: &[u64]) -> impl Fn(u64, u64) -> bool {
    |from, to| ids.contains(&from) && ids.contains(&to)
}

fn leads(node: &Log) -> bool {
    node.role() == Role::Leader
}

fn write(script: &mut Script<'_, OnPaxos>) {
    script.submit(0, Kind::Write, Command::Propose(script.world().app.logs.next_value()));
}

/// Node 0 leads. Node 2 has lost the disk with which it has acknowledged a write.
fn before_the_removal(script: &mut Script<'_, OnPaxos>) {
    first_start(script);
    script.run_until(0, all, |nodes| leads(nodes[0]));
    script.deliver(all);

    write(script);
    script.deliver(all);
    script.lose_disk(2);
    script.deliver(all);
}

/// Node 1 has accepted the removal of node 2, and the leader does not know that yet.
fn during_the_removal(script: &mut Script<'_, OnPaxos>) {
    before_the_removal(script);
    let last = script.world().nodes()[1].status().last;
    script.submit(0, Kind::Chore, change_to(2));
    script.run_until(0, all, |nodes| nodes[1].status().last != last);
}

/// The earlier WAL of node 2 does not know that it has been removed. The new one has fetched the log, and its probe is due.
fn during_the_addition(script: &mut Script<'_, OnPaxos>) {
    before_the_removal(script);
    script.submit(0, Kind::Chore, change_to(2));
    script.run_until(0, all, |nodes| leads(nodes[0]) && nodes[0].voters().len() == 2);
    script.deliver(all);

    script.submit(0, Kind::Chore, change_to(3));
    script.run_until(0, all, |nodes| nodes[2].status().committed == nodes[0].status().committed);
    script.deliver(all);
    script.time_out(0);
    script.lose(|_, to| to == 1);
}

/// Node 2 has committed a write with its new WAL and the leader, which is down. With the earlier WAL, node 1 would be a
/// majority without that write.
fn after_the_addition(script: &mut Script<'_, OnPaxos>) {
    during_the_addition(script);
    script.run_until(0, all, |nodes| leads(nodes[0]) && nodes[0].voters().len() == 3);
    script.deliver(all);

    write(script);
    script.deliver(among(&[0, 2]));
    script.lose(all);
    script.stop(0);
    script.restart(1);
    script.restart(2);
    script.time_out(1);
    script.submit(1, Kind::Read, Command::Read);
}

/// The earlier WAL returns at any step.
const RETURN: Budget = Budget { returned_disks: 1, ..Budget::NONE };

#[test]
pub(crate) fn the_paxos_log_is_safe_if_a_wal_returns_during_its_removal() {
    search_from(during_the_removal, OnPaxos::new(3, 3, &[]), Scope::PLAIN, RETURN);
}

#[test]
pub(crate) fn the_paxos_log_is_safe_if_a_wal_returns_during_the_addition() {
    let report = search_from(during_the_addition, OnPaxos::new(3, 3, &[]), Scope::PLAIN, RETURN);
    assert_reached(&report, "a lost WAL is replaced");
}

#[test]
pub(crate) fn the_paxos_log_is_safe_if_a_replaced_wal_returns_during_an_election() {
    let report = search_from(after_the_addition, OnPaxos::new(3, 3, &[]), Scope::PLAIN, RETURN);
    assert_reached(&report, "a read sees a write");
}
