//! `quorate member replace-disk`. The leader takes the steps, and this command repeats its request after an election.

use std::process::ExitCode;

use tokio::time::{Instant, sleep};

use super::{BEGIN_TIMEOUT, Change, Cluster, Nodes, POLL_INTERVAL, cluster::ChangeError, show, view::View};
use crate::{interrupt, problem::Problem, terminal};

const REPEAT: &str = "run the same command again to complete the replacement";

pub(super) async fn run(id: u64, address: String, nodes: &Nodes) -> Result<ExitCode, Problem> {
    let cluster = nodes.cluster()?;
    tokio::select! {
        view = replace(&cluster, id, address) => {
            show(&view?, nodes)?;
            Ok(ExitCode::SUCCESS)
        }
        _ = tokio::signal::ctrl_c() => {
            terminal::eprint(format_args!("interrupted; {REPEAT}"));
            Ok(ExitCode::from(interrupt::EXIT_CODE))
        }
    }
}

async fn replace(cluster: &Cluster, id: u64, address: String) -> Result<View, Problem> {
    let before = cluster.leader().await?.into_view();
    let change =
        Change { words: vec!["REPLACE-DISK".into(), id.to_string(), address], adds: Some(id), removes: None };
    let begun = begin(cluster, &change).await?;

    if begun.settled && begun.changed_at == before.changed_at {
        terminal::eprint(format_args!(
            "node {id} runs with the data directory that the cluster knows; nothing was changed"
        ));
        return Ok(begun);
    }

    // Earlier views have the node too, with its lost directory.
    change.complete(cluster, Some(begun)).await
}

/// Returns the leader's view once the node is removed, and its addition has begun.
async fn begin(cluster: &Cluster, change: &Change) -> Result<View, Problem> {
    let give_up_at = Instant::now() + BEGIN_TIMEOUT;
    let mut may_have_removed = false;
    loop {
        match request(cluster, change).await {
            Ok(view) => return Ok(view),
            // The problem may have a hint of its own.
            Err(ChangeError::Rejected(problem)) if may_have_removed => {
                return Err(problem.append(format_args!("; {REPEAT}")));
            }
            Err(ChangeError::Rejected(problem)) => return Err(problem),
            Err(ChangeError::Transient(reason)) if Instant::now() >= give_up_at => {
                return Err(Problem::new(reason).hint(REPEAT));
            }
            Err(ChangeError::Transient(_)) => may_have_removed = true,
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn request(cluster: &Cluster, change: &Change) -> Result<View, ChangeError> {
    let mut leader = cluster.leader().await.map_err(ChangeError::Rejected)?;
    leader.change(&change.words).await?;
    leader.fetch_view().await.map_err(|problem| ChangeError::Transient(problem.message().to_owned()))
}
