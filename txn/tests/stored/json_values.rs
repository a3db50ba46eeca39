//! With JSON, a step gets the very values that earlier steps have returned. A value that would change is an error.

use core::{fmt::Debug, future::ready, net::IpAddr};
use std::{
    collections::BTreeMap,
    sync::mpsc::{Sender, channel},
};

use quorate_txn::saga::executor::{Act, Command, Job, NotDone, Refusal, Report, Script};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::driver::{Driver, config};

pub(crate) trait Stored:
    Clone + Debug + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

impl<T: Clone + Debug + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static> Stored for T {}

/// The value is the input, and the result of an indexed act. The last step takes it twice, which nests it most deeply.
#[track_caller]
fn assert_passed_on<T: Stored>(value: &T) {
    let quote = Act::undoable("quote", |(), job: Job<T>| ready(Ok(job.input)), |(), _| ready(Ok(())));
    let pay = Act::pivot("pay", |(), mut job: Job<T, (Vec<T>, Vec<T>)>| ready(Ok(job.takes.1.remove(0))));
    let script =
        Script::json("order").stage([quote.indexed(|_| 1)]).stage([pay.takes("quote").takes("quote")]);

    let mut driver =
        Driver::begun(config(script.plan()), script.begin(None, value).expect("it can be stored"));
    driver.restart();

    let results = driver.finish(|run| script.execute_now((), run)).expect("no step fails");
    assert_eq!(script.result::<T>(&results, "pay").as_ref(), Ok(value));
}

#[track_caller]
fn assert_rejected<T: Serialize + DeserializeOwned>(value: &T, cause: &str) {
    let error = Script::<(), T>::json("order").begin(None, value).expect_err("it cannot be stored");
    assert!(error.to_string().contains(cause), "{error}");
}

#[test]
fn json_values_are_stored() {
    assert_passed_on(&json!({ "id": "ch_1", "fees": [1, 2.5, null] }));
    assert_passed_on(&Value::Null);
}

#[test]
fn tagged_and_untagged_enums_are_stored() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Source {
        Web { address: IpAddr, customer: Customer },
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Customer {
        Id(u64),
        Expanded { id: u64, email: String },
    }

    let address = IpAddr::from([192, 0, 2, 7]);
    assert_passed_on(&Source::Web { address, customer: Customer::Id(7) });
    assert_passed_on(&Source::Web { address, customer: Customer::Expanded { id: 7, email: "ann".into() } });
}

#[test]
fn omitted_and_flattened_fields_and_skipped_variants_are_stored() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    enum Pay {
        #[serde(skip)]
        #[expect(dead_code, reason = "it only takes a number")]
        Test,
        Card,
        Cash,
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Charge {
        #[serde(skip_serializing_if = "Option::is_none")]
        coupon: Option<String>,
        pay: Option<Pay>,
        #[serde(flatten)]
        other: BTreeMap<String, u32>,
    }

    assert_passed_on(&Charge { coupon: None, pay: Some(Pay::Card), other: [("cents".into(), 250)].into() });
}

#[test]
fn numbers_keep_every_bit() {
    assert_passed_on(&(u64::MAX - 1, u128::MAX - 1, i128::MIN));
    assert_passed_on(&(1..500).map(|nth| f64::from(nth) / 7919.0 * 1.19).collect::<Vec<_>>());
}

#[test]
#[expect(clippy::disallowed_types, reason = "each reading of these has another order")]
fn unordered_collections_are_stored() {
    use std::collections::{HashMap, HashSet};

    let sets: HashMap<u32, HashSet<u32>> = (0..20).map(|key| (key, (0..key).collect())).collect();
    assert_passed_on(&sets);
}

#[test]
pub(crate) fn a_value_that_would_change_is_rejected() {
    #[derive(Serialize, Deserialize)]
    struct Cached {
        #[serde(skip_deserializing)]
        total: u32,
    }

    assert_rejected(&Some(None::<u32>), "another value");
    assert_rejected(&Some(Value::Null), "another value");
    assert_rejected(&Some(f64::INFINITY), "another value");
    assert_rejected(&Cached { total: 5 }, "another value");
    assert_rejected(&f64::NAN, "expected f64");
    assert_rejected(&BTreeMap::from([((1, 2), 3)]), "key must be a string");
}

#[test]
pub(crate) fn an_untagged_variant_that_would_become_another_is_rejected() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct User(String);
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Team(String);
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Owner {
        User(User),
        Team(Team),
        Id(u64),
        Legacy(i64),
    }

    assert_passed_on(&Owner::User(User("ann".into())));
    assert_rejected(&Owner::Team(Team("ann".into())), "untagged");
    assert_passed_on(&Owner::Legacy(-7));
    for other in 0..20 {
        assert_rejected(&vec![Owner::Legacy(7), Owner::Legacy(other)], "untagged");
    }
}

