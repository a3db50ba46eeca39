//! Starts a node: finds the name of its cluster, opens its sockets and its directory, and spawns its threads.

use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::{collections::BTreeSet, sync::Arc, sync::mpsc, thread, time::Duration, time::Instant};

use quorate_gossip::{self as gossip, Gossip};
use quorate_journal::{Durable, Folder, Identity, Limits, Runner};
use quorate_machine::{Either::First, Either::Second, Seed, Time};
use quorate_raft::{Builder, Command};

use super::{Options, Result, cluster::ClusterName, console::Console, driver::Driver};
use super::{log::warn, recipe::Discovery, tcp, udp::Udp};

const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);
/// Raise it to twice the size of the map, if that is more.
const LOG_BYTES_MAX: usize = 4 << 20;
const BOOTSTRAP_REMEDY: &str = "To run the node in an existing cluster, start it without --bootstrap. To create \
    a new cluster, or repeat a bootstrap that was interrupted, stop the old nodes and use empty directories";

pub(super) fn run(options: &Options) -> Result<()> {
    let Options { id, address, ref directory, bootstrap, .. } = *options;
    let gossip = gossip::Config::new(id, address.to_string());
    Gossip::recover(gossip.clone(), (), Seed::random(), Time::ZERO)?; // an invalid id must leave no directory

    let explain = |error| if bootstrap { format!("{error}. {BOOTSTRAP_REMEDY}").into() } else { error };
    let cluster = find_cluster(options).map_err(explain)?;
    let cannot_listen = |error| format!("cannot listen on {address}: {error}");
    let listener = TcpListener::bind(address).map_err(cannot_listen)?;
    let socket = UdpSocket::bind(address).map_err(cannot_listen)?;

    // This stores the name, before the WAL has any record.
    let identity = Identity { cluster: cluster.to_string(), node: id };
    let folder = Folder::open(directory, identity).map_err(|error| explain(error.into()))?;

    let raft = Builder::new(id, [(cluster.first_node, "")])?
        .election_timeout(ELECTION_TIMEOUT)
        .max_message_bytes(tcp::FRAME_BYTES_MAX)
        .configure(|config| config.log_bytes_max = LOG_BYTES_MAX);
    let runner = Runner::open(folder, (gossip, raft), Limits::default())?;

    let udp = Udp { cluster, socket: socket.try_clone()? };
    let inbox = runner.inbox();
    thread::spawn(move || Udp { cluster, socket }.keep_receiving(&inbox));

    let tcp = tcp::Tcp { own: tcp::Greeting { cluster, id }, queues: [].into() };
    let inbox = runner.inbox();
    thread::spawn(move || tcp::accept(tcp.own, &listener, &inbox));
    println!("{id} runs in the cluster {cluster}");

    let map = Arc::default();
    let (replies, outcomes) = mpsc::channel();
    let console = Console { inbox: runner.inbox(), map: Arc::clone(&map), outcomes };
    thread::spawn(|| console.run());

    let discovery = Discovery::new(id, address.to_string().into());
    let mut driver = Driver {
        id,
        runner,
        udp,
        routes: [].into(),
        tcp,
        discovery,
        map,
        replies,
        last_tag: 0,
        has_joined: false,
        started: Instant::now(),
    };
    if bootstrap {
        driver.submit(Second(Command::NewCluster));
    }
    for seed in &options.seeds {
        driver.submit(First(gossip::Command::Join(vec![seed.to_string().into()])));
    }
    driver.run()
}

/// Takes the name from the directory, draws a new one, or waits until the seeds report theirs.
fn find_cluster(options: &Options) -> Result<ClusterName> {
    if let Some(Identity { cluster, .. }) = Folder::owner(&options.directory)? {
        if options.bootstrap {
            return Err(format!("the directory already belongs to the cluster {cluster:?}").into());
        }
        return Ok(ClusterName::parse(&cluster).ok_or("the directory belongs to another program")?);
    }

    let seeds: Vec<_> = options.seeds.iter().copied().filter(|seed| *seed != options.address).collect();
    if options.bootstrap {
        if let Some(cluster) = clusters_of(&seeds).first() {
            return Err(format!("a seed already runs the cluster {cluster}").into());
        }
        return Ok(ClusterName { first_node: options.id, random: getrandom::u64()? });
    }
    if seeds.is_empty() {
        return Err("a new directory needs --seeds with another node's address, or --bootstrap".into());
    }

    loop {
        match Vec::from_iter(clusters_of(&seeds))[..] {
            [cluster] => return Ok(cluster),
            [] => warn("waiting for a seed. If there is no cluster yet, start one node with --bootstrap"),
            _ => warn("the seeds belong to different clusters. Stop the nodes of the wrong one"),
        }
        thread::sleep(ELECTION_TIMEOUT / 4);
    }
}

fn clusters_of(seeds: &[SocketAddr]) -> BTreeSet<ClusterName> {
    let responses = seeds.iter().filter_map(|seed| tcp::connect(*seed).ok());
    responses.map(|(_, greeting)| greeting.cluster).collect()
}
