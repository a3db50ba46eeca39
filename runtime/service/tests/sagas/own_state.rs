//! Sagas beside a state machine of the user's, which a running cluster has had before.

use quorate_service::{
    Encoding, Ended, Node, Session, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StartError,
    StateMachine,
    sagas::{Error, HasSagas, SagaEntry, SagaLog, Settings},
};
use serde::{Deserialize, Serialize};

use super::{Keys, single, start, start_with, waiting};
use crate::kinds::start_node;

/// `VERSION` 1 has no sagas. Version 2 writes them last into its snapshot, and version 3 first, which is a mistake.
#[derive(Default)]
struct Shop<const VERSION: u8, const BY_POSITION: bool> {
    stock: u64,
    sagas: SagaLog,
}

#[derive(Clone, Serialize, Deserialize)]
enum Command {
    Restock(u64),
    Saga(SagaEntry),
}

impl<const VERSION: u8, const BY_POSITION: bool> StateMachine for Shop<VERSION, BY_POSITION> {
    type Command = Command;
    type Reply = ();
    const ENCODING: Encoding = if BY_POSITION { Encoding::Positions } else { Encoding::Names };

    fn apply(&mut self, command: Command) {
        match command {
            Command::Restock(items) => self.stock = self.stock.strict_add(items),
            Command::Saga(entry) => self.sagas.apply(entry),
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if VERSION == 3 {
            self.sagas.snapshot(to);
        }
        to.write(&self.stock);
        if VERSION == 2 {
            self.sagas.snapshot(to);
        }
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        if VERSION == 3 {
            self.sagas.restore(from)?;
        }
        from.read_into(&mut self.stock)?;
        if VERSION == 2 {
            self.sagas.restore(from)?;
        }
        Ok(())
    }
}

impl<const BY_POSITION: bool> HasSagas for Shop<2, BY_POSITION> {
    fn sagas(&self) -> &SagaLog {
        &self.sagas
    }

    fn command(entry: SagaEntry) -> Command {
        Command::Saga(entry)
    }
}

async fn add_sagas<const BY_POSITION: bool>(compacts: bool) {
    let directory = tempfile::tempdir().unwrap();
    let config = single(directory.path());
    let old = start_node(config.clone(), Shop::<1, BY_POSITION>::default()).unwrap();
    old.write(Command::Restock(5)).await.unwrap();
    if compacts {
        old.compact().await.unwrap();
    }
    old.stop().await.unwrap();

    let new = start_node(config.clone(), Shop::<2, BY_POSITION>::default()).unwrap();
    let sagas = start(&new, &[waiting()], &Keys::default()).await;
    sagas.begin(&waiting(), "a", &1).await.unwrap();
    new.write(Command::Restock(2)).await.unwrap();
    new.compact().await.unwrap();
    new.stop().await.unwrap();

    let restarted = start_node(config, Shop::<2, BY_POSITION>::default()).unwrap();
    let sagas = start(&restarted, &[waiting()], &Keys::default()).await;
    sagas.complete(&waiting(), "a", "ask", &7_u32).await.unwrap();
    assert!(sagas.outcome("a").await.unwrap().is_ok());
    assert_eq!(restarted.read(|shop| shop.stock).await.unwrap(), 7);
    restarted.stop().await.unwrap();
}

#[tokio::test]
async fn a_running_cluster_adds_sagas_to_its_state() {
    for compacts in [false, true] {
        add_sagas::<false>(compacts).await;
        add_sagas::<true>(compacts).await;
    }
}

#[tokio::test]
async fn a_rollback_works_until_the_first_request() {
    let directory = tempfile::tempdir().unwrap();
    let config = single(directory.path());
    let new = start_node(config.clone(), Shop::<2, false>::default()).unwrap();
    let sagas = start(&new, &[waiting()], &Keys::default()).await;
    new.write(Command::Restock(5)).await.unwrap();
    assert_eq!(sagas.list().await.unwrap(), []);
    new.compact().await.unwrap();
    new.stop().await.unwrap();

    let old = start_node(config, Shop::<1, false>::default()).unwrap();
    assert_eq!(old.read(|shop| shop.stock).await.unwrap(), 5);
    old.stop().await.unwrap();
}

#[tokio::test]
async fn sagas_run_beside_sessions() {
    let directory = tempfile::tempdir().unwrap();
    let config = single(directory.path());
    let shop = || Sessions::new(Shop::<2, false>::default());

    let node = start_node(config.clone(), shop()).unwrap();
    let sagas = start(&node, &[waiting()], &Keys::default()).await;
    let mut session = Session::open(&node, 8).await.unwrap();
    session.write(Command::Restock(5)).await.unwrap();
    sagas.begin(&waiting(), "a", &1).await.unwrap();
    node.compact().await.unwrap();
    node.stop().await.unwrap();

    let node = start_node(config, shop()).unwrap();
    let sagas = start(&node, &[waiting()], &Keys::default()).await;
    sagas.complete(&waiting(), "a", "ask", &7_u32).await.unwrap();
    assert!(sagas.outcome("a").await.unwrap().is_ok());

    // The session repeats its last write.
    session.node = node.clone();
    session.number -= 1;
    session.write(Command::Restock(5)).await.unwrap();
    assert_eq!(node.read(|shop| shop.state().stock).await.unwrap(), 5);
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_start_on_a_broken_node_returns_the_cause() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_node(single(directory.path()), Shop::<2, false>::default()).unwrap();
    node.write(Command::Restock(u64::MAX)).await.unwrap();
    node.write(Command::Restock(1)).await.unwrap_err();

    let error = start_with(&node, Settings::default(), &[waiting()], &Keys::default()).await.unwrap_err();
    assert!(matches!(error, Error::Ended(Ended::Broken(_))), "{error}");
}

#[test]
fn a_log_that_is_not_last_in_the_snapshot_fails_the_first_start() {
    let directory = tempfile::tempdir().unwrap();
    let error = Node::start(single(directory.path()), Shop::<3, false>::default()).unwrap_err();
    assert!(matches!(error, StartError::State { .. }), "{error}");
    assert!(error.to_string().contains("must come last"), "{error}");
}
