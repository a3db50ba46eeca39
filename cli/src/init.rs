//! `quorate init`: the first start of a cluster.

use std::{convert::Infallible, fmt::Display, io::ErrorKind, process::ExitCode, time::Duration};

use clap::Args;
use tokio::time::{Instant, sleep};

use crate::{
    connection::{Access, CallError, Connection, Credentials},
    info::{self, Waiting},
    problem::Problem,
    reply::Reply,
    terminal, units,
};

const EXAMPLES: &str = "\
Examples:
  quorate init --client 7001                 once, after `quorate serve` has started all initial members
  quorate init --client 10.0.0.1:7001 --authority certificates/ca.crt --password-file password

Nodes with empty data directories wait until one of them gets this command. It needs all initial members, \
names one that is missing, and returns when the cluster serves. After Ctrl-C, the nodes continue by themselves. \
If the cluster exists, nothing changes, and the exit code is 1. \
A sole initial member first listens for a cluster that has grown from it, until it has run for a second plus its \
election timeout.

Do not run it automatically at each start. If all nodes had a wrong --data, or their disks were not mounted, it \
would create a second, empty cluster.";

/// Create a new cluster from nodes with empty data directories
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// Client address of one initial member
    #[arg(long, value_name = "ADDRESS", value_parser = units::reachable, default_value = "127.0.0.1:7001")]
    client: String,
    /// Timeout for a reply, and for a node that does not listen yet
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = units::duration)]
    timeout: Duration,
    #[command(flatten)]
    access: Access,
}

/// How the error begins if the node belongs to a cluster, or has heard from one.
pub(crate) const EXISTS: &str = "the cluster exists already";

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// A first start with all members takes less time, so no reason is printed before this.
const QUIET_FOR: Duration = Duration::from_secs(1);

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let Options { client, timeout, access } = options;
    let mut connection = request(&client, &access.credentials()?, timeout).await?;
    wait_until_it_serves(&mut connection).await?;
    terminal::print("the new cluster serves");
    Ok(ExitCode::SUCCESS)
}

/// Asks a node for a new cluster, and returns once it has recorded that.
pub(crate) async fn request(
    address: &str,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<Connection, Problem> {
    let mut connection = connect(address, credentials, timeout).await?;

    // A sole initial member replies only after its election timeout, which may be longer than `timeout`.
    let reply = tokio::select! {
        reply = connection.call_within(Duration::MAX, &["QUORATE", "INIT"]) => reply,
        Err(error) = keep_pinging(address, credentials, timeout) => Err(error),
    };

    match reply {
        Ok(Reply::Error(line)) => {
            let problem = Problem::new(line.strip_prefix("ERR ").unwrap_or(&line));
            match info::ask_on(&mut connection).await.ok().and_then(|info| info.waiting) {
                // A node that waits for a new cluster would advise this command.
                Some(waiting) if waiting.reason != "new_cluster" => Err(problem.hint(waiting.message)),
                _ => Err(problem),
            }
        }
        Ok(_) => Ok(connection),
        Err(error) => Err(Problem::new(format!("{address}: {error}"))),
    }
}

/// Returns once the node does not respond.
async fn keep_pinging(
    address: &str,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<Infallible, CallError> {
    loop {
        sleep(PING_INTERVAL).await;
        Connection::open(address, credentials, timeout).await?.call(&["PING"]).await?;
    }
}

/// Waits for a node that is still starting.
async fn connect(address: &str, credentials: &Credentials, timeout: Duration) -> Result<Connection, Problem> {
    let give_up_at = Instant::now() + timeout;
    loop {
        let error = match Connection::open(address, credentials, timeout).await {
            Ok(connection) => return Ok(connection),
            Err(error) => error,
        };

        let problem = Problem::new(format!("{address}: {error}"));
        if !matches!(&error, CallError::Connect(error) if error.kind() == ErrorKind::ConnectionRefused) {
            return Err(problem);
        }
        if Instant::now() >= give_up_at {
            return Err(
                problem.hint("start the node with `quorate serve`; --client ADDRESS says where it is")
            );
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn wait_until_it_serves(connection: &mut Connection) -> Result<(), Problem> {
    let started_at = Instant::now();
    let mut last_message = String::new();
    loop {
        let info = info::ask_on(connection).await.map_err(lost_connection)?;
        if info.leader.is_some() {
            // A linearizable read needs a quorum.
            let reply = connection.call(&["DBSIZE"]).await.map_err(lost_connection)?;
            if !matches!(reply, Reply::Error(_)) {
                return Ok(());
            }
        }

        let message = match info.waiting {
            Some(waiting) if !is_first_start(&waiting) => {
                return Err(Problem::new(format!("{EXISTS}; no new one was created")).hint(waiting.message));
            }
            Some(waiting) => waiting.message,
            None => "the new cluster is electing its leader".to_owned(),
        };
        if message != last_message && started_at.elapsed() >= QUIET_FOR {
            terminal::eprint(&message);
            last_message = message;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// A node accepts the request if it has not heard from its cluster yet. It then waits for something else.
fn is_first_start(waiting: &Waiting) -> bool {
    !["addition", "replacement", "lost_majority", "restored"].contains(&waiting.reason.as_str())
}

fn lost_connection(error: impl Display) -> Problem {
    Problem::new(error)
        .hint("the node has recorded the request, and continues by itself; `quorate status` shows what it waits for")
}
