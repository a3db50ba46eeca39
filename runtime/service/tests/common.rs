//! Configurations of clusters in one process, and their starts and stops.

use std::path::Path;

use quorate_service::{Address, CertificateFiles, Config, Node, Replicated, block_on};
use quorate_sim::ports::free_addresses;
use tempfile::TempDir;

use crate::kinds::{Counter, start_node};

/// The file that is in a data directory until a restore into it is complete.
pub(crate) const RESTORE_MARKER: &str = "TEMPORARY-BACKUP";

/// A name for the cluster in this directory. Tests reuse each other's addresses, so their clusters need
/// different names.
pub(crate) fn name(folder: &Path) -> String {
    folder.file_name().unwrap().to_string_lossy().trim_start_matches('.').to_owned()
}

/// The configurations of a cluster with this many nodes, at most five, at free addresses.
pub(crate) fn cluster(folder: &Path, nodes: u64) -> Vec<Config> {
    let addresses = &free_addresses::<5>()[..usize::try_from(nodes).unwrap()];
    let nodes = || (1..).zip(addresses.iter().map(String::as_str));
    nodes()
        .map(|(id, _)| Config::new(&name(folder), id, folder.join(id.to_string()), nodes()).unwrap())
        .collect()
}

/// Like [`cluster`], with a certificate for each node.
pub(crate) fn certified_cluster(folder: &Path, nodes: u64) -> Vec<Config> {
    let mut configs = cluster(folder, nodes);
    crate::certificates::issue(folder, &name(folder), configs.len());
    for (id, config) in (1..).zip(&mut configs) {
        config.certificates = Some(CertificateFiles::in_folder(folder.join(format!("certificates-{id}"))));
    }
    configs
}

pub(crate) fn start_all(configs: &[Config]) -> Vec<Node<Counter>> {
    configs.iter().map(|config| start_node(config.clone(), Counter(0)).unwrap()).collect()
}

pub(crate) fn stop_all<'a, S: Replicated + 'a>(nodes: impl IntoIterator<Item = &'a Node<S>>) {
    for node in nodes {
        block_on(node.stop()).unwrap();
    }
}

/// Directories and addresses for up to six nodes.
pub(crate) struct Site {
    pub(crate) directory: TempDir,
    pub(crate) addresses: [String; 6],
}

impl Site {
    pub(crate) fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap(), addresses: free_addresses() }
    }

    pub(crate) fn address(&self, id: u64) -> Address {
        self.addresses[usize::try_from(id).unwrap() - 1].parse().unwrap()
    }

    /// A node knows its own address and those of these members. It joins if it is not among them.
    pub(crate) fn config(&self, id: u64, members: &[u64]) -> Config {
        let nodes = (1..).zip(self.addresses.iter().map(String::as_str));
        let nodes: Vec<_> = nodes.filter(|(node, _)| *node == id || members.contains(node)).collect();
        let make = if members.contains(&id) { Config::new } else { Config::joining };
        let path = self.directory.path();
        make(&name(path), id, path.join(id.to_string()), nodes).unwrap()
    }
}
