//! A node does not start if its types would lose a stored JSON value, and starts otherwise, wherever that value is.

use core::{
    cell::Cell,
    future::ready,
    sync::atomic::{AtomicU64, Ordering},
};
use std::collections::{BTreeMap, BTreeSet};

use quorate_txn::saga::executor::{Act, Job, Script};
use rust_decimal::Decimal;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::{
    driver::{Driver, config},
    json_values::Stored,
};

fn script<I: Stored>() -> Script<(), I> {
    Script::json("order").stage([Act::pivot("charge", |(), _: Job<I>| ready(Ok(())))])
}

/// Begins a saga with this input, and restarts the node with the type `T`.
fn deploy<T: Stored>(input: &Value) -> Result<(), String> {
    let old = script::<Value>();
    let driver = Driver::begun(config(old.plan()), old.begin(None, input).expect("it can be stored"));
    Driver::recover(config(script::<T>().plan()), driver.wal).map(drop).map_err(|error| error.to_string())
}

/// Deploys a `T` on its own, in a variant, in a map, and inside `tag`, `content`, `untagged` and `flatten`.
fn deploy_everywhere<T: Stored>(value: &Value) -> [Result<(), String>; 7] {
    [
        deploy::<T>(value),
        deploy::<External<T>>(&json!({ "Held": { "value": value } })),
        deploy::<BTreeMap<u32, T>>(&json!({ "7": value })),
        deploy::<Tagged<T>>(&json!({ "type": "Held", "value": value })),
        deploy::<Adjacent<T>>(&json!({ "type": "Held", "value": value })),
        deploy::<Untagged<T>>(&json!({ "value": value })),
        deploy::<Flat<T>>(&json!({ "value": value })),
    ]
}

#[track_caller]
fn assert_starts<T: Stored>(value: &Value) {
    assert_eq!(deploy_everywhere::<T>(value), [const { Ok(()) }; 7]);
}

#[track_caller]
fn assert_lost<T: Stored>(value: &Value, field: &str) {
    let results = deploy_everywhere::<T>(value);
    let names_field = |error: &String| error.contains(&format!("{field}`"));
    assert!(results.iter().all(|result| result.as_ref().is_err_and(names_field)), "{results:#?}");
}

