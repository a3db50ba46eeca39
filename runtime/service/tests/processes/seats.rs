//! Three processes of the example `seats`, and clients that book and free seats while nodes are killed or
//! restarted: nothing that was acknowledged is lost, and a retried request acts once.

mod client;

use std::{
    collections::BTreeMap,
    io::{Read as _, Write as _},
    net::TcpStream,
    sync::mpsc,
    thread::{self, JoinHandle},
};

use quorate_sim::{
    depth::is_full,
    harness::{Cluster, Process, assert_rejected, child, eventually},
    ports::free_addresses,
};
use serde_json::Value;

use self::client::{CONFLICT, Client, NO_CONTENT, NOT_FOUND, OK, UNAVAILABLE};

const NODES: usize = 3;
const CLIENTS: usize = 6;
const SEATS_PER_CLIENT: usize = 50;

/// The arguments are those of the example.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_node(arguments: &[&str]) {
    crate::seats_example::run(&arguments.iter().map(|&argument| argument.to_owned()).collect::<Vec<_>>())
        .await
        .unwrap();
}

/// The settings are the nodes' addresses for HTTP.
fn cluster<const N: usize>() -> Cluster<[String; N]> {
    let cluster = Cluster::new(free_addresses::<N>(), free_addresses(), |cluster, _, id| {
        let mut command = child("seats");
        command.args(["--certificates", &format!("certificates-{id}"), &id.to_string(), &id.to_string()]);
        command.arg(&cluster.settings[id - 1]).args(cluster.addresses.values());
        command
    });
    crate::certificates::issue(cluster.directory(), "seats", N);
    cluster
}

/// Starts a node, and waits until it accepts clients.
fn start<const N: usize>(cluster: &mut Cluster<[String; N]>, id: usize) {
    let line = cluster.start("start", id);
    assert!(line.starts_with("Node"), "{line}");

    let metrics = client::ask(&cluster.settings[id - 1], "GET", "/metrics");
    assert!(metrics.body.contains("quorate_certificate_expiry"), "no mTLS");
}

fn create() -> Cluster<[String; NODES]> {
    let mut cluster = cluster();
    for id in 1..=NODES {
        start(&mut cluster, id);
    }
    assert_eq!(client::ask(&cluster.settings[0], "POST", "/cluster").status, NO_CONTENT);
    cluster
}

/// The nodes, and clients that book and free seats of their own.
struct Service {
    cluster: Cluster<[String; NODES]>,
    clients: Vec<JoinHandle<BTreeMap<usize, String>>>,
    /// Has a message for each acknowledged change.
    changed: mpsc::Receiver<()>,
}

impl Service {
    fn start() -> Self {
        let cluster = create();

        // In the quick tier, the clients stop once they are this far ahead of the test.
        let (changed_sender, changed) = mpsc::sync_channel(if is_full() { 1 << 20 } else { 10 });
        let client = |nth| {
            let client = Client::new(&cluster.settings, nth % NODES);
            let changed = changed_sender.clone();
            thread::spawn(move || book_and_free(client, nth, &changed))
        };
        Self { clients: (0..CLIENTS).map(client).collect(), cluster, changed }
    }

    /// Waits until some more changes are acknowledged.
    fn wait_for_changes(&self) {
        // Earlier changes do not count.
        while self.changed.try_recv().is_ok() {}

        let count = if is_full() { 150 } else { 15 };
        for _ in 0..count {
            self.changed.recv().expect("the clients go on");
        }
    }

    /// Checks that every node has exactly the acknowledged bookings.
    fn finish(mut self) {
        drop(self.changed);
        let booked: BTreeMap<_, _> =
            self.clients.into_iter().flat_map(|client| client.join().unwrap()).collect();
        let expected = serde_json::to_string(&booked).unwrap();
        for first in 0..NODES {
            let response = Client::new(&self.cluster.settings, first).request("GET", "/seats", "");
            assert_eq!(response.status, OK);
            assert_eq!(response.body, expected);
        }

        for process in self.cluster.nodes.values_mut() {
            process.stop();
        }
    }
}

