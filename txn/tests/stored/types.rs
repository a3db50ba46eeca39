//! A step of a script runs with the values that the steps before it have returned, or not at all.
#![allow(clippy::disallowed_types, reason = "the functions of a script record their arguments")]
#![expect(dead_code, reason = "only `Debug` reads the fields of some decoded types")]

use core::{
    fmt::{self, Debug, Formatter},
    num::NonZeroU32,
    time::Duration,
};
use std::{
    collections::{BTreeMap, HashMap, HashSet, VecDeque},
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use quorate_machine::{Durable, Lab, NodeId};
use quorate_subjects::txn::saga::started_lab;
use quorate_txn::saga::executor::{Act, Config, Event, Executor, Job, Plan, Record, Script, Step};
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, SeqAccess, Visitor},
};

use super::misread_values::assert_rejected;

const NODE: NodeId = NodeId(1);

type Log = Arc<Mutex<Vec<Outcome>>>;

/// What became of the last step.
#[derive(Clone, Debug, PartialEq)]
enum Outcome {
    /// The node did not start.
    InvalidPlan(String),
    /// The function was not called.
    Failed(String),
    /// The `Debug` text of the function's argument.
    Ran(String),
}

trait Value: Serialize + DeserializeOwned + Clone + Send + Sync + 'static {}
impl<T: Serialize + DeserializeOwned + Clone + Send + Sync + 'static> Value for T {}

fn returns<R: Value>(name: &'static str, result: R) -> Act<Log, ()> {
    Act::undoable(name, move |_, _: Job<()>| core::future::ready(Ok(result.clone())), |_, _| async { Ok(()) })
}

fn card<T: DeserializeOwned + Debug>() -> Act<Log, ()> {
    Act::pivot("card", |log: Log, job: Job<(), T>| {
        log.lock().expect("no panic").push(Outcome::Ran(format!("{:?}", job.takes)));
        async { Ok(()) }
    })
}

fn run(first: impl IntoIterator<Item = Act<Log, ()>>, last: Act<Log, ()>) -> Outcome {
    let log = Log::default();
    let script = Script::postcard("order").stage(first).stage([last]);
    let mut lab: Lab<Executor> = Lab::new();
    if let Err(error) = lab.start(NODE, Config::new(NODE, vec![script.plan()])) {
        return Outcome::InvalidPlan(error.to_string());
    }
    lab.submit(NODE, script.begin(None, &()).expect("an input"));
    while let Some((_, event)) = lab.next_event(Duration::from_millis(100)) {
        if let Event::Run(run) = event {
            lab.submit(NODE, script.execute_now(Arc::clone(&log), &run));
        } else if let Event::Retrying { error, .. } = event {
            log.lock().expect("no panic").push(Outcome::Failed(error));
        }
    }
    log.lock().expect("no panic").first().expect("a call of the last step").clone()
}

fn pass<R: Value, T: DeserializeOwned + Debug>(result: R) -> Outcome {
    run([returns("price", result)], card::<T>().takes("price"))
}

#[track_caller]
fn converts<R: Value, T: DeserializeOwned + Debug>(result: R, expected: &T) {
    assert_eq!(pass::<R, T>(result), Outcome::Ran(format!("{expected:?}")));
}

#[track_caller]
fn is_invalid(outcome: &Outcome, other: &str) {
    let names_both = |error: &str| error.contains("step card") && error.contains(&format!("step {other}"));
    assert!(matches!(outcome, Outcome::InvalidPlan(error) if names_both(error)), "{outcome:?}");
}