macro_rules! types {
    ($($item:item)*) => {$(#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)] $item)*};
}

types! {
    enum External<T> { Held { value: T } }
    #[serde(tag = "type")] enum Tagged<T> { Held { value: T } }
    #[serde(tag = "type", content = "value")] enum Adjacent<T> { Held(T) }
    #[serde(untagged)] enum Untagged<T> { Held { value: T } }
    struct Holder<T> { value: T }
    struct Flat<T> { #[serde(flatten)] holder: Holder<T> }

    /// The variant `Cash` is gone.
    #[derive(Default, Eq, PartialOrd, Ord)] enum Way { Card, #[default] #[serde(other)] Unknown }
    struct Aliased<T> { #[serde(alias = "old")] new: T }
    struct Retired<T: Default> { #[serde(default, skip_serializing)] old: T }
}

/// Stands for `Uuid::new_v4` or `SystemTime::now`.
fn fresh() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

#[test]
pub(crate) fn a_computed_default_is_rejected_only_if_it_is_used() {
    types! {
        struct Order { #[serde(alias = "old")] way: Way, #[serde(default = "fresh")] trace: u64 }
    }

    assert_starts::<Order>(&json!({ "way": "Card", "trace": 7 }));
    assert_starts::<Order>(&json!({ "old": "Card", "trace": 7 }));
    for stored in [json!({ "way": "Card" }), json!({ "old": "Card" })] {
        for result in deploy_everywhere::<Order>(&stored) {
            let error = result.unwrap_err();
            assert!(
                error.contains(r#"the default of the field "trace""#) && error.contains("constant"),
                "{error}"
            );
        }
    }
}

#[test]
fn the_order_of_a_set_in_a_renamed_field_is_no_computed_default() {
    /// Stands for a `HashSet` that is joined into a string.
    fn reordered<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        thread_local!(static READINGS: Cell<usize> = const { Cell::new(0) });
        READINGS.set(READINGS.get() + 1);

        let mut letters = String::deserialize(from)?.chars().collect::<Vec<_>>();
        let shift = READINGS.get() % letters.len();
        letters.rotate_left(shift);
        Ok(letters.into_iter().collect())
    }
    types! {
        struct Grant { #[serde(alias = "old", deserialize_with = "reordered")] scopes: String }
    }

    assert_starts::<Grant>(&json!({ "old": "abcdefghijklmnopqrstuvwxyz" }));
}

#[test]
pub(crate) fn a_generated_default_hides_no_removed_variant() {
    types! {
        struct Order { way: Way, #[serde(default = "fresh")] trace: u64 }
    }

    assert_lost::<Order>(&json!({ "way": "Cash" }), "way");
}

#[test]
pub(crate) fn an_alias_hides_no_removed_variant() {
    assert_starts::<Aliased<Way>>(&json!({ "old": "Card" }));
    assert_starts::<Aliased<Way>>(&json!({ "old": "Unknown" }));
    assert_lost::<Aliased<Way>>(&json!({ "old": "Cash" }), "old");

    assert_starts::<Aliased<Vec<Way>>>(&json!({ "old": ["Card", "Unknown"] }));
    assert_lost::<Aliased<Vec<Way>>>(&json!({ "old": ["Card", "Cash"] }), "old.1");
}

#[test]
fn a_field_that_has_moved_up_does_not_get_a_generated_default() {
    types! {
        struct Payment { cents: u64 }
        struct Order { #[serde(default = "fresh")] request_id: u64, payment: Payment }
    }

    let stored = json!({ "payment": { "cents": 500, "request_id": 777_777 } });
    assert_lost::<Order>(&stored, "payment.request_id");
}

#[test]
fn a_conversion_does_not_replace_a_value_with_its_fallback() {
    fn or_none<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u32>, D::Error> {
        Ok(Value::deserialize(from)?.as_u64().and_then(|number| number.try_into().ok()))
    }
    fn known<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        Ok(if String::deserialize(from)? == "card" { "card" } else { "other" }.into())
    }
    types! {
        struct Lenient { #[serde(deserialize_with = "or_none")] count: Option<u32> }
        struct Known { #[serde(deserialize_with = "known")] way: String }
    }

    assert_lost::<Lenient>(&json!({ "count": "three" }), "count");
    assert_lost::<Known>(&json!({ "way": "cash" }), "way");
}

#[test]
pub(crate) fn a_shortened_list_loses_no_untyped_value() {
    fn first_forty<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Value>, D::Error> {
        Ok(Vec::deserialize(from)?.into_iter().take(40).collect())
    }
    types! {
        struct Recent { #[serde(deserialize_with = "first_forty")] lines: Vec<Value> }
    }

    let lines: Vec<_> = (0..41).map(|id| json!({ "id": id })).collect();
    assert_lost::<Recent>(&json!({ "lines": lines }), "lines.40.id");
}

#[test]
fn any_field_may_get_an_alias() {
    types! {
        struct Kept { #[serde(rename = "old", alias = "new")] new: u32 }
        enum Pay { #[serde(alias = "Wire")] Bank { #[serde(alias = "old")] new: u32 } }
    }

    assert_starts::<Aliased<u32>>(&json!({ "old": 2 }));
    assert_starts::<Aliased<String>>(&json!({ "old": "X" }));
    assert_starts::<Aliased<Decimal>>(&json!({ "old": "1.50" }));
    assert_starts::<Aliased<Value>>(&json!({ "old": { "a": [1] } }));
    assert_starts::<Aliased<(u32, bool, ())>>(&json!({ "old": [1, true, null] }));
    assert_starts::<Kept>(&json!({ "old": 2 }));
    assert_starts::<Pay>(&json!({ "Wire": { "old": 2 } }));
}

#[test]
fn an_alias_may_be_beside_raw_text_and_integer_keys() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Raw(Box<serde_json::value::RawValue>);
    impl PartialEq for Raw {
        fn eq(&self, other: &Self) -> bool {
            self.0.get() == other.0.get()
        }
    }

    let stored = json!([{ "a": [1] }, { "1": 5 }, null, { "old": 2 }]);
    assert_eq!(deploy::<(Raw, BTreeMap<u32, u32>, (), Aliased<u32>)>(&stored), Ok(()));
}

#[test]
pub(crate) fn a_default_does_not_replace_a_string_of_the_same_characters() {
    fn room() -> String {
        "21".into()
    }
    types! {
        struct Stay { #[serde(skip_deserializing, default = "room")] room: String }
    }

    assert_lost::<Stay>(&json!({ "room": "12" }), "room");
}

#[test]
fn the_fallback_variant_may_be_renamed() {
    types! {
        enum Renamed { Card, #[serde(other, alias = "Unknown")] Other }
    }

    assert_eq!(deploy::<Vec<Renamed>>(&json!(["Unknown"])), Ok(()));
    assert!(deploy::<Vec<Renamed>>(&json!(["Cash"])).is_err());
}

/// There, it looks like a variant that is gone.
#[test]
fn the_error_for_a_renamed_fallback_inside_a_tag_names_the_remedy() {
    types! {
        enum Renamed { Card, #[serde(other, alias = "Unknown")] Other }
        enum Kept { Card, #[serde(other, rename = "Unknown")] Other }
    }

    let error = deploy::<Tagged<Renamed>>(&json!({ "type": "Held", "value": "Unknown" })).unwrap_err();
    assert!(error.contains("`serde(other, rename = "), "{error}");
    assert_starts::<Kept>(&json!("Unknown"));
}

#[test]
pub(crate) fn a_removed_variant_is_found_in_the_keys_of_a_map() {
    types! {
        #[derive(Eq, PartialOrd, Ord)] enum Renamed { #[serde(alias = "Cash")] Coins, #[serde(other)] Unknown }
        struct Defaulted { #[serde(default, alias = "old")] new: u32, #[serde(default)] trace: u64 }
    }

    assert_lost::<BTreeMap<Way, u32>>(&json!({ "Card": 1, "Cash": 5 }), "Cash");
    assert_lost::<BTreeMap<Way, u32>>(&json!({ "Cash": 5, "Wire": 5 }), "Cash");
    assert_lost::<(BTreeMap<Way, u32>, Defaulted)>(&json!([{ "Cash": 5 }, {}]), "Cash");

    assert_starts::<BTreeMap<Renamed, u32>>(&json!({ "Cash": 5, "Unknown": 5 }));
    assert_starts::<Retired<BTreeMap<Way, u32>>>(&json!({ "old": { "Card": 1 } }));
    assert_starts::<Defaulted>(&json!({ "old": 0 }));
    assert_starts::<Defaulted>(&json!({ "old": 0, "trace": 7 }));
}

#[test]
fn a_map_may_become_a_list() {
    fn values<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Holder<String>>, D::Error> {
        Ok(BTreeMap::<String, _>::deserialize(from)?.into_values().collect())
    }
    types! {
        struct Listed(#[serde(deserialize_with = "values")] Vec<Holder<String>>);
    }

    assert_starts::<Listed>(&json!({ "a": { "value": "a" }, "b": { "value": "b" } }));
}

#[test]
pub(crate) fn a_long_list_is_checked_as_the_untagged_variant_that_reads_all_of_it() {
    types! {
        struct Taxed { net: u32, tax: u32 }
        struct Plain { net: u32 }
        #[serde(untagged)] enum Lines { Taxed(Vec<Taxed>), Plain(Vec<Plain>) }
    }

    let mut lines = vec![json!({ "net": 100, "tax": 19 }); 40];
    lines.push(json!({ "net": 100 }));
    assert_lost::<Lines>(&lines.into(), "0.tax");
}

#[test]
fn a_field_may_be_retired() {
    assert_starts::<Retired<u32>>(&json!({ "old": 2 }));
    assert_starts::<Retired<String>>(&json!({ "old": "X" }));
    assert_starts::<Retired<Decimal>>(&json!({ "old": "2" }));
    assert_starts::<Retired<Way>>(&json!({ "old": "Card" }));
    assert_starts::<Retired<Vec<Value>>>(&json!({ "old": [1, "X"] }));
}

/// There, it looks like a field with an alias whose variant is gone.
#[test]
fn the_error_for_a_retired_enum_inside_a_tag_names_the_remedy() {
    types! {
        struct Retiring { #[serde(default, skip_serializing)] way: Way, #[serde(default)] new: u32 }
        struct Keeping { #[serde(default)] way: Way, #[serde(default)] new: u32 }
    }

    let stored = json!({ "type": "Held", "value": { "way": "Card" } });
    assert_eq!(deploy::<Retiring>(&stored["value"]), Ok(()));
    assert!(deploy::<Tagged<Retiring>>(&stored).unwrap_err().contains("without `skip_serializing`"));
    assert_eq!(deploy::<Tagged<Keeping>>(&stored), Ok(()));
}

#[test]
pub(crate) fn a_value_may_be_written_differently() {
    fn upper<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        Ok(String::deserialize(from)?.to_uppercase())
    }
    types! {
        struct Upper { #[serde(deserialize_with = "upper")] seat: String }
        struct Quiet { #[serde(default, skip_serializing_if = "Vec::is_empty")] tags: Vec<u32> }
    }

    assert_starts::<Upper>(&json!({ "seat": "12a" }));
    assert_starts::<Quiet>(&json!({ "tags": [] }));
    assert_starts::<Decimal>(&json!(19));
    assert_starts::<f32>(&json!(0.123_456_789_012));
    assert_starts::<BTreeSet<u32>>(&json!([1, 1]));
}

thread_local!(static READS: Cell<usize> = const { Cell::new(0) });

fn counted<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    READS.set(READS.get() + 1);
    u32::deserialize(from)
}

types! {
    struct Line { #[serde(deserialize_with = "counted")] net: u32, #[serde(alias = "tax")] vat: u32 }
}

#[test]
fn each_element_is_read_a_few_times() {
    const LINES: usize = 1_000;
    let line = json!({ "net": 100, "tax": 19 });
    let map: BTreeMap<_, _> = (0..LINES).map(|key| (format!("line {key}"), &line)).collect();

    assert_starts::<Vec<Line>>(&json!(vec![&line; LINES]));
    assert_starts::<BTreeMap<String, Line>>(&json!(map));
    assert!(READS.get() <= 2 * 7 * 10 * LINES, "14 times 1,000 lines were read {} times", READS.get());
}

/// A probe has all of a short list.
#[test]
fn the_probe_of_a_hidden_alias_takes_at_most_two_readings() {
    const LINES: usize = 30;
    let lines = vec![json!([{ "old": "X" }, { "net": 100, "vat": 19 }]); LINES];

    let stored = json!({ "type": "Held", "value": lines });
    assert_eq!(deploy::<Tagged<Vec<(Aliased<String>, Line)>>>(&stored), Ok(()));
    assert!(READS.get() <= 2 * LINES * LINES, "30 lines were read {} times", READS.get());
}

#[test]
fn a_list_of_168_kb_may_get_an_alias() {
    let lines = json!(vec![json!({ "net": 100, "tax": 19 }); 8_000]);
    assert_eq!(deploy::<Vec<Line>>(&lines), Ok(()));
    assert_eq!(deploy::<Tagged<Vec<Line>>>(&json!({ "type": "Held", "value": lines })), Ok(()));
}

#[test]
fn a_long_list_hides_no_loss() {
    let mut lines = vec![json!({ "net": 100, "tax": 19 }); 100];
    lines[70] = json!({ "net": 100, "tax": 19, "coupon": "X" });
    assert_lost::<Vec<Line>>(&lines.into(), "70.coupon");
}

/// Inside a tag, each alias needs a probe, which reads the note again.
#[test]
fn a_node_does_not_start_if_the_check_would_take_too_long() {
    types! {
        struct Bill<T> { lines: Vec<Aliased<T>>, note: String }
    }

    let stored = json!({ "lines": vec![json!({ "old": "1" }); 2_000], "note": "x".repeat(600_000) });
    assert_eq!(deploy::<Bill<String>>(&stored), Ok(()));
    assert_eq!(deploy::<Bill<Decimal>>(&stored), Ok(()));

    let error = deploy::<Tagged<Bill<String>>>(&json!({ "type": "Held", "value": stored })).unwrap_err();
    assert!(error.contains("too many values") && error.contains("rename = \"old\""), "{error}");
}
