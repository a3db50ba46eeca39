//! The rule for changed types: aliases, variants that gain fields, and computed defaults.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

use serde::{Deserialize, Deserializer, Serialize};

use crate::names::{assert_names, restored};

macro_rules! values {
    ($($item:item)*) => {$(#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)] $item)*};
}

values! {
    struct Bill<T> { amount: T }
    struct Aliased<T> { #[serde(alias = "amount")] cents: T }
    struct Flattened<T> { #[serde(flatten)] rest: T }
    #[derive(Eq, PartialOrd, Ord)] enum Way { #[default] Card, Cash, Wire { bank: u8 } }
}

#[test]
pub(crate) fn a_field_or_variant_may_be_renamed_with_an_alias() {
    values! {
        #[derive(Eq, PartialOrd, Ord)]
        enum Renamed {
            #[default] Card,
            #[serde(alias = "Cash")] Coins,
            #[serde(alias = "Wire")] Transfer { #[serde(alias = "bank")] to: u8 },
        }
    }

    assert_eq!(restored(Bill { amount: u128::MAX }), Ok(Aliased { cents: u128::MAX }));
    assert_eq!(restored(Bill { amount: Bill { amount: 0 } }), Ok(Aliased { cents: Bill { amount: 0 } }));
    assert_eq!(
        restored(BTreeMap::from([(Way::Cash, Way::Wire { bank: 3 }), (Way::Card, Way::Cash)])),
        Ok(BTreeMap::from([(Renamed::Coins, Renamed::Transfer { to: 3 }), (Renamed::Card, Renamed::Coins)]))
    );

    let hidden = Flattened { rest: Bill { amount: 5 } };
    assert_names(restored::<Flattened<Aliased<u8>>>(hidden), r#"the field "amount""#);
}

#[test]
fn a_value_that_is_read_is_still_not_changed_or_discarded() {
    #[expect(clippy::unnecessary_wraps, reason = "serde needs a `Result`")]
    fn or_none<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u8>, D::Error> {
        Ok(u8::deserialize(from).ok())
    }
    values! {
        struct Retired { #[serde(skip_serializing)] amount: u8, #[serde(default)] cents: u8 }
        struct Lenient { #[serde(deserialize_with = "or_none")] amount: Option<u8> }
        enum Fallback { #[default] Card, #[serde(other)] Unknown }
        #[serde(from = "Way")] enum Merged { #[default] Card }
        struct Noted { amount: u8, note: u8 }
    }
    impl From<Way> for Merged {
        fn from(_: Way) -> Self {
            Self::Card
        }
    }

    let amount = r#"the field "amount""#;
    assert_names(restored::<Retired>(Bill { amount: 0 }), amount);
    assert_names(restored::<Lenient>(Bill { amount: String::new() }), amount);
    assert_names(restored::<Aliased<f32>>(Bill { amount: 0.1_f64 }), amount);
    assert_names(restored::<Aliased<u128>>(Bill { amount: -1 }), amount);
    assert_names(restored::<Aliased<Fallback>>(Bill { amount: Way::Cash }), "Cash");
    assert_names(restored::<Aliased<Merged>>(Bill { amount: Way::Cash }), "Cash");
    assert_names(restored::<Aliased<u8>>(Noted { amount: 1, note: 1 }), r#"the field "note""#);
}

/// A new field with the same name hides the loss from the sums, and the list needs several rounds.
#[test]
fn one_changed_element_of_a_long_list_is_found() {
    values! {
        struct Rounded { amount: Vec<f32>, #[serde(default)] tip: Bill<u8> }
    }

    let exact: Vec<f64> = (0..3_000).map(f64::from).collect();
    assert!(restored::<Rounded>(Bill { amount: exact.clone() }).is_ok());
    for place in 0..8 {
        let mut amount = exact.clone();
        amount[place] += 0.1;
        assert_names(restored::<Rounded>(Bill { amount }), r#"the field "amount""#);
    }
}

/// Each round reads the whole value twice, and equal leaves need no further one.
#[test]
fn a_long_list_of_few_distinct_elements_is_compared_in_one_round() {
    static READINGS: AtomicU64 = AtomicU64::new(0);

    fn counted<'de, D: Deserializer<'de>>(from: D) -> Result<u8, D::Error> {
        READINGS.fetch_add(1, Ordering::Relaxed);
        u8::deserialize(from)
    }

    // Because of the alias, the rounds read the value as this type.
    values! {
        struct Old { bill: Bill<Vec<u8>>, note: u8 }
        struct New {
            bill: Bill<Vec<u8>>,
            #[serde(alias = "note", deserialize_with = "counted")]
            remark: u8,
            #[serde(default)]
            tip: Bill<Vec<u8>>,
        }
    }

    let readings = |length: usize| {
        let amount = (0..100).cycle().take(length).collect();
        assert!(restored::<New>(Old { bill: Bill { amount }, note: 1 }).is_ok());
        READINGS.swap(0, Ordering::Relaxed)
    };
    assert_eq!(readings(5_000), readings(100));
}

#[test]
fn a_variant_or_struct_without_fields_may_gain_an_optional_one_and_be_rolled_back_until_it_is_set() {
    values! {
        enum WithChange { #[default] Card, Cash { change: Option<u8> } }
        enum WithCents { #[default] Card, Cash { cents: u8 } }
        struct Unit;
    }

    assert_eq!(restored(Way::Cash), Ok(WithChange::Cash { change: None }));
    assert_eq!(restored(WithChange::Cash { change: None }), Ok(Way::Cash));
    assert_names(restored::<Way>(WithChange::Cash { change: Some(0) }), "change");
    assert_names(restored::<WithCents>(Way::Cash), "missing field `cents`");

    assert_eq!(restored(Unit), Ok(Bill { amount: None::<u8> }));
    assert_eq!(restored(Bill { amount: None::<u8> }), Ok(Unit));
    assert_names(restored::<Unit>(Bill { amount: Some(0) }), "amount");
    assert_names(restored::<Unit>(Bill { amount: Some(()) }), "amount");
    assert_names(restored::<Bill<Option<u8>>>(None::<u8>), "invalid type");
}

#[test]
pub(crate) fn a_computed_default_is_rejected_only_if_it_is_used() {
    fn fresh() -> u64 {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        NEXT.fetch_add(1, Ordering::Relaxed)
    }
    values! {
        struct Constant { amount: u8, #[serde(default)] id: u64 }
        struct Computed { amount: u8, #[serde(default = "fresh")] id: u64 }
        struct Renamed { #[serde(alias = "amount")] cents: u8, #[serde(default = "fresh")] id: u64 }
    }

    let bill = || Bill { amount: 5 };
    assert_eq!(restored(bill()), Ok(Constant { amount: 5, id: 0 }));
    assert_eq!(restored(Constant { amount: 5, id: 7 }), Ok(Renamed { cents: 5, id: 7 }));

    let words = r#"the default of the field "id" differs in each reading"#;
    assert_names(restored::<Computed>(bill()), words);
    assert_names(restored::<Renamed>(bill()), words);
    assert_names(restored::<Flattened<Computed>>(bill()), words);
    assert_names(restored::<(Constant, Computed)>((Constant::default(), bill())), words);
}
