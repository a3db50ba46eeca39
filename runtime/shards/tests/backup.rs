//! Backups, rescues and restores of a bank in the lab. `operator.rs` does the same with real nodes.

use std::{collections::BTreeMap, future::ready, ops::Range, time::Duration};

use quorate_machine::Rng;
use quorate_shards::{
    Backup, BackupError, Error, Layout, Rescue, block_on,
    machine::{self, Command, Config, Durable as _, Event, Image, Node, NodeId},
};
use quorate_sim::depth::is_full;

use crate::{
    bank::Bank,
    lab::{Cluster, transfer},
};

const ACCOUNTS: u64 = 24;
const FUNDS: i64 = 1_000;
const BACKUP_ID: u64 = 7;
/// A backup pauses writes, and reads the shards in two rounds, which must agree. If there are few shards, the
/// second round is this batch of its commands.
const SECOND_ROUND: usize = 3;

type Balances = BTreeMap<u64, i64>;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Five nodes with four shards, uneven latencies and disks, and states that take several chunks.
fn funded_cluster(layout: Layout, seed: u64) -> Cluster {
    let mut cluster = Cluster::with(5, |settings| {
        settings.layout = layout;
        settings.piece_bytes = 48;
    });
    cluster.call(1, Command::transact::<Bank>((0..ACCOUNTS).map(|account| (account, FUNDS)))).unwrap();
    if layout == Layout::Ranges {
        for at in [6, 12, 18] {
            cluster.call(1, Command::split::<Bank>(&at)).unwrap();
        }
        cluster.settle(1);
    }

    let mut rng = Rng::new(seed);
    for id in 1..=5 {
        cluster.lab.delay_disk(NodeId(id), rng.span(ms(1)..ms(8)));
    }
    cluster.lab.delay(move |_, _, _| rng.span(ms(1)..ms(12)));
    cluster
}

/// Schedules a transfer every 25 ms.
fn schedule_transfers(cluster: &mut Cluster, seed: u64, millis: u64) {
    let mut rng = Rng::new(seed);
    for at in (0..millis).step_by(25) {
        let from = rng.below(ACCOUNTS);
        let to = (from + 1 + rng.below(ACCOUNTS - 1)) % ACCOUNTS;
        // Amounts differ, so that two halves of transfers do not cancel out.
        let amount = 1 + i64::try_from(rng.below(60)).unwrap();
        cluster.lab.submit_after(ms(at), NodeId(1 + rng.below(5)), transfer(from, to, amount));
    }
}

/// Schedules splits, and the moves that the removal of node 5 causes.
fn schedule_changes(cluster: &mut Cluster, layout: Layout, seed: u64) {
    let mut rng = Rng::new(seed);
    if layout == Layout::Ranges {
        for at in [3, 9, 15, 21] {
            cluster.lab.submit_after(rng.span(ms(0)..ms(1_000)), NodeId(2), Command::split::<Bank>(&at));
        }
    }
    cluster.lab.submit_after(rng.span(ms(0)..ms(1_000)), NodeId(3), Command::remove(NodeId(5)));
}

/// Calls `before_batch` whenever the backup is about to submit commands.
fn backup_with(
    cluster: &mut Cluster,
    on: u64,
    mut before_batch: impl FnMut(&mut Cluster, &[Command]),
) -> Result<Vec<u8>, BackupError> {
    let status = cluster.status(on);
    let mut file = Vec::new();
    let execute = |commands: Vec<Command>| {
        before_batch(cluster, &commands);
        let tags: Vec<_> = commands.into_iter().map(|command| cluster.submit(on, command)).collect();
        let mut results = BTreeMap::new();
        while results.len() < tags.len() {
            let (_, event) = cluster.lab.next_event(ms(30_000)).expect("every call ends");
            let Event::Done { tag, result } = event else { panic!("{event:?}") };
            if tags.contains(&tag) {
                results.insert(tag, result);
            }
        }
        ready(results.into_values().collect())
    };
    block_on(machine::backup("bank", BACKUP_ID, &status, execute, &mut file))?;
    Ok(file)
}

