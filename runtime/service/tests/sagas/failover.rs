//! Three nodes, whose leader stops, is removed, or cannot run the sagas.

use std::{path::Path, sync::mpsc, thread, time::Duration};

use quorate_service::{
    Node, Role,
    sagas::{Error, SagaLog},
};

use super::{Keys, plain, retried, start, start_log, waiting};
use crate::common::{Site, cluster};

/// Another node takes the sagas over after 1.2 s.
fn start_three(directory: &Path) -> Vec<Node<SagaLog>> {
    let mut configs = cluster(directory, 3);
    for config in &mut configs {
        config.replica.raft.outcome_timeout = Duration::from_millis(300);
    }
    configs.iter().map(start_log).collect()
}

async fn let_lead(nodes: &[Node<SagaLog>], id: u64) {
    let node = |id: u64| &nodes[usize::try_from(id).unwrap() - 1];
    while node(id).status().await.unwrap().role != Role::Leader {
        let leader = node(id).watch().wait_for(|view| view.leader.is_some()).await.unwrap().leader.unwrap();
        let _ = node(leader).transfer_leadership(Some(id)).await;
    }
}

async fn stop_all(nodes: &[Node<SagaLog>]) {
    for node in nodes {
        node.stop().await.unwrap();
    }
}

#[tokio::test]
async fn a_wait_on_a_follower_outlasts_the_leader() {
    let directory = tempfile::tempdir().unwrap();
    let keys = Keys::default();
    let nodes = start_three(directory.path());
    let mut sagas = Vec::new();
    for node in &nodes {
        sagas.push(start(node, &[waiting()], &keys).await);
    }
    let_lead(&nodes, 1).await;
    retried(async || sagas[0].begin(&waiting(), "a", &1).await).await.unwrap();
    let key = retried(async || sagas[1].list().await).await.unwrap()[0].calls[0].key;

    let approve = async {
        nodes[0].stop().await.unwrap();
        assert_eq!(retried(async || sagas[2].list().await).await.unwrap()[0].calls[0].key, key);
        let _ = retried(async || sagas[2].complete(&waiting(), "a", "ask", &7_u32).await).await;
    };
    let (outcome, ()) = tokio::join!(retried(async || sagas[1].outcome("a").await), approve);
    assert_eq!(waiting().result::<u32>(&outcome.unwrap().unwrap(), "ask").unwrap(), 7);
    stop_all(&nodes[1..]).await;
}

/// Node 1 leads, and a caller waits on the node that is removed.
async fn remove_during_a_wait(removed: u8) {
    let directory = tempfile::tempdir().unwrap();
    let keys = Keys::default();
    let nodes = start_three(directory.path());
    let mut sagas = Vec::new();
    for node in &nodes {
        sagas.push(start(node, &[waiting()], &keys).await);
    }
    let_lead(&nodes, 1).await;
    retried(async || sagas[0].begin(&waiting(), "a", &1).await).await.unwrap();

    let on_removed = &sagas[usize::from(removed) - 1];
    let remove = async {
        // This read follows that of `outcome`, so the caller waits by now.
        retried(async || on_removed.list().await).await.unwrap();
        while nodes[2].remove(removed.into()).await.is_err() {}
    };
    let (outcome, ()) = tokio::join!(on_removed.outcome("a"), remove);
    assert!(matches!(outcome, Err(Error::Node(_))), "{outcome:?}");

    let _ = retried(async || sagas[2].complete(&waiting(), "a", "ask", &7_u32).await).await;
    assert!(retried(async || sagas[2].outcome("a").await).await.unwrap().is_ok());
    stop_all(&nodes).await;
}

#[tokio::test]
async fn a_wait_ends_on_a_leader_that_is_removed() {
    remove_during_a_wait(1).await;
}

#[tokio::test]
async fn a_wait_ends_on_a_follower_that_is_removed() {
    remove_during_a_wait(2).await;
}

#[tokio::test]
async fn a_follower_runs_the_sagas_of_a_leader_that_has_not_started_them() {
    let directory = tempfile::tempdir().unwrap();
    let nodes = start_three(directory.path());
    let_lead(&nodes, 1).await;

    let sagas = start(&nodes[1], &[plain()], &Keys::default()).await;
    assert!(retried(async || sagas.run(&plain(), "a", &1).await).await.unwrap().is_ok());
    stop_all(&nodes).await;
}

#[tokio::test]
async fn a_follower_runs_the_sagas_of_a_leader_that_lacks_their_script() {
    let directory = tempfile::tempdir().unwrap();
    let keys = Keys::default();
    let nodes = start_three(directory.path());
    let old = start(&nodes[0], &[plain()], &keys).await;
    let new = start(&nodes[1], &[waiting()], &keys).await;

    // A start is rejected while the node without its script runs the sagas.
    loop {
        let_lead(&nodes, 2).await;
        if new.begin(&waiting(), "a", &1).await.is_ok() {
            break;
        }
    }
    let_lead(&nodes, 1).await;

    let _ = retried(async || old.refuse("a", "ask", "no").await).await;
    let failure = retried(async || old.outcome("a").await).await.unwrap().unwrap_err();
    assert_eq!(failure.to_string(), "step ask failed: no");
    stop_all(&nodes).await;
}

#[tokio::test]
async fn a_follower_runs_the_sagas_of_a_leader_whose_runtime_is_blocked() {
    let directory = tempfile::tempdir().unwrap();
    let nodes = start_three(directory.path());
    let_lead(&nodes, 1).await;

    let (begun_sender, begun) = tokio::sync::oneshot::channel();
    let (unblock, blocked) = mpsc::channel::<()>();
    let leader = nodes[0].clone();
    let thread = thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let sagas = start(&leader, &[waiting()], &Keys::default()).await;
            retried(async || sagas.begin(&waiting(), "a", &1).await).await.unwrap();
            begun_sender.send(()).unwrap();
            let _ = blocked.recv();
        });
    });
    begun.await.unwrap();

    let sagas = start(&nodes[1], &[waiting()], &Keys::default()).await;
    let _ = retried(async || sagas.refuse("a", "ask", "no").await).await;
    let failure = retried(async || sagas.outcome("a").await).await.unwrap().unwrap_err();
    assert_eq!(failure.to_string(), "step ask failed: no");

    drop(unblock);
    thread.join().unwrap();
    stop_all(&nodes).await;
}

#[tokio::test]
async fn a_learner_that_starts_its_sagas_before_it_is_added_takes_requests() {
    let site = Site::new();
    let keys = Keys::default();
    let leader = start_log(&site.config(1, &[1]));
    start(&leader, &[waiting()], &keys).await.begin(&waiting(), "a", &1).await.unwrap();
    leader.compact().await.unwrap();

    let mut config = site.config(2, &[1]);
    config.replica.give_up_after = Duration::from_millis(50);
    let learner = Node::start(config, SagaLog::default()).unwrap();
    let sagas = start(&learner, &[waiting()], &keys).await;
    leader.add_learner(2, site.address(2)).await.unwrap();
    learner.watch().wait_for(|view| view.leader.is_some()).await.unwrap();

    let _ = retried(async || sagas.complete(&waiting(), "a", "ask", &7_u32).await).await;
    assert!(retried(async || sagas.outcome("a").await).await.unwrap().is_ok());
    stop_all(&[learner, leader]).await;
}
