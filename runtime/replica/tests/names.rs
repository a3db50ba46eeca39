//! Values with names: what is stored, and what another program makes of it.
#![allow(clippy::disallowed_types, reason = "users store hash tables")]

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;
use quorate_replica::{
    Broken, Command, Event, Failure, Sessions, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    checks::snapshot_to_backup, read_back, read_state, write_state,
};
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

use crate::lab::{Lab, Register, config};

macro_rules! values {
    ($($item:item)*) => {$(#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)] $item)*};
}

values! {
    struct Ship { parcel: u32 }
    struct ShipTo { parcel: i64, locker: Option<u32> }
    struct ShipWith { parcel: u32, labels: Option<Vec<String>> }
    #[derive(Eq, Hash)] struct ParcelKey { parcel: u32 }
    #[derive(Eq, Hash)] struct ShipKey { parcel: u32, locker: Option<u32> }
    struct Flattened<T> { user: u8, #[serde(flatten)] rest: T }
    enum Speed { #[default] Slow, #[serde(other)] Other }
    enum MoreSpeeds { Express, #[default] Slow }
    struct Nested(Vec<Self>);
    struct Amount(#[serde(deserialize_with = "without_sign")] String);
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Tagged<T> {
    Do(T),
}

impl<T: Default> Default for Tagged<T> {
    fn default() -> Self {
        Self::Do(T::default())
    }
}

fn without_sign<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Ok(String::deserialize(from)?.trim_start_matches('-').to_owned())
}

/// What a program with the type `New` restores from a snapshot of this value.
pub(crate) fn restored<New: Default + Serialize + DeserializeOwned>(
    old: impl Serialize + DeserializeOwned,
) -> Result<New, String> {
    let parts = write_state(&mut Register(old), 16).unwrap();
    let mut state = Register(New::default());
    read_state(&mut state, &parts).map_err(|why| why.to_string())?;
    Ok(state.0)
}

#[track_caller]
pub(crate) fn assert_names<T>(result: Result<T, String>, what: &str) {
    let why = result.err().expect("the value was read");
    assert!(why.contains(what), "{why}");
}

#[test]
fn a_changed_type_reads_the_same_value() {
    assert_eq!(restored(Ship { parcel: 100 }), Ok(ShipTo { parcel: 100, locker: None }));
    assert_eq!(restored(ShipTo { parcel: 100, locker: None }), Ok(Ship { parcel: 100 }));
    assert_eq!(restored(Speed::Slow), Ok(MoreSpeeds::Slow));

    let tables: HashMap<(u8, u8), HashSet<u8>> = (0..30).map(|n| ((n, 1), (0..n).collect())).collect();
    assert_eq!(restored(tables.clone()), Ok(tables));
}

#[test]
pub(crate) fn a_type_that_would_drop_or_change_a_value_fails_with_its_field() {
    let new = || ShipTo { parcel: 1, locker: Some(0) };
    assert_names(restored::<Ship>(new()), r#"the field "locker""#);
    assert_names(restored::<Tagged<Ship>>(Tagged::Do(new())), r#"the field "locker""#);
    assert_names(restored::<Flattened<Ship>>(Flattened { user: 1, rest: new() }), r#"the field "locker""#);
    assert_names(restored::<BTreeMap<u8, Ship>>(BTreeMap::from([(1_u8, new())])), r#"the field "locker""#);
    assert_names(restored::<Ship>(ShipWith { parcel: 1, labels: Some(Vec::new()) }), r#"the field "labels""#);
    assert_names(restored::<Ship>(ShipTo { parcel: -1, locker: None }), r#"the field "parcel""#);

    let by_key = HashMap::from([(ShipKey { parcel: 1, locker: Some(0) }, None::<u8>)]);
    assert_names(restored::<HashMap<ParcelKey, Option<u8>>>(by_key), "would drop or change");

    assert_names(restored::<f32>(0.1_f64), "would drop or change a value");
    assert_names(restored::<Speed>(MoreSpeeds::Express), r#"the field "Express""#);
    assert_names(restored::<HashSet<u8>>(vec![7_u8, 7]), "would drop or change a value");
}

#[test]
pub(crate) fn a_node_stops_at_a_command_with_a_field_that_it_would_drop() {
    let mut node = Lab::start(config(), Register(ShipTo::default()));
    node.write(ShipTo { parcel: 1, locker: None });
    let mut node = node.restart(config(), Register(Ship::default()));
    assert_eq!(node.replay().unwrap().0, Ship { parcel: 1 });

    let mut node = node.restart(config(), Register(ShipTo::default()));
    node.write(ShipTo { parcel: 2, locker: Some(5) });
    let mut node = node.restart(config(), Register(Ship::default()));
    assert_names(node.replay().map_err(|why| why.to_string()), r#"the field "locker""#);

    let mut node = node.restart(config(), Register(ShipTo::default()));
    assert_eq!(node.replay().unwrap().0, ShipTo { parcel: 2, locker: Some(5) });
}

#[track_caller]
fn cause_of_rejection<T: Default + Serialize + DeserializeOwned>(command: T) -> &'static str {
    let mut node = Lab::start(config(), Register(T::default()));
    let events = node.submit(Command::Write(command));
    let [Event::Failed { failure: Failure::NotReadable { cause, .. }, .. }] = events[..] else {
        panic!("{events:?}")
    };

    node.write(T::default());
    cause
}

#[test]
pub(crate) fn a_command_that_would_be_read_as_another_is_rejected() {
    assert!(cause_of_rejection(Amount("-1".into())).contains("another value"));
}

#[test]
pub(crate) fn a_command_that_is_too_deep_is_rejected() {
    let nested = |levels| (1..levels).fold(Nested::default(), |inner, _| Nested(vec![inner]));
    // The struct and its list are a level each.
    assert!(cause_of_rejection(nested(129)).contains("256 levels"));
    assert_eq!(restored(nested(160)), Ok(nested(160)), "a state may have levels around a command");
    assert!(read_back(&mut Register(nested(161))).is_err());

    // A node that does not know its encoding yet must not try positions, which have no limit.
    let mut node = Lab::start_by_position(config(), Register(Nested::default()));
    let events = node.submit(Command::Write(nested(129)));
    assert!(matches!(events[..], [Event::Failed { failure: Failure::NotReadable { .. }, .. }]), "{events:?}");
}

#[test]
fn a_number_may_lose_its_sign_only_if_it_is_zero() {
    assert_eq!(restored(Amount("-0.00".into())), Ok(Amount("0.00".into())));
    assert!(read_back(&mut Register(Amount("-0.01".into()))).is_err());
}

/// Its state can hold what its commands cannot.
struct Cleared(Amount);

impl StateMachine for Cleared {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {
        self.0 = Amount("-1".into());
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

#[test]
fn a_state_that_would_change_in_a_snapshot_keeps_its_log() {
    let mut node = Lab::start(config(), Cleared(Amount::default()));
    node.write(());
    let events = node.submit(Command::Compact);
    assert!(matches!(events[..], [.., Event::Broken(Broken::State(_))]), "{events:?}");

    assert_eq!(node.restart(config(), Cleared(Amount::default())).replay().unwrap().0, Amount("-1".into()));
}

#[test]
fn a_value_of_any_length_fills_its_chunks() {
    for length in 0..70 {
        let text = "x".repeat(length);
        let parts = write_state(&mut Register(text.clone()), 16).unwrap();
        let [_header, full @ .., last] = &parts[..] else { panic!("{parts:?}") };

        assert!(full.iter().all(|part| part.len() == 16) && last.len() <= 16, "{parts:?}");
        assert_eq!(SnapshotReader::new(&parts).read(), Ok(text));
    }
}

/// A counter of ids in one raw byte, which a backup advances.
#[derive(Default)]
struct NextId(u8);

impl StateMachine for NextId {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {}

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.put_part(vec![self.0].into());
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.0 = from.parts()[0][0];
        Ok(())
    }

    fn snapshot_to_backup(parts: Vec<Bytes>) -> Vec<Bytes> {
        vec![vec![parts[0][0] + 100].into()]
    }
}

#[test]
pub(crate) fn a_state_machine_gets_only_its_own_bytes_for_a_backup() {
    let mut state = NextId(7);
    let backup = snapshot_to_backup::<NextId>(write_state(&mut state, 64).unwrap());
    read_state(&mut state, &backup).unwrap();
    assert_eq!(state.0, 107);

    let mut state = Sessions::new(NextId(7));
    let backup = snapshot_to_backup::<Sessions<NextId>>(write_state(&mut state, 64).unwrap());
    read_state(&mut state, &backup).unwrap();
    assert_eq!(state.state().0, 107);
}
