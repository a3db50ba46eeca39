//! Keys written by `quorate serve`, in a snapshot and in the log after it.

use std::{collections::BTreeMap, path::Path};

use quorate_host::{FolderError, Identity, OpenError};
use quorate_kv::{Node, NodeConfig, dump::Dump, node::StartError, rescue::rescue, restore::restore};
use quorate_machine::NodeId;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use crate::running::{addresses, any_port, copy, path_of, soon};

/// The keys that every version stored.
const KEPT: [(&str, &str); 7] = [
    ("GET greeting", "$11\r\nhello world\r\n"),
    ("GET empty", "$0\r\n\r\n"),
    ("GET count", "$2\r\n42\r\n"),
    ("GET lease", "$4\r\nheld\r\n"),
    ("PEXPIRETIME lease", ":4102444800000\r\n"),
    ("GET removed", "$-1\r\n"),
    ("GET last", "$5\r\nafter\r\n"),
];

fn config(data: &Path, id: u64) -> NodeConfig {
    let identity = Identity { cluster: "quorate".into(), node: NodeId(id) };
    let nodes = BTreeMap::from([(NodeId(id), any_port())]);
    NodeConfig::new(identity, data.join(id.to_string()), any_port(), nodes).unwrap()
}

async fn start(data: &Path, id: u64) -> Node {
    Node::start(config(data, id)).await.unwrap()
}

async fn start_from(file: &Path, data: &Path) -> Node {
    restore(&Dump::read(file).unwrap(), &config(data, 1)).unwrap();
    start(data, 1).await
}

/// Sends these requests to a node, and expects these replies.
pub(crate) async fn assert_replies(node: &Node, calls: &[(&str, &str)]) {
    let mut client = TcpStream::connect(node.client_address()).await.unwrap();
    for (request, reply) in calls {
        client.write_all(format!("{request}\r\n").as_bytes()).await.unwrap();
        let mut received = vec![0; reply.len()];
        soon(client.read_exact(&mut received)).await.unwrap();
        assert_eq!(String::from_utf8_lossy(&received), *reply, "{request}");
    }
}

/// Node `id` still has all keys. It accepts another write, which survives a restart.
async fn assert_keys_are_kept(stored: &str, id: u64, more: &[(&str, &str)]) {
    let data = copy(stored);
    let node = start(data.path(), id).await;
    assert_replies(&node, &KEPT).await;
    assert_replies(&node, more).await;
    assert_replies(&node, &[("INCR count", ":43\r\n"), ("PERSIST lease", ":1\r\n")]).await;

    soon(node.stop()).await.unwrap();

    let node = start(data.path(), id).await;
    assert_replies(&node, &[("GET count", "$2\r\n43\r\n"), ("PTTL lease", ":-1\r\n"), KEPT[0], KEPT[6]])
        .await;
    assert_replies(&node, more).await;

    soon(node.stop()).await.unwrap();
}

#[tokio::test]
async fn a_store_of_the_first_format_keeps_its_keys() {
    assert_keys_are_kept("f15a821/store", 1, &[]).await;
}

/// In this format, snapshots have the numbers of changes, and the log has transactions.
#[tokio::test]
async fn a_store_with_transactions_keeps_its_keys() {
    assert_keys_are_kept("20e18b4/store", 1, &[("GET watched", "$1\r\n2\r\n")]).await;
}

/// The transaction in its log has the batch since which its watched key was missing.
#[tokio::test]
async fn a_store_that_has_watched_a_missing_key_keeps_its_keys() {
    assert_keys_are_kept("a95672fe/store", 1, &[("GET watched", "$1\r\n2\r\n")]).await;
    assert_keys_are_kept("0dc5e1b4/store-watched", 1, &[("GET watched", "$1\r\n2\r\n")]).await;
}

/// The cluster was bootstrapped with node 1. Only the stored membership change says that node 2 replaced it.
#[tokio::test]
async fn a_store_whose_members_have_changed_keeps_its_keys() {
    assert_keys_are_kept("d58f5e6/store", 2, &[("GET watched", "$1\r\n2\r\n")]).await;
}

/// The keys that `1be35dc3` and `117ec2b6/write_store.sh` stored in addition to [`KEPT`].
const KEPT_BY_1BE35DC3: [(&str, &str); 6] = [
    ("GET watched", "$1\r\n2\r\n"),
    ("GET filler", "$44\r\n100 of 100, so that the log gets long enough\r\n"),
    ("GET renewed", "$3\r\nnew\r\n"),
    ("PEXPIRETIME renewed", ":4102444801000\r\n"),
    ("GET released", "$-1\r\n"),
    ("DBSIZE", ":8\r\n"),
];

/// The directory has a cluster id, and the log has the writes of `SET … IFEQ` and `DELEX`.
#[tokio::test]
async fn a_store_with_conditional_writes_keeps_its_keys() {
    assert_keys_are_kept("1be35dc3/store", 2, &KEPT_BY_1BE35DC3).await;
}