pub(crate) fn backup(cluster: &mut Cluster, on: u64) -> Result<Vec<u8>, BackupError> {
    backup_with(cluster, on, |_, _| {})
}

/// Rescues the disks of these nodes. Also returns the backup file.
fn rescue(cluster: &Cluster, nodes: impl IntoIterator<Item = u64>) -> (Rescue, Vec<u8>) {
    let disks = nodes.into_iter().map(|id| (NodeId(id), cluster.lab.disk(NodeId(id)).unwrap().clone()));
    let rescue = Rescue::from_images::<Bank>("bank", disks).unwrap();
    let mut file = Vec::new();
    rescue.write_to(&mut file).unwrap();
    (rescue, file)
}

fn shards_of(file: &[u8]) -> Result<Vec<Bank>, BackupError> {
    let mut backup = Backup::read_from(file)?;
    std::iter::from_fn(|| backup.next_part().transpose()).collect()
}

/// The balances in a backup. Panics if an account is in two shards.
fn balances(file: &[u8]) -> Balances {
    let mut all = Balances::new();
    for (account, balance) in shards_of(file).unwrap().into_iter().flat_map(|shard| shard.0) {
        assert_eq!(all.insert(account, balance), None, "account {account} appears twice");
    }
    all
}

/// Asserts that a backup has all accounts and all the money, and returns its balances.
#[track_caller]
fn assert_consistent(file: &[u8]) -> Balances {
    let all = balances(file);
    assert!(all.keys().copied().eq(0..ACCOUNTS), "an account is missing: {all:?}");
    assert_eq!(all.values().sum::<i64>(), FUNDS * i64::try_from(ACCOUNTS).unwrap(), "{all:?}");
    all
}

/// A cluster of this many nodes that has started from a backup.
fn restored(file: &[u8], nodes: u64) -> Cluster {
    let mut cluster = Cluster::unstarted(nodes, |_| {});
    for id in 1..=nodes {
        let config = Config::new::<Bank>(NodeId(id), (1..=nodes).map(NodeId));
        let mut disk = Image::default();
        let write = |record| Node::absorb(&mut disk, record).map_err(std::io::Error::other);
        machine::restore::<Bank>(Backup::read_from(file).unwrap(), &config, write).unwrap();
        cluster.lab.replace_disk(NodeId(id), disk);
        cluster.start(id);
    }
    cluster.run_millis(5_000);
    cluster
}

/// The layout and the seed of each randomized run.
fn cases() -> impl Iterator<Item = (Layout, u64)> {
    let seeds: Range<u64> = if is_full() { 0..24 } else { 0..2 };
    seeds.map(|seed| (if seed % 3 == 1 { Layout::Hash(4) } else { Layout::Ranges }, seed))
}

#[test]
pub(crate) fn backups_during_transfers_splits_and_moves_keep_the_total() {
    let mut unsettled = 0;
    for (layout, seed) in cases() {
        let mut cluster = funded_cluster(layout, seed);
        schedule_transfers(&mut cluster, seed, 4_000);
        schedule_changes(&mut cluster, layout, seed);
        let mut states = Vec::new();
        for on in 1..=3 {
            cluster.run_millis(300);
            unsettled += usize::from(!cluster.status(on).is_settled);
            states.push(assert_consistent(&backup(&mut cluster, on).unwrap()));
        }
        assert_ne!(states[0], states[2], "nothing was transferred");
    }
    assert!(unsettled > 0, "no backup met a split or a move");
}

/// Nothing but the comparison of the two rounds protects a backup that outlasts its pause.
#[test]
pub(crate) fn a_backup_that_outlasts_its_pause_fails() {
    let mut cluster = Cluster::new(3, Layout::Hash(12));
    cluster.call(1, Command::transact::<Bank>((0..ACCOUNTS).map(|account| (account, FUNDS)))).unwrap();
    let mut batches = 0;
    let result = backup_with(&mut cluster, 1, |cluster, _| {
        batches += 1;
        if batches == SECOND_ROUND {
            cluster.run_millis(5_000);
            cluster.call(2, transfer(0, 1, 1)).unwrap();
        }
    });
    assert!(matches!(result, Err(BackupError::Changing { .. })), "{result:?}");
    assert_eq!(assert_consistent(&backup(&mut cluster, 1).unwrap())[&1], FUNDS + 1);
}

