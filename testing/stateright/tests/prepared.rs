//! Complete searches from states that are too deep for a search, and rare in walks. A script leads to each, so these
//! tests show that one known danger is handled in every order, and do not look for unknown ones.

use quorate_machine::NodeId;
use quorate_raft::{Change, Command, RaftNode, Role};
use quorate_replication::{Seen, store::Copies::Majority};
use quorate_sim::depth;
use quorate_stateright::{App as _, Budget, Kind, Scope, Script};

use crate::{checks::search_from, logs::Chore, raft::OnRaft, store::Sessions};

/// The chore is an election.
const ELECTION: Budget = Budget { chores: 1, writes: 1, reads: 1, ..Budget::NONE };

fn all(_: u64, _: u64) -> bool {
    true
}

fn among(ids: &[u64]) -> impl Fn(u64, u64) -> bool {
    |from, to| ids.contains(&from) && ids.contains(&to)
}

fn leads(node: &RaftNode) -> bool {
    node.role() == Role::Leader
}

/// Restarts both nodes, so that they follow no leader. The candidate then wins with the voter's vote, and its first
/// entry reaches no other node.
fn elect(script: &mut Script<'_, OnRaft>, candidate: u8, voter: u64) {
    script.restart(candidate.into());
    script.restart(voter);
    script.run_until(candidate.into(), among(&[candidate.into(), voter]), |nodes| {
        leads(nodes[usize::from(candidate)])
    });
    script.lose(all);
}

/// Makes node 0 the leader, with a committed entry of its term on all nodes.
fn lead_with_node_0(script: &mut Script<'_, OnRaft>) {
    script.restart(2);
    elect(script, 0, 1);
    script.run_until(0, all, |nodes| {
        nodes[..3].iter().all(|node| node.status().committed == nodes[0].status().last.index)
    });
}

/// Node 1 has been elected and has committed a write. Node 0 has noticed neither, and still leads.
fn deposed_leader(script: &mut Script<'_, OnRaft>) {
    lead_with_node_0(script);
    elect(script, 1, 2);

    let value = script.world().app.logs.next_value();
    script.submit(1, Kind::Write, Command::Propose(value));
    let write = script.world().nodes()[1].status().last;
    script.run_until(1, among(&[1, 2]), |nodes| nodes[1].status().committed == write.index);

    script.stop(1);
    script.lose(all);
}

#[test]
pub(crate) fn raft_is_linearizable_with_a_deposed_leader() {
    let budget = Budget { reads: 2, ..Budget::NONE };
    search_from(deposed_leader, OnRaft::new(3, 3, &[]), Scope::PLAIN, budget);
}

/// Figure 8 (c) of the paper: a write of an earlier term is on a majority, but node 1 can still replace it.
fn figure_8(script: &mut Script<'_, OnRaft>) {
    lead_with_node_0(script);
    let value = script.world().app.logs.next_value();
    script.submit(0, Kind::Write, Command::Propose(value));
    script.lose(all);
    let write = script.world().nodes()[0].status().last;

    elect(script, 1, 2);
    elect(script, 0, 2);
    script.run_until(0, among(&[0, 2]), |nodes| nodes[2].status().last == write);
    script.deliver(|from, to| from == 2 && to == 0);
    script.stop(0);
    script.lose(all);

    // Node 1 learns the current term from a rejection.
    script.restart(1);
    script.restart(2);
    script.run_until(1, among(&[1, 2]), |nodes| nodes[1].status().term == nodes[2].status().term);
    script.lose(among(&[1, 2]));
}

#[test]
pub(crate) fn raft_is_safe_after_figure_8() {
    search_from(figure_8, OnRaft::new(3, 3, &[Chore::Elect]), Scope::PLAIN, ELECTION);
}

/// Node 2 has lost the disk with which it has acknowledged a write. Node 1 lacks that write, and the leader is down.
fn forgotten_write(script: &mut Script<'_, OnRaft>) {
    lead_with_node_0(script);
    script.submit(0, Kind::Write, Command::Propose(script.world().app.logs.next_value()));
    script.deliver(among(&[0, 2]));
    script.lose(all);

    script.lose_disk(2);
    script.stop(0);
    script.restart(1);
}

#[test]
pub(crate) fn raft_is_safe_after_a_lost_disk() {
    let budget = Budget { returned_disks: 1, ..ELECTION };
    search_from(forgotten_write, OnRaft::new(3, 3, &[Chore::Elect]), Scope::PLAIN, budget);
}

