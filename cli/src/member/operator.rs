//! The actions of `quorate member` that change no membership.

use std::process::ExitCode;

use serde_json::json;

use super::{Nodes, cluster::Cluster};
use crate::{
    problem::Problem,
    terminal::{self, format_count},
};

pub(super) async fn transfer(to: Option<u64>, nodes: &Nodes) -> Result<ExitCode, Problem> {
    let cluster = nodes.cluster()?;
    let to = to.map(|id| id.to_string());
    let words: Vec<&str> = ["TRANSFER"].into_iter().chain(to.as_deref()).collect();
    let mut old_leader = cluster.leader().await?;
    old_leader.send_admin_command(&words).await?.map_err(Problem::new)?;

    // A table of the members would mislead: the new leader has not heard from them yet.
    let leader = old_leader.fetch_view().await?.leader;
    let leader = leader.ok_or_else(|| Problem::new("another election has begun since the transfer"))?;

    if nodes.json {
        terminal::print(format_args!("{:#}", json!({ "leader": leader })));
    } else {
        terminal::print(format_args!("node {leader} is the leader"));
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn ok_to_stop(id: u64, nodes: &Nodes) -> Result<ExitCode, Problem> {
    let outcome = check_ok_to_stop(&nodes.cluster()?, id).await;
    if nodes.json {
        let reason = outcome.as_ref().err().map(Problem::message);
        terminal::print(format_args!(
            "{:#}",
            json!({ "node": id, "ok_to_stop": reason.is_none(), "reason": reason })
        ));
    } else if outcome.is_ok() {
        terminal::print(format_args!("node {id} can be stopped"));
    }

    outcome.map(|()| ExitCode::SUCCESS)
}

async fn check_ok_to_stop(cluster: &Cluster, id: u64) -> Result<(), Problem> {
    let mut leader = cluster.leader().await?;
    let outcome = leader.send_admin_command(&["OK-TO-STOP", &id.to_string()]).await?;
    outcome.map_err(|reason| {
        Problem::new(reason).hint("`quorate member list` shows each member's lag and last contact")
    })
}

pub(super) async fn compact(id: u64, nodes: &Nodes) -> Result<ExitCode, Problem> {
    let mut node = nodes.cluster()?.node(id).await?;
    node.send_admin_command(&["COMPACT"]).await?.map_err(Problem::new)?;
    let info = node.fetch_info().await?;

    if nodes.json {
        terminal::print(serde_json::to_string_pretty(&info).map_err(Problem::new)?);
    } else {
        let snapshot = format_count(info.snapshot_index);
        let entries = format_count(info.log_entries);
        terminal::print(format_args!(
            "node {id} has a snapshot at index {snapshot}, and {entries} log entries"
        ));
    }

    Ok(ExitCode::SUCCESS)
}
