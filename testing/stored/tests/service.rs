//! A service with sessions, a learner and a replaced member; its backup; and a cluster that was restored from
//! it. `1be35dc3/write.rs` wrote them.

use std::{fs::File, path::Path};

use quorate_service::{Backup, Config, Error, Node, Session, Sessions};

use crate::{
    running::{addresses, copy, path_of, soon},
    state_machines::Lines,
};

type Service = Node<Sessions<Lines>>;

/// The id of each stored session, and the reply to its only write. The backup has the first two.
const SESSIONS: [(u64, usize); 3] = [(1, 1), (43, 42), (45, 43)];

/// The lines of the backup, followed by these.
fn lines(more: &[&str]) -> Vec<String> {
    let mut lines = vec!["first session".to_owned()];
    lines.extend((1..=40).map(|number| format!("line {number}")));
    lines.extend(["second session"].iter().chain(more).map(|line| (*line).to_owned()));
    lines
}

fn backup() -> Backup {
    Backup::read_from(File::open(path_of("1be35dc3/service.backup")).unwrap()).unwrap()
}

fn config(cluster: &str, data: &Path, id: u64, addresses: &[(u64, String)]) -> Config {
    let nodes = addresses.iter().map(|(id, address)| (*id, address.as_str()));
    Config::new(cluster, id, data.join(id.to_string()), nodes).unwrap()
}

fn start<const N: usize>(cluster: &str, data: &Path, ids: [u64; N]) -> [Service; N] {
    let addresses = addresses(ids);
    ids.map(|id| Node::start(config(cluster, data, id, &addresses), Sessions::new(Lines::default())).unwrap())
}

async fn stop(nodes: &[Service]) {
    for node in nodes {
        soon(node.stop()).await.unwrap();
    }
}

/// A retry in each session gets its stored reply, and all nodes have exactly these lines afterwards.
async fn expect(nodes: &[Service], sessions: &[(u64, usize)], lines: &[String]) {
    for node in nodes {
        // Waits for a leader: on a busy host, an election can outlast one call.
        soon(async { while node.read(|_| ()).await.is_err() {} }).await;
    }

    for &(id, reply) in sessions {
        let session = Session { node: nodes[0].clone(), id, number: 1, attempts_max: 10 };
        assert_eq!(soon(session.retry("a duplicate".into())).await, Ok(reply), "session {id}");
    }

    for node in nodes {
        assert_eq!(soon(node.read(|sessions| sessions.state().0.clone())).await.unwrap(), lines);
    }
}

async fn write_in_a_new_session(node: &Service) {
    let mut session = soon(Session::open(node, 10)).await.unwrap();
    soon(session.write("today".into())).await.unwrap();
}

/// Node 4 became a learner before the last snapshot, and node 3 replaced node 2 after it.
#[tokio::test]
async fn a_service_keeps_its_state_sessions_and_members() {
    let data = copy("1be35dc3/service");
    let nodes = start("service", data.path(), [1, 3, 4]);
    expect(&nodes, &SESSIONS[..2], &lines(&["after the backup"])).await;
    for node in &nodes {
        assert_eq!(node.watch().borrow().members, [1, 3]);
    }

    write_in_a_new_session(&nodes[2]).await;
    stop(&nodes).await;

    let nodes = start("service", data.path(), [1, 3, 4]);
    expect(&nodes, &SESSIONS[..2], &lines(&["after the backup", "today"])).await;
    stop(&nodes).await;
}

#[tokio::test]
async fn a_new_cluster_starts_from_a_backup() {
    let backup = backup();
    let data = tempfile::tempdir().unwrap();
    assert_eq!(backup.cluster(), "service");
    assert_eq!(backup.last(), (3, 53));

    let config = config("new", data.path(), 1, &addresses([1]));
    let nodes = [Node::start_from(&backup, config, Sessions::new(Lines::default())).unwrap()];
    expect(&nodes, &SESSIONS[..2], &lines(&[])).await;
    write_in_a_new_session(&nodes[0]).await;
    stop(&nodes).await;

    let nodes = start("new", data.path(), [1]);
    expect(&nodes, &SESSIONS[..2], &lines(&["today"])).await;
    stop(&nodes).await;
}

/// `c3b4687a/write.rs` wrote this one.
#[tokio::test]
async fn a_backup_keeps_its_session_and_skips_later_ids() {
    let backup = Backup::read_from(File::open(path_of("c3b4687a/service.backup")).unwrap()).unwrap();
    let data = tempfile::tempdir().unwrap();
    let config = config("new", data.path(), 1, &addresses([1]));
    let nodes = [Node::start_from(&backup, config, Sessions::new(Lines::default())).unwrap()];
    expect(&nodes, &SESSIONS[..1], &["first session".into()]).await;
    assert!(soon(Session::open(&nodes[0], 10)).await.unwrap().id > 1 << 44);
    stop(&nodes).await;
}

/// The third session was opened after the restore. Replaying the log must give it the same id again.
#[tokio::test]
async fn a_restored_cluster_keeps_the_backup_and_later_writes() {
    let data = copy("1be35dc3/restored");
    let nodes = start("restored", data.path(), [1, 2]);
    expect(&nodes, &SESSIONS, &lines(&["third session"])).await;
    write_in_a_new_session(&nodes[1]).await;
    stop(&nodes).await;

    let nodes = start("restored", data.path(), [1, 2]);
    expect(&nodes, &SESSIONS, &lines(&["third session", "today"])).await;
    stop(&nodes).await;
}

/// Node 3 has bootstrapped another cluster of the same name. A node that ignored its stored cluster id would
/// accept it.
#[tokio::test]
async fn a_stored_cluster_id_keeps_other_clusters_out() {
    let data = copy("1be35dc3/restored");
    let addresses = addresses([1, 2, 3]);
    let nodes = [(1, &addresses[..2]), (2, &addresses[..2]), (3, &addresses[..])].map(|(id, addresses)| {
        Node::start(config("restored", data.path(), id, addresses), Sessions::new(Lines::default())).unwrap()
    });
    expect(&nodes[..2], &[], &lines(&["third session"])).await;

    let added = soon(nodes[0].add(3, addresses[2].1.parse().unwrap())).await;
    assert_eq!(added, Err(Error::OtherCluster { node: 3 }));

    stop(&nodes).await;
}
