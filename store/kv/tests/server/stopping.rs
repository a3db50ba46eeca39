//! How a node stops.

use quorate_kv::node::EndError;
use quorate_sim::harness::TIMEOUT;
use tokio::time::timeout;

use super::start;

#[cfg(unix)]
#[tokio::test]
async fn stop_returns_an_error_after_ended_has_reported_a_failure() {
    let (mut node, directory) = start(|_| {}).await;
    std::fs::rename(directory.path().join("data"), directory.path().join("moved")).unwrap();

    let reason = timeout(TIMEOUT, node.ended()).await.unwrap();
    assert!(matches!(reason, EndError::Run(_)), "{reason}");
    assert!(matches!(node.ended().await, EndError::Stopped));
    assert!(matches!(node.stop().await, Err(EndError::Stopped)));
}

#[tokio::test]
async fn stop_succeeds_after_ended_has_reported_a_clean_stop() {
    let (mut node, _directory) = start(|_| {}).await;
    node.handle().stop();

    assert!(matches!(node.ended().await, EndError::Stopped));
    assert!(matches!(node.ended().await, EndError::Stopped));
    node.stop().await.unwrap();
}
