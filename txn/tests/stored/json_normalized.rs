//! With JSON, a type may normalize its strings. Any other change of a value is an error.

use core::{
    cell::Cell,
    future::ready,
    sync::atomic::{AtomicU32, Ordering},
};
use std::collections::{BTreeMap, BTreeSet};

use quorate_txn::saga::executor::{Act, Job, Script};
use rust_decimal::Decimal;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    driver::{Driver, config},
    json_values::Stored,
};

/// What a step gets after a restart, if this is the saga's input.
fn passed_on<T: Stored>(value: &T) -> Result<T, String> {
    let script = Script::json("order").stage([Act::pivot("echo", |(), job: Job<T>| ready(Ok(job.input)))]);
    let start = script.begin(None, value).map_err(|error| error.to_string())?;
    let mut driver = Driver::begun(config(script.plan()), start);
    driver.restart();

    let results = driver.finish(|run| script.execute_now((), run)).expect("no step fails");
    Ok(script.result(&results, "echo").expect("it has the step's type"))
}

#[track_caller]
fn assert_rejected<T: Stored>(value: &T, cause: &str) {
    let error = passed_on(value).expect_err("it cannot be stored");
    assert!(error.contains(cause), "{error}");
}

macro_rules! types {
    ($($item:item)*) => {$(#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)] $item)*};
}

types! {
    #[derive(Eq, PartialOrd, Ord)] #[serde(from = "String")] struct Seat(String);
    #[serde(tag = "type")] enum Tagged<T> { Held { value: T } }
}

impl From<String> for Seat {
    fn from(text: String) -> Self {
        Self(text.to_uppercase())
    }
}

fn seat(text: &str) -> Seat {
    Seat(text.into())
}

#[test]
fn a_normalized_string_survives_a_restart() {
    assert_eq!(passed_on(&seat("12a")), Ok(seat("12A")));
    assert_eq!(passed_on(&vec![Some(seat("12a")); 5_000]), Ok(vec![Some(seat("12A")); 5_000]));
    assert_eq!(passed_on(&BTreeMap::from([(7, seat("12a"))])), Ok([(7, seat("12A"))].into()));
}

#[test]
pub(crate) fn no_key_may_change() {
    types! {
        #[derive(Eq, PartialOrd, Ord)] #[serde(from = "String")] struct Way(String);
        struct Bill {
            #[serde(alias = "tax", skip_serializing_if = "Option::is_none")] vat: Option<u32>,
            #[serde(flatten)] more: BTreeMap<String, Option<u32>>,
        }
    }
    impl From<String> for Way {
        fn from(text: String) -> Self {
            Self(if text == "card" { text } else { "other".into() })
        }
    }

    assert_rejected(&BTreeMap::from([(Way("cash".into()), 7)]), "`cash`");
    assert_rejected(&BTreeMap::from([(Way("cash".into()), None::<u8>)]), "`cash`");
    assert_rejected(&BTreeMap::from([(seat("12a"), 7)]), "no key");
    assert_rejected(&Bill { vat: None, more: [("tax".into(), Some(19))].into() }, "no key");
}

/// The executor does not check a result again, so a node would not restart from it.
#[test]
fn two_enums_of_one_name_do_not_read_each_other() {
    mod first {
        #[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
        pub(super) enum Status {
            #[serde(other)]
            Unknown,
        }
    }
    types! {
        enum Status { Refunded }
        #[serde(untagged)] enum Either { First(first::Status), Second(Status) }
    }

    assert_rejected(&Either::Second(Status::Refunded), "another value");
}

#[test]
fn a_pivot_may_return_a_refund_of_zero() {
    let refund = Act::pivot("refund", |(), job: Job<Decimal>| ready(Ok(-job.input)));
    let script = Script::json("return").stage([refund]);
    let mut driver = Driver::begun(config(script.plan()), script.begin(None, &Decimal::new(0, 2)).unwrap());

    assert!(driver.finish(|run| script.execute_now((), run)).is_ok());
    assert_eq!(driver.calls(), "refund");
}

#[test]
fn a_negated_zero_is_stored_wherever_it_is() {
    let zero = -Decimal::new(0, 2);
    assert_eq!(passed_on(&Tagged::Held { value: zero }), Ok(Tagged::Held { value: zero }));
    assert_eq!(passed_on(&(seat("12a"), zero)), Ok((seat("12A"), zero)));
}

#[test]
pub(crate) fn nothing_may_change_where_serde_hides_what_is_read() {
    types! {
        #[serde(untagged)] enum Code { Number(Decimal), Text(String) }
    }

    assert_rejected(&Tagged::Held { value: seat("12a") }, "`value`");
    assert_rejected(&Code::Text("007".into()), "untagged");
}

#[test]
pub(crate) fn a_conversion_may_change_only_strings() {
    fn unless_empty<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
        Ok(Option::<String>::deserialize(from)?.filter(|text| !text.is_empty()))
    }
    fn from_seconds<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        Ok(u64::deserialize(from)? * 1_000)
    }
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    fn to_seconds<S: Serializer>(millis: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(millis / 1_000)
    }
    types! {
        struct Note(#[serde(deserialize_with = "unless_empty")] Option<String>);
        struct OnlyRead(#[serde(deserialize_with = "from_seconds")] u64);
        struct OnlyWritten(#[serde(serialize_with = "to_seconds")] u64);
    }

    assert_rejected(&Note(Some(String::new())), "more than strings");
    assert_rejected(&OnlyRead(60_000), "more than strings");
    assert_rejected(&OnlyWritten(60_000), "more than strings");
    assert_rejected(&BTreeSet::from([seat("a"), seat("A")]), "more than strings");
    assert_rejected(&BTreeMap::from([(seat("a"), 1), (seat("A"), 1)]), "more than strings");
}

#[test]
fn a_normalized_string_hides_no_loss() {
    types! {
        struct Wide { id: u128 }
        struct Flat { #[serde(flatten)] wide: Option<Wide> }
        #[serde(untagged)] enum Parcel { Booked { code: String }, Sent { code: String, carrier: String } }
    }

    assert_rejected(&(seat("12a"), Some(None::<u8>)), "another value");
    assert_rejected(&(seat("12a"), Some(f32::NAN)), "another value");
    assert_rejected(&(seat("12a"), Flat { wide: Some(Wide { id: 5 }) }), "another value");
    assert_rejected(&Parcel::Sent { code: "P1".into(), carrier: "rail".into() }, "another value");
}

#[test]
pub(crate) fn a_string_that_is_not_read_does_not_become_its_default() {
    types! {
        struct Renamed { #[serde(default, rename(serialize = "guestName"))] guest: String }
        struct Skipped { #[serde(skip_deserializing)] guest: String }
        struct Shifted(#[serde(skip_deserializing)] String, #[serde(skip_serializing)] String);
    }

    assert_rejected(&Renamed { guest: "ann".into() }, "`guestName`");
    assert_rejected(&Tagged::Held { value: Renamed { guest: "ann".into() } }, "`value.guestName`");
    assert_rejected(&Skipped { guest: "ann".into() }, "`guest`");
    assert_rejected(&Tagged::Held { value: Skipped { guest: "ann".into() } }, "`value.guest`");
    assert_rejected(&Shifted("ann".into(), String::new()), "`0`");
}

#[test]
fn another_value_that_is_not_read_does_not_become_its_default() {
    types! {
        struct Stay<T: Default> { #[serde(default, rename(serialize = "nightCount"))] nights: T }
        struct Shifted(#[serde(skip_deserializing)] u32, #[serde(skip_serializing)] u32);
    }

    assert_rejected(&Stay { nights: 3 }, "another value");
    assert_rejected(&Stay { nights: Some(3) }, "another value");
    assert_rejected(&Tagged::Held { value: Stay { nights: 3 } }, "another value");
    assert_rejected(&Tagged::Held { value: Stay { nights: Some(3) } }, "another value");
    assert_rejected(&Shifted(5, 0), "another value");
}

#[test]
pub(crate) fn a_conversion_that_does_not_normalize_needs_its_inverse() {
    fn bearer<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        Ok(format!("Bearer {}", String::deserialize(from)?))
    }
    types! {
        struct Header(#[serde(deserialize_with = "bearer")] String);
    }

    assert_rejected(&Header("Bearer x".into()), "each time");
}

/// Each bit of this number is the order of one reading of [`Scopes`].
static ORDERS: AtomicU32 = AtomicU32::new(0);

types! {
    /// Stands for a `HashSet` that is joined into a string.
    #[serde(from = "String", into = "String")] struct Scopes(Vec<String>);
}

impl From<String> for Scopes {
    fn from(text: String) -> Self {
        let mut scopes: Vec<_> = text.split(' ').map(str::to_owned).collect();
        scopes.sort();

        let orders = ORDERS.load(Ordering::Relaxed);
        ORDERS.store(orders >> 1, Ordering::Relaxed);
        if orders & 1 == 1 {
            scopes.reverse();
        }
        Self(scopes)
    }
}

impl From<Scopes> for String {
    fn from(scopes: Scopes) -> Self {
        scopes.0.join(" ")
    }
}

#[test]
fn a_node_restarts_from_a_set_that_is_joined_into_a_string() {
    fn restarts<T: Stored>(value: &T) -> bool {
        let script = Script::json("grant").stage([Act::pivot("grant", |(), _: Job<T>| ready(Ok(())))]);
        let Ok(start) = script.begin(None, value) else { return false };
        Driver::begun(config(script.plan()), start).restart();
        true
    }

    types! {
        /// Its `label` is derived from its `scopes`.
        #[serde(from = "Granted")] struct Grant { scopes: BTreeSet<String>, label: Scopes }
        struct Granted { scopes: BTreeSet<String> }
    }
    impl From<Granted> for Grant {
        fn from(Granted { scopes }: Granted) -> Self {
            let label = Scopes::from(Vec::from_iter(scopes.clone()).join(" "));
            Self { scopes, label }
        }
    }

    let scopes = Scopes(vec!["read".into(), "write".into()]);
    for orders in (0..1_024).step_by(2) {
        ORDERS.store(orders, Ordering::Relaxed);
        assert!(restarts(&scopes));
        ORDERS.store(orders, Ordering::Relaxed);
        assert!(restarts(&Tagged::Held { value: scopes.clone() }));
        ORDERS.store(orders, Ordering::Relaxed);
        assert!(restarts(&Grant { scopes: scopes.0.iter().cloned().collect(), label: scopes.clone() }));
    }
}

#[test]
pub(crate) fn a_node_restarts_from_a_field_that_depends_on_the_order_of_a_set() {
    thread_local!(static READINGS: Cell<usize> = const { Cell::new(0) });
    types! {
        /// Its `first` stands for that of a `HashSet`.
        #[serde(from = "Listed")] struct Hosts { hosts: Vec<u32>, first: u32 }
        struct Listed { hosts: Vec<u32> }
    }
    impl From<Listed> for Hosts {
        fn from(Listed { hosts }: Listed) -> Self {
            let first = hosts[READINGS.replace(READINGS.get() + 1) % hosts.len()];
            Self { hosts, first }
        }
    }

    READINGS.set(0);
    let script = Script::json("ping").stage([Act::pivot("ping", |(), _: Job<Hosts>| ready(Ok(())))]);
    let start = script.begin(None, &Hosts { hosts: (0..100).collect(), first: 0 }).unwrap();
    Driver::begun(config(script.plan()), start).restart();
}

#[test]
pub(crate) fn a_part_that_only_the_form_for_people_has_must_be_read() {
    #[derive(Clone, Debug, PartialEq, Deserialize)]
    struct Stamp {
        seconds: u64,
        #[serde(skip)]
        zone: Option<String>,
    }
    impl Serialize for Stamp {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            if !to.is_human_readable() {
                return to.serialize_u64(self.seconds);
            }
            serde_json::json!({ "seconds": self.seconds, "zone": self.zone }).serialize(to)
        }
    }

    assert!(passed_on(&Stamp { seconds: 7, zone: None }).is_ok());
    assert_rejected(&Stamp { seconds: 7, zone: Some("CET".into()) }, "`zone`");
}
