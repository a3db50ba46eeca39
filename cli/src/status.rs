//! `quorate status`: shows the state of each node.

use std::{collections::BTreeSet, process::ExitCode, sync::Arc, time::Duration};

use clap::Args;
use serde::Serialize;
use tokio::task::JoinSet;

use crate::{
    connection::{Access, DEFAULT_CLIENTS, Pass},
    info::{self, NodeInfo},
    member::Cluster,
    problem::Problem,
    terminal::{self, count},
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
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = units::span)]
    timeout: Duration,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    access: Access,
}

#[derive(Serialize)]
struct Line {
    address: String,
    #[serde(flatten)]
    info: Option<NodeInfo>,
    error: Option<String>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let mut queries = JoinSet::new();
    let pass = Arc::new(options.access.pass()?);
    for address in options.clients.clone() {
        let pass = Arc::clone(&pass);
        queries.spawn(async move {
            match info::ask(&address, &pass, options.timeout).await {
                Ok(info) => Line { address, info: Some(info), error: None },
                Err(error) => Line { address, info: None, error: Some(error) },
            }
        });
    }

    let mut lines = queries.join_all().await;
    lines.sort_by(|one, other| one.address.cmp(&other.address));
    if options.json {
        let text = serde_json::to_string_pretty(&lines).map_err(Problem::new)?;
        terminal::say(text);
    } else {
        terminal::say(table(&lines));
    }

    let answers: Vec<&NodeInfo> = lines.iter().filter_map(|line| line.info.as_ref()).collect();
    for info in answers.iter().filter(|info| info.disk_full) {
        terminal::remark(format_args!(
            "warning: the disk of node {} is full, so it rejects writes that add data",
            info.node
        ));
    }

    for info in answers.iter().filter(|info| info.catching_up == Some(true)) {
        let lag = count(info.committed.saturating_sub(info.applied));
        terminal::remark(format_args!("node {} is catching up, and lags by {lag} entries", info.node));
    }

    if answers.iter().any(|info| info.leader.is_none()) {
        let cluster =
            Cluster { clients: options.clients, pass: Pass::clone(&pass), timeout: options.timeout };
        return Err(leaderless(&answers, &cluster).await);
    }

    let has_unreachable_node = answers.len() < lines.len();
    Ok(if has_unreachable_node { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Names the nodes without a leader, and the members that are missing.
async fn leaderless(answers: &[&NodeInfo], cluster: &Cluster) -> Problem {
    let without_leader =
        answers.iter().filter(|info| info.leader.is_none()).map(|info| info.node.to_string());
    let problem =
        Problem::new(format!("no leader is known to node {}", without_leader.collect::<Vec<_>>().join(", ")));
    let answered: BTreeSet<u64> = answers.iter().map(|info| info.node).collect();

    match cluster.fetch_view().await.map(|view| view.without(&answered)) {
        Ok(missing) if !missing.is_empty() => problem
            .also(format_args!("; no response from {}", missing.join(", ")))
            .hint("an election needs a majority of the members; add --client to query more nodes"),
        _ => problem
            .hint("an election takes about a second; if this persists, the nodes cannot reach each other"),
    }
}

fn table(lines: &[Line]) -> String {
    let headers =
        ["address", "node", "role", "term", "leader", "committed", "applied", "log", "keys", "uptime"];
    let rows: Vec<Vec<String>> =
        [headers.map(str::to_owned).to_vec()].into_iter().chain(lines.iter().map(row)).collect();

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

fn row(line: &Line) -> Vec<String> {
    let address = line.address.clone();
    let Some(info) = &line.info else {
        return vec![address, line.error.clone().unwrap_or_default()];
    };
    let leader = info.leader.map_or_else(|| "-".to_owned(), |leader| leader.to_string());
    let numbers = [info.committed, info.applied, info.log_entries, info.keys].map(count);
    let mut cells = vec![address, info.node.to_string(), info.role.clone(), info.term.to_string(), leader];
    cells.extend(numbers);
    cells.push(uptime(info.uptime_seconds));
    cells
}

fn uptime(seconds: u64) -> String {
    match (seconds / 86_400, seconds / 3_600, seconds / 60) {
        (0, 0, 0) => format!("{seconds} s"),
        (0, 0, minutes) => format!("{minutes} min {} s", seconds % 60),
        (0, hours, _) => format!("{hours} h {} min", seconds / 60 % 60),
        (days, ..) => format!("{days} d {} h", seconds / 3_600 % 24),
    }
}

#[cfg(test)]
mod tests {
    use super::{Line, table, uptime};

    #[test]
    fn uptimes_have_two_units_at_most() {
        assert_eq!([59, 61, 3_700, 90_000].map(uptime), ["59 s", "1 min 1 s", "1 h 1 min", "1 d 1 h"]);
    }

    #[test]
    fn an_unreachable_node_does_not_widen_the_table() {
        let error = Some("cannot connect: connection refused, and a long explanation".to_owned());
        let text = table(&[Line { address: "127.0.0.1:7001".into(), info: None, error }]);
        let (head, line) = text.split_once('\n').unwrap();
        assert!(head.starts_with("address  node  role"), "{head}");
        assert!(line.starts_with("127.0.0.1:7001  cannot connect"), "{line}");
    }
}
