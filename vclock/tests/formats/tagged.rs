//! Values survive `serde_json::Value`, and enums for which serde buffers its input.

use std::{net::Ipv4Addr, sync::Arc};

use quorate_machine::{Durable, NodeId};
use quorate_sim::harness::formats::{Adjacent, Untagged, Value, round_trips, through_json};
use quorate_vclock::{
    BloomClock, CausalContext, Causality, DenseClock, Dot, DotRange, HlcStamp, Lamport, LamportStamp,
    Siblings, VClock,
    broadcast::{Broadcast, Content, Image, Members, Message, Origin, Record, Snapshot},
    delivery::CausalMessage,
    itc::Stamp,
};
use serde::{Deserialize, Serialize};

/// All maps by actor share one implementation, so a clock stands for them with most types of actors.
fn clock_round_trips<A: Value + Ord>(actors: [A; 2]) {
    round_trips(VClock::<A>::new());
    round_trips(actors.into_iter().zip([1, u64::MAX]).collect::<VClock<A>>());
}

fn all_maps_round_trip<A: Value + Ord>(actors: [A; 2]) {
    clock_round_trips(actors.clone());
    let dots = actors.clone().map(|actor| Dot::new(actor, 3).unwrap());
    let mut siblings = Siblings::new();
    for actor in actors {
        siblings.update(&VClock::new(), actor, "a value".to_owned()).unwrap();
    }
    round_trips(CausalContext::from_iter(dots));
    round_trips(siblings);
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Site {
    Cloud,
    Office,
    Device(u32),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Uuid([u8; 16]);

#[test]
fn actors_that_can_be_json_keys_round_trip() {
    clock_round_trips([9_u64, u64::MAX]);
    clock_round_trips([-3_i8, 10]);
    clock_round_trips([9_u128, u128::MAX]);
    all_maps_round_trip([NodeId(9), NodeId(10)]);
    clock_round_trips([false, true]);
    clock_round_trips(['1', 'a']);
    clock_round_trips(["007".to_owned(), "7".to_owned()]);
    clock_round_trips([Ipv4Addr::LOCALHOST, Ipv4Addr::BROADCAST]);
    clock_round_trips([Site::Cloud, Site::Office]);
}

#[test]
fn actors_that_cannot_be_json_keys_round_trip() {
    clock_round_trips([("a".to_owned(), 2_u32), ("a".to_owned(), 10)]);
    clock_round_trips([[1_u8; 16], [2; 16]]);
    clock_round_trips([Uuid([1; 16]), Uuid([2; 16])]);
    clock_round_trips([None, Some(7_u8)]);
    clock_round_trips([Some(NodeId(9)), Some(NodeId(10))]);
    let earlier = serde_json::from_str::<VClock<Option<NodeId>>>(r#"{"9":1}"#);
    assert_eq!(earlier.unwrap(), VClock::from([(Some(NodeId(9)), 1)]), "as versions before 0.1.1 wrote it");
    clock_round_trips([Site::Cloud, Site::Device(7)]);
    all_maps_round_trip([1, 2].map(|birth| Origin { node: NodeId(1), birth }));
}

/// The limit that the guide states, and its remedy.
#[test]
fn untagged_actors_survive_only_as_dots() {
    let clock = VClock::from([(Untagged::<u64, String>::First(7), 1)]);
    let read: VClock<_> = serde_json::from_str(&serde_json::to_string(&clock).unwrap()).unwrap();
    assert_eq!(read, VClock::from([(Untagged::<u64, _>::Second("7".to_owned()), 1)]));
    through_json(&clock.into_iter().collect::<Vec<_>>());
}

#[test]
fn adjacently_tagged_enums_round_trip() {
    let keys = VClock::from([(NodeId(9), 1), (NodeId(10), u64::MAX)]);
    through_json(&Adjacent::Write((keys, VClock::from([(Origin { node: NodeId(1), birth: 2 }, 3)]))));
}

#[test]
fn pairs_are_checked_like_objects() {
    let clock = VClock::from([((1_u8, 2_u8), 3), ((1, 4), 5)]);
    assert_eq!(serde_json::to_string(&clock).unwrap(), "[[[1,2],3],[[1,4],5]]");
    assert_eq!(postcard::to_vec(&clock).unwrap(), [2, 1, 2, 3, 1, 4, 5]);
    let read = |text| serde_json::from_str::<VClock<(u8, u8)>>(text).map_err(|error| error.to_string());
    assert_eq!(read("[[[1,4],5],[[1,2],3]]"), Ok(clock));
    assert!(read("[[[1,2],3],[[1,2],4]]").unwrap_err().contains("duplicate actor"));
    assert_eq!(read("[[[1,2],0]]"), Ok(VClock::new()));
    let list = serde_json::from_str::<Untagged<VClock<u8>, Vec<u8>>>("[]");
    assert_eq!(list.unwrap(), Untagged::Second(vec![]), "an empty list is no clock");
}

#[test]
fn values_without_maps_round_trip() {
    round_trips(Dot::new((1_u8, 2_u8), 3).unwrap());
    round_trips(DotRange::new(7_u64, 3, 4).unwrap());
    round_trips(Causality::Concurrent);
    round_trips(DenseClock::from([1, u64::MAX]));
    round_trips(Lamport::after(7));
    round_trips(LamportStamp::new(7, NodeId(1)));
    round_trips(HlcStamp::new(u64::MAX, 3));
    round_trips(Stamp::seed().fork().unwrap().0);
    round_trips(BloomClock::<6, 2>::from([0, 1, 0, 0, 1, 0]));
}

#[test]
fn broadcast_messages_and_records_round_trip() {
    let origin = Origin { node: NodeId(10), birth: 1 };
    let dot = Dot::new(origin, 2).unwrap();
    let cut = VClock::from([(origin, 1)]);
    let payload = Content::Payload("hello".into());
    let entries = vec![Arc::new(CausalMessage { dot, after: cut.clone(), payload })];
    let members: Members = serde_json::from_str(r#"{"changes":{"10":[{"by":null,"admits":true}]}}"#).unwrap();
    round_trips(members.clone());
    let snapshot = Arc::new(Snapshot { cut, members, state: "state".into() });
    round_trips(Message::Snapshot { snapshot: Arc::clone(&snapshot), entries: entries.clone() });
    let mut image = Image::default();
    for record in [Record::Birth(origin), Record::Snapshot { snapshot, entries }] {
        round_trips(record.clone());
        Broadcast::absorb(&mut image, record).unwrap();
    }
    assert_eq!(image.entries().count(), 1);
    round_trips(image);
}
