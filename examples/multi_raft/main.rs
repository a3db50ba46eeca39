//! Many Raft groups on your own storage and transport. Each group replicates one counter.
//!
//! - `node.rs` drives all groups as one `Fleet`, on one tokio task.
//! - `replacement.rs` replaces a node that has lost its database, in all groups.
//! - `storage.rs` keeps the records of all groups in one redb database, with one sync per batch. A start needs
//!   free space for a copy of it.
//! - `transport.rs` sends the messages of all groups over one TCP connection to each peer.
//!
//! ```sh
//! id=1 mode=new # in two more terminals, id=2 mode=start and id=3 mode=start
//! cargo run -p quorate-examples --example multi_raft $mode quorate-data/groups-$id $id 100 1=127.0.0.1:9201 2=127.0.0.1:9202 3=127.0.0.1:9203
//! ```
//!
//! Type `add GROUP AMOUNT` or `get GROUP` into any of them. The groups are numbered from 0. `new` creates them, and
//! every other start says `start`. Without its directory, a node waits and says why. Correct its path. If the
//! directory is lost, type `replace ID` into another node, and repeat that if that node stops before it has responded.
//!
//! The nodes and the number of groups are fixed: `quorate-shards` creates and moves groups at run time. The
//! list of nodes and addresses names the cluster, so it must be the same on all of them. Peers are not authenticated,
//! so the example accepts only loopback addresses. Each idle group sends its own heartbeats:
//! `testing/bench/docs/shards.md` has that cost.
//!
//! It leaves out two things from the checklist in `machine/docs/driving.md`. It sends only to the listed addresses,
//! which is enough for fixed members. And it prints on its event loop, which stalls if the output is not read.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it answers on the terminal")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a driver has a clock and threads")]

mod node;
mod replacement;
mod storage;
mod transport;

use std::{
    collections::BTreeMap,
    io::{self, BufRead as _},
    net::SocketAddr,
    path::Path,
    str::FromStr,
    thread,
};

use quorate_raft::{Builder, Config, NodeId};
use tokio::{net::TcpListener, sync::mpsc};

use self::{
    node::{Node, Request},
    storage::Storage,
    transport::Transport,
};

type Group = u32;
type Error = Box<dyn std::error::Error + Send + Sync>;

const USAGE: &str = "the arguments are: new|start DIRECTORY ID GROUPS ID=ADDRESS...";
/// More groups need longer queues in the transport.
const GROUPS_MAX: Group = 2_000;

fn main() -> Result<(), Error> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();

    // Each group keeps its log in memory, and the default limit of 256 MiB is meant for one group.
    run(&arguments.iter().map(String::as_str).collect::<Vec<_>>(), |config| config.log_bytes_max = 256 << 10)
}

/// Runs a node until its input ends. `tune` changes the settings of each group.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &[&str], tune: fn(&mut Config)) -> Result<(), Error> {
    let [mode @ ("new" | "start"), directory, id, groups, members @ ..] = arguments else {
        return Err(USAGE.into());
    };
    let id: NodeId = parse(id, "id")?;
    let groups: Group = parse(groups, "number of groups")?;
    if !(1..=GROUPS_MAX).contains(&groups) {
        return Err(format!("GROUPS must be between 1 and {GROUPS_MAX}").into());
    }
    let members = parse_members(members)?;
    let listener = TcpListener::bind(members.get(&id).ok_or("this node is not in the list")?).await?;

    // The transport has the addresses, so Raft needs none.
    let initial = members.keys().map(|id| (*id, ""));
    let builder = Builder::new(id, initial)?.max_message_bytes(transport::MESSAGE_BYTES_MAX).configure(tune);

    let ids: Vec<u64> = members.keys().map(|id| id.0).collect();
    let owner = format!("node {} of {ids:?}, with {groups} groups", id.0);
    let storage = Storage::open(Path::new(directory), &owner)?;
    let mut node = Node::start(&builder, groups, storage, Transport::start(id, &members, listener))?;
    if *mode == "new" {
        node.create_groups().await?;
    }

    println!("node {id} runs {groups} groups");
    let (requests, queue) = mpsc::channel(1024);
    thread::spawn(move || read_requests(&requests));
    node.run(queue).await
}

fn parse<T: FromStr>(argument: &str, what: &str) -> Result<T, String> {
    argument.parse().map_err(|_| format!("`{argument}` is not a valid {what}"))
}

fn parse_members(arguments: &[&str]) -> Result<BTreeMap<NodeId, SocketAddr>, Error> {
    let mut members = BTreeMap::new();
    for argument in arguments {
        let (id, address) = argument.split_once('=').ok_or(USAGE)?;
        let address: SocketAddr = parse(address, "address")?;
        if !address.ip().is_loopback() {
            return Err(
                format!("{address} is not a loopback address, and peers are not authenticated").into()
            );
        }
        if members.insert(parse(id, "id")?, address).is_some() {
            return Err(format!("node {id} is listed twice").into());
        }
    }
    Ok(members)
}

fn read_requests(requests: &mpsc::Sender<Request>) {
    for line in io::stdin().lock().split(b'\n').map_while(Result::ok) {
        let Some(request) = parse_request(&String::from_utf8_lossy(&line)) else {
            println!("error: the commands are `add GROUP AMOUNT`, `get GROUP` and `replace ID`");
            continue;
        };
        if requests.blocking_send(request).is_err() {
            return;
        }
    }
}

fn parse_request(line: &str) -> Option<Request> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["add", group, amount] => {
            Some(Request::Add { group: group.parse().ok()?, amount: amount.parse().ok()? })
        }
        ["get", group] => Some(Request::Get { group: group.parse().ok()? }),
        ["replace", id] => Some(Request::Replace { id: id.parse().ok()? }),
        _ => None,
    }
}