/// The transaction is applied in one shard and locked in the other, and neither log grows for a while.
#[test]
pub(crate) fn a_backup_waits_for_a_transaction_that_is_partly_applied() {
    let mut cluster = funded_cluster(Layout::Hash(4), 0);
    let leader = |cluster: &Cluster, key: &u64| {
        let part = cluster.node(1).part_of(key).unwrap();
        (1..=5).find(|id| {
            cluster.status(*id).parts.iter().any(|shard| shard.id == part && shard.leader == Some(*id))
        })
    };
    let account = (1..ACCOUNTS).find(|key| leader(&cluster, key) != leader(&cluster, &0)).unwrap();
    let coordinator = leader(&cluster, &0).unwrap();
    let participant = leader(&cluster, &account).unwrap();
    cluster.lab.lose(move |from, to, message| {
        (from.0, to.0) == (coordinator, participant) && format!("{message:?}").contains("Finish(Commit)")
    });
    cluster.submit(coordinator, transfer(0, account, 5));
    cluster.run_millis(500);

    let on = (1..=5).find(|id| ![coordinator, participant].contains(id)).unwrap();
    let result = backup(&mut cluster, on).map(|file| balances(&file));
    assert!(matches!(result, Err(BackupError::Node { source: Error::Unavailable, .. })), "{result:?}");
    cluster.lab.lose(|_, _, _| false);
    assert_eq!(assert_consistent(&backup(&mut cluster, on).unwrap())[&account], FUNDS + 5);
}

#[test]
pub(crate) fn a_deposed_leader_gives_no_stale_backup() {
    let mut cluster = Cluster::new(3, Layout::Hash(1));
    let old = cluster.status(1).parts[0].leader.unwrap();
    cluster.lab.pause(NodeId(old));
    cluster.lab.lose(move |from, to, _| from.0 == old || to.0 == old);
    assert_eq!(cluster.write(old % 3 + 1, 0, 5), Ok(5));

    cluster.lab.resume(NodeId(old));
    let result = backup(&mut cluster, old);
    assert!(
        matches!(result, Err(BackupError::Node { part: 1, source: Error::Unavailable, .. })),
        "{result:?}"
    );
}

#[test]
fn writes_continue_while_a_backup_is_fetched_even_if_leaders_change() {
    let mut cluster = funded_cluster(Layout::Hash(4), 0);
    let mut fetches = 0;
    let file = backup_with(&mut cluster, 1, |cluster, batch| {
        // A batch with a single command fetches data.
        if batch.len() != 1 {
            return;
        }

        fetches += 1;
        if fetches == 1 {
            let start = cluster.lab.now();
            cluster.call(2, Command::transact::<Bank>((0..ACCOUNTS).map(|account| (account, 1)))).unwrap();
            assert!(cluster.lab.now().since(start) < ms(1_000));
            for id in 2..=3 {
                cluster.lab.node_mut(NodeId(id)).unwrap().hand_over();
            }
            cluster.run_millis(2_000);
            assert_eq!(cluster.shards_led_by(2) + cluster.shards_led_by(3), 0);
        }
    });
    assert!(fetches >= 4);
    assert_consistent(&file.unwrap());
}

#[test]
fn writes_resume_if_the_node_that_takes_a_backup_crashes() {
    writes_resume_after(|cluster| cluster.lab.crash(NodeId(1)));
}

/// The node restarts so quickly that its peers never see it as unreachable.
#[test]
fn writes_resume_if_the_node_that_takes_a_backup_restarts() {
    writes_resume_after(|cluster| {
        cluster.lab.crash(NodeId(1));
        cluster.start(1);
    });
}

