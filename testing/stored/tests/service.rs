//! A service with sessions, a learner and a replaced member; its backup; and a cluster that was restored from
//! it. `1be35dc3/write.rs` wrote them.

use std::{fs::File, path::Path};

use quorate_service::{Backup, Config, Error, Node, Session, Sessions};

use crate::{
    running::{addresses, copy, path_of, soon},
    state_machines::Lines,
};

type Service = Node<Sessions<Lines>>;

/// A session, with the number of its only write and the reply to that.
#[derive(Clone, Copy)]
struct StoredSession {
    id: u64,
    number: u64,
    reply: usize,
}

/// The sessions of the service and its backup.
const SESSIONS: [StoredSession; 2] =
    [StoredSession { id: 1, number: 1, reply: 1 }, StoredSession { id: 43, number: 1, reply: 42 }];

/// What differs between the runs of the writer.
struct Stored {
    release: &'static str,
    /// The term and the index at which the backup ends.
    backup_last: (u64, u64),
    /// The session that was opened in the restored cluster.
    third: StoredSession,
}

const STORED: [Stored; 2] = [
    Stored {
        release: "1be35dc3",
        backup_last: (3, 53),
        third: StoredSession { id: 45, number: 1, reply: 43 },
    },
    Stored {
        release: "117ec2b6",
        backup_last: (4, 54),
        third: StoredSession { id: 31_418_724_303_034, number: 1_799_156_227_064_822, reply: 43 },
    },
];

/// The lines of the backup, followed by these.
fn lines(more: &[&str]) -> Vec<String> {
    let mut lines = vec!["first session".to_owned()];
    lines.extend((1..=40).map(|number| format!("line {number}")));
    lines.extend(["second session"].iter().chain(more).map(|line| (*line).to_owned()));
    lines
}