#[track_caller]
fn fails(outcome: &Outcome) {
    let names_both = |error: &str| error.contains("step card") && error.contains("step price");
    assert!(matches!(outcome, Outcome::Failed(error) if names_both(error)), "{outcome:?}");
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Cents(u32);
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Nights(u32);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Bill {
    net: u32,
    tax: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Payment {
    Cash,
    Card(u32),
    Voucher { value: i32 },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Chain(Option<Box<Chain>>);

#[test]
pub(crate) fn a_plan_with_mismatched_types_is_invalid() {
    let message = "plan order: step card expects u32, which does not match the result of step price (i32)";
    assert_eq!(pass::<i32, u32>(120), Outcome::InvalidPlan(message.into()));
    for outcome in [
        pass::<u64, i64>(120),
        pass::<f32, [u8; 4]>(1.5),
        pass::<f64, (f32, f32)>(1.5),
        pass::<bool, u8>(true),
        pass::<Option<u32>, (u32, u32)>(Some(7)),
        pass::<Option<u32>, u32>(None),
        pass::<u32, Option<u32>>(0),
        pass::<Vec<i32>, Vec<u32>>(vec![120]),
        pass::<BTreeMap<String, i64>, BTreeMap<String, u64>>([("a".into(), 1)].into()),
        pass::<(String, i32), (String, Cents)>(("a".into(), 120)),
        pass::<(u32, u32), u32>((1, 2)),
        pass::<u32, (u32, u32)>(1),
        pass::<u32, ()>(1),
        pass::<(), u32>(()),
        pass::<Payment, u32>(Payment::Cash),
    ] {
        is_invalid(&outcome, "price");
    }
    let both = [returns("price", 120_u32), returns("tip", 5)];
    is_invalid(&run(both, card::<(u32, u32)>().takes("price").takes("tip")), "tip");
}

#[test]
pub(crate) fn names_in_another_order_are_a_mismatch() {
    #[derive(Debug, Deserialize)]
    struct Swapped {
        tax: u32,
        net: u32,
    }
    #[derive(Debug, Deserialize)]
    struct Shifted {
        tax: u32,
        total: u32,
    }
    #[derive(Debug, Deserialize)]
    enum Reordered {
        Second,
        First,
    }
    #[derive(Clone, Serialize, Deserialize)]
    enum Ordered {
        First,
        Second,
    }
    is_invalid(&pass::<_, Swapped>(Bill { net: 100, tax: 19 }), "price");
    is_invalid(&pass::<_, Shifted>(Bill { net: 100, tax: 19 }), "price");
    is_invalid(&pass::<_, Reordered>(Ordered::First), "price");
    let both = [returns("price", Cents(120)), returns("stay", Nights(2))];
    is_invalid(&run(both, card::<(Cents, Nights)>().takes("stay").takes("price")), "stay");
}

#[test]
pub(crate) fn a_missing_takes_makes_the_plan_invalid() {
    let first = || [returns("price", 120_u32), returns("seat", "12A".to_owned())];
    is_invalid(&run(first(), card::<u32>()), "price");
    is_invalid(&run(first(), card::<(u32, String)>().takes("price")), "seat");
    let message = "plan order: step card expects bool, but a `takes` is missing";
    assert_eq!(run(first(), card::<bool>()), Outcome::InvalidPlan(message.into()));
}

/// These types agree in some of their values.
#[test]
pub(crate) fn a_value_that_would_change_fails_the_call() {
    #[derive(Debug, Deserialize)]
    enum Unsigned {
        Cash,
        Card(u32),
        Voucher { value: u32 },
    }
    fails(&pass::<i8, u8>(-56));
    fails(&pass::<u8, i8>(200));
    fails(&pass::<u8, u32>(200));
    fails(&pass::<u64, u32>(1 << 40));
    fails(&pass::<u32, NonZeroU32>(0));
    fails(&pass::<Vec<i8>, Vec<u8>>(vec![1, -1]));
    fails(&pass::<(u8, u8, u32), (u32, u8, u8)>((200, 1, 300)));
    fails(&pass::<_, Unsigned>(Payment::Voucher { value: 120 }));
}

/// As with two versions of one crate.
#[test]
fn types_that_only_share_their_name_are_compared() {
    let price = {
        #[derive(Clone, Serialize, Deserialize)]
        struct Amount(i32);
        returns("price", Amount(120))
    };
    let last = {
        #[derive(Debug, Deserialize)]
        struct Amount(u32);
        card::<Amount>().takes("price")
    };
    fails(&run([price], last));
}

/// Omits an absent field, as types for JSON services often do.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Quote {
    #[serde(skip_serializing_if = "Option::is_none")]
    coupon: Option<u8>,
    discount: u32,
    prices: Vec<u32>,
}

#[test]
pub(crate) fn a_value_with_a_skipped_field_is_neither_a_result_nor_an_input() {
    let script = Script::postcard("order").stage([Act::pivot("card", |(), _: Job<Quote>| async { Ok(()) })]);
    // These would be read as a discount of 3, as another quote with the same bytes, and not at all.
    for (discount, prices) in [(0, vec![2, 250, 90]), (1, vec![7, 0]), (5, vec![])] {
        let quote = Quote { coupon: None, discount, prices };
        let outcome = pass::<_, Quote>(quote.clone());
        let has_hint = |error: &str| error.contains("skip_serializing_if");
        assert!(matches!(&outcome, Outcome::Failed(error) if has_hint(error)), "{outcome:?}");
        assert!(script.begin(None, &quote).is_err_and(|error| has_hint(&error.to_string())));
        assert_rejected(&Some(quote));
    }
}

#[test]
pub(crate) fn a_value_of_any_type_is_accepted_if_it_is_stored_intact() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Unordered(HashMap<u32, HashSet<u32>>, f64);
    let quote = Quote { coupon: Some(1), discount: 0, prices: vec![2, 250, 90] };
    converts(quote.clone(), &quote);
    let unordered = Unordered((0..50).map(|key| (key, (0..key).collect())).collect(), f64::NAN);
    assert_eq!(run([returns("price", unordered)], card::<()>()), Outcome::Ran("()".into()));
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "String")]
struct Seat(String);

