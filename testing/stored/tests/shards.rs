//! Accounts in shards, by ranges and by hash. `1be35dc3/write.rs` wrote them, `c3b4687a/write.rs` the backups, and
//! `2c572f8c/write.rs` both with names.

use std::{collections::BTreeMap, fs::File, path::Path};

use quorate_shards::{Backup, Config, Encoding, Layout, Shards, StateMachine as _};

use crate::{
    running::{addresses, copy, path_of, soon},
    state_machines::{Accounts, Balances},
    tariff::Tariff,
};

const RELEASES: [&str; 4] = ["1be35dc3", "117ec2b6", "2c572f8c", "0dc5e1b4"];
const WITH_NAMES: [&str; 2] = ["2c572f8c", "0dc5e1b4"];

/// The accounts `a` to `z` with 100 each, after these changes.
fn balances(changes: &[(&str, i64)]) -> Balances {
    let mut accounts = Accounts(('a'..='z').map(|name| (name.into(), 100)).collect());
    for &(name, amount) in changes {
        accounts.apply((name.into(), amount));
    }
    accounts.0
}

/// Starts the nodes on new addresses and with the default settings, so the layout and the replication factor
/// must come from the stored data.
fn start<const N: usize>(cluster: &str, data: &Path, ids: [u64; N]) -> [Shards<Accounts>; N] {
    let addresses = addresses(ids);
    ids.map(|id| {
        let new = if id <= 2 { Config::new } else { Config::joining };
        let nodes = addresses.iter().map(|(id, address)| (*id, address.as_str()));
        Shards::start(new(cluster, id, data.join(id.to_string()), nodes).unwrap()).unwrap()
    })
}

async fn stop(nodes: &[Shards<Accounts>]) {
    for node in nodes {
        soon(node.stop()).await.unwrap();
    }
}

/// Each shard has exactly those accounts that are routed to it.
async fn assert_balances(node: &Shards<Accounts>, balances: Balances) {
    soon(node.settled()).await.unwrap();
    let mut shards = BTreeMap::<_, Balances>::new();
    for (name, balance) in balances {
        shards.entry(node.part_of(name.clone()).await.unwrap()).or_default().insert(name, balance);
    }

    assert_eq!(shards.len(), node.status().await.unwrap().parts.len());
    for accounts in shards.values() {
        for name in accounts.keys() {
            assert_eq!(&soon(node.read(name.clone(), ())).await.unwrap(), accounts, "the shard of {name}");
        }
    }
}

/// Checks the balances, then runs a transaction over all keys, which shows that none is still locked, and
/// checks that it survives a restart.
async fn assert_accounts_are_kept<const N: usize>(
    release: &str,
    cluster: &str,
    ids: [u64; N],
    layout: Layout,
    changes: &[(&str, i64)],
) -> Vec<Option<Vec<u8>>> {
    let data = copy(&format!("{release}/{cluster}"));
    let mut balances = balances(changes);
    let nodes = start(cluster, data.path(), ids);
    assert_balances(&nodes[0], balances.clone()).await;
    let status = nodes[0].status().await.unwrap();
    assert_eq!(status.layout, Some(layout));
    assert_eq!(status.encoding == Some(Encoding::Names), WITH_NAMES.contains(&release));
    assert_eq!(status.nodes, ids.to_vec());
    assert!(status.parts.iter().all(|part| part.nodes.len() == 2), "{:?}", status.parts);
    soon(nodes[1].transact(balances.keys().map(|name| (name.clone(), 1)))).await.unwrap();
    stop(&nodes).await;

    for balance in balances.values_mut() {
        *balance += 1;
    }
    let nodes = start(cluster, data.path(), ids);
    assert_balances(&nodes[N - 1], balances).await;
    stop(&nodes).await;
    status.parts.into_iter().map(|part| part.first).collect()
}

