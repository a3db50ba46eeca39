//! The program of a node: a replicated counter and a register, a shop or sagas, which it serves to clients over TCP.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    thread,
};

use quorate_service::{
    Config, Error, Node, Replicated, Session, Sessions, SnapshotReader, SnapshotWriter, StateMachine,
    Unreadable, block_on,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    cluster::address_file,
    orders,
    shop::{v1, v2},
};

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
        "compact" => {
            // Small enough that restarted nodes find snapshots.
            config.replica.snapshot_log_bytes_min = 5_000;
            run(config, id, folder, answer);
        }
        "default" => run(config, id, folder, answer),
        "shop 1" => run(config, id, folder, v1::answer),
        "shop 2" => run(config, id, folder, v2::answer),
        "orders" => orders::run(config, id, folder),
        _ => panic!("unknown setting: {setting}"),
    }
}

/// A state machine that can run with sessions.
pub(super) trait State:
    StateMachine<Command: Clone + Send, Reply: Clone + Send + Serialize + DeserializeOwned>
    + Default
    + Send
    + 'static
{
}

impl State for Numbers {}
impl State for v1::Shop {}
impl State for v2::Shop {}

/// Answers the words of a request on the node with this id.
type Answer<S> = fn(&Node<Sessions<S>>, u64, &[&str]) -> Result<i64, Error>;

/// Serves clients until the process is killed. If the node stops before that, it prints why.
fn run<S: State>(config: Config, id: u64, folder: &Path, answer: Answer<S>) {
    let node = Node::start(config, Sessions::new(S::default())).unwrap();
    listen(&node, id, folder, &|words| answer(&node, id, words));
}

pub(super) fn listen<S: Replicated<Command: Send, Reply: Send> + 'static>(
    node: &Node<S>,
    id: u64,
    folder: &Path,
    answer: &(impl Fn(&[&str]) -> Result<i64, Error> + Sync),
) {
    let clients = TcpListener::bind("127.0.0.1:0").unwrap();

    // The file is renamed into place, so that no client reads half of the address.
    let unfinished = folder.join(format!("{id}.new"));
    fs::write(&unfinished, clients.local_addr().unwrap().to_string()).unwrap();
    fs::rename(unfinished, address_file(folder, id)).unwrap();
    println!("ready");

    let watched = node.clone();
    thread::spawn(move || println!("{}", block_on(watched.ended())));
    thread::scope(|scope| {
        for stream in clients.incoming() {
            scope.spawn(|| serve(stream.unwrap(), answer));
        }
    });
}

/// Answers each line of a client with the number that it asks for, or with the name of the error.
fn serve(mut stream: TcpStream, answer: &impl Fn(&[&str]) -> Result<i64, Error>) {
    for line in BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok) {
        let words: Vec<&str> = line.split(' ').collect();
        let text = match answer(&words) {
            Ok(number) => number.to_string(),
            Err(error) => format!("{error:?}"),
        };
        if stream.write_all(format!("{text}\n").as_bytes()).is_err() {
            return;
        }
    }
}

fn answer(node: &Node<Sessions<Numbers>>, id: u64, words: &[&str]) -> Result<i64, Error> {
    match words {
        ["add", number] => block_on(node.write_plain(Change::Add(number.parse().unwrap()))),
        ["swap", from, to] => {
            block_on(node.write_plain(Change::Swap { from: from.parse().unwrap(), to: to.parse().unwrap() }))
        }
        ["add", number, "in", session, nth] => {
            write_in_session(node, session, nth, Change::Add(number.parse().unwrap()))
        }
        ["sum"] => block_on(node.read(|numbers| numbers.state().sum)),
        ["register"] => block_on(node.read(|numbers| numbers.state().register)),
        _ => answer_for_any_state(node, id, words),
    }
}

pub(super) fn write_in_session<S: State>(
    node: &Node<Sessions<S>>,
    session: &str,
    nth: &str,
    command: S::Command,
) -> Result<S::Reply, Error> {
    let id = session.parse().unwrap();
    let number = nth.parse().unwrap();
    block_on(Session { node: node.clone(), id, number, attempts_max: 10 }.retry(command))
}

pub(super) fn answer_for_any_state<S: State>(
    node: &Node<Sessions<S>>,
    id: u64,
    words: &[&str],
) -> Result<i64, Error> {
    match words {
        ["open"] => Ok(block_on(Session::open(node, 1_000))?.id.try_into().unwrap()),
        _ => answer_operator(node, id, words),
    }
}

pub(super) fn answer_operator<S: Replicated<Command: Send, Reply: Send> + 'static>(
    node: &Node<S>,
    id: u64,
    words: &[&str],
) -> Result<i64, Error> {
    let own_id = |()| id.try_into().unwrap();
    match words {
        ["new"] => block_on(node.new_cluster()).map(|()| 0),
        ["replace", id, address] => {
            block_on(node.replace_disk(id.parse().unwrap(), address.parse().unwrap())).map(|()| 0)
        }
        ["read"] => block_on(node.read(|_| ())).map(own_id),
        ["compact"] => block_on(node.compact()).map(own_id),
        ["leader"] => {
            let mut view = node.watch();
            let view = block_on(view.wait_for(|view| view.leader.is_some())).unwrap();
            Ok(view.leader.unwrap().try_into().unwrap())
        }
        _ => panic!("unknown request: {words:?}"),
    }
}
