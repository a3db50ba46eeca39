//! Starts and kills the processes of the nodes.

use std::{
    fmt::Display,
    fs,
    path::{Path, PathBuf},
};

use quorate_sim::{
    harness::{Cluster, child},
    ports::free_addresses,
};

use super::client::Client;

pub(crate) const NODES: usize = 3;

/// A setting that [`run_node`](super::run_node) knows.
pub(crate) type Setting = &'static str;

pub(crate) fn create(setting: Setting) -> Cluster<Setting> {
    let mut cluster = Cluster::new(free_addresses::<NODES>(), setting, |cluster, _, id| {
        let mut command = child("counter");
        command.args([cluster.settings, &id.to_string()]).arg(cluster.directory());
        command.args(cluster.addresses.values());
        command
    });
    for id in 1..=NODES {
        start(&mut cluster, id);
    }

    Client::new(cluster.directory(), 1).ask_until_known("new");
    cluster
}

/// Starts a node and waits until it accepts clients.
pub(crate) fn start(cluster: &mut Cluster<Setting>, id: usize) {
    assert_eq!(cluster.start("start", id), "ready");
}

/// Clients must forget the node's address, because another program may get the port.
pub(crate) fn kill(cluster: &mut Cluster<Setting>, id: usize) {
    fs::remove_file(address_file(cluster.directory(), id)).unwrap();
    cluster.kill(id);
}

/// Returns the leader's id.
pub(crate) fn kill_leader(cluster: &mut Cluster<Setting>) -> usize {
    let id = leader(cluster);
    kill(cluster, id);
    id
}

pub(crate) fn leader(cluster: &Cluster<Setting>) -> usize {
    Client::new(cluster.directory(), 1).ask_until_known("leader").try_into().unwrap()
}

/// Tells the leader, through the next node, that the directory of this one is lost.
pub(crate) fn replace_disk(cluster: &Cluster<Setting>, id: usize) {
    let request = format!("replace {id} {}", cluster.address(id));
    Client::new(cluster.directory(), id % NODES + 1).ask_until_known(&request);
}

/// The file with the address at which a running node accepts clients.
pub(crate) fn address_file(folder: &Path, id: impl Display) -> PathBuf {
    folder.join(format!("{id}.address"))
}
