//! Hosts whose data directories are lost and swapped. The tests say who leads, and the register only supplies
//! messages.

use std::{fs, path::PathBuf, time::Duration};

use quorate_host::{Listener, Network, RunError, Standing};
use quorate_machine::NodeId;
use tokio::time::interval;

use crate::common::{Cluster, Node, Start, loopback, soon};

pub(crate) const ALL: [u64; 3] = [1, 2, 3];
pub(crate) const FIVE: [u64; 5] = [1, 2, 3, 4, 5];

/// How a node is started.
pub(crate) struct Launch {
    pub(crate) node: u64,
    pub(crate) standing: Standing,
    pub(crate) rejoin: bool,
    pub(crate) no_bootstrap: bool,
    pub(crate) initial_members: Vec<u64>,
    /// The nodes that it lists in addition to the initial members.
    pub(crate) added: Vec<u64>,
    /// The peers that this node cannot connect to.
    pub(crate) unreachable: Vec<u64>,
    /// A directory and an address of its own, for a process that should have been stopped.
    pub(crate) zombie: Option<PathBuf>,
}

pub(crate) fn launch(node: u64, standing: Standing) -> Launch {
    Launch {
        node,
        standing,
        rejoin: true,
        no_bootstrap: false,
        initial_members: ALL.to_vec(),
        added: Vec::new(),
        unreachable: Vec::new(),
        zombie: None,
    }
}

pub(crate) fn member_of_five(node: u64, standing: Standing) -> Launch {
    Launch { rejoin: false, initial_members: FIVE.to_vec(), ..launch(node, standing) }
}

pub(crate) fn empty_of_five(node: u64) -> Launch {
    Launch { initial_members: FIVE.to_vec(), ..launch(node, Standing::Blank) }
}

pub(crate) struct Site {
    pub(crate) cluster: Cluster,
    /// Never accepts a connection.
    unresponsive: Listener,
}

impl Site {
    pub(crate) fn new(nodes: u64) -> Self {
        Self { cluster: Cluster::new(nodes), unresponsive: Listener::bind(loopback()).unwrap() }
    }

    /// Three nodes that have bootstrapped and stopped.
    pub(crate) async fn bootstrapped() -> Self {
        let mut site = Self::new(3);
        let mut nodes = ALL.map(|node| site.start(launch(node, Standing::Blank)));
        for node in &nodes {
            assert_eq!(wait_for_decision(node).await, Start::New);
        }

        nodes[0].write(1).await;
        for node in nodes {
            node.handle.checkpoint().await.unwrap(); // so that each has a record
            node.stop().await;
        }
        site
    }

    /// Three stopped nodes, of which these have rejoined.
    pub(crate) async fn after_losses(lost: &[u64]) -> Self {
        let mut site = Self::bootstrapped().await;
        for &node in lost {
            let others = [node % 3 + 1, (node + 1) % 3 + 1];
            let leader = site.start(launch(others[0], Standing::Leading));
            let follower = site.start(launch(others[1], Standing::Following));

            site.set_aside(node);
            let rejoining = site.start(launch(node, Standing::Blank));
            let stamp = wait_for_stamp(&rejoining).await;
            for other in others {
                site.wait_until_stamp_is_stored(other, stamp).await;
            }

            rejoining.handle.checkpoint().await.unwrap();
            stop_all([leader, follower, rejoining]).await;
        }
        site
    }

    pub(crate) fn start(&mut self, launch: Launch) -> Node {
        let mut config = self.cluster.config(launch.node);
        config
            .peers
            .retain(|peer, _| launch.initial_members.contains(&peer.0) || launch.added.contains(&peer.0));
        for peer in launch.unreachable {
            config.peers.insert(NodeId(peer), self.unresponsive.address());
        }

        let mut network = Network::default()
            .with_founders(launch.initial_members.iter().copied().map(NodeId))
            .with_no_bootstrap(launch.no_bootstrap);
        if launch.rejoin {
            network = network.with_rejoin(launch.initial_members.len()).unwrap();
        }

        let listener = match launch.zombie {
            Some(data) => {
                config.data = data;
                Listener::bind(loopback()).unwrap()
            }
            None => self.cluster.listener(launch.node),
        };
        self.cluster.standing = launch.standing;
        self.cluster.open_on(&network, config, listener).unwrap().start()
    }