impl From<String> for Seat {
    fn from(text: String) -> Self {
        Self(text.to_uppercase())
    }
}

/// A program may normalize a value when it reads it. That does not excuse an omitted field.
#[test]
pub(crate) fn a_value_may_be_changed_by_its_own_conversion() {
    converts(Seat("12a".into()), &Seat("12A".into()));
    converts(Some(Box::new(Seat("12a".into()))), &Some(Box::new(Seat("12A".into()))));
    let booking = (Seat("12A".into()), Quote { coupon: None, discount: 0, prices: vec![2, 250, 90] });
    assert!(matches!(pass::<_, (Seat, Quote)>(booking), Outcome::Failed(_)));
}

/// serde does not report that it omits a field of a tuple struct.
#[test]
pub(crate) fn a_tuple_struct_with_a_skipped_field_is_no_result() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Line(#[serde(skip_serializing_if = "Option::is_none")] Option<u8>, u32, Vec<u32>);
    assert!(matches!(pass::<_, Line>(Line(None, 0, vec![2, 250, 90])), Outcome::Failed(_)));
}

/// Types such as addresses and timestamps have a second form for people, which postcard does not store.
#[test]
fn the_stored_form_of_a_value_is_the_one_that_is_checked() {
    #[derive(Clone, Deserialize)]
    struct Masked(Quote);
    impl Serialize for Masked {
        fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            if to.is_human_readable() { to.serialize_str("***") } else { self.0.serialize(to) }
        }
    }
    assert_rejected(&Masked(Quote { coupon: None, discount: 0, prices: vec![2, 250, 90] }));
}