fn nested(levels: usize) -> Value {
    (0..levels).fold(Value::Null, |inner, _| Value::Array(vec![inner]))
}

/// `serde_json` reads 127 levels, which a result must not use up, or no step could take it.
#[test]
pub(crate) fn a_value_that_is_nested_too_deeply_is_rejected() {
    assert_passed_on(&nested(120));
    assert_rejected(&nested(121), "more than 120 levels");
    assert_rejected(&nested(127), "more than 120 levels");
}

#[test]
fn a_value_without_an_end_does_not_overflow_the_stack() {
    #[derive(Deserialize)]
    struct Endless;
    impl Serialize for Endless {
        fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            [Self].serialize(to)
        }
    }

    assert_rejected(&Endless, "more than 120 levels");
}

#[test]
fn text_that_is_nested_too_deeply_is_rejected() {
    #[derive(Serialize, Deserialize)]
    struct Receipt {
        details: Value,
    }
    let script = Script::json("order")
        .stage([Act::pivot("pay", |(), _: Job<()>| ready(Ok(Receipt { details: Value::Null })))]);
    let mut driver = Driver::begun(config(script.plan()), script.begin(None, &()).unwrap());

    let key = driver.runs().next().unwrap().key;
    let deep = "[".repeat(5_000) + &"]".repeat(5_000);
    for text in [format!(r#"{{"details":{deep}}}"#), format!(r#"{{"details":1,"unknown":{deep}}}"#)] {
        let report = Report::Done(format!("\x02{text}").into());
        assert_eq!(driver.submit(Command::Report { key, report }), Some(Refusal::InvalidResult));
    }
}

type Log = Sender<String>;

fn note(log: &Log, line: String) -> impl Future<Output = Result<(), NotDone>> + use<> {
    ready(log.send(line).map_err(NotDone::from))
}

/// JSON has the same text for `()`, `None` and an unknown result.
#[test]
fn a_result_that_is_null_is_still_known() {
    let unlock = |log: Log, job: Job<(), Option<()>>| note(&log, format!("unlock {:?}", job.takes));
    let lock = Act::undoable("lock", |_, _: Job<()>| ready(Ok(())), unlock);
    let refund = |log: Log, _, tip| note(&log, format!("refund {tip:?}"));
    let tip = Act::undoable_with_takes("tip", |_, _: Job<()>| ready(Ok(None::<u32>)), refund);
    let pay = Act::pivot("pay", |log: Log, job: Job<(), ((), Option<u32>)>| async move {
        log.send(format!("pay {:?}", job.takes))?;
        Err::<(), _>(NotDone::Refused("refused".into()))
    });
    let script = Script::json("order")
        .stage([lock])
        .stage([tip.takes("lock")])
        .stage([pay.takes("lock").takes("tip")]);

    let (log, lines) = channel();
    let mut driver = Driver::new(config(script.plan()));
    driver.submit(script.begin(None, &()).unwrap());
    assert!(driver.finish(|run| script.execute_now(log.clone(), run)).is_err());

    let calls: Vec<_> = lines.try_iter().collect();
    assert_eq!(calls, ["pay ((), None)", "refund Some(None)", "unlock Some(())"]);
}

/// The error of a plan whose last step takes these results as a `T`, or an empty string.
fn plan_error<T: DeserializeOwned>(takes: &[&'static str]) -> String {
    let price = Act::undoable("price", |(), _: Job<()>| ready(Ok(120_u32)), |(), _| ready(Ok(())));
    let paid = Act::undoable("paid", |(), _: Job<()>| ready(Ok(true)), |(), _| ready(Ok(())));
    let mut card = Act::pivot("card", |(), _: Job<(), T>| ready(Ok(())));
    for step in takes {
        card = card.takes(step);
    }

    let script = Script::json("order").stage([price, paid]).stage([card]);
    script.plan().validate().err().map_or_default(|error| error.to_string())
}

#[test]
pub(crate) fn a_step_that_takes_another_type_makes_the_plan_invalid() {
    assert_eq!(plan_error::<(u32, bool)>(&["price", "paid"]), "");
    for (error, expected) in [
        (plan_error::<u64>(&["price"]), "step price (u32)"),
        (plan_error::<()>(&["price"]), "step price (u32)"),
        (plan_error::<(u64, bool)>(&["price", "paid"]), "step price (u32)"),
        (plan_error::<(u32, u8)>(&["price", "paid"]), "step paid (bool)"),
        (plan_error::<(u32, bool)>(&["price"]), "step paid would match"),
        (plan_error::<Option<u32>>(&[]), "a `takes` is missing"),
    ] {
        assert!(error.contains(expected), "{error:?} lacks {expected:?}");
    }
}
