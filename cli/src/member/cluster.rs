use std::time::Duration;

use tokio::task::JoinSet;

use super::view::View;
use crate::{
    connection::{Connection, Pass},
    problem::Problem,
    reply::Reply,
};

/// The nodes that the user has named.
pub(crate) struct Cluster {
    pub(crate) clients: Vec<String>,
    pub(crate) pass: Pass,
    pub(crate) timeout: Duration,
}

/// Why a change has not begun, as far as is known.
pub(super) enum Failed {
    Refused(Problem),
    /// Another attempt may succeed.
    Lost(String),
}

impl Cluster {
    /// The members according to the node that knows them best.
    pub(crate) async fn look(&self) -> Result<View, Problem> {
        Ok(self.best().await?.1)
    }

    /// Sends the membership change to the leader if its address is known, because only the leader explains a
    /// rejection. Otherwise uses another node.
    pub(super) async fn change(&self, words: &[String]) -> Result<(), Failed> {
        let (address, view) = self.best().await.map_err(Failed::Refused)?;
        let all: Vec<&str> =
            ["QUORATE", "MEMBERS"].into_iter().chain(words.iter().map(String::as_str)).collect();
        match ask(&address, &self.pass, self.timeout, &all).await {
            Ok(Reply::Error(line)) if is_passing(&line) => Err(Failed::Lost(line)),
            Ok(Reply::Error(line)) => {
                let problem = Problem::new(line.strip_prefix("ERR ").unwrap_or(&line));
                let leader = view.leader.filter(|_| line.contains("ask it directly"));
                Err(Failed::Refused(match leader {
                    Some(id) => problem.hint(format!("node {id} is the leader: name it with --client")),
                    None => problem,
                }))
            }
            Ok(_) => Ok(()),
            Err(why) => Err(Failed::Lost(why)),
        }
    }

    /// Sends a subcommand of `QUORATE` to one node. The inner error is that node's reason for a failure.
    pub(super) async fn steer(&self, address: &str, words: &[&str]) -> Result<Result<(), String>, Problem> {
        match ask(address, &self.pass, self.timeout, &[&["QUORATE"], words].concat()).await {
            Ok(Reply::Error(line)) if line.starts_with("ERR usage") => {
                Err(Problem::new(format!("the node at {address} runs a version without this command")))
            }
            Ok(Reply::Error(line)) => Ok(Err(line.strip_prefix("ERR ").unwrap_or(&line).to_owned())),
            Ok(_) => Ok(Ok(())),
            Err(why) => Err(Problem::new(format!("{address}: {why}"))
                .hint("the node may still execute the command; a longer --timeout waits for it")),
        }
    }

    /// The client address of a node.
    pub(super) async fn address_of(&self, id: u64) -> Result<String, Problem> {
        let found = self.views().await.0.into_iter().find(|(_, view)| view.node == id);
        found.map(|(address, _)| address).ok_or_else(|| {
            Problem::new(format!("node {id} responds at none of the addresses")).hint("name it with --client")
        })
    }

    async fn best(&self) -> Result<(String, View), Problem> {
        let (views, silent) = self.views().await;
        views.into_iter().max_by_key(|(_, view)| view.rank()).ok_or_else(|| {
            Problem::new(format!("no node responds ({})", silent.join("; ")))
                .hint("--client ADDRESS says where the nodes are")
        })
    }

    /// The address and view of each node that responds, and the errors of the others.
    async fn views(&self) -> (Vec<(String, View)>, Vec<String>) {
        let mut asked = JoinSet::new();
        for address in self.clients.clone() {
            let (pass, timeout) = (self.pass.clone(), self.timeout);
            asked.spawn(async move {
                let view = match ask(&address, &pass, timeout, &["QUORATE", "MEMBERS"]).await {
                    Ok(Reply::Error(line)) => Err(line),
                    Ok(reply) => reply.into_text().and_then(|text| View::parse(&text)).ok_or_else(|| {
                        "it is not a quorate node with support for membership changes".to_owned()
                    }),
                    Err(why) => Err(why),
                };
                (address, view)
            });
        }
        let (mut views, mut silent) = (Vec::new(), Vec::new());
        for (address, view) in asked.join_all().await {
            match view {
                Ok(view) => views.push((address, view)),
                Err(why) => silent.push(format!("{address}: {why}")),
            }
        }
        silent.sort();
        (views, silent)
    }
}

/// Whether a rejection is transient.
fn is_passing(line: &str) -> bool {
    ["UNKNOWN", "CLUSTERDOWN", "BUSY"].iter().any(|code| line.starts_with(code))
}

async fn ask(address: &str, pass: &Pass, timeout: Duration, words: &[&str]) -> Result<Reply, String> {
    let mut connection = Connection::open(address, pass, timeout).await.map_err(|error| error.to_string())?;
    connection.call(words).await.map_err(|error| error.to_string())
}
