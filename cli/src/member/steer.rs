//! The actions of `quorate member` that change no membership.

use std::process::ExitCode;

use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{LOOK_EVERY, Nodes, cluster::Cluster, show};
use crate::{
    info,
    problem::Problem,
    terminal::{self, count},
};

pub(super) async fn transfer(to: Option<u64>, nodes: &Nodes) -> Result<ExitCode, Problem> {
    let (cluster, to) = (nodes.cluster()?, to.map(|id| id.to_string()));
    let words: Vec<&str> = ["TRANSFER"].into_iter().chain(to.as_deref()).collect();
    on_leader(&cluster, &words).await?.map_err(Problem::new)?;
    show(&cluster.look().await?, nodes)?;
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn ok_to_stop(id: u64, nodes: &Nodes) -> Result<ExitCode, Problem> {
    let outcome = on_leader(&nodes.cluster()?, &["OK-TO-STOP", &id.to_string()]).await?;
    if nodes.json {
        let reason = outcome.as_ref().err();
        terminal::say(format_args!(
            "{:#}",
            json!({ "node": id, "ok_to_stop": reason.is_none(), "reason": reason })
        ));
    } else if outcome.is_ok() {
        terminal::say(format_args!("node {id} can be stopped"));
    }
    outcome.map_err(|why| {
        Problem::new(why).hint("`quorate member list` shows each member's lag and last contact")
    })?;
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn compact(id: u64, nodes: &Nodes) -> Result<ExitCode, Problem> {
    let cluster = nodes.cluster()?;
    let address = cluster.address_of(id).await?;
    cluster.steer(&address, &["COMPACT"]).await?.map_err(Problem::new)?;
    let info = info::ask(&address, &cluster.pass, cluster.timeout).await.map_err(Problem::new)?;
    if nodes.json {
        terminal::say(serde_json::to_string_pretty(&info).map_err(Problem::new)?);
    } else {
        let (snapshot, entries) = (count(info.snapshot_index.unwrap_or(0)), count(info.log_entries));
        terminal::say(format_args!(
            "node {id} has a snapshot at index {snapshot}, and {entries} log entries"
        ));
    }
    Ok(ExitCode::SUCCESS)
}

/// Sends a command to the leader, and returns its outcome. Waits for an election first.
async fn on_leader(cluster: &Cluster, words: &[&str]) -> Result<Result<(), String>, Problem> {
    let begun_at = Instant::now();
    let leader = loop {
        match cluster.look().await?.leader {
            Some(leader) => break leader,
            None if begun_at.elapsed() < cluster.timeout => sleep(LOOK_EVERY).await,
            None => {
                let hint = "is a majority of the nodes running? `quorate status` shows them";
                return Err(Problem::new("no reachable node knows a leader").hint(hint));
            }
        }
    };
    let address =
        cluster.address_of(leader).await.map_err(|problem| problem.also(", and it is the leader"))?;
    cluster.steer(&address, words).await
}
