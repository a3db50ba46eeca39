//! A key-value store on `RaftNode` whose state is in SQLite, and may be larger than memory. A node that is too
//! far behind fetches the leader's database in the background. `raft/docs/database.md` has a map of the files,
//! and commands to try.
//!
//! ```sh
//! id=1 mode=new # in two more terminals, id=2 mode=start and id=3 mode=start
//! cargo run -p quorate-examples --example raft_sqlite $mode quorate-data/sqlite-$id $id 127.0.0.1:930$id 127.0.0.1:9301,127.0.0.1:9302,127.0.0.1:9303
//! ```
//!
//! The arguments after the directory are the node's id and address, the addresses of the initial members 1, 2, 3,
//! and optionally the limit of the log in bytes. The list names the cluster, so it never changes. `new` creates the
//! cluster, and every other start says `start`. Without its directory, a node waits and says why. Peers are not
//! authenticated, so a node listens only on a loopback address.
//!
//! The event loop writes the database itself. Before it replaces the database, it also waits until no other program
//! has that open. The driver's `mod.rs` says what else can stall it.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it answers on the terminal")]
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a driver has a clock and threads")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the other events are for information")]

pub(crate) mod database;
mod directory;
#[path = "../../raft/examples/driver/mod.rs"]
mod driver;
mod node;
#[path = "../../raft/examples/database/recipe.rs"]
pub(crate) mod recipe;
pub(crate) mod tcp;
pub(crate) mod transfer;

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::{env, path::PathBuf, process::ExitCode, str::FromStr, sync::mpsc, time::Duration};

use quorate_raft::{Builder, Command, Image, NodeId, Seed, Time};

use self::database::Database;
use self::driver::{Driver, LockedPath};
use self::node::Node;
use self::recipe::{Replica, Result};
use self::tcp::{Identity, Inboxes, Tcp};
use self::transfer::Server;

const USAGE: &str = "the arguments are: new|start DIRECTORY ID ADDRESS LIST [LOG_BYTES_MAX]";
const WAL: &str = "raft.wal";
/// The event loop writes the database and Raft's log itself, so this must outlast their slowest writes.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(3);
/// A short one ends a fetch sooner, because the leader retransmits its snapshot at heartbeats.
const HEARTBEAT: Duration = Duration::from_millis(100);
/// The log is in memory. A leader can hold twice this much while a follower catches up.
const LOG_BYTES_MAX: usize = 128 << 20;
/// How many requests for a checkpoint may wait.
const REQUESTS_MAX: usize = 8;

pub(crate) struct Options {
    is_new: bool,
    directory: PathBuf,
    own: Identity,
    /// Where the node listens. That differs from its address only behind a proxy.
    pub(crate) listen: SocketAddr,
    log_bytes_max: usize,
    pub(crate) builder: Builder,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    if let Err(error) = Options::parse(&arguments).and_then(run) {
        eprintln!("error: {error}");
    }
    ExitCode::FAILURE // a node runs until it fails or is killed
}

pub(crate) fn run(options: Options) -> Result<()> {
    let Options { is_new, directory, own, listen, log_bytes_max, builder } = options;
    database::check_version(rusqlite::version_number())?;

    let listener =
        TcpListener::bind(listen).map_err(|error| format!("cannot listen on {listen}: {error}"))?;
    let owner = format!("node {} of {}", own.id.0, own.cluster);
    let _lock = directory::enter(&directory, &owner)
        .map_err(|error| format!("cannot use {}: {error}", directory.display()))?;
    transfer::delete_unfinished()?;

    let database = Database::open(&own.cluster)?;
    let wal = LockedPath::lock(WAL)?;
    let (replica, raft) = Replica::start(database, builder, wal.replay()?, Seed::random(), Time::ZERO)?;

    let (requests, queue) = mpsc::sync_channel(REQUESTS_MAX);
    let connect = |inputs| Tcp::start(own.clone(), listener, Inboxes { inputs, requests });
    let mut driver = Driver::start(raft, wal, log_bytes_max, connect)?;
    if is_new {
        driver.submit(Command::NewCluster);
    }

    println!("node {} is running", own.id.0);
    Node { own, driver, replica, server: Server::new(queue), subjects: BTreeMap::new() }.run()
}

impl Options {
    pub(crate) fn parse(arguments: &[&str]) -> Result<Self> {
        let [mode @ ("new" | "start"), directory, id, address, list, optional @ ..] = arguments else {
            return Err(USAGE.into());
        };
        let id = parse(id, "id")?;
        let address: SocketAddr = parse(address, "address")?;
        if !address.ip().is_loopback() {
            return Err(
                format!("{address} is not a loopback address, and peers are not authenticated").into()
            );
        }
        for member in list.split(',') {
            parse::<SocketAddr>(member, "address")?;
        }

        let log_bytes_max = match optional {
            [] => LOG_BYTES_MAX,
            [bytes] => parse(bytes, "number of bytes")?,
            _ => return Err(USAGE.into()),
        };

        let builder = Builder::new(id, (1..).map(NodeId).zip(list.split(',')))?
            .election_timeout(ELECTION_TIMEOUT)
            .max_message_bytes(tcp::FRAME_BYTES_MAX)
            .configure(|config| {
                config.heartbeat = HEARTBEAT;
                config.log_bytes_max = log_bytes_max;
            });

        // Invalid settings must fail before the directory has an owner.
        builder.clone().start(Image::default(), Seed::random(), Time::ZERO)?;

        let own = Identity { cluster: (*list).to_owned(), id, address };
        Ok(Self {
            is_new: *mode == "new",
            directory: directory.into(),
            own,
            listen: address,
            log_bytes_max,
            builder,
        })
    }
}

fn parse<T: FromStr>(argument: &str, what: &str) -> Result<T> {
    Ok(argument.parse().map_err(|_| format!("{argument:?} is not a valid {what}"))?)
}
