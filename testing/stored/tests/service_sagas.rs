//! The sagas of a service, in its snapshot and in its log. `2e6ea2e9/write_sagas.rs` wrote them.

#[path = "../2e6ea2e9/orders.rs"]
mod orders;

use std::fs;

use quorate_service::{
    Config, Node,
    sagas::{Failure, SagaLog, Sagas, Settings, Worker},
};

use self::orders::{Failed, order};
use crate::running::{copy, path_of};

#[tokio::test]
async fn the_sagas_of_a_service_keep_their_keys_and_outcomes() {
    assert_sagas_continue("2e6ea2e9").await;
    assert_sagas_continue("0dc5e1b4").await;
}

async fn assert_sagas_continue(commit: &str) {
    let data = copy(&format!("{commit}/sagas"));
    let config = Config::new("orders", 1, data.path().join("1"), [(1, "127.0.0.1:0")]).unwrap();
    let node = Node::start(config, SagaLog::default()).unwrap();
    let failed = Failed::default();
    let workers = [Worker::new(&order(), failed.clone())];
    let sagas = Sagas::start(node.clone(), Settings::default(), workers).await.unwrap();

    let keys = fs::read_to_string(path_of(commit).join("sagas.keys")).unwrap();
    let calls = sagas.list().await.unwrap().into_iter().flat_map(|saga| saga.calls);
    assert_eq!(calls.map(|call| call.key.to_string()).collect::<Vec<_>>(), keys.lines().collect::<Vec<_>>());

    for place in ["snapshot", "log"] {
        let id = |name| format!("{place} {name}");
        let paid = sagas.run(&order(), &id("paid"), &true).await.unwrap().unwrap();
        assert_eq!(order().result::<u32>(&paid, "charge"), Ok(7));
        let refused = sagas.outcome(&id("refused")).await.unwrap().unwrap_err();
        assert_eq!(refused.to_string(), "step ask failed: too expensive");
        assert_eq!(sagas.outcome(&id("cancelled")).await.unwrap(), Err(Failure::Cancelled));
        assert!(sagas.outcome(&id("settled")).await.unwrap().is_ok());

        sagas.complete(&order(), &id("waiting"), "ask", &9_u32).await.unwrap();
        let approved = sagas.outcome(&id("waiting")).await.unwrap().unwrap();
        assert_eq!(order().result::<u32>(&approved, "charge"), Ok(9));

        sagas.settle(&id("stuck"), "charge").await.unwrap();
        assert!(sagas.outcome(&id("stuck")).await.unwrap().is_ok());
    }
    node.stop().await.unwrap();

    let failed = failed.lock().unwrap();
    assert!(
        !failed.is_empty() && failed.iter().all(|key| keys.lines().any(|stored| stored == key)),
        "{failed:?}"
    );
}
