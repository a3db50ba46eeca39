//! One client for the protocols of all engines.

use std::net::SocketAddr;

use crate::{Problem, engine::Engine, etcd, load::Workload, resp};

/// A connection to a server.
#[derive(Debug)]
pub(crate) enum Client {
    Resp(resp::Client),
    Etcd(etcd::Client),
}

impl Client {
    pub(crate) async fn connect(engine: Engine, address: SocketAddr) -> Result<Self, Problem> {
        Ok(match engine {
            Engine::Quorate | Engine::Before | Engine::Redis => {
                Self::Resp(resp::Client::connect(address).await?)
            }
            Engine::Etcd => Self::Etcd(etcd::Client::connect(address).await?),
        })
    }

    /// Whether the server is the leader of its cluster.
    pub(crate) async fn is_leader(&mut self) -> Result<bool, Problem> {
        match self {
            Self::Resp(client) => client.is_leader().await,
            Self::Etcd(client) => client.is_leader().await,
        }
    }

    /// Does the work once, with the key of this number and the following ones, and checks the replies.
    pub(crate) async fn call(&mut self, work: Workload, key: usize) -> Result<(), Problem> {
        match self {
            Self::Resp(client) => client.call(work, key).await,
            Self::Etcd(client) => client.call(work, key).await,
        }
    }

    pub(crate) async fn put(&mut self, key: &str, value: &str) -> Result<(), Problem> {
        match self {
            Self::Resp(client) => client.command(&["SET", key, value]).await.map(drop),
            Self::Etcd(client) => client.put(key, value).await,
        }
    }

    pub(crate) async fn get(&mut self, key: &str) -> Result<Vec<u8>, Problem> {
        match self {
            Self::Resp(client) => client.command(&["GET", key]).await,
            Self::Etcd(client) => client.get(key).await,
        }
    }
}