/// The stored cluster has split twice, and has moved shards to a third node. The writer exited right after
/// the last transaction had returned.
#[tokio::test]
async fn ranges_keep_their_accounts_and_bounds() {
    let changes = [("a", -30), ("z", 30), ("b", -12), ("m", 5), ("y", 7)];
    for release in RELEASES {
        let first_keys =
            assert_accounts_are_kept(release, "ranges", [1, 2, 3], Layout::Ranges, &changes).await;
        assert_eq!(first_keys, ["", "h", "q"].map(|key| Some(key.into())));
    }
}

/// `11f889d4/write_shards.rs` has restored this cluster, so its write-ahead logs have ids.
#[tokio::test]
async fn a_restored_cluster_keeps_its_accounts_and_its_identity() {
    let changes = [("a", -30), ("z", 30), ("b", -12), ("m", 5), ("y", 7)];
    for release in ["11f889d4", "0dc5e1b4/restored"] {
        assert_accounts_are_kept(release, "ranges", [1, 2, 3], Layout::Ranges, &changes).await;
    }
}

#[tokio::test]
async fn keys_are_hashed_to_the_shards_that_have_them() {
    for release in RELEASES {
        assert_accounts_are_kept(release, "hashes", [1, 2], Layout::Hash(4), &[("a", -30), ("z", 30)]).await;
    }
}

/// `cbc89a48/write_shards.rs` wrote it.
#[tokio::test]
async fn a_stored_checksum_accepts_only_its_initial_state() {
    let config = |data: &Path| Config::new("checksum", 1, data.join("1"), [(1, "127.0.0.1:0")]).unwrap();

    let data = copy("cbc89a48/checksum");
    let other = Shards::<Tariff<0>>::start(config(data.path())).unwrap();
    assert!(soon(other.read(1, ())).await.is_err());
    let why = soon(other.stop()).await.unwrap_err().to_string();
    assert!(why.contains("its checksum differs"), "{why}");

    let original = Shards::<Tariff<100>>::start(config(data.path())).unwrap();
    assert_eq!(soon(original.write(1, 1)).await, Ok(106));
    soon(original.stop()).await.unwrap();
}

#[tokio::test]
async fn a_backup_restores_its_accounts_and_bounds() {
    restore("dc8e27d7/shards.backup", |backup| backup, Encoding::Positions).await;
    restore("c3b4687a/shards.backup", |backup| backup, Encoding::Positions).await;
    restore("117ec2b6/shards.backup", |backup| backup, Encoding::Positions).await;
    restore("2c572f8c/shards.backup", |backup| backup, Encoding::Names).await;
    restore("0dc5e1b4/shards.backup", |backup| backup, Encoding::Names).await;
}

#[tokio::test]
async fn a_backup_by_position_converts_to_names() {
    restore("117ec2b6/shards.backup", Backup::converted, Encoding::Names).await;
}

async fn restore(file: &str, prepare: fn(Backup<File>) -> Backup<File>, encoding: Encoding) {
    let data = tempfile::tempdir().unwrap();
    let addresses = addresses([1, 2]);
    let nodes = [1, 2].map(|id| {
        let backup = Backup::read_from(File::open(path_of(file)).unwrap()).unwrap();
        assert_eq!(backup.cluster(), "ranges");
        assert_eq!(backup.layout(), Layout::Ranges);
        let nodes = addresses.iter().map(|(id, address)| (*id, address.as_str()));
        let config = Config::new("restored", id, data.path().join(id.to_string()), nodes).unwrap();
        Shards::start_from(prepare(backup), config).unwrap()
    });
    assert_balances(&nodes[1], balances(&[("a", -30), ("z", 30)])).await;
    assert_eq!(nodes[1].status().await.unwrap().encoding, Some(encoding));

    let first_keys: Vec<_> =
        nodes[0].status().await.unwrap().parts.into_iter().map(|part| part.first).collect();
    assert_eq!(first_keys, ["", "h", "q"].map(|key| Some(key.into())));

    stop(&nodes).await;
}
