//! A conversion may change a value when postcard stores it. The checks for misread values reject none of these,
//! whatever harmless attributes the rest of the value has.

use core::{
    fmt::{self, Formatter},
    marker::PhantomData,
    net::SocketAddr,
    sync::atomic::{AtomicU8, Ordering},
    time::Duration,
};
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_txn::saga::executor::Script;
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{DeserializeOwned, SeqAccess, Visitor},
};

#[derive(Serialize, Deserialize)]
#[serde(from = "String")]
struct Email(String);

impl From<String> for Email {
    fn from(text: String) -> Self {
        Self(text.trim().to_lowercase())
    }
}

/// The address changes, and gets shorter, so the value is examined closely.
#[track_caller]
fn assert_stored<T: Serialize + DeserializeOwned>(value: T) {
    let input = (Email(" Ann@example.com".into()), value);
    assert_eq!(Script::<(), _>::postcard("order").begin(None, &input).err(), None);
}

#[test]
fn every_kind_of_value_is_stored() {
    #[derive(Serialize, Deserialize)]
    enum Shape {
        Unit,
        Wrapper(Option<u8>),
        Tuple(i8, char),
        Struct { id: u128, next: Option<Box<Shape>> },
    }
    assert_stored((true, 200_u8, -56_i8, 300_u16, -300_i64, i128::MIN, 1.5_f32, f64::NAN, 'ë', ()));
    assert_stored((Bytes::from_static(&[1, 200]), "Zoë".to_owned(), vec![0_u8; 300], [Some(1_u8), None]));
    assert_stored((BTreeMap::from([((1_u8, 2_u8), BTreeSet::from([3_u64]))]), Duration::MAX));
    assert_stored("[2001:db8::7]:443".parse::<SocketAddr>().expect("an address"));
    let next = Some(Box::new(Shape::Unit));
    assert_stored([Shape::Wrapper(None), Shape::Tuple(-1, 'x'), Shape::Struct { id: 7, next }]);
}

#[test]
fn aliases_and_names_for_one_direction_are_stored() {
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all(serialize = "snake_case"))]
    enum Way {
        #[serde(alias = "Wire")]
        Bank,
        Card,
        #[serde(skip)]
        #[expect(dead_code, reason = "it follows all others")]
        Test,
    }
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all(serialize = "camelCase"))]
    struct Bill {
        #[serde(alias = "amount")]
        net_cents: u32,
        #[serde(skip)]
        _cached: u32,
        #[serde(skip_deserializing)]
        marker: PhantomData<u8>,
        ways: Vec<Way>,
    }
    assert_stored(Bill { net_cents: 5, _cached: 1, marker: PhantomData, ways: vec![Way::Card, Way::Bank] });
}

#[test]
fn conversions_may_change_the_shape() {
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all(serialize = "lowercase"))]
    enum Plan {
        #[serde(alias = "Trial")]
        Free,
        Legacy,
        Pro,
    }
    fn upgraded<'de, D: Deserializer<'de>>(from: D) -> Result<Plan, D::Error> {
        let plan = Plan::deserialize(from)?;
        Ok(if matches!(plan, Plan::Legacy) { Plan::Pro } else { plan })
    }
    fn not_empty<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
        Ok(Option::<String>::deserialize(from)?.filter(|text| !text.is_empty()))
    }
    fn from_number<'de, D: Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
        Ok(u8::deserialize(from)? > 0)
    }
    #[derive(Serialize, Deserialize)]
    struct Account {
        #[serde(deserialize_with = "from_number")]
        is_active: bool,
        #[serde(deserialize_with = "not_empty")]
        note: Option<String>,
        #[serde(deserialize_with = "upgraded")]
        plan: Plan,
    }
    assert_stored(Account { is_active: true, note: Some(String::new()), plan: Plan::Legacy });
}

/// Like a field that is encrypted with a new nonce each time.
#[test]
fn the_bytes_of_a_value_may_differ_each_time() {
    static NONCE: AtomicU8 = AtomicU8::new(0);
    #[derive(Deserialize)]
    #[serde(from = "(u8, u8)")]
    struct Sealed(u8);
    impl From<(u8, u8)> for Sealed {
        fn from((nonce, sealed): (u8, u8)) -> Self {
            Self(nonce ^ sealed)
        }
    }
    impl Serialize for Sealed {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            let nonce = NONCE.fetch_add(97, Ordering::Relaxed);
            (nonce, nonce ^ self.0).serialize(to)
        }
    }
    assert_stored(Sealed(42));
}

#[test]
fn a_struct_with_other_names_for_reading_may_have_a_conversion() {
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all(serialize = "camelCase"))]
    struct Customer {
        #[serde(rename(serialize = "key"))]
        id: u32,
        #[serde(rename(deserialize = "mail"))]
        email_address: Email,
    }
    #[derive(Serialize, Deserialize)]
    #[serde(from = "(u32, u32)")]
    struct Range {
        low: u32,
        high: u32,
    }
    impl From<(u32, u32)> for Range {
        fn from((one, other): (u32, u32)) -> Self {
            Self { low: one.min(other), high: one.max(other) }
        }
    }
    assert_stored(Customer { id: 7, email_address: Email("ANN".into()) });
    assert_stored(Range { low: 9, high: 2 });
}

#[test]
fn a_handwritten_visitor_counts_as_a_conversion() {
    #[derive(Serialize)]
    struct Positive(Vec<u32>);
    struct SkipZeros;
    impl<'de> Visitor<'de> for SkipZeros {
        type Value = Positive;

        fn expecting(&self, f: &mut Formatter<'_>) -> fmt::Result {
            f.write_str("numbers")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Positive, A::Error> {
            let mut numbers = Vec::new();
            while let Some(number) = elements.next_element()? {
                if number > 0 {
                    numbers.push(number);
                }
            }
            Ok(Positive(numbers))
        }
    }
    impl<'de> Deserialize<'de> for Positive {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            from.deserialize_seq(SkipZeros)
        }
    }
    assert_stored(Positive(vec![3, 0, 4]));
}

#[test]
fn a_handwritten_deserialize_with_a_local_type_counts_as_a_conversion() {
    #[derive(Serialize)]
    struct User {
        name: String,
    }
    impl<'de> Deserialize<'de> for User {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            #[derive(Deserialize)]
            struct Raw {
                name: String,
            }
            Ok(Self { name: Raw::deserialize(from)?.name.trim().into() })
        }
    }
    assert_stored(User { name: " Ann".into() });
}

#[test]
fn written_names_are_not_mistaken_for_a_type_or_a_fallback() {
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all(serialize = "lowercase"))]
    enum Tier {
        Free,
        #[serde(other)]
        Unknown,
    }
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all(serialize = "PascalCase"))]
    struct Account {
        tier: Option<Tier>,
    }
    assert_stored(Account { tier: Some(Tier::Free) });
}
