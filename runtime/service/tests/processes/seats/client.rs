//! A client that retries a request on any node until it gets a response.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

/// How many times a client sends the same request before the test fails.
const ATTEMPTS_MAX: usize = 10_000;

pub(crate) struct Client {
    /// The addresses of the nodes. The first one is asked next.
    nodes: Vec<String>,
    session: String,
    number: u64,
    /// The token of what this client has seen.
    seen: String,
}

impl Client {
    pub(crate) fn new(nodes: &[String], first: usize) -> Self {
        let nodes = [&nodes[first..], &nodes[..first]].concat();
        let mut client = Self { nodes, session: String::new(), number: 0, seen: String::new() };
        let (code, answer) = client.insist("POST", "/sessions", "");
        assert_eq!(code, 201, "{answer}");
        client.session = answer.chars().filter(char::is_ascii_digit).collect();
        client
    }

    /// Carries out a request that changes something. It acts once, however often it is sent.
    pub(crate) fn change(&mut self, method: &str, seat: usize, body: &str) -> u16 {
        self.number += 1;
        self.insist(method, &format!("/seats/{seat}"), body).0
    }

    /// Reads a seat on the next node, from its own state.
    pub(crate) fn look(&mut self, seat: usize) -> (u16, String) {
        self.nodes.rotate_left(1);
        self.insist("GET", &format!("/seats/{seat}"), "")
    }

    /// Sends a request until it has an outcome.
    pub(crate) fn insist(&mut self, method: &str, path: &str, body: &str) -> (u16, String) {
        for _ in 0..ATTEMPTS_MAX {
            let mut headers = String::new();
            if self.number > 0 {
                headers = format!("Request: {}-{}\r\nSeen: {}\r\n", self.session, self.number, self.seen);
            }

            match exchange(&self.nodes[0], method, path, &headers, body) {
                Some(((503 | 504, _), _)) | None => self.nodes.rotate_left(1),
                Some((answer, seen)) => {
                    self.seen = seen;
                    return answer;
                }
            }
        }

        panic!("no node answers {method} {path}")
    }
}

/// Sends a request to this node only, which must be running.
pub(crate) fn ask(node: &str, method: &str, path: &str) -> (u16, String) {
    exchange(node, method, path, "", "").expect("a response").0
}

/// Returns the answer and its token, or `None` if the node is down or was killed before it answered.
fn exchange(
    node: &str,
    method: &str,
    path: &str,
    headers: &str,
    body: &str,
) -> Option<((u16, String), String)> {
    let mut stream = TcpStream::connect(node).ok()?;
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {node}\r\nConnection: close\r\n{headers}\
         Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
    );
    stream.write_all(request.as_bytes()).ok()?;

    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let seen = head.lines().find_map(|line| line.strip_prefix("seen: "))?;
    Some(((head.split(' ').nth(1)?.parse().ok()?, body.to_owned()), seen.to_owned()))
}
