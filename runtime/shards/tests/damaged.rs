//! Rescues from the data directories of real nodes, of which some have lost the end of their WAL.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_shards::{Backup, Config, Layout, Rescue, Shards, block_on};
use quorate_sim::{harness::copy_directory, ports::free_addresses};
use tempfile::TempDir;

use crate::bank::Bank;

/// The directories of a stopped cluster with one shard.
struct Stopped {
    data: TempDir,
    /// The acknowledged balance of account 0.
    balance: i64,
}

impl Stopped {
    /// Node 3 has missed all writes but the first. The WAL of node 1 has several segments.
    fn new() -> Self {
        let mut cluster = Self { data: tempfile::tempdir().unwrap(), balance: 0 };
        let addresses = free_addresses::<3>();

        // A segment ends long before the next checkpoint is due only if the state is large.
        let nodes = [1, 2, 3].map(|id| cluster.start(id, &addresses));
        block_on(nodes[0].new_cluster()).unwrap();
        block_on(nodes[2].transact((1..1_000).map(|account| (account, 1 << 60)))).unwrap();
        stop(&nodes);

        // A checkpoint can replace the segments while the nodes stop.
        loop {
            let nodes = [1, 2].map(|id| cluster.start(id, &addresses));
            loop {
                cluster.balance = block_on(nodes[0].write(0, 1)).unwrap();
                assert!(cluster.balance < 10_000, "the WAL never has several segments");
                if has_records_in_a_later_segment(&cluster.directory(1)) {
                    break;
                }
            }

            stop(&nodes);
            if has_records_in_a_later_segment(&cluster.directory(1)) {
                return cluster;
            }
        }
    }

    fn start(&self, id: u64, addresses: &[String]) -> Shards<Bank> {
        let nodes = (1..).zip(addresses.iter().map(String::as_str));
        let mut config = Config::new("bank", id, self.directory(id), nodes).unwrap();
        config.settings.layout = Layout::Hash(1);
        config.settings.call_timeout = Duration::from_secs(120);
        config.host.checkpoint_bytes_min = 1 << 10;
        Shards::start(config).unwrap()
    }

    fn directory(&self, id: u64) -> PathBuf {
        self.data.path().join(id.to_string())
    }

    /// A copy of a node's directory, with this damage.
    fn damaged(&self, id: u64, damage: Damage) -> PathBuf {
        let copy = self.data.path().join(format!("{id}-{damage:?}"));
        copy_directory(&self.directory(id), &copy);

        damage.apply(&copy);
        copy
    }
}

fn stop(nodes: &[Shards<Bank>]) {
    for node in nodes {
        block_on(node.stop()).unwrap();
    }
}

/// The segments of the WAL, in order.
fn segments(directory: &Path) -> Vec<PathBuf> {
    let names = fs::read_dir(directory).unwrap().map(|file| file.unwrap().file_name());
    let mut numbers: Vec<u64> =
        names.filter_map(|name| name.to_str()?.strip_prefix("journal-")?.parse().ok()).collect();
    numbers.sort_unstable();
    numbers.iter().map(|number| directory.join(format!("journal-{number}"))).collect()
}

fn has_records_in_a_later_segment(directory: &Path) -> bool {
    let current = fs::read_to_string(directory.join("CURRENT")).unwrap();
    let Some(last) = segments(directory).pop() else { return false };
    current.contains("journal_last") && fs::metadata(last).is_ok_and(|file| file.len() > 200)
}

#[derive(Clone, Copy, Debug)]
enum Damage {
    /// A crash has interrupted a write. No acknowledged record is lost, but a rescue cannot know that.
    TornWrite,
    LastRecordCut,
    LastRecordCorrupt,
    LastSegmentEmptied,
    LastSegmentDeleted,
    WalDeleted,
}

impl Damage {
    const ALL: [Self; 6] = [
        Self::TornWrite,
        Self::LastRecordCut,
        Self::LastRecordCorrupt,
        Self::LastSegmentEmptied,
        Self::LastSegmentDeleted,
        Self::WalDeleted,
    ];

    fn apply(self, directory: &Path) {
        let last = segments(directory).pop().unwrap();
        let mut bytes = fs::read(&last).unwrap();
        match self {
            Self::TornWrite => fs::write(last, [&bytes[..], &[1, 2, 3]].concat()).unwrap(),
            Self::LastRecordCut => fs::write(last, &bytes[..bytes.len() - 1]).unwrap(),
            Self::LastRecordCorrupt => {
                *bytes.last_mut().unwrap() ^= 1;
                fs::write(last, bytes).unwrap();
            }
            Self::LastSegmentEmptied => fs::write(last, []).unwrap(),
            Self::LastSegmentDeleted => fs::remove_file(last).unwrap(),
            Self::WalDeleted => delete_wal(directory),
        }
    }
}

