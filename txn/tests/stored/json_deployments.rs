//! A new version of a script with JSON changes a type while a saga is open. The next step gets the value that was
//! stored, or the node does not start.

use core::{
    future::ready,
    sync::atomic::{AtomicU32, Ordering},
};
use std::collections::BTreeSet;

use quorate_txn::saga::executor::{Act, Job, NotDone, Script};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    driver::{Driver, config},
    json_values::Stored,
};

fn script<I: Stored, R: Stored>(result: Option<R>) -> Script<(), I> {
    let charge = Act::pivot("charge", move |(), _: Job<I>| {
        ready(result.clone().ok_or(NotDone::Refused("refused".into())))
    });
    let ship = Act::surely("ship", |(), job: Job<I, R>| ready(Ok(job.takes)));
    Script::json("order").stage([charge]).stage([ship.takes("charge")])
}

/// Runs the first step with an old version, and then the rest with a new one. Returns what that makes of the result, or why it
/// does not start.
fn deploy_both<I: Stored, R: Stored>(input: &impl Stored, result: impl Stored) -> Result<R, String> {
    let old = script(Some(result));
    let mut driver = Driver::begun(config(old.plan()), old.begin(None, input).expect("it can be stored"));
    let report = old.execute_now((), driver.runs().next().expect("a call"));
    driver.submit(report);

    let new = script::<I, R>(None);
    let mut driver = Driver::recover(config(new.plan()), driver.wal).map_err(|error| error.to_string())?;
    let results = driver.finish(|run| new.execute_now((), run)).expect("the first step was done");
    Ok(new.result(&results, "ship").expect("it has the step's type"))
}

fn deploy<R: Stored>(result: impl Stored) -> Result<R, String> {
    deploy_both::<(), R>(&(), result)
}

#[track_caller]
fn assert_dropped<R: Stored>(result: impl Stored, field: &str) {
    let problem = format!("the result of step charge: the type would drop the field `{field}`");
    let expected = format!("saga n1-1 follows plan order, whose types do not fit {problem}");
    assert_eq!(deploy::<R>(result), Err(expected));
}