    pub(crate) fn start_leader_and_follower(&mut self) -> [Node; 2] {
        [self.start(launch(1, Standing::Leading)), self.start(launch(2, Standing::Following))]
    }

    /// Moves a node's data directory away, as if it were lost. Returns its new path.
    pub(crate) fn set_aside(&self, node: u64) -> PathBuf {
        let kept = tempfile::tempdir_in(self.cluster.folder.path()).unwrap().keep().join("data");
        fs::rename(self.cluster.data(node), &kept).unwrap();
        kept
    }

    pub(crate) fn put_back(&self, node: u64, kept: PathBuf) {
        fs::remove_dir_all(self.cluster.data(node)).unwrap();
        fs::rename(kept, self.cluster.data(node)).unwrap();
    }

    /// Gives a node its directory of another cluster. Returns where its own is now.
    pub(crate) fn take_directory_from(&self, other: &Self, node: u64) -> PathBuf {
        let own = self.set_aside(node);
        fs::rename(other.cluster.data(node), self.cluster.data(node)).unwrap();
        own
    }

    /// The stamps and the directory ids that a node has stored.
    pub(crate) fn stored_stamps_and_ids(&self, node: u64) -> [String; 2] {
        let data = self.cluster.data(node);
        ["REJOIN", "PEERS"].map(|name| fs::read_to_string(data.join(name)).unwrap_or_default())
    }

    pub(crate) async fn wait_until_stamp_is_stored(&self, by: u64, stamp: u64) {
        let file = self.cluster.data(by).join("REJOIN");
        let has_stamp = || fs::read_to_string(&file).is_ok_and(|text| text.contains(&stamp.to_string()));
        poll_until("the stamp", async || has_stamp()).await;
    }
}

/// Notices come once a second, so this does not spin while it waits for them.
pub(crate) async fn poll_until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let mut ticks = interval(Duration::from_millis(5));
    let polling = async {
        while !holds().await {
            ticks.tick().await;
        }
    };
    soon(what, polling).await;
}

pub(crate) async fn start_of(node: &Node) -> Start {
    node.handle.inspect(|_, recorder| recorder.start).await.unwrap()
}

pub(crate) async fn wait_for_decision(node: &Node) -> Start {
    poll_until("a decision", async || start_of(node).await != Start::Held).await;
    start_of(node).await
}

/// Waits until the node has decided to rejoin, and returns its stamp.
pub(crate) async fn wait_for_stamp(node: &Node) -> u64 {
    let start = wait_for_decision(node).await;
    let Start::Rejoining(stamp) = start else { panic!("{start:?}") };
    stamp
}

/// Waits until the node gives this reason, and checks that it has not decided.
pub(crate) async fn assert_waits(node: &Node, reason: &str) {
    let is_given = || node.handle.why_rejoining().is_some_and(|why| why.contains(reason));
    poll_until(reason, async || is_given() || start_of(node).await != Start::Held).await;
    assert_eq!(start_of(node).await, Start::Held);
}

pub(crate) async fn receive_more_notices(node: &Node) {
    for _ in 0..2 {
        let before = node.metrics.bytes_received();
        poll_until("a notice", async || node.metrics.bytes_received() > before).await;
    }
}

/// Asserts that a node stops because its peers know it by another directory.
pub(crate) async fn assert_stops(node: Node) {
    let has_had_many_notices = || node.metrics.bytes_received() > 3_000;
    poll_until("the end", async || node.running.is_finished() || has_had_many_notices()).await;
    assert!(node.running.is_finished());

    let error = node.running.await.unwrap().unwrap_err();
    assert!(matches!(error, RunError::OtherFolder { .. }), "{error}");
}

pub(crate) async fn stop_all(nodes: impl IntoIterator<Item = Node>) {
    for node in nodes {
        node.stop().await;
    }
}
