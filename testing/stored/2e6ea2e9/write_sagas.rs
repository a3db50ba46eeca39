//! Wrote `sagas` and `sagas.keys` beside it into the current directory, as an example of `quorate-service`.

mod orders;

use std::{error::Error, fs};

use orders::{Failed, order};
use quorate_service::{
    Config, Node,
    sagas::{SagaLog, Sagas, Settings, Worker},
};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = Node::start(Config::new("orders", 1, "sagas/1", [(1, "127.0.0.1:0")])?, SagaLog::default())?;
    node.new_cluster().await?;
    let sagas =
        Sagas::start(node.clone(), Settings::default(), [Worker::new(&order(), Failed::default())]).await?;

    write_each_kind(&sagas, "snapshot").await?;
    node.compact().await?;
    write_each_kind(&sagas, "log").await?;

    let calls = sagas.list().await?.into_iter().flat_map(|saga| saga.calls);
    fs::write("sagas.keys", calls.map(|call| format!("{}\n", call.key)).collect::<String>())?;
    Ok(node.stop().await?)
}

async fn write_each_kind(sagas: &Sagas, place: &str) -> Result<(), Box<dyn Error>> {
    let id = |name| format!("{place} {name}");
    for name in ["paid", "refused", "cancelled", "waiting"] {
        sagas.begin(&order(), &id(name), &true).await?;
    }
    sagas.complete(&order(), &id("paid"), "ask", &7_u32).await?;
    sagas.refuse(&id("refused"), "ask", "too expensive").await?;
    sagas.cancel(&id("cancelled")).await?;
    assert!(sagas.begin(&order(), &id("paid"), &false).await.is_err());

    for name in ["stuck", "settled"] {
        sagas.begin(&order(), &id(name), &false).await?;
        sagas.complete(&order(), &id(name), "ask", &8_u32).await?;
    }
    while sagas.settle(&id("settled"), "charge").await.is_err() {}

    for name in ["paid", "refused", "cancelled", "settled"] {
        let _ = sagas.outcome(&id(name)).await?;
    }
    Ok(())
}