fn delete_wal(directory: &Path) {
    for file in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let name = file.file_name().into_string().unwrap();
        if name == "CURRENT" || name.starts_with("journal-") || name.starts_with("checkpoint-") {
            fs::remove_file(file.path()).unwrap();
        }
    }
}

#[derive(Debug, PartialEq)]
struct Rescued {
    has_loss: bool,
    /// The balance of account 0 in the backup.
    balance: i64,
}

/// Rescues the directories in this order and in the reverse one, which must agree.
fn rescue(directories: &[&PathBuf]) -> Rescued {
    let forward = rescue_in_order(directories.iter().copied());
    let backward = rescue_in_order(directories.iter().copied().rev());
    assert_eq!(forward, backward, "{directories:?}");
    forward
}

fn rescue_in_order<'a>(directories: impl Iterator<Item = &'a PathBuf>) -> Rescued {
    let rescue = Rescue::from_directories::<Bank>(directories).unwrap();
    let mut file = Vec::new();
    rescue.write_to(&mut file).unwrap();

    let Bank(accounts) = Backup::read_from(&file[..]).unwrap().next_part().unwrap().unwrap();
    Rescued { has_loss: !rescue.losses().is_empty(), balance: accounts.get(&0).copied().unwrap_or(0) }
}

#[test]
pub(crate) fn a_rescue_counts_only_the_nodes_with_an_intact_wal() {
    let cluster = Stopped::new();
    let [one, two, stale] = [1, 2, 3].map(|id| cluster.directory(id));
    // The damage must be noticed even if no peer has seen the lost records.
    fs::remove_file(stale.join("MARKS")).unwrap();

    let complete = Rescued { has_loss: false, balance: cluster.balance };
    let uncertain = Rescued { has_loss: true, balance: cluster.balance };
    assert_eq!(rescue(&[&one, &stale]), complete);
    assert_eq!(rescue(&[&one, &one, &stale]), complete);
    assert_eq!(rescue(&[&one, &one]), uncertain);

    for damage in Damage::ALL {
        let damaged = cluster.damaged(1, damage);
        assert!(rescue(&[&damaged, &stale]).has_loss, "{damage:?}");
        assert_eq!(rescue(&[&damaged, &two, &stale]), complete, "{damage:?}");
        // The intact directory of the same node could be an older copy.
        assert_eq!(rescue(&[&damaged, &one, &stale]), uncertain, "{damage:?}");
    }
}

#[test]
pub(crate) fn a_rescue_uses_the_records_before_a_torn_tail() {
    let cluster = Stopped::new();
    let [one, two, stale] = [1, 2, 3].map(|id| cluster.damaged(id, Damage::TornWrite));
    let uncertain = Rescued { has_loss: true, balance: cluster.balance };
    assert_eq!(rescue(&[&one, &two, &stale]), uncertain);
    assert_eq!(rescue(&[&one, &cluster.directory(3)]), uncertain);
}

#[test]
pub(crate) fn a_rescue_does_not_count_a_copy_of_which_a_peer_has_seen_a_later_state() {
    let mut cluster = Stopped { data: tempfile::tempdir().unwrap(), balance: 0 };
    let addresses = free_addresses::<3>();
    let nodes = [1, 2, 3].map(|id| cluster.start(id, &addresses));
    block_on(nodes[0].new_cluster()).unwrap();
    block_on(nodes[2].write(1, 1)).unwrap();
    stop(&nodes);

    let [one, two, three] = [1, 2, 3].map(|id| cluster.directory(id));
    let copy = cluster.data.path().join("copy");
    copy_directory(&one, &copy);

    // A node reports its records at the latest when it starts again.
    for ids in [[1, 3], [1, 3], [1, 2]] {
        let nodes = ids.map(|id| cluster.start(id, &addresses));
        cluster.balance = block_on(nodes[0].write(0, 1)).unwrap();
        stop(&nodes);
    }

    // Only nodes 1 and 2 have the last write.
    let complete = Rescued { has_loss: false, balance: cluster.balance };
    assert_eq!(rescue(&[&one, &three]), complete);
    assert_eq!(rescue(&[&copy, &two, &three]), complete);
    assert_eq!(rescue(&[&copy, &three]), Rescued { has_loss: true, balance: cluster.balance - 1 });
}