pub(crate) fn bookings_survive_killed_nodes() {
    let mut service = Service::start();
    for id in (1..=NODES).cycle().take(if is_full() { 6 } else { 3 }) {
        service.wait_for_changes();
        service.cluster.kill(id);
        service.wait_for_changes();
        start(&mut service.cluster, id);
    }
    service.finish();
}

pub(crate) fn bookings_survive_a_lost_disk() {
    let mut service = Service::start();
    service.wait_for_changes();
    service.cluster.wipe(3);
    start(&mut service.cluster, 3);

    let mut others = service.cluster.settings[..2].iter().cycle();
    eventually("the replacement", || {
        let response = client::exchange(
            others.next()?,
            "POST",
            "/members/3/replace-disk",
            "",
            service.cluster.address(3),
        )?;
        (response.status == NO_CONTENT).then_some(())
    });
    service.wait_for_changes();
    service.finish();
}

/// The only member would otherwise elect itself, and offer all seats again.
pub(crate) fn a_lost_disk_starts_no_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let [http, peer] = free_addresses();
    let mut command = child("seats");
    command.arg("1").arg(folder.path()).args([&http, &peer]);
    let _node = Process::server(&mut command);

    let is_waiting = || client::ask(&http, "GET", "/ready").body.contains("has found no cluster");
    eventually("the node waits", || is_waiting().then_some(()));
}

pub(crate) fn http_is_served_only_on_loopback() {
    let folder = tempfile::tempdir().unwrap();
    let [peer] = free_addresses();
    let mut command = child("seats");
    command.arg("1").arg(folder.path()).args(["203.0.113.1:0", &peer]);
    assert_rejected(&mut command, "not a loopback address");
}

/// Two guests ask for each seat. A busy host can cause an election, so the burst has several attempts.
pub(crate) fn a_burst_succeeds() {
    const SEATS: usize = 500;

    #[cfg(unix)]
    raise_limit_of_open_files();
    let paths: Vec<_> = (1..=SEATS).chain(1..=SEATS).map(|seat| format!("/seats/{seat}")).collect();
    let expected = BTreeMap::from([(NO_CONTENT, SEATS), (CONFLICT, SEATS)]);

    let mut statuses = BTreeMap::new();
    for _ in 0..5 {
        statuses = book_on_a_new_cluster(&paths);
        if statuses == expected {
            break;
        }
    }
    assert_eq!(statuses, expected);
}

/// Returns the number of responses with each status.
fn book_on_a_new_cluster(paths: &[String]) -> BTreeMap<u16, usize> {
    let cluster = create();
    let http = &cluster.settings[0];
    eventually("a leader", || (client::ask(http, "GET", "/ready").status == OK).then_some(()));

    let mut statuses = BTreeMap::new();
    for response in client::put_concurrently(http, paths, r#"{"name":"Ann"}"#) {
        *statuses.entry(response.status).or_default() += 1;
    }
    statuses
}

/// The nodes inherit the limit.
#[cfg(unix)]
fn raise_limit_of_open_files() {
    use rustix::process::{Resource, getrlimit, setrlimit};

    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.current.map(|current| current.max(2_048));
    setrlimit(Resource::Nofile, limit).expect("a process may open 2,048 files");
}

pub(crate) fn a_node_without_a_leader_is_unavailable() {
    let mut cluster = cluster::<NODES>();
    start(&mut cluster, 1);

    for path in ["/ready", "/status"] {
        assert_eq!(client::ask(&cluster.settings[0], "GET", path).status, UNAVAILABLE, "{path}");
    }
}

