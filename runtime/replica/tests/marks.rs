//! Values that `MessagePack` cannot tell apart get marks, and all others keep their bytes.
#![allow(clippy::option_option, clippy::disallowed_types, reason = "users store such values")]

use std::{
    collections::{BTreeMap, HashMap},
    fmt::{self, Debug},
};

use bytes::Bytes;
use quorate_replica::Encoding;
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, Visitor},
};

const MARKED: u8 = 0xc1;

macro_rules! values {
    ($($item:item)*) => {$(#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)] $item)*};
}

values! {
    struct Unit;
    struct Newtype<T>(T);
    struct Holder<T> { value: T }
    struct Flat<T> { #[serde(flatten)] holder: Holder<T> }
    struct FlatMap<T> { #[serde(flatten)] entries: BTreeMap<String, T> }
    enum External<T> { Unit, Newtype(T), Tuple(T, u8), Struct { value: T } }
    #[serde(tag = "type")] enum Tagged<T> { Held { value: T } }
    #[serde(tag = "type", content = "value")] enum Adjacent<T> { Held(T) }
    #[serde(untagged)] enum Untagged<T> { Held { value: T } }

    /// Like `serde_json::Value`.
    #[serde(untagged)] enum Json { Null, Number(u8), List(Vec<Self>) }
}

trait Value: Clone + Debug + PartialEq + Serialize + DeserializeOwned {}

impl<T: Clone + Debug + PartialEq + Serialize + DeserializeOwned> Value for T {}

/// Checks that another node reads the same value, and returns whether it has marks.
#[track_caller]
fn is_stored_with_marks<T: Value>(value: &T) -> bool {
    let bytes = Encoding::Names.encode(value).unwrap();
    assert_eq!(Encoding::Names.decode::<T>(&bytes).as_ref(), Ok(value));
    bytes[0] == MARKED
}

#[track_caller]
fn assert_stored_everywhere<T: Value>(values: &[T]) {
    let value = || values.to_vec();
    assert!(is_stored_with_marks(&value()));
    assert!(is_stored_with_marks(&Flat { holder: Holder { value: value() } }));
    assert!(is_stored_with_marks(&Tagged::Held { value: value() }));
    assert!(is_stored_with_marks(&Adjacent::Held(value())));
    assert!(is_stored_with_marks(&Untagged::Held { value: value() }));

    for value in values {
        let value = || value.clone();
        is_stored_with_marks(&value());
        is_stored_with_marks(&FlatMap { entries: [("key".into(), value())].into() });
        is_stored_with_marks(&[
            External::Unit,
            External::Newtype(value()),
            External::Tuple(value(), 1),
            External::Struct { value: value() },
        ]);
    }
}

#[test]
pub(crate) fn options_around_a_null_are_stored_wherever_they_are() {
    assert_stored_everywhere(&[None, Some(None), Some(Some(None)), Some(Some(Some(())))]);
    assert_stored_everywhere(&[Some(Newtype(None)), Some(Newtype(Some(1_u8))), None]);
    assert_stored_everywhere(&[Some(Json::Null), Some(Json::List(vec![Json::Null])), None]);
}

#[test]
fn marks_stay_with_their_keys_and_values_in_any_order() {
    let options = [None, Some(None), Some(Some(()))];
    let entries = (0..30).map(|n| ((n, options[n % 3]), (Unit, options[n / 10])));
    assert!(is_stored_with_marks(&entries.collect::<HashMap<_, _>>()));
    assert!(is_stored_with_marks(&BTreeMap::from(options.map(|key| (key, None::<u8>)))));
}

#[test]
pub(crate) fn a_value_that_needs_no_marks_keeps_its_bytes() {
    let bytes = Encoding::Names.encode(&(Some(Some(1_u8)), None::<u8>, (), Unit)).unwrap();
    assert_eq!(bytes, [0x94, 1, 0xc0, 0xc0, 0x90]);
    assert!(!is_stored_with_marks(&u128::MAX));

    let bytes = Encoding::Names.encode(&(Some(None::<u8>), None::<u8>)).unwrap();
    assert_eq!(bytes, [MARKED, 0x92, 1, 0, 0x92, 0xc0, 0xc0]);
}

#[test]
pub(crate) fn a_field_that_tells_null_from_missing_is_stored_beside_marks() {
    fn present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(from: D) -> Result<Option<T>, D::Error> {
        T::deserialize(from).map(Some)
    }
    values! {
        #[derive(Eq, PartialOrd, Ord)]
        #[serde(bound(deserialize = "T: Deserialize<'de>"))]
        struct Patch<T> {
            #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")] name: Option<Option<T>>,
            other: Option<()>,
        }
        struct Renamed { #[serde(alias = "value")] new: Patch<u8> }
        enum Bare { Closed }
        enum Grown { Closed { reason: Option<u8> } }
    }

    assert!(!is_stored_with_marks(&Patch::<u8> { name: Some(None), other: None }));
    assert!(is_stored_with_marks(&Flat {
        holder: Holder { value: Patch::<u8> { name: Some(None), other: Some(()) } }
    }));
    assert!(is_stored_with_marks(
        &[None, Some(None), Some(Some(Json::Null))].map(|name| Patch { name, other: None })
    ));

    let patch = || Patch::<u8> { name: Some(None), other: Some(()) };
    assert!(is_stored_with_marks(&BTreeMap::from([(patch(), 1)])));
    let bytes = Encoding::Names.encode(&Holder { value: patch() }).unwrap();
    assert_eq!(Encoding::Names.decode(&bytes), Ok(Renamed { new: patch() }));

    // Only the wrapped reader accepts the plain bytes of a variant that has gained or lost its fields.
    let bytes = Encoding::Names.encode(&(patch(), Bare::Closed)).unwrap();
    assert_eq!(Encoding::Names.decode(&bytes), Ok((patch(), Grown::Closed { reason: None })));
    let bytes = Encoding::Names.encode(&(patch(), Grown::Closed { reason: None })).unwrap();
    assert_eq!(Encoding::Names.decode(&bytes), Ok((patch(), Bare::Closed)));
}

/// It asks for any value, as the keys of a vector clock do.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
enum Wide {
    Unsigned(u128),
    Signed(i128),
}

impl<'de> Deserialize<'de> for Wide {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self::Unsigned(0))
    }
}

impl Visitor<'_> for Wide {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("128 bits")
    }

    fn visit_u128<E>(self, value: u128) -> Result<Self, E> {
        Ok(Self::Unsigned(value))
    }

    fn visit_i128<E>(self, value: i128) -> Result<Self, E> {
        Ok(Self::Signed(value))
    }
}

#[test]
fn a_128_bit_integer_reaches_a_type_that_asks_for_any_value() {
    let bytes = Bytes::from_static(&[7; 16]);
    assert!(is_stored_with_marks(&(7_u128, bytes, Wide::Unsigned(u128::MAX), Some(()), Wide::Signed(-7))));
}

#[test]
fn a_changed_type_does_not_drop_a_mark() {
    values! {
        struct Renamed { #[serde(alias = "value")] new: Option<()>, added: Option<u8> }
        struct Empty {}
    }

    let bytes = Encoding::Names.encode(&Holder { value: Some(()) }).unwrap();
    assert_eq!(Encoding::Names.decode(&bytes), Ok(Renamed { new: Some(()), added: None }));
    for error in
        [Encoding::Names.decode::<Empty>(&bytes).err(), Encoding::Names.decode::<Holder<Json>>(&bytes).err()]
    {
        assert!(error.unwrap().to_string().contains("\"value\""));
    }
}

#[test]
fn the_deepest_command_may_have_marks() {
    let deepest = (0..254).fold(Json::Null, |inner, _| Json::List(vec![inner]));
    assert!(is_stored_with_marks(&(Some(()), deepest)));
}

#[test]
pub(crate) fn malformed_marks_are_rejected() {
    let too_few = [MARKED, 0x91, 1, 0x92, 0xc0, 0xc0];
    let too_many = [MARKED, 0x92, 1, 1, 0x91, 0xc0];
    let too_deep = [MARKED, 0x91, 0xcd, 0xff, 0xff, 0x91, 0xc0];
    for bytes in [&[MARKED][..], &[MARKED, 0x90], &too_few, &too_many, &too_deep] {
        assert!(Encoding::Names.decode::<Vec<Option<Json>>>(bytes).is_err(), "{bytes:?}");
    }
}
