//! `value.marked` is `Encoding::Names.encode(&value())`.

use std::collections::BTreeMap;

use quorate_vclock::VClock;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Marked {
    seen: Vec<Option<Option<()>>>,
    clock: VClock<u128>,
    debt: i128,
    #[serde(flatten)]
    labels: BTreeMap<String, Option<Value>>,
}

pub(crate) fn value() -> Marked {
    let mut clock = VClock::default();
    clock.increment(u128::MAX).unwrap();

    let labels = [("missing", None), ("null", Some(Value::Null)), ("list", Some(json!([null, 1])))];
    let labels = labels.map(|(name, label)| (name.to_owned(), label)).into();
    Marked { seen: vec![None, Some(None), Some(Some(()))], clock, debt: -7, labels }
}
