//! A transaction over two databases, written by `examples/postgres.rs` and by `117ec2b6/write.rs`. It was decided,
//! but the second participant has not applied it.

use std::path::Path;

use quorate_machine::{NodeId, Tag};
use quorate_txn::commit::{Command, Commit, Config, Event, Outcome, Txn, Vote};

use crate::running::{Node, copy, soon, start, stop};

/// Starts all nodes, and returns what each has promised.
async fn nodes(data: &Path) -> ([Node<Commit>; 3], Vec<Vec<(Txn, (String, i64))>>) {
    let mut nodes = start(data, "transfers", 3, Config::new);
    let mut all = Vec::new();
    for node in &mut nodes {
        let Event::Recovered { promised } = node.event().await else { panic!("not the first event") };
        all.push(promised.iter().map(|(txn, share)| (*txn, postcard::from_bytes(share).unwrap())).collect());
    }
    (nodes.try_into().ok().unwrap(), all)
}

/// Applies the outcome at a participant.
async fn finish(participant: &mut Node<Commit>, txn: Txn) {
    assert_eq!(participant.event().await, Event::Finish { txn, outcome: Outcome::Commit });
    assert_eq!(participant.call(Command::Done { txn }).await, Event::Noted { tag: Tag(1) });
}

#[tokio::test]
async fn a_decided_transfer_is_done_everywhere() {
    assert_transfer_is_done("d58f5e6/transfers").await;
    assert_transfer_is_done("117ec2b6/transfers").await;
}

async fn assert_transfer_is_done(stored: &str) {
    let data = copy(stored);
    let txn = Txn { node: NodeId(1), number: (1 << 32) + 2 };
    let ([coordinator, first, mut second], promised) = nodes(data.path()).await;
    assert_eq!(promised, [vec![], vec![], vec![(txn, ("ben".to_owned(), 12))]]);

    finish(&mut second, txn).await;
    let is_open = || async { coordinator.handle.inspect(|commit, _| commit.open()).await.unwrap() > 0 };
    soon(async { while is_open().await {} }).await;
    stop(vec![coordinator, first, second]).await;

    let ([mut coordinator, mut first, mut second], promised) = nodes(data.path()).await;
    assert_eq!(promised, [vec![], vec![], vec![]]);

    let shares = vec![(NodeId(2), "one".into()), (NodeId(3), "two".into())];
    coordinator.handle.submit(Tag(1), Command::Begin { shares }).await.unwrap();
    let mut begun = txn;
    for (participant, expected) in [(&mut first, "one"), (&mut second, "two")] {
        let Event::Prepare { txn, share } = participant.event().await else { panic!("nothing to prepare") };
        assert_eq!(share, expected);
        begun = txn;
        participant.call(Command::Vote { txn, vote: Vote::Yes }).await;
    }

    assert!(begun > txn, "{begun} had its name before");
    let decided = Event::Decided { tag: Tag(1), txn: begun, outcome: Outcome::Commit };
    assert_eq!(coordinator.event().await, decided);

    finish(&mut first, begun).await;
    finish(&mut second, begun).await;
    stop(vec![coordinator, first, second]).await;
}
