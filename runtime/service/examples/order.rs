//! A saga with failover, on three nodes. `docs/sagas.md` shows how to run it.
#![allow(clippy::print_stdout, reason = "it answers on the terminal")]

use std::error::Error;

use quorate_service::sagas::{Act, Job, NotDone, SagaLog, Sagas, Script, Settings, Worker};
use quorate_service::{Config, Node};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let order = Script::json("order").stage([Act::pivot("charge", charge)]);

    let nodes = [(1, "127.0.0.1:9111"), (2, "127.0.0.1:9112"), (3, "127.0.0.1:9113")];
    let id = std::env::args().nth(1).ok_or("which node? Run it with 1, 2 or 3")?.parse()?;
    let config = Config::new("shop", id, format!("quorate-data/order-{id}"), nodes)?;
    let node = Node::start(config, SagaLog::default())?;
    if std::env::args().nth(2).is_some_and(|word| word == "new") {
        node.new_cluster().await?;
    }
    node.watch().wait_for(|view| view.leader.is_some()).await?;

    let sagas = Sagas::start(node.clone(), Settings::default(), [Worker::new(&order, ())]).await?;
    match sagas.run(&order, "order-17", &250).await? {
        Ok(results) => println!("paid: {}", order.result::<String>(&results, "charge")?),
        Err(failure) => println!("compensated: {failure}"),
    }
    Err(node.ended().await.into())
}

async fn charge(_client: (), job: Job<u32>) -> Result<String, NotDone> {
    if job.input > 5_000 {
        return Err(NotDone::Refused("the card was declined".into()));
    }
    println!("POST /charges, Idempotency-Key: {}", job.call_key);
    Ok(format!("{} cents", job.input))
}