pub(crate) fn a_stalled_client_does_not_prevent_the_exit() {
    let mut cluster = cluster::<1>();
    start(&mut cluster, 1);

    // The interim response shows that the node waits for the body.
    let mut client = TcpStream::connect(&cluster.settings[0]).unwrap();
    let headers = "Content-Type: application/json\r\nContent-Length: 20\r\nExpect: 100-continue";
    write!(client, "PUT /seats/7 HTTP/1.1\r\nHost: test\r\n{headers}\r\n\r\n").unwrap();
    let mut response = [0; 12];
    client.read_exact(&mut response).unwrap();
    assert_eq!(&response, b"HTTP/1.1 100");

    cluster.take(1).stop();
}

/// Follows the operating guide, and knows nothing but what the HTTP interface says.
pub(crate) fn bookings_survive_a_rolling_restart() {
    let mut service = Service::start();
    // The operator's client tries the nodes in turn, so it finds the leader.
    let mut operator = Client::new(&service.cluster.settings, 0);
    let ok_to_stop =
        |operator: &mut Client, id| operator.request("GET", &format!("/members/{id}/ok-to-stop"), "").status;

    for id in 1..=NODES {
        let address = service.cluster.settings[id - 1].clone();
        let next = id % NODES + 1;
        assert!(
            (0..100).any(|_| ok_to_stop(&mut operator, id) == NO_CONTENT),
            "node {id} can never be stopped"
        );
        assert_eq!(client::ask(&address, "POST", "/compact").status, NO_CONTENT);

        let status: Value = serde_json::from_str(&client::ask(&address, "GET", "/status").body).unwrap();
        assert!(status["snapshot_index"].as_u64() > Some(0), "{status}");

        if status["leads"] == true {
            assert!(
                (0..100)
                    .any(|_| operator.request("POST", &format!("/transfer/{next}"), "").status == NO_CONTENT)
            );
        }

        service.cluster.take(id).stop();
        service.wait_for_changes();
        assert_eq!(ok_to_stop(&mut operator, next), CONFLICT, "node {id} is down");

        let members: Value = serde_json::from_str(&operator.request("GET", "/members", "").body).unwrap();
        assert_eq!(members[id - 1]["address"], service.cluster.address(id), "{members}");

        start(&mut service.cluster, id);
        while client::ask(&address, "GET", "/ready").status != OK {
            service.wait_for_changes();
        }
    }

    eventually("the version of each member", || {
        let versions = operator.request("GET", "/versions", "").body;
        (versions == r#"{"1":1,"2":1,"3":1}"#).then_some(())
    });
    service.finish();
}

/// Changes the client's seats until the receiver is gone. Returns those that are booked then.
///
/// No other client touches them, so every change succeeds: a request that was executed twice would get a
/// conflict.
fn book_and_free(mut client: Client, nth: usize, changed: &mpsc::SyncSender<()>) -> BTreeMap<usize, String> {
    let first_seat = 1 + nth * SEATS_PER_CLIENT;
    let seats = first_seat..first_seat + SEATS_PER_CLIENT;
    let mut booked = BTreeMap::new();
    for turn in 0.. {
        for seat in seats.clone() {
            if booked.remove(&seat).is_some() {
                assert_eq!(client.change("DELETE", seat, ""), NO_CONTENT, "seat {seat} in turn {turn}");
                assert_eq!(client.read_seat(seat).status, NOT_FOUND, "seat {seat} in turn {turn}");
            } else {
                let name = format!("guest {turn}");
                let body = format!("{{\"name\":\"{name}\"}}");
                assert_eq!(client.change("PUT", seat, &body), NO_CONTENT, "seat {seat} in turn {turn}");

                let response = client.read_seat(seat);
                assert_eq!(response.status, OK, "seat {seat} in turn {turn}");
                assert_eq!(response.body, body, "seat {seat} in turn {turn}");
                booked.insert(seat, name);
            }

            if changed.send(()).is_err() {
                return booked;
            }
        }
    }

    booked
}