/// Node 1 abandons a backup while writes are paused. They must resume soon after the `fault` of that node.
fn writes_resume_after(fault: fn(&mut Cluster)) {
    let mut cluster = funded_cluster(Layout::Hash(4), 0);
    let mut batches = 0;
    let status = cluster.status(1);
    let execute = |commands: Vec<Command>| {
        batches += 1;
        // From the second round on, the commands get no results, so the backup fails in mid-pause.
        let mut count = 0;
        if batches < SECOND_ROUND {
            for command in commands {
                cluster.submit(1, command);
                count += 1;
            }
        }
        let mut next = || match cluster.lab.next_event(ms(10_000)) {
            Some((_, Event::Done { result, .. })) => result,
            other => panic!("{other:?}"),
        };
        ready((0..count).map(|_| next()).collect())
    };
    block_on(machine::backup("bank", BACKUP_ID, &status, execute, Vec::new())).unwrap_err();
    let tag = cluster.submit(2, Command::transact::<Bank>((0..ACCOUNTS).map(|account| (account, 1))));
    assert_eq!(cluster.lab.next_event(ms(1_000)), None, "writes are not paused");

    fault(&mut cluster);
    let start = cluster.lab.now();
    cluster.result(tag).unwrap();
    assert!(cluster.lab.now().since(start) < ms(3_500), "the pause ran into its time limit");
}

#[test]
fn writes_resume_on_a_node_that_led_only_during_a_part_of_the_backup() {
    let mut cluster = Cluster::new(3, Layout::Hash(3));
    let mut batches = 0;
    cluster.lab.lose(|from, to, _| from.0 == 2 || to.0 == 2);
    cluster.run_millis(3_000);
    assert_eq!(cluster.status(1).unreachable, [2]);

    let file = backup_with(&mut cluster, 1, |cluster, _| {
        batches += 1;
        if batches == 1 {
            cluster.lab.lose(|_, _, _| false);
            cluster.run_millis(8_000);
            assert_eq!(cluster.shards_led_by(2), 1);
        } else if batches == SECOND_ROUND {
            cluster.lab.node_mut(NodeId(2)).unwrap().hand_over();
            cluster.run_millis(1_500);
            assert_eq!(cluster.shards_led_by(2), 0);
        }
    });
    file.unwrap();
    let start = cluster.lab.now();
    assert_eq!(cluster.write(2, 0, 1), Ok(1));
    assert!(cluster.lab.now().since(start) < ms(1_000), "node 2 was still paused");
}

#[test]
fn many_small_shards_are_captured_within_the_pause() {
    let mut cluster = Cluster::with(3, |settings| {
        settings.layout = Layout::Hash(128);
        settings.call_timeout = ms(4_000);
    });
    cluster.lab.delay(|_, _, _| ms(40));
    for account in 0..40 {
        cluster.lab.submit_after(ms(100 * account), NodeId(2), Command::write::<Bank>(account, 1));
    }
    assert_eq!(shards_of(&backup(&mut cluster, 1).unwrap()).unwrap().len(), 128);
}

#[test]
fn a_restore_rejects_an_invalid_configuration() {
    let file = backup(&mut Cluster::new(1, Layout::Hash(1)), 1).unwrap();
    let edits: [fn(&mut Config); 4] = [
        |config| config.id = NodeId(2),
        |config| config.nodes.clear(),
        |config| config.settings.copies = 0,
        |config| config.settings.piece_bytes = 0,
    ];

    for edit in edits {
        let mut config = Config::new::<Bank>(NodeId(1), [NodeId(1)]);
        edit(&mut config);
        let mut records = 0;
        let count = |_| {
            records += 1;
            Ok(())
        };
        let result = machine::restore::<Bank>(Backup::read_from(&file[..]).unwrap(), &config, count);
        assert!(result.is_err(), "{config:?}");
        assert_eq!(records, 0, "{config:?}");
    }
}

