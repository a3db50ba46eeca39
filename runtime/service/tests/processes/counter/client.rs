//! A client, which turns to the next node when its node is killed.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    sync::mpsc::Sender,
};

use super::cluster::{NODES, address_file};

/// How many times a client sends the same request before the test fails.
const ATTEMPTS_MAX: usize = 10_000;

pub(crate) struct Client {
    folder: PathBuf,
    /// The node that is asked next.
    node: usize,
    stream: Option<BufReader<TcpStream>>,
}

impl Client {
    pub(crate) fn new(folder: &Path, node: usize) -> Self {
        Self { folder: folder.to_owned(), node, stream: None }
    }

    /// Sends a request, and retries it while it has had no effect. Returns the number in the response, or
    /// `None` if the outcome is unknown.
    pub(crate) fn ask(&mut self, request: &str) -> Option<i64> {
        for _ in 0..ATTEMPTS_MAX {
            if self.stream.is_none() {
                let address = fs::read_to_string(address_file(&self.folder, self.node));
                self.stream = address.and_then(TcpStream::connect).ok().map(BufReader::new);
            }

            let Some(stream) = &mut self.stream else {
                self.turn_to_next_node();
                continue;
            };

            match exchange(stream, request).as_deref() {
                None => {
                    self.turn_to_next_node();
                    return None;
                }
                Some("Unknown") => return None,
                Some("NoLeader" | "CatchingUp") => {}
                Some("Stopped") => self.turn_to_next_node(),
                Some(error) if error.starts_with("Waiting") || error.starts_with("NotLeader") => {
                    self.turn_to_next_node();
                }
                Some(number) => return Some(number.parse().expect("a number")),
            }
        }

        panic!("no node answers {request:?}")
    }

    /// Sends a request until its outcome is known.
    pub(crate) fn ask_until_known(&mut self, request: &str) -> i64 {
        (0..ATTEMPTS_MAX).find_map(|_| self.ask(request)).expect("a known outcome")
    }

    fn turn_to_next_node(&mut self) {
        self.node = self.node % NODES + 1;
        self.stream = None;
    }
}

/// Returns `None` if the node was killed before it answered.
fn exchange(stream: &mut BufReader<TcpStream>, request: &str) -> Option<String> {
    stream.get_mut().write_all(format!("{request}\n").as_bytes()).ok()?;
    let mut answer = String::new();
    stream.read_line(&mut answer).ok()?;
    answer.strip_suffix('\n').map(str::to_owned)
}

/// How a client adds numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It sends each number once, even if the outcome is unknown.
    Plain,
    /// It uses a session, and retries each addition on any node until its outcome is known.
    InSession,
}

/// The sum before and after an acknowledged addition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Addition {
    pub before: i64,
    pub after: i64,
}

/// The outcomes of a client's additions.
#[derive(Debug, Default)]
pub(crate) struct Outcomes {
    pub acknowledged: Vec<Addition>,
    /// The sum of the numbers whose outcome is unknown.
    pub unknown: i64,
}

/// Adds numbers, and reports the end of each addition, until the receiver is gone.
pub(crate) fn add_numbers(mut client: Client, kind: Kind, ended: &Sender<()>) -> Outcomes {
    let mut outcomes = Outcomes::default();
    let session = (kind == Kind::InSession).then(|| client.ask_until_known("open"));
    for nth in 1.. {
        let number = 1 + nth % 10;
        let sum = match session {
            Some(session) => Some(client.ask_until_known(&format!("add {number} in {session} {nth}"))),
            None => client.ask(&format!("add {number}")),
        };

        match sum {
            Some(sum) => outcomes.acknowledged.push(Addition { before: sum - number, after: sum }),
            None => outcomes.unknown += number,
        }

        if ended.send(()).is_err() {
            break;
        }
    }

    outcomes
}
