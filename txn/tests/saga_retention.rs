//! How long the outcome of a saga with an id is remembered, and what can be read from it.

use core::{future::ready, time::Duration};

use quorate_txn::saga::{
    ResultError,
    executor::{Act, Command, Config, Durable, Job, Plan, Refusal, Report, Results, Script, Step},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::driver::{Driver, config};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_hours(1);
const YEAR: Duration = Duration::from_hours(365 * 24);

fn orders() -> Config {
    config(Plan::new("order").stage([Step::pivot("pay")]))
}

/// It forgets each outcome as soon as it may.
fn without_memory() -> Config {
    Config { remember_bytes: 0, ..orders() }
}

fn start(id: &str) -> Command {
    Command::Start { id: Some(id.into()), plan: "order", input: "".into() }
}

/// Runs a new saga to its end.
fn run(driver: &mut Driver, id: &str) {
    assert_eq!(driver.submit(start(id)), None);
    driver.sync();
    driver.complete("pay");
}

/// Which of the ids `a` to `d` have an outcome.
fn remembered(driver: &Driver) -> String {
    ["a", "b", "c", "d"].into_iter().filter(|id| driver.node.machine().outcome(id).is_some()).collect()
}

/// Restarts from a checkpoint, with this reading of the wall clock.
fn restart_at(driver: &mut Driver, wall_clock: Duration) {
    let mut records = Vec::new();
    driver.node.machine().checkpoint(&mut |record| records.push(record));
    *driver = Driver::recover_at(driver.config.clone(), records, wall_clock).expect("a valid checkpoint");
}

#[test]
pub(crate) fn an_outcome_is_forgotten_only_after_its_time_and_its_id_is_then_free() {
    let mut driver = Driver::new(without_memory());
    run(&mut driver, "a");
    driver.wait(HOUR);
    run(&mut driver, "b");
    assert_eq!(remembered(&driver), "ab");

    driver.wait(MINUTE);
    run(&mut driver, "c");
    assert_eq!(remembered(&driver), "bc");

    run(&mut driver, "a");
    let last = driver.runs().last().unwrap().key;
    assert_eq!(last.to_string(), "n1-4-0", "the id has a new saga, with new keys");
    driver.restart();
    assert_eq!(remembered(&driver), "abc");
}

#[test]
pub(crate) fn an_old_outcome_stays_while_its_memory_is_not_needed() {
    for config in [Config { remember_bytes: 1_000, ..orders() }, Config { remembered_max: 2, ..orders() }] {
        let mut driver = Driver::new(config);
        for (id, expected) in [("a", "a"), ("b", "ab"), ("c", "bc")] {
            driver.wait(YEAR);
            run(&mut driver, id);
            assert_eq!(remembered(&driver), expected);
        }
    }
}

#[test]
pub(crate) fn too_many_young_outcomes_reject_only_new_ids() {
    let mut driver = Driver::new(Config { remembered_max: 2, ..orders() });
    run(&mut driver, "a");
    run(&mut driver, "b");
    assert_eq!(driver.submit(start("c")), Some(Refusal::TooManyOutcomes));
    assert_eq!(driver.submit(start("a")), None);
    assert_eq!(driver.submit(Command::Start { id: None, plan: "order", input: "".into() }), None);

    driver.wait(HOUR + MINUTE);
    driver.sync();
    run(&mut driver, "c");
    assert_eq!(remembered(&driver), "bc");
}

#[test]
pub(crate) fn restarts_neither_shorten_nor_extend_the_time() {
    let mut driver = Driver::recover_at(without_memory(), Vec::new(), YEAR).unwrap();
    run(&mut driver, "a");

    restart_at(&mut driver, YEAR + 40 * MINUTE);
    run(&mut driver, "b");
    assert_eq!(remembered(&driver), "ab");

    restart_at(&mut driver, YEAR + 80 * MINUTE);
    run(&mut driver, "c");
    assert_eq!(remembered(&driver), "bc");
}

#[test]
pub(crate) fn an_outcome_from_the_future_is_kept_for_its_time_after_the_start() {
    let mut driver = Driver::recover_at(without_memory(), Vec::new(), 10 * YEAR).unwrap();
    run(&mut driver, "a");

    restart_at(&mut driver, YEAR);
    driver.wait(HOUR);
    run(&mut driver, "b");
    assert_eq!(remembered(&driver), "ab");

    driver.wait(MINUTE);
    run(&mut driver, "c");
    assert_eq!(remembered(&driver), "bc");
}

#[test]
fn a_clock_that_is_ahead_forgets_nothing_within_the_limits() {
    let mut driver = Driver::new(orders());
    run(&mut driver, "a");
    restart_at(&mut driver, 100 * YEAR);
    run(&mut driver, "b");
    assert_eq!(remembered(&driver), "ab");
}

#[test]
pub(crate) fn a_remembered_reason_has_at_most_1000_characters() {
    let mut driver = Driver::begun(orders(), start("a"));
    driver.report_and_sync("pay", Report::Failed("é".repeat(5_000)));

    let failure = driver.node.machine().outcome("a").unwrap().clone().unwrap_err();
    assert_eq!(failure.to_string(), format!("step pay failed: {}", "é".repeat(1_000)));
}

trait Value: Serialize + DeserializeOwned + Clone + Send + Sync + 'static {}
impl<T: Serialize + DeserializeOwned + Clone + Send + Sync + 'static> Value for T {}

fn returns<R: Value>(step: &'static str, result: R) -> Act<(), ()> {
    Act::undoable(step, move |(), _: Job<()>| ready(Ok(result.clone())), |(), _| async { Ok(()) })
}

fn json(act: Act<(), ()>) -> Script<(), ()> {
    Script::json("order").stage([act])
}

/// Runs a saga of the old script, and returns its results as a node with the new one remembers them.
fn results_after_deployment(old: &Script<(), ()>, new: &Script<(), ()>) -> Results {
    let mut driver = Driver::begun(config(old.plan()), old.begin(Some("a"), &()).expect("an input"));
    driver.finish(|run| old.execute_now((), run)).expect("the saga completes");

    let driver = Driver::recover(config(new.plan()), driver.wal).expect("no saga is open");
    driver.node.machine().outcome("a").expect("it is remembered").clone().expect("it has completed")
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Receipt {
    cents: u32,
    coupon: Option<String>,
}

#[test]
pub(crate) fn a_remembered_result_is_not_misread_after_its_type_has_changed() {
    #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Renamed {
        cents: u32,
        voucher: Option<String>,
    }

    let receipt = Receipt { cents: 250, coupon: Some("spring".into()) };
    let old = json(returns("pay", receipt.clone()));
    assert_eq!(old.result(&results_after_deployment(&old, &old), "pay"), Ok(receipt));

    let renamed = json(returns("pay", Renamed::default()));
    let error = renamed.result::<Renamed>(&results_after_deployment(&old, &renamed), "pay").unwrap_err();
    assert!(error.to_string().contains("coupon"), "{error}");

    let number = json(returns("pay", 0_u32));
    assert!(number.result::<u32>(&results_after_deployment(&old, &number), "pay").is_err());

    let postcard = Script::postcard("order").stage([returns("pay", Receipt::default())]);
    assert!(postcard.result::<Receipt>(&results_after_deployment(&old, &postcard), "pay").is_err());
}

#[test]
fn a_remembered_result_can_get_an_optional_field() {
    let old = json(returns("pay", serde_json::json!({ "cents": 250 })));
    let new = json(returns("pay", Receipt::default()));
    let read = new.result(&results_after_deployment(&old, &new), "pay");
    assert_eq!(read, Ok(Receipt { cents: 250, coupon: None }));
}

#[test]
pub(crate) fn the_remembered_results_of_a_renamed_indexed_step_are_not_an_empty_list() {
    let old = json(returns("disk", 7_u32).indexed(|()| 2));
    let new = json(returns("volume", 7_u32).indexed(|()| 2));
    let read = new.result::<Vec<u32>>(&results_after_deployment(&old, &new), "volume");
    assert!(matches!(read, Err(ResultError::Missing { .. })), "{read:?}");
}

#[test]
pub(crate) fn of_results_that_are_too_large_only_the_success_is_remembered() {
    let script = json(returns("page", "x".repeat(4_000)).indexed(|()| 3));
    let config = Config { data_bytes_max: 10_000, ..config(script.plan()) };
    let mut driver = Driver::begun(config, script.begin(Some("a"), &()).unwrap());

    let emitted = driver.finish(|run| script.execute_now((), run)).unwrap();
    assert_eq!(script.result::<Vec<String>>(&emitted, "page").unwrap().len(), 3);
    assert!(postcard::to_vec(driver.wal.last().unwrap()).unwrap().len() < 100);

    for _ in ["before a restart", "after it"] {
        let results = driver.node.machine().outcome("a").unwrap().as_ref().unwrap();
        assert!(results.are_dropped());
        assert_eq!(script.result::<Vec<String>>(results, "page"), Err(ResultError::Dropped));
        driver.restart();
    }
}
