//! A job that runs only on the leader: it restocks items that are sold out.
//!
//! A deposed leader finds out late, so two nodes can run the job concurrently, and both would restock the
//! same item. Each therefore claims a fencing token first, and `stock::apply` accepts only the latest one.

use std::{convert::Infallible, time::Duration};

use quorate_service::Role;

use super::{
    Failure, Service,
    stock::{self, Command},
};

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Returns when the node has ended.
pub(super) async fn run_while_leader(service: &Service) {
    let mut view = service.node.watch();
    loop {
        let term = match view.wait_for(|view| view.role == Role::Leader).await {
            Ok(view) => view.term,
            Err(_) => return,
        };

        tokio::select! {
            deposed = view.wait_for(|view| view.role != Role::Leader || view.term != term) => match deposed {
                Ok(_) => continue,
                Err(_) => return,
            },
            Err(error) = restock(service, term) => eprintln!("The job restarts: {error}"),
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// After an error, a write may still be on its way. The next claim fences that one off, too.
async fn restock(Service { node, reader, .. }: &Service, term: u64) -> Result<Infallible, Failure> {
    let token = node.write(Command::Claim { term }).await??;
    loop {
        let index = node.read_barrier().await?;
        match reader.query(stock::first_sold_out).await? {
            Some(item) => node.write(Command::Restock { item, token }).await??,
            None => node.applied_after(index).await?,
        };
    }
}

#[tokio::test]
async fn returns_when_the_node_ends_as_leader() -> Result<(), Failure> {
    use quorate_service::{Config, Node, Persistent};
    use quorate_sim::{harness::TIMEOUT, ports::free_addresses};

    let directory = tempfile::tempdir()?;
    let [address] = free_addresses();
    let config = Config::new("job", 1, directory.path().join("raft"), [(1, address.as_str())])?;
    let database = super::Database::open(directory.path().join("stock.db"))?;
    let reader = database.reader();
    let node = Node::start_persistent(config, Persistent::new(database))?;
    node.new_cluster().await?;
    node.watch().wait_for(|view| view.role == Role::Leader).await?;
    node.stop().await?;
    assert_eq!(node.watch().borrow().role, Role::Leader);

    let service = Service { node, reader, peers: super::Peers::new(1, &[0; 32])? };
    Ok(tokio::time::timeout(TIMEOUT, run_while_leader(&service)).await?)
}
