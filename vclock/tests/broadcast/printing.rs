//! `Debug` prints only the start of large payloads and batches.

use std::{fmt::Debug, sync::Arc};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_vclock::{
    Dot, VClock,
    broadcast::{Command, Content, Entry, Event, Members, Message, Origin, Record, Snapshot},
};

fn batch(len: usize, payload: Bytes) -> Vec<Arc<Entry>> {
    let dot = Dot::new(Origin { node: NodeId(1), birth: 1 }, 1).expect("counted from 1");
    let entry = Arc::new(Entry { dot, after: VClock::new(), payload: Content::Payload(payload) });
    vec![entry; len]
}

#[test]
pub(crate) fn large_payloads_and_batches_print_briefly() {
    let state = Bytes::from(vec![0; 1_000]);
    let entries = batch(100, state.clone());
    let snapshot =
        Arc::new(Snapshot { cut: VClock::new(), members: Members::default(), state: state.clone() });
    let values: [&dyn Debug; 8] = [
        &Message::Data { entries: entries.clone() },
        &Message::Snapshot { snapshot: snapshot.clone(), entries: entries.clone() },
        &Record::Entries(entries.clone()),
        &Record::Snapshot { snapshot: snapshot.clone(), entries: entries.clone() },
        &Event::Delivered { entries, delivered: VClock::new() },
        &Event::Restored { snapshot },
        &Command::Broadcast(state.clone()),
        &Command::Compact { cut: VClock::new(), state },
    ];

    for value in values {
        let shown = format!("{value:?}");
        assert!(shown.len() < 1_000, "{shown}");
        assert!(shown.contains("… 1000 B"), "{shown}");
    }
}

#[test]
fn only_what_is_omitted_is_counted() {
    let short = batch(3, "hello".into());
    assert_eq!(format!("{:?}", Record::Entries(short.clone())), format!("Entries({short:?})"));
    assert_eq!(format!("{:?}", short[0].payload), r#"Payload(b"hello")"#);

    let long = format!("{:?}", Record::Entries(batch(10, "hello".into())));
    assert!(long.ends_with(", … 7 more])"), "{long}");
}
