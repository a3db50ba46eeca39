//! Nodes with the default settings, on TCP connections of a finite rate.

use std::{collections::VecDeque, io, net::SocketAddr, path::Path, time::Duration};

use quorate_service::{Config, Node, Role, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};
use quorate_sim::{depth::is_full, ports::free_addresses};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
    time::{Instant, MissedTickBehavior, interval, sleep_until},
};

use crate::{common::name, kinds::start_node};

/// The time per byte at 100 and at 8 Mbit/s.
const WIDE_LINK: Duration = Duration::from_nanos(80);
const NARROW_LINK: Duration = Duration::from_micros(1);
/// On a narrow link, this takes more than the longest election timeout.
const LARGE_WRITE_BYTES: usize = 800_000;
/// The steady load takes 40 % of a wide link.
const WRITE_BYTES: usize = 100_000;
const WRITES_PER_SECOND: u32 = 50;
const BURST_WRITES: u32 = 60;

struct Discard;

impl StateMachine for Discard {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, _: String) {}
    fn snapshot(&mut self, _: &mut SnapshotWriter) {}
    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        Ok(())
    }
}

/// Copies at the rate of the link.
async fn throttle(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    time_per_byte: Duration,
) -> io::Result<()> {
    // The link may catch up by this much. That makes up for timers that fire late, which would lower the
    // rate.
    const CREDIT_MAX: Duration = Duration::from_millis(20);

    let mut buffer = vec![0; 64 << 10];
    let mut sent_at = Instant::now();
    loop {
        let bytes = from.read(&mut buffer).await?;
        if bytes == 0 {
            return to.shutdown().await;
        }
        sent_at = sent_at.max(Instant::now() - CREDIT_MAX) + time_per_byte * u32::try_from(bytes).unwrap();
        sleep_until(sent_at).await;
        to.write_all(&buffer[..bytes]).await?;
    }
}

async fn proxy(listener: TcpListener, node: SocketAddr, time_per_byte: Duration) -> io::Result<()> {
    loop {
        let (mut near, _) = listener.accept().await?;
        tokio::spawn(async move {
            let mut far = TcpStream::connect(node).await?;
            near.set_nodelay(true)?;
            far.set_nodelay(true)?;
            let (from_near, to_near) = near.split();
            let (from_far, to_far) = far.split();
            let inbound = throttle(from_near, to_far, time_per_byte);
            let outbound = throttle(from_far, to_near, time_per_byte);
            tokio::try_join!(inbound, outbound)
        });
    }
}

/// Three nodes, each behind a proxy.
async fn start(folder: &Path, time_per_byte: Duration) -> Vec<Node<Discard>> {
    let addresses = free_addresses::<6>();
    let (proxies, sockets) = addresses.split_at(3);
    let mut nodes = Vec::new();
    for ((id, address), socket) in (1..).zip(proxies).zip(sockets) {
        let socket = socket.parse().unwrap();
        tokio::spawn(proxy(TcpListener::bind(address).await.unwrap(), socket, time_per_byte));

        let members = (1..).zip(proxies.iter().map(String::as_str));
        let mut config = Config::new(&name(folder), id, folder.join(id.to_string()), members).unwrap();
        config.listen = socket;
        nodes.push(start_node(config, Discard).unwrap());
    }

    nodes
}

/// Starts a write without waiting for it. The task returns whether it has succeeded.
fn spawn_write(node: &Node<Discard>) -> JoinHandle<bool> {
    let node = node.clone();
    tokio::spawn(async move { node.write("x".repeat(WRITE_BYTES)).await.is_ok() })
}

/// In a congestion collapse, no write succeeds for as long as the load lasts. A busy computer can fail some,
/// too, so the load continues until enough have succeeded in a row.
#[tokio::test]
async fn a_follower_under_steady_load_recovers_from_a_burst() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = start(folder.path(), WIDE_LINK).await;
    for node in &nodes {
        while node.read(|_| ()).await.is_err() {}
    }

    let follower = nodes.iter().find(|node| node.watch().borrow().role != Role::Leader).unwrap();

    for _ in 0..BURST_WRITES {
        spawn_write(follower);
    }

    let mut ticks = interval(Duration::from_secs(1) / WRITES_PER_SECOND);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    for _ in 0..5 * WRITES_PER_SECOND {
        ticks.tick().await;
        spawn_write(follower);
    }

    let successes_in_a_row = if is_full() { 200 } else { 25 };
    let mut pending = VecDeque::new();
    let mut outcomes = Vec::new();
    while outcomes.iter().rev().take_while(|is_ok| **is_ok).count() < successes_in_a_row {
        let successes = outcomes.iter().filter(|is_ok| **is_ok).count();
        assert!(outcomes.len() < 2_000, "{successes} of {} writes succeeded", outcomes.len());

        ticks.tick().await;
        pending.push_back(spawn_write(follower));
        while pending.front().is_some_and(JoinHandle::is_finished) {
            outcomes.push(pending.pop_front().unwrap().await.unwrap());
        }
    }

    for node in &nodes {
        node.stop().await.unwrap();
    }
}

/// A large write on a node with this role succeeds without an election. A busy computer can cause one, too,
/// so there are several attempts.
async fn assert_large_write_keeps_the_leader(nodes: &[Node<Discard>], role: Role) {
    for _ in 0..10 {
        for node in nodes {
            while node.read(|_| ()).await.is_err() {}
        }

        let Some(node) = nodes.iter().find(|node| node.watch().borrow().role == role) else { continue };

        let term = node.watch().borrow().term;
        let outcome = node.write("x".repeat(LARGE_WRITE_BYTES)).await;
        if outcome.is_ok() && node.watch().borrow().term == term {
            return;
        }
    }

    panic!("each large write on a {role:?} has failed, or deposed the leader");
}

#[tokio::test]
async fn a_large_write_on_a_narrow_link_keeps_the_leader() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = start(folder.path(), NARROW_LINK).await;
    assert_large_write_keeps_the_leader(&nodes, Role::Leader).await;

    for node in &nodes {
        node.stop().await.unwrap();
    }
}

#[tokio::test]
async fn the_only_responsive_follower_can_forward_a_large_write() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = start(folder.path(), NARROW_LINK).await;
    while nodes[2].read(|_| ()).await.is_err() {}
    nodes.pop().unwrap().stop().await.unwrap();
    assert_large_write_keeps_the_leader(&nodes, Role::Follower).await;

    for node in &nodes {
        node.stop().await.unwrap();
    }
}