#[test]
fn an_unavailable_shard_fails_the_backup_and_pauses_nothing() {
    let mut cluster = funded_cluster(Layout::Hash(4), 0);
    let lost = cluster.status(1).parts[0].nodes[..2].to_vec();
    let on = (1..=5).find(|id| !lost.contains(id)).unwrap();
    for id in &lost {
        cluster.lab.crash(NodeId(*id));
    }
    let mut batches = 0;
    let error = backup_with(&mut cluster, on, |_, _| batches += 1).unwrap_err();
    assert!(error.to_string().starts_with("shard 1 cannot be copied: the shard is unavailable"), "{error}");
    assert_eq!(batches, 1);
}

#[test]
pub(crate) fn a_restored_cluster_serves_splits_and_grows() {
    for (layout, nodes) in [(Layout::Ranges, 4), (Layout::Hash(4), 1)] {
        let mut old = funded_cluster(layout, 0);
        old.call(1, transfer(0, 23, 7)).unwrap();
        let file = backup(&mut old, 2).unwrap();
        let mut new = restored(&file, nodes);
        assert_eq!(new.status(1).layout, Some(layout));
        assert_eq!(new.status(1).parts.len(), 4);
        assert_eq!(shards_of(&backup(&mut new, 1).unwrap()).unwrap(), shards_of(&file).unwrap());
        let (_, rescued_file) = rescue(&new, 1..=nodes);
        assert_eq!(shards_of(&rescued_file).unwrap(), shards_of(&file).unwrap());

        new.add(1, 9);
        if layout == Layout::Ranges {
            new.call(1, Command::split::<Bank>(&9)).unwrap();
        }

        new.settle(1);
        assert_eq!(new.call(9, transfer(0, 23, 1)), Ok(vec![FUNDS - 8, FUNDS + 8]));
        for (account, balance) in assert_consistent(&backup(&mut new, 9).unwrap()) {
            assert_eq!(new.read(1, account), Ok(balance));
        }
    }
}

#[test]
pub(crate) fn a_rescue_at_any_moment_keeps_the_total_if_it_reports_no_loss() {
    let mut steps_with_locks = 0;
    let mut steps_with_splits = 0;
    let mut complete_rescues_without_a_node = 0;
    for (layout, seed) in cases().step_by(2) {
        let mut cluster = funded_cluster(layout, seed);
        schedule_transfers(&mut cluster, seed, 2_000);
        schedule_changes(&mut cluster, layout, seed);
        for step in 0..if is_full() { 100 } else { 25 } {
            cluster.run_millis(if is_full() { 20 } else { 60 });
            let parts = cluster.status(1).parts;
            steps_with_locks += usize::from(parts.iter().any(|part| part.has_locks));
            steps_with_splits +=
                usize::from(layout == Layout::Ranges && parts.iter().any(|shard| shard.first.is_none()));
            let (all, file) = rescue(&cluster, 1..=5);
            assert_eq!(all.losses(), []);
            assert_consistent(&file);

            let (most, file) = rescue(&cluster, (1..=5).filter(|id| *id != 1 + step % 5));
            if most.losses().is_empty() {
                complete_rescues_without_a_node += 1;
                assert_consistent(&file);
            }
        }
    }
    assert!(steps_with_locks > 0);
    assert!(steps_with_splits > 0);
    assert!(complete_rescues_without_a_node > 0);
}

