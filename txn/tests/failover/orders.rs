//! The scripts, and the services that they call. A service's verdict depends only on the key, so it needs no state.

use std::{sync::LazyLock, time::Duration};

use quorate_machine::Rng;
use quorate_txn::saga::{Act, Job, NotDone, Script, executor::Run};
use serde::{Deserialize, Serialize};

/// So many disks that their cancellation does not fit into one entry.
pub(super) const MANY_DISKS: u32 = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Order {
    pub(super) id: String,
    pub(super) disks: u32,
    pub(super) note: String,
}

/// What a service responds. It is the context of the function that makes the call.
#[derive(Clone, Debug)]
pub(super) enum Reply {
    Done(String),
    Refused(String),
    Unknown(String),
    Pending,
}

pub(super) static VM: LazyLock<Script<Reply, Order>> = LazyLock::new(|| {
    Script::json("vm")
        .stage([disks()])
        .stage([approval()])
        .stage([Act::pivot("boot", act)])
        .stage([Act::surely("dns", act)])
});

pub(super) static BACKUP: LazyLock<Script<Reply, Order>> = LazyLock::new(|| {
    Script::postcard("backup").stage([disks(), approval()]).stage([Act::undoable("label", act, undo)])
});

pub(super) fn script(plan: &str) -> &'static Script<Reply, Order> {
    if plan == "vm" { &VM } else { &BACKUP }
}

/// The name and index of each step, by its position.
pub(super) fn steps(plan: &str, order: &Order) -> Vec<(&'static str, u32)> {
    let others: &[_] = if plan == "vm" { &["approval", "boot", "dns"] } else { &["approval", "label"] };
    let disks = (0..order.disks).map(|index| ("disk", index));
    disks.chain(others.iter().map(|name| (*name, 0))).collect()
}

fn disks() -> Act<Reply, Order> {
    Act::undoable("disk", act, undo).indexed(|order: &Order| order.disks as usize)
}

fn approval() -> Act<Reply, Order> {
    Act::undoable("approval", act, undo).call_timeout(Duration::from_millis(500))
}

async fn act(reply: Reply, _: Job<Order>) -> Result<String, NotDone> {
    match reply {
        Reply::Done(result) => Ok(result),
        Reply::Refused(reason) => Err(NotDone::Refused(reason)),
        Reply::Unknown(error) => Err(NotDone::Unknown(error.into())),
        Reply::Pending => Err(NotDone::Pending),
    }
}

async fn undo(reply: Reply, _: Job<Order, Option<String>>) -> Result<(), NotDone> {
    if let Reply::Unknown(error) = reply { Err(NotDone::Unknown(error.into())) } else { Ok(()) }
}

/// Returns the reply, and whether the call has taken effect. A result may have `data_bytes_max` bytes.
pub(super) fn serve(run: &Run, data_bytes_max: usize, rng: &mut Rng) -> (Reply, bool) {
    let key = run.key;
    let verdict = &mut Rng::new(key.saga.node.0).fork(key.saga.number).fork(key.step.into());
    if run.index > 2 {
        return (Reply::Done(String::new()), true);
    }

    let must_succeed = key.undo || matches!(run.step, "boot" | "dns");
    let is_down = verdict.below(3) == 0 && must_succeed && run.attempt <= 5;
    if is_down || rng.below(12) == 0 {
        return (Reply::Unknown(text(rng)), false);
    }
    if verdict.below(16) == 0 && !key.undo && run.step != "dns" {
        return (Reply::Refused(text(rng)), false);
    }
    if verdict.below(3) > 0 && !key.undo && run.step == "approval" {
        return (Reply::Pending, true);
    }

    let reply = match rng.below(24) {
        0 | 1 => Reply::Unknown(text(rng)),
        2 | 3 => Reply::Done("r".repeat(data_bytes_max - 32)),
        4 => Reply::Done("r".repeat(data_bytes_max * 2)),
        _ => Reply::Done("ok".into()),
    };
    (reply, true)
}

/// An error or a reason. Some are longer than what is stored.
fn text(rng: &mut Rng) -> String {
    if rng.below(8) == 0 { "\u{1f4a5}".repeat(1_100) } else { "no".into() }
}