#[test]
pub(crate) fn types_with_the_same_values_convert() {
    #[derive(Debug, Deserialize)]
    struct Renamed {
        price: u64,
        tax: u64,
    }
    converts("12A".to_owned(), &Box::<str>::from("12A"));
    converts("Zoë".to_owned(), &"Zoë".as_bytes().to_vec());
    converts('ë', &"ë".to_owned());
    converts(vec![1_u8, 200], &Bytes::from_static(&[1, 200]));
    converts(70_000_u32, &70_000_u64);
    converts(70_000_u128, &70_000_u32);
    converts(-300_i16, &-300_i64);
    converts(100_u8, &100_u32);
    converts(120_u32, &NonZeroU32::new(120).expect("not zero"));
    converts(Cents(120), &120_u32);
    converts(120_u32, &Cents(120));
    converts(Bill { net: 100, tax: 19 }, &(100_u32, 19_u32));
    converts(Bill { net: 100, tax: 19 }, &Renamed { price: 100, tax: 19 });
    converts(vec![1_u32, 300], &VecDeque::from([1_u64, 300]));
    converts(vec![(1_u32, true)], &BTreeMap::from([(1_u32, true)]));
    converts(Some(7_u32), &vec![7_u32]);
    converts([10_u8, 0, 0, 200], &Ipv4Addr::new(10, 0, 0, 200));
    let numbers = (1.5_f32, -2.5_f64, Duration::from_millis(1_500));
    converts(numbers, &numbers);
    converts(Chain(Some(Box::new(Chain(None)))), &Chain(Some(Box::new(Chain(None)))));
    for payment in [Payment::Cash, Payment::Card(7), Payment::Voucher { value: -1 }] {
        converts(payment.clone(), &payment);
    }
    let all = [returns("lock", ()), returns("price", (1_u32, 2_u32)), returns("tip", 3_u32)];
    let last = card::<[u32; 3]>().takes("lock").takes("price").takes("tip");
    assert_eq!(run(all, last), Outcome::Ran("[1, 2, 3]".into()));
}

/// A program may trust that it reads only what it has written.
#[test]
fn a_conversion_never_gets_a_sample() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    #[serde(from = "String")]
    struct Seat(String);
    impl From<String> for Seat {
        fn from(text: String) -> Self {
            assert_eq!(text, "12A");
            Self(text)
        }
    }
    #[derive(Clone, Debug, Serialize, Deserialize)]
    #[serde(from = "Bill")]
    struct Total(u32, u32);
    impl From<Bill> for Total {
        fn from(bill: Bill) -> Self {
            assert!(bill.net > bill.tax);
            Self(bill.net, bill.tax)
        }
    }
    let seat = || Seat("12A".to_owned());
    converts(seat(), &seat());
    converts("12A".to_owned(), &seat());
    converts(seat(), &"12A".to_owned());
    converts((1_u32, Some("12A".to_owned())), &(1_u64, Some(Box::new(seat()))));
    converts(vec![(100_u32, 19_u32)], &vec![Total(100, 19)]);
    assert_eq!(run([returns("seat", seat())], card::<()>()), Outcome::Ran("()".into()));
    is_invalid(&run([returns("seat", seat()), returns("price", 1_u32)], card::<(u32,)>()), "price");
    is_invalid(&pass::<i32, Seat>(120), "price");
}

#[test]
fn a_type_is_not_sampled_to_compare_it_with_itself() {
    #[derive(Clone, Debug, Serialize)]
    struct Route(Vec<u32>);
    struct Stops;
    impl<'de> Visitor<'de> for Stops {
        type Value = Route;

        fn expecting(&self, f: &mut Formatter<'_>) -> fmt::Result {
            f.write_str("two stops")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut stops: A) -> Result<Route, A::Error> {
            Ok(Route(vec![stops.next_element()?.expect("a start"), stops.next_element()?.expect("an end")]))
        }
    }
    impl<'de> Deserialize<'de> for Route {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            deserializer.deserialize_seq(Stops)
        }
    }
    converts(Route(vec![3, 4]), &Route(vec![3, 4]));
    let both = [returns("route", Route(vec![3, 4])), returns("price", 5_u32)];
    let last = card::<(Route, u32)>().takes("route").takes("price");
    assert_eq!(run(both, last), Outcome::Ran("(Route([3, 4]), 5)".into()));
}

#[test]
fn aliases_of_variants_take_no_position() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    enum Aliased {
        #[serde(alias = "Coins")]
        Cash,
        Card(u32),
    }
    #[derive(Debug, Deserialize)]
    enum Shifted {
        Cash,
        Coins(u32),
        Card(u32),
    }
    converts(Payment::Card(7), &Aliased::Card(7));
    converts(vec![Aliased::Cash, Aliased::Card(7)], &vec![Payment::Cash, Payment::Card(7)]);
    is_invalid(&pass::<_, Shifted>(Aliased::Card(7)), "price");
}

