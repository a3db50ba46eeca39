//! What survives a restart, a deployment and a restore.

use quorate_service::{
    Node,
    sagas::{Error, SagaLog, Script, Settings},
};

use super::{Keys, TestScript, approval, plain, single, start, start_log, start_with, waiting};

#[tokio::test]
async fn a_changed_plan_does_not_start_and_an_outcome_outlives_its_plan() {
    let directory = tempfile::tempdir().unwrap();
    let config = single(directory.path());
    let keys = Keys::default();
    let first = start_log(&config);
    start(&first, &[waiting()], &keys).await.begin(&waiting(), "a", &1).await.unwrap();
    first.compact().await.unwrap();
    first.stop().await.unwrap();

    let second = start_log(&config);
    let changed: TestScript = Script::json("waiting").stage([approval("renamed")]);
    let rejected = start_with(&second, Settings::default(), &[changed], &keys).await;
    assert!(matches!(rejected, Err(Error::Recover(_))), "{rejected:?}");

    let sagas = start(&second, &[waiting()], &keys).await;
    sagas.complete(&waiting(), "a", "ask", &7_u32).await.unwrap();
    let outcome = sagas.outcome("a").await.unwrap();
    second.compact().await.unwrap();
    second.stop().await.unwrap();

    let third = start_log(&config);
    assert_eq!(start(&third, &[plain()], &keys).await.outcome("a").await.unwrap(), outcome);
    third.stop().await.unwrap();
}

#[tokio::test]
async fn a_restored_or_new_cluster_repeats_no_key() {
    let directories = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let keys = Keys::default();
    let original = start_log(&single(directories[0].path()));
    let sagas = start(&original, &[plain()], &keys).await;
    sagas.run(&plain(), "before the backup", &1).await.unwrap().unwrap();
    let backup = original.backup().await.unwrap();
    sagas.run(&plain(), "after the backup", &1).await.unwrap().unwrap();
    original.stop().await.unwrap();

    let restored = Node::start_from(&backup, single(directories[1].path()), SagaLog::default()).unwrap();
    let sagas = start(&restored, &[plain()], &keys).await;
    sagas.run(&plain(), "before the backup", &1).await.unwrap().unwrap();
    sagas.run(&plain(), "after the restore", &1).await.unwrap().unwrap();
    restored.stop().await.unwrap();

    let new = start_log(&single(directories[2].path()));
    start(&new, &[plain()], &keys).await.run(&plain(), "after the wipe", &1).await.unwrap().unwrap();
    new.stop().await.unwrap();

    let keys = keys.lock().unwrap();
    assert_eq!(keys.len(), 4, "{keys:?}");
    assert_eq!(std::collections::BTreeSet::from_iter(&*keys).len(), 4, "{keys:?}");
}

#[tokio::test]
async fn sagas_start_before_their_cluster_exists() {
    let directory = tempfile::tempdir().unwrap();
    let mut config = single(directory.path());
    config.replica.give_up_after = std::time::Duration::from_millis(50);
    let node = Node::start(config, SagaLog::default()).unwrap();
    let sagas = start(&node, &[plain()], &Keys::default()).await;
    let early = sagas.begin(&plain(), "a", &1).await;
    assert!(matches!(early, Err(Error::Node(quorate_service::Error::Waiting(_)))), "{early:?}");

    node.new_cluster().await.unwrap();
    assert!(super::retried(async || sagas.run(&plain(), "a", &1).await).await.unwrap().is_ok());
    node.stop().await.unwrap();
}
