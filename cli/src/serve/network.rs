//! Options for nodes and clients on other hosts.

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf};

use clap::Args;
use quorate_host::{Address, CertificateFiles};
use quorate_kv::{Network, server::Password};
use quorate_machine::NodeId;

use crate::{problem::Problem, units};

#[derive(Debug, Args)]
#[command(next_help_heading = "Remote access")]
pub(super) struct NetworkOptions {
    /// Enable mutual TLS (mTLS) between nodes, with ca.crt, tls.crt and tls.key from this directory; required
    /// for non-loopback peers, and for any peers of a node with a password. See `quorate certificate`
    #[arg(long, value_name = "DIR")]
    certificates: Option<PathBuf>,
    /// Also connect with peers that have no certificates yet, while a cluster on loopback gets them node by node;
    /// any local process can then read and change all data
    #[arg(long, requires = "certificates")]
    pub(super) accept_plaintext_peers: bool,
    /// Address to bind for peers, if the one in --peer is forwarded to it
    #[arg(long, value_name = "ADDRESS", value_parser = units::listen_address)]
    listen: Option<SocketAddr>,
    /// Require TLS from clients, with tls.crt and tls.key from this directory; it may be the same as
    /// --certificates
    #[arg(long, value_name = "DIR")]
    client_certificates: Option<PathBuf>,
    /// File with the accepted client passwords, one per line, and optional `# comments`; reloaded without a
    /// restart
    #[arg(long, value_name = "FILE")]
    client_password_file: Option<PathBuf>,
    /// Allow a non-loopback --metrics address, for Prometheus, a load balancer or a kubelet; the endpoints
    /// have neither TLS nor a password, and show no keys
    #[arg(long, requires = "metrics")]
    public_metrics: bool,
}

impl NetworkOptions {
    pub(super) fn network(&self, own_id: u64, peers: BTreeMap<NodeId, Address>) -> Result<Network, Problem> {
        let mut network = Network::default();
        let own_address = peers.get(&NodeId(own_id));
        network.listen = self.listen.or_else(|| own_address.map(Address::to_listen));
        network.nodes = quorate_host::Network::new(peers);
        if let Some(folder) = &self.certificates {
            network.nodes = network.nodes.with_certificates(CertificateFiles::in_folder(folder));
        }

        network.client_certificate = self.client_certificates.as_ref().map(CertificateFiles::in_folder);
        let password = self.client_password_file.as_deref().map(Password::read).transpose();
        network.client_password = password.map_err(Problem::new)?;
        network.accept_plaintext_peers = self.accept_plaintext_peers;
        network.public_metrics = self.public_metrics;
        Ok(network)
    }
}
