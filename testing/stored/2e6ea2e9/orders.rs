//! The script of the sagas beside this file.
#![allow(clippy::disallowed_types, reason = "the steps run in tasks")]

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_service::sagas::{Act, Job, NotDone, Script};

/// The idempotency key of each call of `charge` that has failed.
pub(crate) type Failed = Arc<Mutex<Vec<String>>>;

/// The input says whether `charge` succeeds.
pub(crate) fn order() -> Script<Failed, bool> {
    let ask = |_, _: Job<bool>| async { Err::<u32, _>(NotDone::Pending) };
    let ask = Act::undoable("ask", ask, |_, _| async { Ok(()) }).call_timeout(Duration::from_secs(3_600));
    Script::json("order").stage([ask]).stage([Act::pivot("charge", charge).takes("ask").attempts_max(1)])
}

async fn charge(failed: Failed, job: Job<bool, u32>) -> Result<u32, NotDone> {
    if job.input {
        return Ok(job.takes);
    }
    failed.lock().unwrap().push(job.call_key.to_string());
    Err("the bank is down".into())
}