/// Node 2 has lost its disk, and the others have the same log.
fn before_the_removal(script: &mut Script<'_, OnRaft>) {
    lead_with_node_0(script);
    script.lose_disk(2);
    script.deliver(all);
}

/// Node 2 has been removed and added again. With its new WAL, it has committed a write that node 1 lacks, and the
/// leader is down. The earlier WAL knows nothing of that.
fn after_the_addition(script: &mut Script<'_, OnRaft>) {
    let settle = |script: &mut Script<'_, OnRaft>, change, voters| {
        script.submit(0, Kind::Chore, Command::ChangeMembership(vec![change]));
        script.run_until(0, all, |nodes| {
            nodes[1].members().voters().len() == voters && nodes[1].are_members_settled()
        });
        script.deliver(all);
    };

    before_the_removal(script);
    settle(script, Change::Remove { id: NodeId(2) }, 2);
    settle(script, Change::AddVoter { id: NodeId(2), address: "".into() }, 3);

    script.submit(0, Kind::Write, Command::Propose(script.world().app.logs.next_value()));
    script.deliver(among(&[0, 2]));
    script.stop(0);
    script.lose(all);
    script.restart(1);
}

/// The earlier WAL returns at any step of the removal, or of an election after the addition.
#[test]
pub(crate) fn raft_is_safe_while_a_replaced_wal_returns() {
    let removal = Budget { chores: 1, returned_disks: 1, ..Budget::NONE };
    search_from(before_the_removal, OnRaft::new(3, 3, &[Chore::Replace]), Scope::PLAIN, removal);

    let election = Budget { returned_disks: 1, ..ELECTION };
    search_from(after_the_addition, OnRaft::new(3, 3, &[Chore::Elect]), Scope::PLAIN, election);
}

#[test]
pub(crate) fn raft_is_safe_while_a_joining_node_changes_its_wal() {
    let budget = Budget { chores: 1, lost_disks: 1, returned_disks: 1, ..Budget::NONE };
    search_from(|_| {}, OnRaft::new(2, 1, &[Chore::Replace]), Scope::PLAIN, budget);
}

/// All nodes have just started with empty disks, and their first messages are in flight.
fn first_start(script: &mut Script<'_, OnRaft>) {
    for id in 0..script.world().app.nodes() {
        script.restart(id);
    }
}

#[test]
pub(crate) fn raft_creates_one_cluster() {
    let founding = |nodes| OnRaft::new(nodes, nodes, &[Chore::NewCluster]);
    let request = Budget { chores: 1, ..Budget::NONE };
    let duplicates = Scope { duplicating: true, ..Scope::PLAIN };
    let wrong_path = Budget { lost_disks: 1, returned_disks: 1, ..request };

    let reports = [
        search_from(first_start, founding(2), Scope::SLOW_DISK, Budget { crashes: 1, ..request }),
        search_from(first_start, founding(2), duplicates, Budget { chores: 2, lost_disks: 1, ..request }),
        search_from(first_start, founding(2), Scope::PLAIN, wrong_path),
        search_from(|_| {}, founding(3), Scope::PLAIN, request),
    ];
    assert!(
        !depth::is_full() || reports.iter().all(|report| report.reached.contains(&"a cluster is created"))
    );
}

/// Node 0 deletes a value while it reads the key. The others have ordered a new value before that deletion, and
/// node 0 lacks it. So the key was never empty.
fn deletion_during_a_read(script: &mut Script<'_, Sessions>) {
    script.submit(0, Kind::Write, script.world().app.put(Seen::default()));
    script.deliver(all);

    // Node 1 responds to the read before it has the tombstone.
    let token = script.world().app.tokens().next().unwrap();
    script.submit(0, Kind::Write, script.world().app.delete(token));
    script.submit(0, Kind::Read, script.world().app.get());
    script.deliver(|from, to| from == 0 && to == 1);
    script.deliver(|from, to| from == 1 && to == 0);

    script.submit(2, Kind::Write, script.world().app.put(Seen::default()));
    script.submit(2, Kind::Read, script.world().app.get());
    script.deliver(among(&[1, 2]));
    script.lose(|from, to| from == 2 && to == 0);
    assert_eq!(script.world().app.most_siblings, 2);

    // Both acknowledge the tombstone.
    script.deliver(|from, _| from == 0);
    script.deliver(|_, to| to == 0);
    script.stop(2);
}

#[test]
pub(crate) fn the_store_is_linearizable_while_it_purges() {
    let budget = Budget { timeouts: 2, ..Budget::NONE };
    search_from(deletion_during_a_read, Sessions::new(3, Majority, Majority), Scope::PLAIN, budget);
}
