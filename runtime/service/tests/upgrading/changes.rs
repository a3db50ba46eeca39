//! The table of changes in `docs/upgrading.md`. The replica's `changed_types.rs` has computed defaults, and variants that gain fields.
//!
//! Commands, replies and rows are decoded as the values of a snapshot are. `stored_values.rs` has them on running nodes, and
//! the row about the initial state.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
};

use bytes::Bytes;
use quorate_replica::{read_state, write_state};
use quorate_service::{SnapshotReader, Unreadable};
use serde::{Deserialize, Serialize};

use crate::lists::{BY_POSITION, Item, List};

macro_rules! values {
    ($($item:item)*) => {$(#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)] $item)*};
}

values! {
    struct Ship { parcel: u64 }
    struct ShipTo { parcel: u64, locker: Option<u32> }
    enum Speed { Slow, Fast }
    enum MoreSpeeds { Express, Fast, Slow }
}

const SHIP: Ship = Ship { parcel: 1 };

fn snapshot_of(value: impl Item) -> Vec<Bytes> {
    write_state(&mut List::<_>(vec![value]), 1_000).unwrap()
}

fn read<T: Item>(snapshot: &[Bytes]) -> Result<T, Unreadable> {
    let mut list = List::new();
    read_state(&mut list, snapshot)?;
    Ok(list.0.remove(0))
}

#[track_caller]
#[expect(clippy::needless_pass_by_value, reason = "both values are written in the call")]
fn is_read_as<T: Item + Debug + PartialEq>(stored: impl Item, expected: T) {
    assert_eq!(read::<T>(&snapshot_of(stored)).as_ref(), Ok(&expected));
}

#[track_caller]
fn are_read_as_each_other<A, B>(first: A, second: B)
where
    A: Item + Debug + PartialEq,
    B: Item + Debug + PartialEq,
{
    is_read_as(first.clone(), second.clone());
    is_read_as(second, first);
}

/// Checks that a program with the type `T` stops at a value, with these words in its error.
#[track_caller]
fn stops<T: Item + Debug>(stored: impl Item, words: &str) {
    let message = read::<T>(&snapshot_of(stored)).unwrap_err().to_string();
    assert!(message.contains(words), "{message}");
}

#[test]
fn safe_an_optional_field_is_added() {
    values! {
        #[serde(tag = "kind")] enum Tagged<T> { Do(T) }
        #[serde(untagged)] enum Untagged<T> { Do(T) }
        struct Flattened<T> { user: u8, #[serde(flatten)] rest: T }
        struct Labeled { parcel: u64, labels: Option<Vec<String>> }
    }

    let unset = ShipTo { parcel: 1, locker: None };
    are_read_as_each_other(SHIP, unset.clone());
    are_read_as_each_other(Tagged::Do(SHIP), Tagged::Do(unset));

    let set = ShipTo { parcel: 1, locker: Some(0) };
    let words = r#"would drop or change the field "locker""#;
    stops::<Ship>(set.clone(), words);
    stops::<Tagged<Ship>>(Tagged::Do(set.clone()), words);
    stops::<Untagged<Ship>>(Untagged::Do(set.clone()), words);
    stops::<Flattened<Ship>>(Flattened { user: 1, rest: set.clone() }, words);
    stops::<BTreeMap<u8, Ship>>(BTreeMap::from([(1_u8, set)]), words);
    stops::<Ship>(Labeled { parcel: 1, labels: Some(Vec::new()) }, r#"the field "labels""#);
}

#[test]
fn safe_a_field_that_omits_its_default_is_added() {
    values! {
        struct Labeled { parcel: u64, #[serde(default, skip_serializing_if = "Vec::is_empty")] labels: Vec<u8> }
    }

    are_read_as_each_other(SHIP, Labeled { parcel: 1, labels: Vec::new() });
    stops::<Ship>(Labeled { parcel: 1, labels: vec![0] }, r#"the field "labels""#);
}

#[test]
fn safe_a_variant_is_added() {
    values! {
        enum Lenient { Slow, #[serde(other)] Other }
    }

    are_read_as_each_other(Speed::Slow, MoreSpeeds::Slow);
    stops::<Speed>(MoreSpeeds::Express, "unknown variant `Express`");
    stops::<Lenient>(MoreSpeeds::Express, "would drop or change");
}

#[test]
fn safe_a_number_gets_another_width_or_sign() {
    are_read_as_each_other(100_u32, 100_i32);
    are_read_as_each_other(200_u8, 200_u64);
    are_read_as_each_other(0.5_f32, 0.5_f64);

    stops::<u32>(-1_i32, "-1");
    stops::<u8>(256_u64, "256");
    stops::<f32>(0.1_f64, "would drop or change");
}

#[test]
fn safe_a_value_becomes_optional() {
    values! {
        struct Optional { parcel: Option<u64> }
    }

    are_read_as_each_other(SHIP, Optional { parcel: Some(1) });
    stops::<Ship>(Optional { parcel: None }, "parcel");
}

#[test]
fn safe_fields_and_variants_are_reordered() {
    values! {
        struct Reordered { locker: Option<u32>, parcel: u64 }
        enum Reversed { Fast, Slow }
    }

    are_read_as_each_other(ShipTo { parcel: 1, locker: Some(2) }, Reordered { locker: Some(2), parcel: 1 });
    are_read_as_each_other(Speed::Slow, Reversed::Slow);
}

#[test]
fn safe_a_rename_keeps_the_stored_name() {
    values! {
        struct Dispatch { #[serde(rename = "parcel")] package: u64 }
        enum Pace { #[serde(rename = "Slow")] Economy }
    }

    are_read_as_each_other(SHIP, Dispatch { package: 1 });
    are_read_as_each_other(Speed::Slow, Pace::Economy);
}

#[test]
fn safe_a_rename_with_an_alias_takes_two_steps() {
    values! {
        struct First { #[serde(rename = "parcel", alias = "package")] package: u64 }
        struct Second { #[serde(alias = "parcel")] package: u64 }
    }

    are_read_as_each_other(SHIP, First { package: 1 });
    are_read_as_each_other(First { package: 1 }, Second { package: 1 });
    stops::<Ship>(Second { package: 1 }, "missing field `parcel`");
}

#[test]
fn refused_a_required_field_is_added() {
    values! {
        struct Weighed { parcel: u64, grams: u32 }
    }

    stops::<Weighed>(SHIP, "missing field `grams`");
}

#[test]
fn refused_a_field_that_writes_its_default_is_added() {
    values! {
        struct Weighed { parcel: u64, #[serde(default)] grams: u32 }
    }

    is_read_as(SHIP, Weighed { parcel: 1, grams: 0 });
    stops::<Ship>(Weighed { parcel: 1, grams: 0 }, r#"the field "grams""#);
}

#[test]
fn refused_a_field_or_variant_is_removed_or_renamed() {
    values! {
        struct Empty {}
        struct Renamed { package: u64 }
        enum OnlyFast { Fast }
    }

    stops::<Empty>(SHIP, r#"the field "parcel""#);
    stops::<Renamed>(SHIP, "missing field `package`");
    stops::<OnlyFast>(Speed::Slow, "unknown variant `Slow`");
}

#[test]
fn refused_a_value_becomes_another_kind() {
    values! {
        struct Field<T> { data: T }
    }

    stops::<Field<String>>(Field { data: 1_u64 }, "data");
    stops::<Field<f64>>(Field { data: 1_u64 }, "data");
    stops::<Field<u128>>(Field { data: 1_u64 }, "data");
    stops::<Field<Bytes>>(Field { data: vec![1_u8] }, "data");
    stops::<Field<Vec<u8>>>(Field { data: Bytes::from_static(&[1]) }, "data");
}

#[test]
fn refused_a_tuple_or_a_snapshot_gets_another_length() {
    stops::<(u8, u8, Option<u8>)>((1_u8, 2_u8), "length");
    stops::<(u8,)>((1_u8, 2_u8), "length");

    let mut snapshot = snapshot_of(SHIP);
    let mut from = SnapshotReader::new(&snapshot);
    assert_eq!(from.read(), Ok(vec![SHIP]));
    assert!(from.read::<Option<u8>>().unwrap_err().to_string().contains("unexpected end"));

    snapshot.extend(snapshot.last().cloned());
    assert!(read::<Ship>(&snapshot).unwrap_err().to_string().contains("`restore` has not read all"));
}

#[test]
fn unnoticed_a_value_gets_another_meaning() {
    values! {
        struct Grams(u32);
        struct Kilograms(u32);
    }

    is_read_as(Grams(500), Kilograms(500));
    is_read_as((Grams(1), Kilograms(2)), (Kilograms(1), Grams(2)));
}

#[test]
fn unnoticed_a_128_bit_integer_changes_its_sign() {
    is_read_as(-1_i128, u128::MAX);
}

#[test]
fn unnoticed_a_list_becomes_a_set() {
    is_read_as(vec![2, 1], BTreeSet::from([1, 2]));
}

#[test]
fn unnoticed_untagged_variants_of_one_shape_are_reordered() {
    values! {
        #[serde(untagged)] enum Old { Deposit(u32), Withdrawal(u32) }
        #[serde(untagged)] enum New { Withdrawal(u32), Deposit(u32) }
    }

    is_read_as(Old::Deposit(100), New::Withdrawal(100));
}

#[test]
fn unnoticed_the_null_of_a_new_field_means_something() {
    values! {
        struct Limited { parcel: u64, #[serde(default = "Limited::usual")] attempts_max: Option<u8> }
    }

    impl Limited {
        #[expect(clippy::unnecessary_wraps, reason = "it is the default of an `Option`")]
        const fn usual() -> Option<u8> {
            Some(3)
        }
    }

    is_read_as(Limited { parcel: 1, attempts_max: None }, SHIP);
    is_read_as(SHIP, Limited { parcel: 1, attempts_max: Some(3) });
}

#[test]
fn by_position_only_an_appended_variant_is_safe() {
    values! {
        enum Appended { Slow, Fast, Express }
    }

    let by_position = |value| write_state(&mut List::<_, BY_POSITION>(vec![value]), 1_000).unwrap();
    assert_eq!(read(&by_position(Speed::Slow)), Ok(Appended::Slow));
    assert_eq!(read(&by_position(Speed::Slow)), Ok(MoreSpeeds::Express));

    let unsigned = write_state(&mut List::<_, BY_POSITION>(vec![100_u32]), 1_000).unwrap();
    assert_eq!(read(&unsigned), Ok(50_i32));
}
