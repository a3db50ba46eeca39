//! Restores a dump into the directories of all nodes, before any of them starts.

use std::{collections::BTreeMap, fs, path::Path};

use quorate_kv::{Identity, NodeConfig, NodeId};

use crate::{
    problem::Problem,
    process::{self, Layout},
    restore,
    serve::DEFAULT_CLUSTER_ID,
};

/// This file is in the data directory until all nodes have the dump.
const RESTORING: &str = "RESTORING";

pub(super) fn all(layout: &Layout, file: &Path) -> Result<(), Problem> {
    let marker = layout.data.join(RESTORING);
    if !process::nodes_in(&layout.data).is_empty() && !marker.exists() {
        return Err(Problem::new(format!("{} holds a cluster already", layout.data.display()))
            .hint("remove --restore to resume that cluster, or choose another directory with --data"));
    }

    layout.check_ports()?;
    let dump = restore::read(file)?;

    let in_data = |error| Problem::new(error).in_file(&layout.data);
    fs::create_dir_all(&layout.data).map_err(in_data)?;
    fs::write(&marker, "").map_err(in_data)?;
    for id in layout.ids() {
        restore::write(&dump, &config(layout, id)?)?;
    }
    fs::remove_file(&marker).map_err(in_data)
}

pub(super) fn check_complete(layout: &Layout) -> Result<(), Problem> {
    if layout.data.join(RESTORING).exists() {
        return Err(Problem::new(format!("{} holds an incomplete restore", layout.data.display()))
            .hint("repeat the command with --restore FILE"));
    }
    Ok(())
}

fn config(layout: &Layout, id: u16) -> Result<NodeConfig, Problem> {
    let identity = Identity { cluster: DEFAULT_CLUSTER_ID.to_owned(), node: NodeId(id.into()) };
    let peers: BTreeMap<_, _> = layout.ids().map(|peer| (NodeId(peer.into()), layout.peer(peer))).collect();
    NodeConfig::new(identity, layout.data_directory(id), layout.client(id), peers).map_err(Problem::new)
}
