//! Saga scripts with a type mismatch: the step that charges a price uses another type for it than the step
//! that returns it.

use bytes::Bytes;
use quorate_machine::Rng;
use quorate_txn::saga::executor::{Act, Command, Job, Plan, Report, Run, SagaId, Script};
use serde::{Serialize, de::DeserializeOwned};

/// The input of an order is its price.
type Order = Script<(), i8>;

/// An order whose first step returns the price as a `Returned`, and whose second step takes it as a `Taken`.
/// The second step returns whether it got the right price.
fn order<Returned, Taken>(name: &'static str) -> Order
where
    Returned: From<i8> + Serialize + DeserializeOwned + Send + 'static,
    Taken: Into<i64> + DeserializeOwned + Send + 'static,
{
    let price = |(), job: Job<i8>| async move { Ok(Returned::from(job.input)) };
    let charge = |(), job: Job<i8, Taken>| async move { Ok(job.takes.into() == i64::from(job.input)) };
    let price = Act::undoable("price", price, |(), _| async { Ok(()) });
    let charge = Act::undoable("charge", charge, |(), _| async { Ok(()) });
    Script::postcard(name).stage([price]).stage([charge.takes("price")])
}

const NAMES: [&str; 3] = ["wide", "byte", "sign"];

/// The script with this name. Its two types encode the same for all prices (`wide`), for the positive ones
/// (`byte`), or only for zero (`sign`).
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

/// The command that starts an order with a random script and price.
pub(super) fn start(rng: &mut Rng) -> Command {
    let [name, price, ..] = rng.draw().to_le_bytes();
    let script = script(NAMES[usize::from(name) % NAMES.len()]);
    script.begin(None, &i8::from_le_bytes([price])).expect("postcard can write a number")
}

/// Whether an operator reports the price of this order, without the encoding of its script.
pub(super) const fn is_priced_by_hand(saga: SagaId) -> bool {
    saga.number.is_multiple_of(4)
}

/// Runs the step and returns its report, if the step belongs to an order.
pub(super) fn answer(run: &Run) -> Option<Command> {
    if !matches!(run.step, "price" | "charge") {
        return None;
    }
    if run.step == "price" && !run.key.undo && is_priced_by_hand(run.key.saga) {
        return Some(Command::Report { key: run.key, report: Report::Done("by hand".into()) });
    }

    Some(script(run.plan).execute_now((), run))
}

/// Whether the answer says that another price was charged than the order has.
pub(super) fn is_wrong_charge(run: &Run, answer: &Command) -> bool {
    let is_wrong = |result: &Bytes| postcard::from_bytes(result) == Ok(Some(false));
    let is_charge = run.step == "charge" && !run.key.undo;
    is_charge && matches!(answer, Command::Report { report: Report::Done(result), .. } if is_wrong(result))
}
