//! A client that retries a request on any node until it gets a response.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

/// How many times a client sends the same request before the test fails.
const ATTEMPTS_MAX: usize = 10_000;

pub(crate) const OK: u16 = 200;
const CREATED: u16 = 201;
pub(crate) const NO_CONTENT: u16 = 204;
pub(crate) const NOT_FOUND: u16 = 404;
pub(crate) const CONFLICT: u16 = 409;
pub(crate) const UNAVAILABLE: u16 = 503;
const GATEWAY_TIMEOUT: u16 = 504;

pub(crate) struct Response {
    pub status: u16,
    pub body: String,
    /// The token of what the client has seen with this response.
    seen: String,
}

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
        let response = client.request("POST", "/sessions", "");
        assert_eq!(response.status, CREATED, "{}", response.body);
        client.session = response.body.chars().filter(char::is_ascii_digit).collect();
        client
    }

    /// Changes a seat, and returns the status. The change takes effect once, however often it is sent.
    pub(crate) fn change(&mut self, method: &str, seat: usize, body: &str) -> u16 {
        self.number += 1;
        self.request(method, &format!("/seats/{seat}"), body).status
    }

    /// Reads a seat on the next node, from its own state.
    pub(crate) fn read_seat(&mut self, seat: usize) -> Response {
        self.nodes.rotate_left(1);
        self.request("GET", &format!("/seats/{seat}"), "")
    }

    /// Sends a request until it has an outcome.
    pub(crate) fn request(&mut self, method: &str, path: &str, body: &str) -> Response {
        for _ in 0..ATTEMPTS_MAX {
            let mut headers = String::new();
            if self.number > 0 {
                headers = format!("Request: {}-{}\r\nSeen: {}\r\n", self.session, self.number, self.seen);
            }

            match exchange(&self.nodes[0], method, path, &headers, body) {
                Some(Response { status: UNAVAILABLE | GATEWAY_TIMEOUT, .. }) | None => {
                    self.nodes.rotate_left(1);
                }
                Some(response) => {
                    self.seen.clone_from(&response.seen);
                    return response;
                }
            }
        }

        panic!("no node answers {method} {path}")
    }
}

/// Sends a request to this node only, which must be running.
pub(crate) fn ask(node: &str, method: &str, path: &str) -> Response {
    exchange(node, method, path, "", "").expect("a response")
}

/// Sends a `PUT` to each path on a connection of its own, and only then reads the responses.
pub(crate) fn put_concurrently(node: &str, paths: &[String], body: &str) -> Vec<Response> {
    let mut streams: Vec<_> = paths.iter().map(|_| TcpStream::connect(node).unwrap()).collect();
    for (stream, path) in streams.iter_mut().zip(paths) {
        stream.write_all(encode(node, "PUT", path, "", body).as_bytes()).unwrap();
    }
    streams.into_iter().map(|stream| receive(stream).expect("a response")).collect()
}

/// Returns `None` if the node is down or was killed before it answered.
pub(crate) fn exchange(node: &str, method: &str, path: &str, headers: &str, body: &str) -> Option<Response> {
    let mut stream = TcpStream::connect(node).ok()?;
    stream.write_all(encode(node, method, path, headers, body).as_bytes()).ok()?;
    receive(stream)
}

fn encode(node: &str, method: &str, path: &str, headers: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "{method} {path} HTTP/1.1\r\nHost: {node}\r\nConnection: close\r\n{headers}\
         Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
    )
}

fn receive(mut stream: TcpStream) -> Option<Response> {
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let seen = head.lines().find_map(|line| line.strip_prefix("seen: "))?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some(Response { status, body: body.to_owned(), seen: seen.to_owned() })
}
