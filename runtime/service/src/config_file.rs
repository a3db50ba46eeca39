//! Reads a [`Config`] from a configuration file.

use std::net::SocketAddr;

use quorate_host::{CertificateFiles, LimitsFile};
use quorate_machine::config_file::{Optional, Table, Text};
use quorate_raft::Index;
use quorate_replica::checks::ConfigFile as ReplicaFile;
use serde::{Deserialize, Deserializer, de::Error as _};

use crate::Config;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table of settings")]
struct ConfigFile {
    cluster: Text,
    id: u64,
    data: Text,
    nodes: Vec<ListedNode>,
    #[serde(default)]
    joining: bool,
    #[serde(default)]
    certificates: Optional<Table<CertificateFiles>>,
    #[serde(default)]
    listen: Optional<SocketAddr>,
    #[serde(default)]
    version: Optional<u32>,
    #[serde(default)]
    replica: Table<ReplicaFile>,
    #[serde(default)]
    host: Table<LimitsFile>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with the `id` and the `address` of a node")]
struct ListedNode {
    id: u64,
    address: Text,
}

/// Reads a [configuration file](crate::guide::operating#a-configuration-file).
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let file = ConfigFile::deserialize(deserializer)?;
        let Table(replica) = file.replica;
        let Table(host) = file.host;
        if replica.has_identity() {
            return Err(D::Error::custom(
                "`replica.raft` must have neither `id` nor `voters`: a service takes them from `id` and `nodes`",
            ));
        }

        let nodes = file.nodes.iter().map(|node| (node.id, node.address.0.as_str()));
        let new = if file.joining { Self::joining } else { Self::new };
        let mut config = new(&file.cluster.0, file.id, file.data.0, nodes).map_err(D::Error::custom)?;

        let raft = &config.replica.raft;
        let replica = replica.for_node(raft.id, raft.voters.clone());
        // A node would skip the commands up to that index, at every start.
        if replica.raft.applied != Index::ZERO {
            return Err(D::Error::custom(
                "`replica.raft.applied` is not a setting of a service, which tracks that index itself",
            ));
        }

        // This scales the defaults of the host.
        config = config.with_election_timeout(replica.raft.election_timeout);
        config.host = host.or(&config.host);
        config.replica = replica;
        config.certificates = file.certificates.0.map(|Table(files)| files);
        config.listen = file.listen.or(config.listen);
        config.version = file.version.or(config.version);
        Ok(config)
    }
}