fn backup(release: &str) -> Backup {
    Backup::read_from(File::open(path_of(release).join("service.backup")).unwrap()).unwrap()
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
async fn expect(nodes: &[Service], sessions: &[StoredSession], lines: &[String]) {
    for node in nodes {
        // Waits for a leader: on a busy host, an election can outlast one call.
        soon(async { while node.read(|_| ()).await.is_err() {} }).await;
    }

    for &StoredSession { id, number, reply } in sessions {
        let session = Session { node: nodes[0].clone(), id, number, attempts_max: 10 };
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
    for stored in &STORED {
        assert_service_continues(stored).await;
    }
}

async fn assert_service_continues(stored: &Stored) {
    let data = copy(&format!("{}/service", stored.release));
    let nodes = start("service", data.path(), [1, 3, 4]);
    expect(&nodes, &SESSIONS, &lines(&["after the backup"])).await;
    for node in &nodes {
        assert_eq!(node.watch().borrow().members, [1, 3]);
    }

    write_in_a_new_session(&nodes[2]).await;
    stop(&nodes).await;

    let nodes = start("service", data.path(), [1, 3, 4]);
    expect(&nodes, &SESSIONS, &lines(&["after the backup", "today"])).await;
    stop(&nodes).await;
}

#[tokio::test]
async fn a_new_cluster_starts_from_a_backup() {
    for stored in &STORED {
        assert_backup_starts(stored).await;
    }
}

async fn assert_backup_starts(stored: &Stored) {
    let backup = backup(stored.release);
    let data = tempfile::tempdir().unwrap();
    assert_eq!(backup.cluster(), "service");
    assert_eq!(backup.last(), stored.backup_last);

    let config = config("new", data.path(), 1, &addresses([1]));
    let nodes = [Node::start_from(&backup, config, Sessions::new(Lines::default())).unwrap()];
    expect(&nodes, &SESSIONS, &lines(&[])).await;
    assert!(!has_names(&backup));
    wait_for_names(&nodes[0]).await;
    write_in_a_new_session(&nodes[0]).await;
    stop(&nodes).await;

    let nodes = start("new", data.path(), [1]);
    expect(&nodes, &SESSIONS, &lines(&["today"])).await;
    stop(&nodes).await;
}

/// Whether a backup has the name of a field of its table of sessions.
fn has_names(backup: &Backup) -> bool {
    let mut file = Vec::new();
    backup.write_to(&mut file).unwrap();
    String::from_utf8_lossy(&file).contains("by_use")
}

async fn wait_for_names(node: &Service) {
    soon(async { while node.status().await.unwrap().has_positions {} }).await;
}

#[tokio::test]
async fn a_service_migrates_to_names() {
    for stored in &STORED {
        let data = copy(&format!("{}/service", stored.release));
        for _restart in 0..2 {
            let nodes = start("service", data.path(), [1, 3, 4]);
            expect(&nodes, &SESSIONS, &lines(&["after the backup"])).await;
            for node in &nodes {
                wait_for_names(node).await;
            }
            assert!(has_names(&soon(nodes[0].backup()).await.unwrap()));
            stop(&nodes).await;
        }
    }
}

/// `c3b4687a/write.rs` wrote this one.
#[tokio::test]
async fn a_backup_keeps_its_session_and_skips_later_ids() {
    let backup = backup("c3b4687a");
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
    for stored in &STORED {
        assert_restored_cluster_continues(stored).await;
    }
}

async fn assert_restored_cluster_continues(stored: &Stored) {
    let sessions = [SESSIONS[0], SESSIONS[1], stored.third];
    let data = copy(&format!("{}/restored", stored.release));
    let nodes = start("restored", data.path(), [1, 2]);
    expect(&nodes, &sessions, &lines(&["third session"])).await;
    write_in_a_new_session(&nodes[1]).await;
    stop(&nodes).await;

    let nodes = start("restored", data.path(), [1, 2]);
    expect(&nodes, &sessions, &lines(&["third session", "today"])).await;
    stop(&nodes).await;
}

/// Its WAL has no id, so only its data directory has its initial members.
#[test]
fn a_node_that_an_earlier_release_has_restored_rejects_another_list_of_members() {
    let data = copy("1be35dc3/restored");
    let config = config("restored", data.path(), 1, &addresses([1]));
    let error = Node::start(config, Sessions::new(Lines::default())).unwrap_err().to_string();
    assert!(error.contains("belongs to a cluster of the nodes 1, 2"), "{error}");
}

/// The stored cluster has no id in Raft. Node 3 has the same name and the same backup.
#[tokio::test]
async fn a_cluster_that_an_earlier_release_has_restored_rejects_a_restored_node() {
    let data = copy("1be35dc3/restored");
    let addresses = addresses([1, 2, 3]);
    let state = || Sessions::new(Lines::default());
    let nodes =
        [1, 2].map(|id| Node::start(config("restored", data.path(), id, &addresses[..2]), state()).unwrap());
    let other =
        Node::start_from(&backup("1be35dc3"), config("restored", data.path(), 3, &addresses), state())
            .unwrap();
    expect(&nodes, &[], &lines(&["third session"])).await;

    let added = soon(nodes[0].add(3, addresses[2].1.parse().unwrap())).await;
    assert_eq!(
        added,
        Err(Error::Refused(quorate_raft::Refusal::Restored { node: quorate_machine::NodeId(3) }))
    );

    stop(&nodes).await;
    stop(&[other]).await;
}

#[tokio::test]
async fn a_lost_disk_is_replaced_in_a_stored_cluster() {
    let data = copy("117ec2b6/service");
    std::fs::remove_dir_all(data.path().join("4")).unwrap();
    let addresses = addresses([1, 3, 4]);
    let start =
        |id| Node::start(config("service", data.path(), id, &addresses), Sessions::new(Lines::default()));
    let nodes = [1, 3, 4].map(|id| start(id).unwrap());

    soon(async {
        for node in nodes[..2].iter().cycle() {
            if node.replace_learner_disk(4, addresses[2].1.parse().unwrap()).await.is_ok() {
                break;
            }
        }
    })
    .await;
    expect(&nodes, &SESSIONS, &lines(&["after the backup"])).await;
    stop(&nodes).await;
}
