//! Options for nodes and clients on other machines.

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf};

use clap::Args;
use quorate_host::{Address, CertificateFiles};
use quorate_kv::{Network, server::Password};
use quorate_machine::NodeId;

use crate::{problem::Problem, units};

#[derive(Debug, Args)]
#[command(next_help_heading = "Other machines")]
pub(super) struct NetworkOptions {
    /// Folder with ca.crt, tls.crt and tls.key, from `quorate certificate`; nodes then talk over TLS, and may be on other machines
    #[arg(long, value_name = "FOLDER")]
    certificates: Option<PathBuf>,
    /// Address to listen on for the other nodes, if --peer has another one, which is forwarded to it
    #[arg(long, value_name = "ADDRESS", value_parser = units::address)]
    listen: Option<SocketAddr>,
    /// Folder with tls.crt and tls.key for clients, who must then use TLS; it may be the same folder
    #[arg(long, value_name = "FOLDER")]
    client_certificates: Option<PathBuf>,
    /// File with the password of clients; it may have a line for the next one, too, and `# comments`. Changes count without a restart
    #[arg(long, value_name = "FILE")]
    client_password_file: Option<PathBuf>,
    /// Allow --metrics beyond loopback, for Prometheus, a load balancer or a kubelet; the pages have neither TLS nor a password, and show no keys
    #[arg(long, requires = "metrics")]
    public_metrics: bool,
}

impl NetworkOptions {
    pub(super) fn network(&self, own: u64, peers: BTreeMap<NodeId, Address>) -> Result<Network, Problem> {
        let mut network = Network::default();
        network.listen = self.listen.or_else(|| Some(peers.get(&NodeId(own))?.to_listen()));
        network.nodes = quorate_host::Network::new(peers);
        if let Some(folder) = &self.certificates {
            network.nodes = network.nodes.with_certificates(CertificateFiles::in_folder(folder));
        }
        network.client_certificate = self.client_certificates.as_ref().map(CertificateFiles::in_folder);
        let password = self.client_password_file.as_deref().map(Password::read).transpose();
        network.client_password = password.map_err(Problem::new)?;
        network.public_metrics = self.public_metrics;
        Ok(network)
    }
}