/// `117ec2b6/write_store.sh` wrote these.
#[tokio::test]
async fn the_stores_of_the_other_releases_keep_their_keys() {
    let releases = [
        "c3b4687a", "20208aa5", "8d47aaad", "4474631e", "bd1ae58f", "3a1fa4d8", "41b22ef1", "2226cb42",
        "117ec2b6", "0dc5e1b4",
    ];
    for release in releases {
        assert_keys_are_kept(&format!("{release}/store"), 2, &KEPT_BY_1BE35DC3).await;
    }
}

/// `CURRENT` does not say which segment is the last.
#[tokio::test]
async fn a_store_with_several_segments_keeps_its_keys() {
    assert_keys_are_kept(
        "6d0e687d/store",
        1,
        &[("GET writes", "$2\r\n32\r\n"), ("STRLEN filler", ":4000\r\n")],
    )
    .await;
}

#[tokio::test]
async fn a_store_that_names_its_last_segment_keeps_its_keys() {
    let more = [("GET writes", "$2\r\n32\r\n"), ("STRLEN filler", ":4000\r\n")];
    assert_keys_are_kept("23ccd58b/store", 1, &more).await;
    assert_keys_are_kept("cd0c4a20/store", 1, &more).await;
}

/// Its log does not name the initial members, so new nodes could form a second cluster with it.
#[tokio::test]
async fn a_store_without_a_wal_id_rejects_another_list_of_members() {
    let data = copy("cd0c4a20/store");
    let identity = Identity { cluster: "quorate".into(), node: NodeId(1) };
    let peers = addresses([1, 2, 3]).map(|(id, address)| (NodeId(id), address.parse().unwrap()));
    let config = NodeConfig::new(identity, data.path().join("1"), any_port(), BTreeMap::from(peers));
    let error = Node::start(config.unwrap()).await.unwrap_err();
    assert!(
        matches!(error, StartError::Open(OpenError::Folder(FolderError::OtherMembers { .. }))),
        "{error}"
    );
}

#[tokio::test]
async fn a_dump_is_restored() {
    assert_dump_is_restored("1be35dc3/store.dump").await;
    assert_dump_is_restored("117ec2b6/store.dump").await;
    assert_dump_is_restored("0dc5e1b4/store.dump").await;
}

async fn assert_dump_is_restored(stored: &str) {
    let data = tempfile::tempdir().unwrap();
    let node = start_from(&path_of(stored), data.path()).await;
    assert_replies(&node, &KEPT).await;
    assert_replies(&node, &KEPT_BY_1BE35DC3).await;
    soon(node.stop()).await.unwrap();
}

/// Nodes 1 and 2 are stored. Node 3 is restored now, so the hash of a dump must never change.
#[tokio::test]
async fn a_restore_that_waits_for_a_node_completes() {
    let data = copy("fea6264d/store-restored");
    let configs = cluster_configs(data.path());
    restore(&Dump::read(&path_of("0dc5e1b4/store.dump")).unwrap(), &configs[2]).unwrap();
    assert_cluster_has_keys(configs).await;
}

/// Its WALs have no ids, and node 3 has never run.
#[tokio::test]
async fn a_majority_that_an_earlier_release_has_restored_still_serves() {
    let data = copy("0dc5e1b4/store-restored");
    assert_cluster_has_keys(cluster_configs(data.path()).into_iter().take(2)).await;
}

fn cluster_configs(data: &Path) -> [NodeConfig; 3] {
    let peers =
        BTreeMap::from(addresses([1, 2, 3]).map(|(id, address)| (NodeId(id), address.parse().unwrap())));
    [1, 2, 3].map(|id| {
        let identity = Identity { cluster: "quorate".into(), node: NodeId(id) };
        NodeConfig::new(identity, data.join(id.to_string()), any_port(), peers.clone()).unwrap()
    })
}

async fn assert_cluster_has_keys(configs: impl IntoIterator<Item = NodeConfig>) {
    let mut nodes = Vec::new();
    for config in configs {
        nodes.push(Node::start(config).await.unwrap());
    }

    soon(nodes[0].role().wait_for(|role| role.leader.is_some())).await.unwrap();
    assert_replies(&nodes[0], &KEPT).await;
    for node in nodes {
        soon(node.stop()).await.unwrap();
    }
}

#[tokio::test]
async fn a_node_that_has_stopped_for_a_conflict_does_not_start_and_is_rescued() {
    assert_conflict_is_rescued("bd1ae58f/conflict").await;
    assert_conflict_is_rescued("117ec2b6/conflict").await;
}

async fn assert_conflict_is_rescued(stored: &str) {
    let data = copy(stored);
    let directory = data.path().join("3");
    let identity = Identity { cluster: "quorate".into(), node: NodeId(3) };
    let peers = addresses([1, 2, 3]).map(|(id, address)| (NodeId(id), address.parse().unwrap()));
    let config = NodeConfig::new(identity, directory.clone(), any_port(), BTreeMap::from(peers));
    let error = Node::start(config.unwrap()).await.unwrap_err();
    assert!(matches!(error, StartError::Open(OpenError::Folder(FolderError::Conflict { .. }))), "{error}");

    let file = data.path().join("rescued.dump");
    rescue(&directory, &file).unwrap();
    let node = start_from(&file, data.path()).await;
    assert_replies(&node, &[("GET shared", "$6\r\nbefore\r\n"), ("GET unique", "$4\r\nkept\r\n")]).await;
    soon(node.stop()).await.unwrap();
}
