//! Hosts whose data directories are lost and swapped. The register only supplies messages.

use std::{
    fs,
    path::PathBuf,
    time::{Duration, UNIX_EPOCH},
};

use quorate_host::{Folder, Listener, Network, RunError, Wal};
use quorate_machine::NodeId;
use tokio::time::interval;

use crate::common::{Cluster, Node, loopback, soon};

pub(crate) const ALL: [u64; 3] = [1, 2, 3];

/// How a node is started.
pub(crate) struct Launch {
    pub(crate) node: u64,
    pub(crate) wal: Wal,
    pub(crate) initial_members: Vec<u64>,
    /// The nodes that it lists in addition to the initial members.
    pub(crate) added: Vec<u64>,
    /// The peers that this node cannot connect to.
    pub(crate) unreachable: Vec<u64>,
    /// A directory and an address of its own, for a process that should have been stopped.
    pub(crate) zombie: Option<PathBuf>,
}

pub(crate) fn launch(node: u64) -> Launch {
    Launch {
        node,
        wal: Wal::Anonymous,
        initial_members: ALL.to_vec(),
        added: Vec::new(),
        unreachable: Vec::new(),
        zombie: None,
    }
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

    /// Three nodes that have met and stopped.
    pub(crate) async fn bootstrapped() -> Self {
        let mut site = Self::new(3);
        let mut nodes = ALL.map(|node| site.start(launch(node)));
        for (id, node) in ALL.into_iter().zip(&nodes) {
            let has_met_all = || ALL.iter().all(|peer| *peer == id || node.handle.has_met(NodeId(*peer)));
            poll_until("all peers", async || has_met_all()).await;
        }

        nodes[0].write(1).await;
        stop_all(nodes).await;
        site
    }

    /// Three stopped nodes, of which these have rejoined under 0.1.13.
    pub(crate) async fn after_losses(lost: &[u64]) -> Self {
        let mut site = Self::bootstrapped().await;
        for &node in lost {
            let others = [node % 3 + 1, (node + 1) % 3 + 1];
            site.set_aside(node);
            let stamp = site.rejoin(node, others[0]);

            let nodes = ALL.map(|node| site.start(launch(node)));
            let id = site.read(node, "ID");
            for other in others {
                site.wait_until_stamp_is_stored(other, stamp).await;
                poll_until("the directory", async || site.read(other, "PEERS").contains(id.trim())).await;
            }
            stop_all(nodes).await;
        }
        site
    }

    /// Gives a node the directory that 0.1.13 has after it has rejoined under this leader. Returns its stamp.
    pub(crate) fn rejoin(&self, node: u64, leader: u64) -> u64 {
        let config = self.cluster.config(node);
        let initial_members = ALL.map(NodeId).into();
        let folder = Folder::open_for(&config.data, config.identity, &initial_members).unwrap();

        let stamp = u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_nanos()).unwrap();
        let own_line = format!("{node} ");
        let mut peers = format!("{leader} {}\n", self.read(leader, "ID").trim());
        for line in self.read(leader, "PEERS").lines().filter(|line| !line.starts_with(&own_line)) {
            peers.extend([line, "\n"]);
        }
        let mut stamps = format!("lost\nown {stamp}\nnode {node} {stamp}\n");
        for line in self.read(leader, "REJOIN").lines().filter(|line| line.starts_with("node ")) {
            stamps.extend([line, "\n"]);
        }

        folder.write_text("CLUSTER", &self.read(leader, "CLUSTER")).unwrap();
        folder.write_text("PEERS", &peers).unwrap();
        folder.write_text("REJOIN", &stamps).unwrap();
        stamp
    }

    fn read(&self, node: u64, name: &str) -> String {
        fs::read_to_string(self.cluster.data(node).join(name)).unwrap_or_default()
    }

    pub(crate) fn start(&mut self, launch: Launch) -> Node {
        let mut config = self.cluster.config(launch.node);
        config
            .peers
            .retain(|peer, _| launch.initial_members.contains(&peer.0) || launch.added.contains(&peer.0));
        for peer in launch.unreachable {
            config.peers.insert(NodeId(peer), self.unresponsive.address());
        }

        let network = Network::default().with_founders(launch.initial_members.iter().copied().map(NodeId));
        let listener = match launch.zombie {
            Some(data) => {
                config.data = data;
                Listener::bind(loopback()).unwrap()
            }
            None => self.cluster.listener(launch.node),
        };
        self.cluster.wal = launch.wal;
        self.cluster.open_on(&network, config, listener).unwrap().start()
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
        ["REJOIN", "PEERS"].map(|name| self.read(node, name))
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
