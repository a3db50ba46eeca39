//! Drives this node's runner: it reads the log, writes entries and spawns calls.

use std::{convert::Infallible, time::Instant};

use quorate_machine::Time;
use quorate_txn::saga::replicated::{Action, Runner, Standing};
use tokio::time::sleep;

use super::{HasSagas, calls::Calls, requests::pause};
use crate::{Node, Role, View};

/// `epoch` is the runner's [`Time::ZERO`].
pub(super) async fn drive<S: HasSagas>(
    node: &Node<S>,
    mut runner: Runner,
    epoch: Instant,
    mut calls: Calls,
) -> Infallible {
    let now = || Time::ZERO + epoch.elapsed();
    let mut progress = node.progress.subscribe();
    let mut cluster = node.view.clone();
    loop {
        progress.mark_unchanged();
        cluster.mark_unchanged();

        // The read fails while the node restores a snapshot without a leader.
        let query = runner.query();
        let Ok(view) = node.read_stale(move |state| state.sagas().0.view(query)).await else {
            pause(node).await;
            continue;
        };

        let standing = standing_of(&cluster.borrow());
        let actions = runner.turn(now(), standing, view, calls.take_ended());
        let has_written = perform(node, actions, &mut calls).await;
        if has_written {
            continue;
        }

        let idle = runner.deadline().unwrap_or(Time::MAX).since(now());
        tokio::select! {
            Ok(()) = progress.changed() => {}
            Ok(()) = cluster.changed() => {}
            () = calls.wait() => {}
            () = sleep(idle) => {}
        }
    }
}

fn standing_of(view: &View) -> Standing {
    match (view.role, view.leader) {
        (Role::Leader, _) => Standing::Leader { term: view.term },
        (_, Some(_)) => Standing::Follower,
        (_, None) => Standing::Disconnected,
    }
}

/// Returns whether there was an entry to write. The next view shows whether the log has it.
async fn perform<S: HasSagas>(node: &Node<S>, actions: Vec<Action>, calls: &mut Calls) -> bool {
    let mut has_written = false;
    for action in actions {
        match action {
            Action::Run(run) => calls.spawn(run),
            Action::DropCalls => {
                tracing::info!("this node no longer runs the sagas");
                calls.drop_all();
            }
            Action::Write(entry) => {
                has_written = true;
                if let Err(error) = node.write(S::command(entry)).await {
                    log_failed_write(error);
                    pause(node).await;
                }
            }
            Action::Retrying { id, key, step, attempt, error, is_stuck: false } => {
                tracing::warn!(?id, %key, step, attempt, ?error, "a call has failed, and is retried");
            }
            Action::Retrying { id, key, step, attempt, error, is_stuck: true } => {
                tracing::error!(?id, %key, step, attempt, ?error, "a call is stuck, and is retried");
            }
            Action::TookOver(Ok(())) => tracing::info!("this node now runs the sagas"),
            Action::TookOver(Err(error)) => {
                tracing::error!(%error, "this node cannot run the open sagas, and leaves them to the others");
            }
        }
    }
    has_written
}

/// Most failures are those of any election or overload, but some need another program.
fn log_failed_write(error: crate::Error) {
    use crate::Error::{NotEncoded, NotReadable, TooLarge};

    if matches!(error, NotEncoded | NotReadable { .. } | TooLarge { .. }) {
        tracing::error!(%error, "the command of `HasSagas` cannot be stored, so no saga advances");
    }
}
