//! The program of a node: a replicated counter that answers clients over TCP.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    thread,
};

use quorate_service::{Config, Error, Node, Request, Response, Session, Sessions, block_on};

use super::cluster::address_file;
use crate::kinds::Counter;

/// Runs a node. The arguments are its id, the directory, and the addresses of all nodes.
pub(crate) fn run_node(arguments: &[&str]) {
    let [id, folder, addresses @ ..] = arguments else { panic!("{arguments:?}") };
    let id: u64 = id.parse().unwrap();
    let folder = Path::new(folder);
    let nodes = (1..).zip(addresses.iter().copied());
    let mut config = Config::new("processes", id, folder.join(id.to_string()), nodes).unwrap();

    // Small enough that restarted nodes find snapshots.
    config.replica.snapshot_log_bytes_min = 5_000;
    let node = Node::start(config, Sessions::new(Counter(0))).unwrap();
    let clients = TcpListener::bind("127.0.0.1:0").unwrap();

    // The file is renamed into place, so that no client reads half of the address.
    let unfinished = folder.join(format!("{id}.new"));
    fs::write(&unfinished, clients.local_addr().unwrap().to_string()).unwrap();
    fs::rename(unfinished, address_file(folder, id)).unwrap();
    println!("ready");
    for stream in clients.incoming() {
        let node = node.clone();
        thread::spawn(move || serve(&node, stream.unwrap()));
    }
}

/// Answers each line of a client with the number that it asks for, or with the name of the error.
fn serve(node: &Node<Sessions<Counter>>, mut stream: TcpStream) {
    for line in BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok) {
        let text = match answer(node, &line) {
            Ok(number) => number.to_string(),
            Err(error) => format!("{error:?}"),
        };
        if stream.write_all(format!("{text}\n").as_bytes()).is_err() {
            return;
        }
    }
}

fn answer(node: &Node<Sessions<Counter>>, line: &str) -> Result<i64, Error> {
    let words: Vec<&str> = line.split(' ').collect();
    match words[..] {
        ["add", number] => match block_on(node.write(Request::Plain(number.parse().unwrap())))? {
            Response::Reply(sum) => Ok(sum),
            other @ (Response::Opened(_) | Response::Expired) => panic!("{other:?}"),
        },
        ["open"] => Ok(block_on(Session::open(node, 1_000))?.id.try_into().unwrap()),
        ["add", number, "in", id, nth] => {
            let id = id.parse().unwrap();
            let nth = nth.parse().unwrap();
            let session = Session { node: node.clone(), id, number: nth, attempts_max: 10 };
            block_on(session.retry(number.parse().unwrap()))
        }
        ["sum"] => block_on(node.read(|counter| counter.state().0)),
        ["leader"] => {
            let mut view = node.watch();
            let view = block_on(view.wait_for(|view| view.leader.is_some())).unwrap();
            Ok(view.leader.unwrap().try_into().unwrap())
        }
        _ => panic!("unknown request: {line}"),
    }
}