#[test]
pub(crate) fn an_alias_does_not_hide_swapped_fields() {
    #[derive(Debug, Deserialize)]
    struct Swapped {
        #[serde(alias = "vat")]
        tax: u32,
        net: u32,
    }
    #[derive(Debug, Deserialize)]
    struct Aliased {
        #[serde(alias = "amount")]
        net: u32,
        tax: u32,
    }
    converts(Bill { net: 100, tax: 19 }, &Aliased { net: 100, tax: 19 });
    is_invalid(&pass::<_, Swapped>(Bill { net: 100, tax: 19 }), "price");
}

/// `nights` rejects a sample, so the offsets of the fields around it stay unknown. That does not move `net`
/// into the bill.
#[test]
fn a_rejected_sample_moves_no_field() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Stay {
        net: u32,
        bill: Bill,
        nights: NonZeroU32,
        guests: u32,
    }
    #[derive(Debug, Deserialize)]
    struct Plain {
        net: u32,
        bill: (u32, u32),
        nights: u32,
        guests: u32,
    }
    let stay = Stay { net: 1, bill: Bill { net: 2, tax: 3 }, nights: NonZeroU32::MIN, guests: 4 };
    converts(stay, &Plain { net: 1, bill: (2, 3), nights: 1, guests: 4 });
}

#[test]
fn a_string_is_not_cut_to_a_char() {
    converts("ë".to_owned(), &'ë');
    fails(&pass::<_, char>("12A".to_owned()));
}

#[test]
fn addresses_and_identifiers_convert() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    #[serde(try_from = "Vec<u8>", into = "Vec<u8>")]
    struct Uuid([u8; 16]);
    impl TryFrom<Vec<u8>> for Uuid {
        type Error = &'static str;

        fn try_from(bytes: Vec<u8>) -> Result<Self, Self::Error> {
            bytes.try_into().map(Self).map_err(|_| "not 16 bytes")
        }
    }
    impl From<Uuid> for Vec<u8> {
        fn from(uuid: Uuid) -> Self {
            uuid.0.into()
        }
    }
    converts((Uuid([200; 16]), 7_u32), &(Bytes::from_static(&[200; 16]), 7_u64));
    converts((vec![200_u8; 16], 7_u32), &(Uuid([200; 16]), 7_u64));
    for address in ["192.0.2.200:443", "[2001:db8::7]:443"] {
        let address: SocketAddr = address.parse().unwrap();
        converts(address, &(address.ip(), address.port()));
    }
}

/// Journals hold this number, so it is the same in every release and on every platform.
#[test]
fn the_fingerprint_of_a_plan_is_fixed() {
    let plan =
        Plan::new("order").stage([Step::undoable("price")]).stage([Step::pivot("card").takes("price")]);
    let script =
        Script::postcard("order").stage([returns("price", 1_u32)]).stage([card::<u64>().takes("price")]);
    for plan in [plan, script.plan()] {
        let mut lab = started_lab(Config::new(NODE, vec![plan]));
        lab.submit(NODE, script.begin(None, &()).unwrap());
        lab.run(Duration::from_millis(100));
        let mut records = Vec::new();
        lab.node(NODE).unwrap().checkpoint(&mut |record| records.push(record));
        let Record::Begun { fingerprint, .. } = records[1] else { panic!("{records:?}") };
        assert_eq!(fingerprint, 3_450_607_717_001_500_623);
    }
}

#[test]
pub(crate) fn a_later_act_does_not_hide_a_type_error() {
    let price = returns("price", 120_i32);
    let script = Script::postcard("order").stage([price]).stage([card::<u32>().takes("price")]);
    let mismatch = script.plan().validate().expect_err("the types differ");

    let mail = Act::surely("mail", |_, _: Job<()>| async { Ok(()) });
    assert_eq!(script.stage([mail]).plan().validate(), Err(mismatch));
}
