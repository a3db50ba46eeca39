//! A new version of a script recovers the sagas of the old one.

use quorate_txn::saga::{Act, Job, NotDone, Plan, Record, RecoverError, Refusal, Report, Script, Step};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::driver::{Driver, FIRST, config};

#[derive(Default, Serialize, Deserialize)]
struct Order {
    id: u64,
    cents: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct WithCoupon {
    id: u64,
    cents: u64,
    #[serde(default)]
    coupon: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct WithoutAmount {
    id: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct Renamed {
    number: u128,
    amount: u64,
}

trait Value: Default + Serialize + DeserializeOwned + Send + 'static {}

impl<T: Default + Serialize + DeserializeOwned + Send + 'static> Value for T {}

/// A script with the input `I`, whose first step returns an `R`.
fn script<I: Value, R: Value>(is_indexed: bool) -> Script<(), I> {
    let reserve = |(), _: Job<I>| async { Ok::<_, NotDone>(R::default()) };
    let mut stock = Act::undoable("stock", reserve, |(), _| async { Ok(()) });
    if is_indexed {
        stock = stock.indexed(|_| 1);
    }
    Script::postcard("order").stage([stock]).stage([Act::pivot("pay", |(), _: Job<I>| async { Ok(()) })])
}

/// The WAL of a saga whose input and first result are an `Order`.
fn wal(is_indexed: bool) -> Vec<Record> {
    let script = script::<Order, Order>(is_indexed);
    let start = script.begin(None, &Order { id: 17, cents: 250 }).expect("it can be stored");
    let mut driver = Driver::begun(config(script.plan()), start);

    let report = script.execute_now((), driver.runs().next().expect("a call"));
    driver.submit(report);
    driver.wal
}

fn assert_rejected<I: Value, R: Value>() {
    for is_indexed in [false, true] {
        let error = Driver::recover(config(script::<I, R>(is_indexed).plan()), wal(is_indexed)).err();
        assert_eq!(error, Some(RecoverError::PlanChanged { saga: FIRST, plan: "order".into() }));
    }
}

#[test]
pub(crate) fn a_node_that_cannot_decode_an_input_does_not_start() {
    assert_rejected::<WithCoupon, Order>();
}

#[test]
pub(crate) fn a_node_that_cannot_decode_a_result_does_not_start() {
    assert_rejected::<Order, WithCoupon>();
}

#[test]
pub(crate) fn a_node_that_decodes_only_part_of_a_value_does_not_start() {
    assert_rejected::<WithoutAmount, Order>();
    assert_rejected::<Order, WithoutAmount>();
}

#[test]
fn a_node_that_would_cut_a_string_to_a_char_does_not_start() {
    for (text, starts) in [("€", true), ("EUR", false)] {
        let old = script::<String, ()>(false);
        let mut driver = Driver::new(config(old.plan()));
        driver.submit(old.begin(None, &text.to_owned()).expect("it can be stored"));

        let recovered = Driver::recover(config(script::<char, ()>(false).plan()), driver.wal);
        assert_eq!(recovered.is_ok(), starts, "{text}");
    }
}

#[test]
fn fields_may_be_renamed_and_widened() {
    for is_indexed in [false, true] {
        let script = script::<Renamed, Renamed>(is_indexed);
        let mut driver = Driver::recover(config(script.plan()), wal(is_indexed)).unwrap();
        assert!(driver.finish(|run| script.execute_now((), run)).is_ok());
    }
}

#[test]
fn the_types_of_ended_sagas_may_change() {
    let old = script::<Order, Order>(false);
    let mut driver = Driver::recover(config(old.plan()), wal(false)).unwrap();
    assert!(driver.finish(|run| old.execute_now((), run)).is_ok());

    let new = script::<WithCoupon, WithCoupon>(false);
    assert!(Driver::recover(config(new.plan()), driver.wal).is_ok());
}

/// No version could decode such values, so rejecting them would keep the node down permanently.
#[test]
pub(crate) fn values_that_no_script_has_encoded_do_not_prevent_a_start() {
    for result in ["", "done by hand"] {
        let mut driver = Driver::started(config(script::<Order, Order>(false).plan()), "raw bytes");
        driver.report_and_sync("stock", Report::Done(result.into()));

        driver.restart();
        assert_eq!(driver.calls(), "pay");
    }
}

#[test]
fn a_handwritten_plan_with_the_same_steps_opens_any_values() {
    let plan = Plan::new("order").stage([Step::undoable("stock")]).stage([Step::pivot("pay")]);
    assert_eq!(plan, script::<Order, Order>(false).plan());
    assert_eq!(Driver::recover(config(plan), wal(false)).unwrap().calls(), "pay");
}

/// The node could not start again with such a result, even in the same version.
#[test]
pub(crate) fn a_running_call_rejects_a_result_of_another_type() {
    let script = script::<Order, Order>(false);
    let mut driver = Driver::begun(config(script.plan()), script.begin(None, &Order::default()).unwrap());

    let stock = driver.runs().next().unwrap().key;
    let refusal = driver.submit(script.complete(stock, "pay", &()).unwrap());
    driver.sync();
    driver.restart();
    assert_eq!(refusal, Some(Refusal::InvalidResult));
}

/// Another version has encoded it, and the node could not start again with it.
#[test]
pub(crate) fn an_input_of_another_type_starts_no_saga() {
    for is_indexed in [false, true] {
        let mut driver = Driver::new(config(script::<Order, Order>(is_indexed).plan()));
        let start = script::<WithCoupon, Order>(is_indexed).begin(None, &WithCoupon::default()).unwrap();
        let refusal = driver.submit(start);
        driver.sync();
        driver.restart();
        assert_eq!(refusal.unwrap().to_string(), "invalid plan: the input is invalid");
    }
}
