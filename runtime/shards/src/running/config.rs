use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf};

use quorate_host::{Address, CertificateFiles, Limits};
use quorate_machine::NodeId;

use crate::{Settings, StartError};

/// The configuration of [`Shards`](crate::Shards).
#[derive(Clone, Debug)]
pub struct Config {
    pub(super) cluster: String,
    pub(super) id: NodeId,
    pub(super) data: PathBuf,
    pub(super) nodes: BTreeMap<NodeId, Address>,
    pub(super) is_joining: bool,
    /// This node's certificate, and the certificate authority (CA) of all nodes. Nodes with certificates use
    /// TLS, and may run on different hosts. `quorate certificate` creates the files.
    pub certificates: Option<CertificateFiles>,
    /// The address on which this node listens for its peers. Change it if the address in the list of nodes is
    /// forwarded to another one.
    pub listen: SocketAddr,
    /// The layout of the cluster, timeouts and limits.
    pub settings: Settings,
    /// Limits of the queues to the disk and to the other nodes.
    pub host: Limits,
}

impl Config {
    /// Configures node `id`, one of the initial members of a cluster. `nodes` has their ids and
    /// addresses, and is the same on all of them. Addresses other than loopback need
    /// [`certificates`](Self::certificates). The directory `data` is created if it does not exist, and
    /// belongs to this node alone.
    ///
    /// # Errors
    /// If the list is not valid or does not contain `id`.
    pub fn new<'a>(
        cluster: &str,
        id: u64,
        data: impl Into<PathBuf>,
        nodes: impl IntoIterator<Item = (u64, &'a str)>,
    ) -> Result<Self, StartError> {
        let data = data.into();
        let nodes = Vec::from_iter(nodes);

        // The list has the same rules as that of `quorate-service`, which also provides the defaults.
        let quorate_service::Config { listen, host, .. } =
            quorate_service::Config::new(cluster, id, &data, nodes.iter().copied())?;
        // That has validated the addresses, so none is skipped here.
        let nodes = nodes.into_iter().filter_map(|(id, text)| Some((NodeId(id), text.parse().ok()?)));

        Ok(Self {
            cluster: cluster.to_owned(),
            id: NodeId(id),
            data,
            nodes: nodes.collect(),
            is_joining: false,
            certificates: None,
            listen,
            settings: Settings::default(),
            host,
        })
    }

    /// Configures a node that joins a running cluster, once a member has [added](crate::Shards::add) it.
    /// `nodes` lists this node and at least one member.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn joining<'a>(
        cluster: &str,
        id: u64,
        data: impl Into<PathBuf>,
        nodes: impl IntoIterator<Item = (u64, &'a str)>,
    ) -> Result<Self, StartError> {
        Ok(Self { is_joining: true, ..Self::new(cluster, id, data, nodes)? })
    }

    /// A node whose address is a host name listens on all interfaces. Without certificates only loopback is
    /// allowed, so `localhost` listens there.
    pub(super) fn listen_address(&self) -> SocketAddr {
        let is_local = |own: &Address| own.to_string().to_lowercase().starts_with("localhost:");
        if self.certificates.is_none()
            && self.listen.ip().is_unspecified()
            && self.nodes.get(&self.id).is_some_and(is_local)
        {
            ([127, 0, 0, 1], self.listen.port()).into()
        } else {
            self.listen
        }
    }
}
