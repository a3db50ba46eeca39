//! Some attributes make a type read other fields or variants than it writes. With postcard, a script rejects such a value
//! wherever it is, even inside an `Option` or beside a type that has a conversion.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_txn::saga::executor::Script;
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

#[track_caller]
pub(crate) fn assert_rejected<I: Serialize + DeserializeOwned>(value: &I) {
    let error = Script::<(), I>::postcard("order").begin(None, value).expect_err("it would be misread");
    assert!(error.to_string().contains("`Script::json`"), "{error}");
}

#[derive(Serialize, Deserialize)]
enum Pay {
    #[serde(skip)]
    #[expect(dead_code, reason = "it only takes a number")]
    Test,
    Card,
    Cash,
}

#[test]
fn a_variant_after_a_skipped_one_is_rejected() {
    assert_rejected(&Some(Pay::Card));
    assert_rejected(&(Bytes::from_static(b"id"), Pay::Card));
}

/// Such a wrapper looks like a conversion, which may change a variant.
#[test]
pub(crate) fn a_variant_after_a_skipped_one_is_rejected_within_a_conversion() {
    #[derive(Serialize, Deserialize)]
    #[serde(transparent)]
    struct Wrapper(Pay);
    assert_rejected(&Wrapper(Pay::Card));
}

#[test]
fn a_variant_that_is_only_written_is_rejected_although_its_content_has_a_conversion() {
    #[derive(Serialize, Deserialize)]
    enum Token {
        #[serde(skip_deserializing)]
        Test(Bytes),
        Card(Bytes),
    }
    assert_rejected(&Token::Test(Bytes::from_static(b"id")));
}

#[test]
fn a_tuple_variant_that_would_become_another_one_is_rejected() {
    #[derive(Serialize, Deserialize)]
    enum Move {
        #[serde(skip_deserializing)]
        Jump(u8, u8),
        Walk(u8, u8),
    }
    assert_rejected(&Move::Jump(1, 2));
}

#[test]
fn a_skipped_variant_among_aliases_is_rejected() {
    #[derive(Serialize, Deserialize)]
    enum Way {
        #[serde(alias = "Wire")]
        Bank,
        #[serde(skip_deserializing)]
        Test,
        Card,
        Cash,
    }
    assert_rejected(&Some(Way::Card));
    assert_rejected(&Some(Way::Test));
    assert_rejected(&Some([Way::Bank, Way::Test, Way::Card]));
}

#[test]
fn a_field_that_is_only_read_is_rejected() {
    #[derive(Serialize, Deserialize)]
    struct Bill {
        #[serde(skip_serializing, default)]
        #[expect(dead_code, reason = "only serde uses it")]
        retries: u32,
        cents: u32,
        lines: Vec<u32>,
    }
    assert_rejected(&Some(Bill { retries: 0, cents: 500, lines: vec![2, 250, 90] }));
}

#[test]
fn a_field_that_is_only_written_is_rejected() {
    #[derive(Serialize, Deserialize)]
    struct Bill {
        #[serde(skip_deserializing)]
        cached: u32,
        cents: u32,
        lines: Vec<u32>,
    }
    assert_rejected(&Some(Bill { cached: 0, cents: 3, lines: vec![250, 90] }));
}

#[test]
fn an_omitted_field_of_a_tuple_struct_is_rejected() {
    #[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    struct Line(#[serde(skip_serializing_if = "Option::is_none")] Option<u8>, u32, Vec<u32>);
    #[derive(Serialize, Deserialize)]
    struct Wrapped(Line);

    let line = || Line(None, 0, vec![2, 250, 90]);
    assert_rejected(&Some(line()));
    assert_rejected(&Ok::<_, ()>(Wrapped(line())));
    assert_rejected(&BTreeMap::from([(line(), 1_u8)]));
    assert_rejected(&BTreeMap::from([(1_u8, line())]));
}

/// In a request that changes a resource, `null` clears a field, and an absent field stays as it is.
#[test]
#[expect(clippy::option_option, reason = "the field has three states")]
pub(crate) fn a_field_that_distinguishes_null_from_absent_is_rejected() {
    fn present<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<String>>, D::Error> {
        Option::deserialize(from).map(Some)
    }
    #[derive(Serialize, Deserialize)]
    struct Change {
        #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
        note: Option<Option<String>>,
    }
    assert_rejected(&Change { note: Some(None) });
}

#[test]
fn a_field_that_reads_null_as_zero_is_rejected() {
    fn or_zero<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
        Ok(Option::deserialize(from)?.unwrap_or(0))
    }
    #[derive(Serialize, Deserialize)]
    struct Cart {
        #[serde(deserialize_with = "or_zero")]
        coupons: u32,
        counts: Vec<u32>,
    }
    assert_rejected(&Cart { coupons: 1, counts: vec![1, 0] });
}

#[test]
pub(crate) fn an_unsigned_number_that_is_read_as_signed_is_rejected() {
    fn magnitude<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        i64::deserialize(from).map(i64::unsigned_abs)
    }
    #[derive(Serialize, Deserialize)]
    struct Cents(#[serde(deserialize_with = "magnitude")] u64);
    assert_rejected(&Cents(1250));
}

/// The bytes of the one field are read as the other, so all have the kind that the type expects.
#[test]
pub(crate) fn a_field_that_is_read_in_the_place_of_another_is_rejected() {
    #[derive(Serialize, Deserialize)]
    struct Login {
        #[serde(skip_deserializing)]
        greeting: String,
        #[serde(skip_serializing, rename = "password")]
        _password: String,
    }
    #[derive(Serialize, Deserialize)]
    struct Aliased {
        #[serde(skip_deserializing)]
        cached: u32,
        #[serde(alias = "amount")]
        cents: u32,
        #[serde(skip_serializing, rename = "retries")]
        _retries: u32,
    }
    assert_rejected(&Some(Login { greeting: "hello".into(), _password: String::new() }));
    assert_rejected(&Some(Aliased { cached: 0, cents: 500, _retries: 0 }));
}

#[test]
pub(crate) fn a_member_that_is_read_in_the_place_of_another_is_rejected() {
    #[derive(Serialize, Deserialize)]
    #[expect(dead_code, reason = "only serde uses the second member")]
    struct Line(#[serde(skip_deserializing)] u32, #[serde(skip_serializing)] u32);
    #[derive(Serialize, Deserialize)]
    struct Newtype(Line);
    assert_rejected(&Newtype(Line(5, 0)));
    assert_rejected(&(Bytes::from_static(b"id"), Line(5, 0)));
}

#[test]
fn a_string_that_is_read_as_a_char_is_rejected() {
    fn symbol<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        char::deserialize(from).map(String::from)
    }
    #[derive(Serialize, Deserialize)]
    struct Currency(#[serde(deserialize_with = "symbol")] String);
    fn padded_symbol<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        Ok(format!("{:2}", char::deserialize(from)?))
    }
    #[derive(Serialize, Deserialize)]
    struct Padded(#[serde(deserialize_with = "padded_symbol")] String);

    assert_rejected(&Currency("EUR".into()));
    assert_rejected(&vec![Currency("€".into()), Currency("EUR".into())]);
    assert_rejected(&vec![Padded("$".into()), Padded("EUR".into())]);
}
