//! Finds the right node among those that the user has named, and sends it an operator's commands.

use std::time::Duration;

use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{POLL_INTERVAL, view::View};
use crate::{
    connection::{Connection, Credentials},
    problem::Problem,
    reply::Reply,
};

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

impl Cluster {
    /// The members according to the node that knows them best.
    pub(crate) async fn fetch_view(&self) -> Result<View, Problem> {
        let (_address, view) = self.latest_view().await?;
        Ok(view)
    }

    /// Sends the membership change to the leader if its address is known, because only the leader explains a
    /// rejection. Otherwise uses another node.
    pub(super) async fn change(&self, words: &[String]) -> Result<(), ChangeError> {
        let (address, view) = self.latest_view().await.map_err(ChangeError::Rejected)?;
        let command: Vec<&str> =
            ["QUORATE", "MEMBERS"].into_iter().chain(words.iter().map(String::as_str)).collect();

        match call(&address, &self.credentials, self.timeout, &command).await {
            Ok(Reply::Error(line)) if is_transient(&line) => Err(ChangeError::Transient(line)),
            Ok(Reply::Error(line)) => {
                let problem = Problem::new(line.strip_prefix("ERR ").unwrap_or(&line));
                let needs_leader = line.contains("ask it directly");
                Err(ChangeError::Rejected(match view.leader {
                    Some(id) if needs_leader => {
                        problem.hint(format!("node {id} is the leader: name it with --client"))
                    }
                    _ => problem,
                }))
            }
            Ok(_) => Ok(()),
            Err(reason) => Err(ChangeError::Transient(reason)),
        }
    }

    /// Sends a subcommand of `QUORATE` to one node. The inner error is that node's reason for a failure.
    pub(super) async fn send_admin_command(
        &self,
        address: &str,
        words: &[&str],
    ) -> Result<Result<(), String>, Problem> {
        match call(address, &self.credentials, self.timeout, &[&["QUORATE"], words].concat()).await {
            Ok(Reply::Error(line)) if line.starts_with("ERR usage") => {
                Err(Problem::new(format!("the node at {address} runs a version without this command")))
            }
            Ok(Reply::Error(line)) => Ok(Err(line.strip_prefix("ERR ").unwrap_or(&line).to_owned())),
            Ok(_) => Ok(Ok(())),
            Err(reason) => Err(Problem::new(format!("{address}: {reason}"))
                .hint("the node may still execute the command; a longer --timeout waits for it")),
        }
    }

    /// The client address of a node.
    pub(super) async fn address_of(&self, id: u64) -> Result<String, Problem> {
        let (address, view) = self.find(move |view| view.node == id, Duration::ZERO).await?;
        if view.node == id { Ok(address) } else { Err(not_found(id)) }
    }

    /// The client address of the leader. Waits for an election.
    pub(super) async fn leader(&self) -> Result<String, Problem> {
        let (address, view) = self.find(|view| view.leads, self.timeout).await?;
        match view.leader {
            _ if view.leads => Ok(address),
            Some(id) => Err(not_found(id).append(", and it is the leader")),
            None => Err(Problem::new("no reachable node knows a leader")
                .hint("is a majority of the nodes running? `quorate status` shows them")),
        }
    }

    /// The members according to one node.
    pub(super) async fn fetch_view_at(&self, address: &str) -> Result<View, Problem> {
        view_at(address, &self.credentials, self.timeout).await.map_err(Problem::new)
    }

    /// Asks all nodes, and returns the address and the view of the one that is most up to date.
    async fn latest_view(&self) -> Result<(String, View), Problem> {
        self.find(|_| false, Duration::ZERO).await
    }

    /// Asks all nodes concurrently, and returns the address and view of the first one whose view is wanted,
    /// without waiting for nodes that hang. Each node is polled for `poll_for`. If no view is wanted by then,
    /// returns the latest view.
    async fn find(
        &self,
        is_wanted: impl Fn(&View) -> bool + Copy + Send + 'static,
        poll_for: Duration,
    ) -> Result<(String, View), Problem> {
        let mut queries = JoinSet::new();
        let started_at = Instant::now();
        for address in self.clients.clone() {
            let credentials = self.credentials.clone();
            let timeout = self.timeout;
            queries.spawn(async move {
                loop {
                    match view_at(&address, &credentials, timeout).await {
                        Ok(view) if !is_wanted(&view) && started_at.elapsed() < poll_for => {
                            sleep(POLL_INTERVAL).await;
                        }
                        view => return (address, view),
                    }
                }
            });
        }

        let mut views = Vec::new();
        let mut errors = Vec::new();
        while let Some(answer) = queries.join_next().await {
            match answer.map_err(Problem::new)? {
                (address, Ok(view)) if is_wanted(&view) => return Ok((address, view)),
                (address, Ok(view)) => views.push((address, view)),
                (address, Err(reason)) => errors.push(format!("{address}: {reason}")),
            }
        }

        errors.sort();
        views.into_iter().max_by_key(|(_, view)| view.rank()).ok_or_else(|| {
            Problem::new(format!("no node responds ({})", errors.join("; ")))
                .hint("--client ADDRESS says where the nodes are")
        })
    }
}

fn not_found(id: u64) -> Problem {
    Problem::new(format!("node {id} responds at none of the addresses")).hint("name it with --client")
}

async fn view_at(address: &str, credentials: &Credentials, timeout: Duration) -> Result<View, String> {
    let reply = call(address, credentials, timeout, &["QUORATE", "MEMBERS"]).await?;
    if let Reply::Error(line) = reply {
        return Err(line);
    }
    let view = reply.into_text().and_then(|text| View::parse(&text));
    view.ok_or_else(|| "it is not a quorate node with support for membership changes".to_owned())
}

/// Whether a rejection is transient.
fn is_transient(line: &str) -> bool {
    ["UNKNOWN", "CLUSTERDOWN", "BUSY"].iter().any(|code| line.starts_with(code))
}

async fn call(
    address: &str,
    credentials: &Credentials,
    timeout: Duration,
    words: &[&str],
) -> Result<Reply, String> {
    let mut connection =
        Connection::open(address, credentials, timeout).await.map_err(|error| error.to_string())?;
    connection.call(words).await.map_err(|error| error.to_string())
}
