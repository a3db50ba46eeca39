//! Saga scripts with a type mismatch: the step that charges a price uses another type for it than the step
//! that returns it.
#![allow(deprecated, reason = "this is the compatibility test of `Sagas`")]

use bytes::Bytes;
use quorate_machine::Rng;
use quorate_txn::saga::{Act, Command, Job, Plan, Report, Run, Script};
use serde::{Serialize, de::DeserializeOwned};

/// The input of an order is its price.
type Order = Script<(), i8>;

fn order<R, T>(name: &'static str) -> Order
where
    R: From<i8> + Serialize + DeserializeOwned + Send + 'static,
    T: Into<i64> + DeserializeOwned + Send + 'static,
{
    let price = |(), job: Job<i8>| async move { Ok(R::from(job.input)) };
    let charge = |(), job: Job<i8, T>| async move { Ok(job.takes.into() == i64::from(job.input)) };
    let price = Act::undoable("price", price, |(), _| async { Ok(()) });
    let charge = Act::undoable("charge", charge, |(), _| async { Ok(()) });
    Script::new(name).stage([price]).stage([charge.takes("price")])
}

const NAMES: [&str; 3] = ["wide", "byte", "sign"];

/// The types agree in all prices, in the positive ones, or in none but zero.
fn script(name: &str) -> Order {
    match name {
        "wide" => order::<i32, i64>("wide"),
        "byte" => order::<i8, u8>("byte"),
        _ => order::<i32, u32>("sign"),
    }
}

/// The plans with which a node can start.
pub(super) fn plans() -> impl Iterator<Item = Plan> {
    NAMES.into_iter().map(|name| script(name).plan()).filter(|plan| plan.validate().is_ok())
}

pub(super) fn start(rng: &mut Rng) -> Command {
    let [name, price, ..] = rng.draw().to_le_bytes();
    let script = script(NAMES[usize::from(name) % NAMES.len()]);
    script.start(&i8::from_le_bytes([price])).expect("postcard can write a number")
}

/// Makes the call, if it belongs to an order.
pub(super) fn answer(run: &Run) -> Option<Command> {
    if !matches!(run.step, "price" | "charge") {
        return None;
    }
    let script = NAMES.into_iter().map(script).find(|script| script.has(run))?;
    Some(script.answer_now((), run))
}

/// Whether the answer says that another price was charged than the order has.
pub(super) fn is_wrong_charge(run: &Run, answer: &Command) -> bool {
    let is_wrong = |result: &Bytes| postcard::from_bytes(result) == Ok(Some(false));
    let is_charge = run.step == "charge" && !run.key.undo;
    is_charge && matches!(answer, Command::Report { report: Report::Done(result), .. } if is_wrong(result))
}