#[test]
pub(crate) fn a_rescue_names_the_shards_that_have_lost_their_majority() {
    let mut cluster = funded_cluster(Layout::Hash(4), 0);
    let nodes = cluster.status(1).parts[0].nodes.clone();
    let account = (0..ACCOUNTS).find(|key| cluster.node(1).part_of(key) == Some(1)).unwrap();
    let others = || (1..=5).filter(|id| !nodes.contains(id));
    cluster.run_millis(1_000);
    cluster.lab.crash(NodeId(nodes[2]));
    assert_eq!(cluster.write(nodes[0], account, 5), Ok(FUNDS + 5));

    // The stale replica comes first and last: the newer log must win in either order.
    for survivors in [[nodes[2], nodes[1]], [nodes[1], nodes[2]]] {
        let (two, file) = rescue(&cluster, others().chain(survivors));
        assert_eq!(two.losses(), []);
        assert_eq!(balances(&file)[&account], FUNDS + 5);
    }

    let (one, file) = rescue(&cluster, others().chain([nodes[2]]));
    let expected = "shard 1 may lack acknowledged writes: too few intact replicas were found";
    assert_eq!(one.losses()[0].to_string(), expected);
    assert_eq!(restored(&file, 3).read(1, account), Ok(FUNDS));

    let (none, file) = rescue(&cluster, others());
    assert_eq!(none.losses()[0].to_string(), "shard 1 is empty: none of its replicas was found");
    assert_eq!(balances(&file).get(&account), None);
}

/// One replica of shard 1 has missed all splits. Only one or two disks are left.
#[test]
pub(crate) fn a_rescue_from_any_two_nodes_has_no_key_twice_and_reports_each_missing_one() {
    let mut cluster = Cluster::with(5, |settings| settings.layout = Layout::Ranges);
    cluster.call(1, Command::transact::<Bank>((0..ACCOUNTS).map(|account| (account, FUNDS)))).unwrap();
    cluster.run_millis(1_000);
    let stale = cluster.status(1).parts[0].nodes[2];
    let old_disk = cluster.lab.disk(NodeId(stale)).unwrap().clone();

    for at in [6, 12, 18] {
        cluster.call(1, Command::split::<Bank>(&at)).unwrap();
    }

    cluster.settle(1);
    cluster.run_millis(1_000);
    cluster.lab.replace_disk(NodeId(stale), old_disk);
    let mut rescues_of_only_the_stale_replica = 0;
    let pairs = (1..=5).flat_map(|one| (one..=5).map(move |other| [one, other]));
    for pair in pairs {
        let (rescue, file) = rescue(&cluster, pair);
        let has_lost_a_shard = rescue.losses().iter().any(|loss| loss.is_total);
        assert_eq!(
            balances(&file).len() < usize::try_from(ACCOUNTS).unwrap(),
            has_lost_a_shard,
            "{pair:?}: {rescue:?}"
        );

        // Count the rescues in which the stale replica is the only one of shard 1.
        let has_shard_1 = |id: &u64| cluster.status(stale % 5 + 1).parts[0].nodes.contains(id);
        if pair.contains(&stale) && pair.iter().all(|id| *id == stale || !has_shard_1(id)) {
            rescues_of_only_the_stale_replica += 1;
        }
    }
    assert!(rescues_of_only_the_stale_replica > 1);
}

#[test]
pub(crate) fn every_truncation_and_corruption_is_detected() {
    let mut cluster = Cluster::new(1, Layout::Hash(2));
    cluster.call(1, Command::transact::<Bank>((0..4).map(|account| (account, 1)))).unwrap();
    let file = backup(&mut cluster, 1).unwrap();
    for at in 0..file.len() {
        assert!(matches!(shards_of(&file[..at]), Err(BackupError::Damaged)), "cut at {at}");
        let mut flipped = file.clone();
        flipped[at] ^= 0x10;
        assert!(matches!(shards_of(&flipped), Err(BackupError::Damaged | BackupError::NotABackup)), "{at}");
    }
    assert!(matches!(shards_of(&[&file[..], &[0]].concat()), Err(BackupError::Damaged)));
    assert!(matches!(shards_of(b"quorate backup 1\n of a service"), Err(BackupError::NotABackup)));

    // A partly overwritten file has intact frames of two backups.
    cluster.call(1, Command::transact::<Bank>((0..4).map(|account| (account, 1)))).unwrap();
    let later = backup(&mut cluster, 1).unwrap();
    for at in 0..file.len() {
        let spliced = [&later[..at], &file[at..]].concat();
        assert!(spliced == file || spliced == later || shards_of(&spliced).is_err(), "spliced at {at}");
    }
}
