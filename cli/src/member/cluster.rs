//! Finds the right node among those that the user has named, and sends it an operator's commands.

use std::{io::ErrorKind, time::Duration};

use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{POLL_INTERVAL, view::View};
use crate::{
    connection::{CallError, Connection, Credentials},
    info::{self, NodeInfo},
    problem::Problem,
    reply::Reply,
};

/// How long to look for a node by its id. A load balancer may send each new connection to another one.
const SEARCH_MAX: Duration = Duration::from_secs(2);

/// The nodes that the user has named.
pub(crate) struct Cluster {
    /// Their client addresses.
    pub(crate) clients: Vec<String>,
    pub(crate) credentials: Credentials,
    pub(crate) timeout: Duration,
}

/// Why a change has not begun, as far as is known.
pub(super) enum ChangeError {
    Rejected(Problem),
    /// Another attempt may succeed.
    Transient(String),
}

/// A node, with the connection on which it was identified. Another connection to the same address could reach
/// another node.
pub(super) struct Node {
    address: String,
    connection: Connection,
    view: View,
    /// The errors of the addresses that failed while this node was searched for.
    failures: Vec<String>,
}

impl Cluster {
    /// The members according to the node that knows them best.
    pub(crate) async fn fetch_view(&self) -> Result<View, Problem> {
        Ok(self.most_up_to_date().await?.view)
    }

    /// Sends the membership change to the leader if its address is known, because only the leader explains a
    /// rejection. Otherwise uses another node.
    pub(super) async fn change(&self, words: &[String]) -> Result<(), ChangeError> {
        self.most_up_to_date().await.map_err(ChangeError::Rejected)?.change(words).await
    }

    /// Connects to the node with this id.
    pub(super) async fn node(&self, id: u64) -> Result<Node, Problem> {
        let node = self.find(move |view| view.node == id, SEARCH_MAX.min(self.timeout)).await?;
        if node.view.node == id { Ok(node) } else { Err(node.advise_on(id, not_found(id))) }
    }

    /// Connects to the leader. Waits for an election.
    pub(super) async fn leader(&self) -> Result<Node, Problem> {
        let node = self.find(|view| view.leads, self.timeout).await?;
        match node.view.leader {
            _ if node.view.leads => Ok(node),
            Some(id) => Err(node.advise_on(id, not_found(id).append(", and it is the leader"))),
            None => Err(Problem::new("no reachable node knows a leader").hint(node.view.why_no_leader())),
        }
    }

    /// Asks all nodes, and returns the one with the latest view.
    async fn most_up_to_date(&self) -> Result<Node, Problem> {
        self.find(|_| false, Duration::ZERO).await
    }

    /// Asks all nodes concurrently, and returns the first one whose view is wanted, without waiting for nodes
    /// that hang. Each address is polled for `poll_for`, on a new connection each time, even if it refuses
    /// connections. If no view is wanted by then, returns the node with the latest view.
    async fn find(
        &self,
        is_wanted: impl Fn(&View) -> bool + Copy + Send + 'static,
        poll_for: Duration,
    ) -> Result<Node, Problem> {
        let mut queries = JoinSet::new();
        let started_at = Instant::now();
        for address in self.clients.clone() {
            let credentials = self.credentials.clone();
            let timeout = self.timeout;
            queries.spawn(async move {
                loop {
                    let opened = Connection::open(&address, &credentials, timeout).await;
                    let may_be_starting = matches!(&opened, Err(CallError::Connect(error)) if error.kind() == ErrorKind::ConnectionRefused);
                    let outcome = match opened {
                        Ok(connection) => Node::identify(&address, connection).await,
                        Err(error) => Err(error.to_string()),
                    };

                    let may_change = outcome.as_ref().map_or(may_be_starting, |node| !is_wanted(&node.view));
                    if !may_change || started_at.elapsed() >= poll_for {
                        return outcome.map_err(|reason| format!("{address}: {reason}"));
                    }
                    sleep(POLL_INTERVAL).await;
                }
            });
        }

        let mut nodes = Vec::new();
        let mut errors = Vec::new();
        while let Some(answer) = queries.join_next().await {
            match answer.map_err(Problem::new)? {
                Ok(node) if is_wanted(&node.view) => return Ok(node),
                Ok(node) => nodes.push(node),
                Err(reason) => errors.push(reason),
            }
        }

        errors.sort();
        match nodes.into_iter().max_by_key(|node| node.view.rank()) {
            Some(node) => Ok(Node { failures: errors, ..node }),
            None => Err(Problem::new(format!("no node responds ({})", errors.join("; ")))
                .hint("--client ADDRESS says where the nodes are")),
        }
    }
}