macro_rules! versions {
    ($($item:item)*) => {$(#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)] $item)*};
}

versions! {
    struct Bill { net: u32, tax: u32 }
    struct Swapped { tax: u32, net: u32 }
    struct Aliased { net: u32, #[serde(default, alias = "tax")] vat: u32 }
    struct WithCoupon { net: u32, tax: u32, coupon: Option<String> }
    struct WithCode { net: u32, tax: u32, code: Option<String> }
    enum Way { Card, Cash }
    enum WithBank { Bank, Card, #[serde(alias = "Cash")] Coins }
    #[serde(tag = "type")] enum Tagged<T> { Paid(T) }
}

const BILL: Bill = Bill { net: 100, tax: 19 };

fn with_coupon(coupon: Option<&str>) -> WithCoupon {
    WithCoupon { net: 100, tax: 19, coupon: coupon.map(str::to_owned) }
}

#[test]
fn fields_and_variants_may_change_places() {
    assert_eq!(deploy(BILL), Ok(Swapped { net: 100, tax: 19 }));
    assert_eq!(deploy(Way::Card), Ok(WithBank::Card));
}

#[test]
fn an_integer_may_get_any_type_that_holds_it() {
    assert_eq!(deploy(1250_u64), Ok(1250_i64));
    assert_eq!(deploy(1250_u64), Ok(1250.0_f64));
    assert!(deploy::<u32>(-5_i32).is_err());
}

#[test]
fn an_optional_field_may_be_added_and_rolled_back_until_it_is_used() {
    assert_eq!(deploy(BILL), Ok(with_coupon(None)));
    assert_eq!(deploy(with_coupon(None)), Ok(BILL));
    assert_dropped::<Bill>(with_coupon(Some("X")), "coupon");
}

#[test]
fn a_variant_without_fields_may_gain_an_optional_one_and_be_rolled_back_until_it_is_used() {
    versions! {
        enum WithChange { Card, Cash { change: Option<u32> } }
        enum WithCents { Cash { cents: u32 } }
    }

    assert_eq!(deploy(Way::Cash), Ok(WithChange::Cash { change: None }));
    assert_eq!(deploy(WithChange::Cash { change: None }), Ok(Way::Cash));
    assert!(deploy::<Way>(WithChange::Cash { change: Some(0) }).is_err());
    assert!(deploy::<WithCents>(Way::Cash).is_err());

    let beside_a_hidden_alias = deploy((Way::Cash, Tagged::Paid(BILL)));
    let expected = (WithChange::Cash { change: None }, Tagged::Paid(Aliased { net: 100, vat: 19 }));
    assert_eq!(beside_a_hidden_alias, Ok(expected));
}

#[test]
fn the_error_names_a_field_of_the_input() {
    let dropped = deploy_both::<Bill, ()>(&with_coupon(Some("X")), ()).expect_err("it would drop the coupon");
    assert!(dropped.ends_with("its input: the type would drop the field `coupon`"), "{dropped}");

    let missing = deploy_both::<Bill, ()>(&json!({ "net": 100 }), ()).expect_err("it lacks the tax");
    assert!(missing.contains("its input: missing field `tax`"), "{missing}");
}

#[test]
pub(crate) fn a_new_name_needs_an_alias() {
    assert_eq!(deploy(BILL), Ok(Aliased { net: 100, vat: 19 }));
    assert_eq!(deploy(Bill { net: 100, tax: 0 }), Ok(Aliased { net: 100, vat: 0 }));
    assert_eq!(deploy(Tagged::Paid(BILL)), Ok(Tagged::Paid(Aliased { net: 100, vat: 19 })));
    assert_eq!(deploy(Way::Cash), Ok(WithBank::Coins));

    assert_dropped::<WithCode>(with_coupon(Some("X")), "coupon");
    assert_dropped::<Vec<Tagged<WithCode>>>([Tagged::Paid(with_coupon(Some("X")))], "0.coupon");
}

/// The guide removes a field in this way.
#[test]
fn a_field_that_is_read_need_not_be_written() {
    versions! {
        struct Retired<T: Default> { net: u32, #[serde(default, skip_serializing)] note: T }
        struct Quiet { #[serde(default, skip_serializing_if = "Vec::is_empty")] tags: Vec<u32> }
        struct Untyped { #[serde(alias = "details")] extra: Value }
    }

    assert_eq!(deploy(json!({ "tags": [] })), Ok(Quiet { tags: Vec::new() }));
    assert_eq!(deploy(json!({ "details": [1] })), Ok(Untyped { extra: json!([1]) }));
    assert!(deploy::<Retired<String>>(json!({ "net": 1, "note": "X" })).is_ok());
    assert!(deploy::<Retired<Vec<String>>>(json!({ "net": 1, "note": ["X"] })).is_ok());
    assert!(deploy::<Retired<Option<Bill>>>(json!({ "net": 1, "note": BILL })).is_ok());
    assert!(deploy::<Retired<bool>>(json!({ "net": 1, "note": true })).is_ok());
    assert!(deploy::<Retired<Vec<u8>>>(json!({ "net": 1, "note": vec![7; 50_000] })).is_ok());
    assert_dropped::<Retired<Value>>(json!({ "net": 1, "note": "X" }), "note");
}

#[test]
fn a_dropped_field_is_found_whatever_the_other_fields_have() {
    versions! {
        struct SameDefault { #[serde(default)] retries: u32, count: Option<u32> }
        struct Wide { id: u128, #[serde(alias = "tax")] vat: u32 }
        struct WideWithNote { id: u128, tax: u32, note: String }
    }

    assert_dropped::<SameDefault>(json!({ "quantity": 0 }), "quantity");
    assert_dropped::<SameDefault>(json!({ "tags": [] }), "tags");
    assert_dropped::<Wide>(WideWithNote { id: u128::MAX, tax: 19, note: "X".into() }, "note");
    assert_dropped::<(WithCoupon, Bill)>((with_coupon(Some("X")), with_coupon(Some("X"))), "1.coupon");
}

#[test]
pub(crate) fn a_random_default_hides_no_dropped_field() {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    fn fresh() -> u32 {
        NEXT.fetch_add(1, Ordering::Relaxed)
    }
    versions! {
        struct WithId { #[serde(alias = "note")] memo: String, #[serde(default = "fresh")] id: u32 }
    }

    assert!(deploy::<WithId>(json!({ "note": "X" })).unwrap_err().contains("differs in each reading"));
    assert_dropped::<WithId>(json!({ "note": "X", "tax": 19 }), "tax");
}

/// As for a `HashSet` that is joined into one string.
#[test]
fn a_field_that_is_written_differently_each_time_is_not_dropped() {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    fn numbered<S: serde::Serializer>(text: &str, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&format_args!("{text} {}", NEXT.fetch_add(1, Ordering::Relaxed)))
    }
    versions! {
        struct Grant { #[serde(serialize_with = "numbered")] scopes: String }
    }

    assert_eq!(deploy_both::<Grant, _>(&json!({ "scopes": "read" }), ()), Ok(()));
}

#[test]
fn a_fallback_does_not_swallow_a_stored_value() {
    versions! {
        #[serde(tag = "way")] enum OnlyCard { Card, #[serde(other)] Unknown }
        struct Address { city: String, zip: String }
        struct Shipment { #[serde(flatten)] address: Option<Address> }
    }

    assert_eq!(deploy(json!({ "way": "Unknown" })), Ok(OnlyCard::Unknown));
    assert!(deploy::<OnlyCard>(json!({ "way": "Cash" })).unwrap_err().contains("would drop the field `way`"));
    assert_dropped::<Shipment>(json!({ "city": "Oslo" }), "city");
}

#[test]
fn a_long_list_with_an_alias_hides_no_dropped_field() {
    let mut bills = vec![with_coupon(None); 200];
    assert_eq!(deploy(bills.clone()), Ok(vec![Aliased { net: 100, vat: 19 }; 200]));

    bills.push(with_coupon(Some("X")));
    assert_dropped::<Vec<Aliased>>(bills, "200.coupon");
}

#[test]
fn a_variant_that_keeps_a_field_hides_none_that_drops_it() {
    versions! {
        #[serde(tag = "type")] enum Line { Sale { note: String }, Refund {} }
    }

    let mut lines = vec![json!({ "type": "Sale", "note": "X" }); 100];
    lines.push(json!({ "type": "Refund", "note": "X" }));
    assert_dropped::<Vec<Line>>(lines, "100.note");
}

#[test]
fn a_long_list_of_integers_may_become_floats() {
    assert_eq!(deploy(vec![1250_u32; 20_000]), Ok(vec![1250.0_f64; 20_000]));
}

#[test]
fn the_name_of_a_field_cannot_control_a_terminal() {
    assert_dropped::<Bill>(json!({ "net": 100, "tax": 19, "\u{1b}[2J": 1 }), "\u{fffd}[2J");
}

/// As for a `HashSet`, whose order differs after each restart.
#[test]
fn the_order_of_a_collection_does_not_matter() {
    let results = [Err("declined".to_owned()), Ok(7_u32)];
    assert_eq!(deploy(results.to_vec()), Ok(BTreeSet::from(results)));
}

#[test]
fn a_script_of_json_values_opens_any_saga() {
    assert_eq!(deploy_both::<Value, Value>(&Way::Cash, BILL), Ok(json!({ "net": 100, "tax": 19 })));
}
