//! The executor checks each result, except one that its own script has just read back.

use core::{cell::Cell, future::ready};

use quorate_txn::saga::executor::{Act, Command, Job, Key, Refusal, Report, Script};
use serde::{Deserialize, Deserializer, Serialize};

use crate::{
    driver::{Driver, config},
    json_values::Stored,
};

fn script<R: Stored>(result: R) -> Script<(), ()> {
    let price =
        Act::undoable("price", move |(), _: Job<()>| ready(Ok(result.clone())), |(), _| ready(Ok(())));
    Script::json("order").stage([price])
}

fn begun(script: &Script<(), ()>) -> Driver {
    Driver::begun(config(script.plan()), script.begin(None, &()).expect("it can be stored"))
}

#[test]
fn a_result_is_read_back_once() {
    thread_local!(static READS: Cell<usize> = const { Cell::new(0) });
    fn counted<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
        READS.set(READS.get() + 1);
        u32::deserialize(from)
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Price(#[serde(deserialize_with = "counted")] u32);

    let script = script(Price(120));
    assert!(begun(&script).finish(|run| script.execute_now((), run)).is_ok());
    assert_eq!(READS.get(), 1);
}

#[test]
pub(crate) fn the_result_of_a_script_with_another_type_is_rejected() {
    let own = script(120_u32);
    let mut driver = begun(&own);
    let run = driver.runs().next().unwrap().clone();
    let _unsent = own.execute_now((), &run);

    assert_eq!(driver.submit(script(-120_i32).execute_now((), &run)), Some(Refusal::InvalidResult));
}

#[test]
pub(crate) fn the_result_of_a_compensation_is_none_of_its_action() {
    let script = script(120_u32);
    let mut driver = begun(&script);
    let mut run = driver.runs().next().unwrap().clone();
    let key = run.key;

    run.key = Key { undo: true, ..key };
    let Command::Report { report: report @ Report::Done(_), .. } = script.execute_now((), &run) else {
        panic!("the compensation has failed");
    };
    assert_eq!(driver.submit(Command::Report { key, report }), Some(Refusal::InvalidResult));
}
