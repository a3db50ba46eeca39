//! A saga that was killed after its first step, written by `examples/trip.rs`.

use std::path::Path;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use quorate_txn::saga::executor::{Command, Config, Event, Executor, Key, Plan, Report, SagaId, Step};

use crate::running::{Node, copy, start, stop};

fn node(data: &Path) -> Vec<Node<Executor>> {
    let plan = Plan::new("trip")
        .stage([Step::undoable("flight"), Step::undoable("hotel")])
        .stage([Step::pivot("payment").takes("flight").takes("hotel")]);
    start(data, "trips", 1, |node| Config::new(node, vec![plan.clone()]))
}

fn key(saga: u64, step: u32) -> Key {
    Key { saga: SagaId { node: NodeId(1), number: saga }, step, undo: false }
}

/// Expects this call, and does it.
async fn book(
    node: &mut Node<Executor>,
    key: Key,
    step: &'static str,
    takes: &[(&str, &'static str)],
    booking: &'static str,
) {
    let event = node.event().await;
    let Event::Run(run) = event else { unreachable!("{event:?} is no call") };
    assert_eq!((run.key, run.step, &*run.input, run.attempt), (key, step, &b"anna"[..], 1));
    for (taken, booking) in takes {
        assert_eq!(run.takes.get(taken), Some(&Bytes::from(*booking)));
    }

    let report = Command::Report { key, report: Report::Done(booking.into()) };
    assert_eq!(node.call(report).await, Event::Noted { tag: Tag(1) });
}

#[tokio::test]
async fn a_trip_goes_on_where_it_was_killed() {
    let data = copy("d58f5e6/trips");
    let mut running = node(data.path());
    let trips = &mut running[0];
    book(trips, key(1, 1), "hotel", &[], "hotel-1").await;
    stop(running).await;

    let mut running = node(data.path());
    let trips = &mut running[0];
    book(trips, key(1, 2), "payment", &[("flight", "flight-1"), ("hotel", "hotel-1")], "payment-1").await;
    let ended = trips.event().await;
    assert!(
        matches!(ended, Event::Ended { saga, outcome: Ok(_), .. } if saga == key(1, 0).saga),
        "{ended:?}"
    );

    let next = trips.call(Command::Start { id: None, plan: "trip", input: "ben".into() }).await;
    assert_eq!(next, Event::Started { tag: Tag(1), saga: key(2, 0).saga });

    stop(running).await;
}
