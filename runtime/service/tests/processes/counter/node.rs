//! The program of a node: a replicated counter and a register, which it serves to clients over TCP.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    thread,
};

use quorate_service::{
    Config, Error, Node, Session, Sessions, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    block_on,
};
use serde::{Deserialize, Serialize};

use super::cluster::address_file;

#[derive(Default, Serialize, Deserialize)]
struct Numbers {
    sum: i64,
    register: i64,
}

#[derive(Clone, Serialize, Deserialize)]
enum Change {
    /// Returns the new sum.
    Add(i64),
    /// Sets the register to `to` if it is `from`. Returns its previous value.
    Swap { from: i64, to: i64 },
}

impl StateMachine for Numbers {
    type Command = Change;
    type Reply = i64;

    fn apply(&mut self, change: Change) -> i64 {
        match change {
            Change::Add(number) => {
                self.sum += number;
                self.sum
            }
            Change::Swap { from, to } => {
                let previous = self.register;
                if previous == from {
                    self.register = to;
                }
                previous
            }
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&*self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(self)
    }
}

/// Runs a node. The arguments are a setting, its id, the directory, and the addresses of all nodes.
pub(crate) fn run_node(arguments: &[&str]) {
    let [setting, id, folder, addresses @ ..] = arguments else { panic!("{arguments:?}") };
    let id: u64 = id.parse().unwrap();
    let folder = Path::new(folder);
    let nodes = (1..).zip(addresses.iter().copied());
    let mut config = Config::new("processes", id, folder.join(id.to_string()), nodes).unwrap();

    match *setting {
        // Small enough that restarted nodes find snapshots.
        "compact" => config.replica.snapshot_log_bytes_min = 5_000,
        "default" => {}
        _ => panic!("unknown setting: {setting}"),
    }

    let node = Node::start(config, Sessions::new(Numbers::default())).unwrap();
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
fn serve(node: &Node<Sessions<Numbers>>, mut stream: TcpStream) {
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

fn answer(node: &Node<Sessions<Numbers>>, line: &str) -> Result<i64, Error> {
    let words: Vec<&str> = line.split(' ').collect();
    match words[..] {
        ["add", number] => block_on(node.write_plain(Change::Add(number.parse().unwrap()))),
        ["swap", from, to] => {
            block_on(node.write_plain(Change::Swap { from: from.parse().unwrap(), to: to.parse().unwrap() }))
        }
        ["open"] => Ok(block_on(Session::open(node, 1_000))?.id.try_into().unwrap()),
        ["add", number, "in", id, nth] => {
            let id = id.parse().unwrap();
            let nth = nth.parse().unwrap();
            let session = Session { node: node.clone(), id, number: nth, attempts_max: 10 };
            block_on(session.retry(Change::Add(number.parse().unwrap())))
        }
        ["new"] => block_on(node.new_cluster()).map(|()| 0),
        ["replace", id, address] => {
            block_on(node.replace_disk(id.parse().unwrap(), address.parse().unwrap())).map(|()| 0)
        }
        ["sum"] => block_on(node.read(|numbers| numbers.state().sum)),
        ["register"] => block_on(node.read(|numbers| numbers.state().register)),
        ["leader"] => {
            let mut view = node.watch();
            let view = block_on(view.wait_for(|view| view.leader.is_some())).unwrap();
            Ok(view.leader.unwrap().try_into().unwrap())
        }
        _ => panic!("unknown request: {line}"),
    }
}
