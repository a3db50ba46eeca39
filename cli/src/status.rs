//! `quorate status`: shows the state of each node.

use std::{collections::BTreeSet, process::ExitCode, sync::Arc, time::Duration};

use clap::Args;
use serde::Serialize;
use tokio::task::JoinSet;

use crate::{
    connection::{Access, Credentials, DEFAULT_CLIENTS},
    info::{self, NodeInfo},
    member::Cluster,
    problem::Problem,
    terminal::{self, format_count},
    units,
};

const EXAMPLES: &str = "\
Examples:
  quorate status                                     the nodes of `quorate cluster`
  quorate status --client 8001 --client 8002         these nodes
  quorate status --json                              for programs

committed is the commit index as far as the node knows, applied its applied index, and log the number of \
entries that it keeps in memory. The exit code is 1 if a node does not respond, or knows no leader.";

/// Show each node's role, term, leader, log and uptime
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// Client address of a node; repeat it for each node
    #[arg(long = "client", value_name = "ADDRESS", value_parser = units::reachable, default_values = DEFAULT_CLIENTS)]
    clients: Vec<String>,
    /// Timeout for a reply
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = units::duration)]
    timeout: Duration,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    access: Access,
}

/// The state of one node, or the reason why it cannot be queried.
#[derive(Serialize)]
struct NodeStatus {
    address: String,
    #[serde(flatten)]
    info: Option<NodeInfo>,
    error: Option<String>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let mut queries = JoinSet::new();
    let credentials = Arc::new(options.access.credentials()?);
    for address in options.clients.clone() {
        let credentials = Arc::clone(&credentials);
        queries.spawn(async move {
            match info::ask(&address, &credentials, options.timeout).await {
                Ok(info) => NodeStatus { address, info: Some(info), error: None },
                Err(error) => NodeStatus { address, info: None, error: Some(error) },
            }
        });
    }

    let mut statuses = queries.join_all().await;
    statuses.sort_by(|one, other| one.address.cmp(&other.address));
    if options.json {
        let text = serde_json::to_string_pretty(&statuses).map_err(Problem::new)?;
        terminal::print(text);
    } else {
        terminal::print(table(&statuses));
    }

    let infos: Vec<&NodeInfo> = statuses.iter().filter_map(|status| status.info.as_ref()).collect();
    for info in infos.iter().filter(|info| info.disk_full) {
        terminal::eprint(format_args!(
            "warning: the disk of node {} is full, so it rejects writes that add data",
            info.node
        ));
    }

    for info in infos.iter().filter(|info| info.catching_up) {
        let lag = format_count(info.committed.saturating_sub(info.applied));
        terminal::eprint(format_args!("node {} is catching up, and lags by {lag} entries", info.node));
    }

    for info in &infos {
        if let Some(waiting) = &info.waiting {
            terminal::eprint(format_args!("node {}: {}", info.node, waiting.message));
        }
    }

    if infos.iter().any(|info| info.leader.is_none()) {
        let cluster = Cluster {
            clients: options.clients,
            credentials: Credentials::clone(&credentials),
            timeout: options.timeout,
        };
        return Err(no_leader_problem(&infos, &cluster).await);
    }

    let has_unreachable_node = infos.len() < statuses.len();
    Ok(if has_unreachable_node { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Names the nodes without a leader, and the members that are missing, unless a node has said what it waits for.
async fn no_leader_problem(infos: &[&NodeInfo], cluster: &Cluster) -> Problem {
    let without_leader = infos.iter().filter(|info| info.leader.is_none()).map(|info| info.node.to_string());
    let problem =
        Problem::new(format!("no leader is known to node {}", without_leader.collect::<Vec<_>>().join(", ")));
    if infos.iter().any(|info| info.waiting.is_some()) {
        return problem;
    }

    let answered: BTreeSet<u64> = infos.iter().map(|info| info.node).collect();

    match cluster.fetch_view().await.map(|view| view.describe_members_except(&answered)) {
        Ok(missing) if !missing.is_empty() => problem
            .append(format_args!("; no response from {}", missing.join(", ")))
            .hint("an election needs a majority of the members; add --client to query more nodes"),
        _ => problem
            .hint("an election takes about a second; if this persists, the nodes cannot reach each other"),
    }
}

fn table(statuses: &[NodeStatus]) -> String {
    let headers =
        ["address", "node", "role", "term", "leader", "committed", "applied", "log", "keys", "uptime"];
    let rows: Vec<Vec<String>> =
        [headers.map(str::to_owned).to_vec()].into_iter().chain(statuses.iter().map(row)).collect();

    // A node that does not answer has an error instead of cells.
    let is_complete = |row: &&Vec<String>| row.len() == headers.len();
    let width =
        |column| rows.iter().filter(is_complete).filter_map(|row| row.get(column)).map(String::len).max();
    let widths: Vec<usize> = (0..headers.len()).map(|column| width(column).unwrap_or(0)).collect();

    let aligned = rows.iter().map(|row| {
        if row.len() != headers.len() {
            return row.join("  ");
        }
        let cells: Vec<_> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
        cells.join("  ").trim_end().to_owned()
    });
    aligned.collect::<Vec<_>>().join("\n")
}

fn row(status: &NodeStatus) -> Vec<String> {
    let address = status.address.clone();
    let Some(info) = &status.info else {
        return vec![address, status.error.clone().unwrap_or_default()];
    };
    let leader = info.leader.map_or_else(|| "-".to_owned(), |leader| leader.to_string());
    let numbers = [info.committed, info.applied, info.log_entries, info.keys].map(format_count);
    let mut cells = vec![address, info.node.to_string(), info.role.clone(), info.term.to_string(), leader];
    cells.extend(numbers);
    cells.push(uptime(info.uptime_seconds));
    cells
}

fn uptime(seconds: u64) -> String {
    let minutes = seconds / 60;
    let hours = minutes / 60;
    let days = hours / 24;

    if days > 0 {
        format!("{days} d {} h", hours % 24)
    } else if hours > 0 {
        format!("{hours} h {} min", minutes % 60)
    } else if minutes > 0 {
        format!("{minutes} min {} s", seconds % 60)
    } else {
        format!("{seconds} s")
    }
}

#[cfg(test)]
mod tests {
    use super::{NodeStatus, table, uptime};

    #[test]
    fn uptimes_have_two_units_at_most() {
        assert_eq!([59, 61, 3_700, 90_000].map(uptime), ["59 s", "1 min 1 s", "1 h 1 min", "1 d 1 h"]);
    }

    #[test]
    fn an_unreachable_node_does_not_widen_the_table() {
        let error = Some("cannot connect: connection refused, and a long explanation".to_owned());
        let text = table(&[NodeStatus { address: "127.0.0.1:7001".into(), info: None, error }]);
        let (head, row) = text.split_once('\n').unwrap();
        assert!(head.starts_with("address  node  role"), "{head}");
        assert!(row.starts_with("127.0.0.1:7001  cannot connect"), "{row}");
    }
}
