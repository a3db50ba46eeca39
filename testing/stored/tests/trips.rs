//! A saga that was killed after its first step, written by `examples/trip.rs`.
#![allow(deprecated, reason = "the data was written by `Sagas`, which must still read it")]

use std::path::Path;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use quorate_txn::saga::{Command, Config, Event, Key, Plan, Report, Run, SagaId, Sagas, Step};

use crate::running::{Node, copy, start, stop};

fn node(data: &Path) -> Vec<Node<Sagas>> {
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
    node: &mut Node<Sagas>,
    key: Key,
    step: &'static str,
    takes: &[&'static str],
    booking: &'static str,
) {
    let takes = takes.iter().map(|booking| Bytes::from(*booking)).collect();
    let run = Run { key, step, input: "anna".into(), takes, attempt: 1 };
    assert_eq!(node.event().await, Event::Run(run));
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
    book(trips, key(1, 2), "payment", &["flight-1", "hotel-1"], "payment-1").await;
    assert_eq!(trips.event().await, Event::Ended { saga: key(1, 0).saga, is_done: true });

    let next = trips.call(Command::Start { plan: "trip", input: "ben".into() }).await;
    assert_eq!(next, Event::Started { tag: Tag(1), saga: key(2, 0).saga });

    stop(running).await;
}