impl Node {
    async fn identify(address: &str, mut connection: Connection) -> Result<Self, String> {
        let view = fetch_view(&mut connection).await?;
        Ok(Self { address: address.to_owned(), connection, view, failures: Vec::new() })
    }

    /// Adds advice to a problem whose cause is that the search has not found node `id`.
    fn advise_on(&self, id: u64, problem: Problem) -> Problem {
        if self.failures.is_empty() {
            return problem.hint(format!("name node {id} with --client"));
        }

        problem
            .append(format_args!(" ({})", self.failures.join("; ")))
            .hint(format!("is node {id} running? If it has another address, add that with --client"))
    }

    /// Sends `QUORATE MEMBERS` with these arguments.
    pub(super) async fn change(&mut self, words: &[String]) -> Result<(), ChangeError> {
        let command: Vec<&str> =
            ["QUORATE", "MEMBERS"].into_iter().chain(words.iter().map(String::as_str)).collect();

        match self.connection.call(&command).await {
            Ok(Reply::Error(line)) if is_transient(&line) => Err(ChangeError::Transient(line)),
            Ok(Reply::Error(line)) => {
                let problem = Problem::new(line.strip_prefix("ERR ").unwrap_or(&line));
                let needs_leader = line.contains("ask it directly");
                Err(ChangeError::Rejected(match self.view.leader {
                    Some(id) if needs_leader => {
                        self.advise_on(id, problem.append(format_args!("; node {id} is the leader")))
                    }
                    _ => problem,
                }))
            }
            Ok(_) => Ok(()),
            Err(error) => Err(ChangeError::Transient(error.to_string())),
        }
    }

    /// Sends a subcommand of `QUORATE`. The inner error is the node's reason for a failure.
    pub(super) async fn send_admin_command(&mut self, words: &[&str]) -> Result<Result<(), String>, Problem> {
        let address = &self.address;
        match self.connection.call(&[&["QUORATE"], words].concat()).await {
            Ok(Reply::Error(line)) => Ok(Err(line.strip_prefix("ERR ").unwrap_or(&line).to_owned())),
            Ok(_) => Ok(Ok(())),
            Err(reason) => Err(Problem::new(format!("{address}: {reason}"))
                .hint("the node may still execute the command; a longer --timeout waits for it")),
        }
    }

    /// The members according to this node, as they were when it was identified.
    pub(super) fn into_view(self) -> View {
        self.view
    }

    /// The members according to this node, as they are now.
    pub(super) async fn fetch_view(&mut self) -> Result<View, Problem> {
        fetch_view(&mut self.connection).await.map_err(Problem::new)
    }

    pub(super) async fn fetch_info(&mut self) -> Result<NodeInfo, Problem> {
        info::ask_on(&mut self.connection).await.map_err(Problem::new)
    }
}

fn not_found(id: u64) -> Problem {
    Problem::new(format!("node {id} responds at none of the addresses"))
}

async fn fetch_view(connection: &mut Connection) -> Result<View, String> {
    let reply = connection.call(&["QUORATE", "MEMBERS"]).await.map_err(|error| error.to_string())?;
    if let Reply::Error(line) = reply {
        return Err(line);
    }
    let view = reply.into_text().and_then(|text| View::parse(&text));
    view.ok_or_else(|| "it is not a quorate node with support for membership changes".to_owned())
}

/// Whether a rejection is transient.
fn is_transient(line: &str) -> bool {
    ["UNKNOWN", "CLUSTERDOWN", "BUSY", "ERR this node is not the leader"]
        .iter()
        .any(|code| line.starts_with(code))
}
