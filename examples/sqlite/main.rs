//! A warehouse's stock in replicated SQLite, behind one HTTP port that clients and peers share.
//! `../README.md` shows how to run it.
//!
//! Clients are not authenticated and nothing is encrypted, so it uses only loopback addresses. Beyond those,
//! you need TLS.
//!
//! It does not write SQLite's log again at a start. So after a failed sync of the database on Linux, reboot before
//! you restart the node. Otherwise a later power failure can lose commits of the database, and the node needs a new
//! directory.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "it says where it serves, and why its job fails"
)]

mod database;
mod http;
mod job;
mod peers;
mod snapshot;
mod stock;

use std::{env, error::Error, fs, path::PathBuf};

use axum::serve::ListenerExt;
use quorate_service::{Config, Node, Persistent};
use tokio::net::TcpListener;

use self::{
    database::{Database, Reader},
    peers::Peers,
};

const USAGE: &str = "usage: sqlite new|start|join ID 1=127.0.0.1:8201 2=127.0.0.1:8202 …";
pub(crate) const SECRET_FILE: &str = "quorate-data/sqlite-secret";

type Failure = Box<dyn Error + Send + Sync>;

/// What the HTTP handlers and the job share.
#[derive(Clone)]
struct Service {
    node: Node<Persistent<Database>>,
    reader: Reader,
    peers: Peers,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(std::io::stderr).init();
    let arguments: Vec<String> = env::args().skip(1).collect();
    run(&arguments.iter().map(String::as_str).collect::<Vec<_>>(), 32 << 20).await
}

/// Serves until the node ends. A node that lags by more than `trailing_log_bytes` gets a snapshot stream.
pub(crate) async fn run(arguments: &[&str], trailing_log_bytes: u64) -> Result<(), Failure> {
    let [mode @ ("new" | "start" | "join"), id, list @ ..] = arguments else { return Err(USAGE.into()) };
    let id = id.parse().map_err(|_| USAGE)?;
    let mut nodes = Vec::new();
    for node in list {
        let (id, address) = node.split_once('=').ok_or(USAGE)?;
        peers::loopback(address)?;
        nodes.push((id.parse().map_err(|_| USAGE)?, address));
    }

    let directory = PathBuf::from(format!("quorate-data/sqlite-{id}"));
    let configure = if *mode == "join" { Config::joining } else { Config::new };
    let mut config = configure("stock", id, directory.join("raft"), nodes)?;
    config.version = database::VERSION;
    config.replica.persistent.trailing_log_bytes = trailing_log_bytes;

    let secret = fs::read(SECRET_FILE).map_err(|error| format!("cannot read {SECRET_FILE}: {error}"))?;
    let peers = Peers::new(id, &secret)?;
    let address = config.listen;
    let listener = TcpListener::bind(address).await?;

    fs::create_dir_all(&directory)?;
    #[cfg(unix)]
    fs::File::open(directory.join(".."))?.sync_all()?;

    let database = Database::open(directory.join("stock.db"))?;
    let reader = database.reader();
    let state = Persistent::new(database);
    let node = Node::start_persistent(config.with_dialer(peers.dialer()), state)?;

    // A second `new` fails, so that it cannot stay in a script until a path is wrong.
    if *mode == "new" {
        node.new_cluster().await.map_err(|error| format!("{error}: restart a node with `start`"))?;
    }

    let service = Service { node, reader, peers };
    println!("Node {id} serves http://{address}");

    let listener = listener.tap_io(|socket| {
        // A failure only costs latency.
        let _ = socket.set_nodelay(true);
    });
    tokio::select! {
        served = axum::serve(listener, http::router(service.clone())) => Ok(served?),
        () = job::run_while_leader(&service) => Err(service.node.ended().await.into()),
        why = service.node.ended() => Err(why.into()),
    }
}
