//! A program with three versions of a script, which is killed and upgraded in the middle of its sagas.
#![allow(clippy::print_stdout, reason = "the child process reports on its standard output")]

use std::{error::Error, fs, path::Path, time::Duration};

use quorate_sim::harness::{Process, child};
use quorate_txn::saga::executor::{Act, Command, Job, NotDone, Run, Script};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::program::{ask, drive, expect};

#[derive(Debug, Serialize, Deserialize)]
struct Order {
    cents: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct OrderWithCoupon {
    cents: u64,
    coupon: Option<String>,
}

/// Waits for an approval, and then charges the order. The stock can never be released.
fn script<I>(name: &'static str, approval_timeout: Duration) -> Script<(), I>
where
    I: std::fmt::Debug + Serialize + DeserializeOwned + Send + 'static,
{
    let reserve = |(), _: Job<I>| async { Ok(()) };
    let release = |(), _| async { Err("the warehouse is down".into()) };
    let ask = |(), job: Job<I>| async move {
        println!("{} waits", job.resource);
        Err::<String, _>(NotDone::Pending)
    };
    let charge = |(), job: Job<I, String>| async move {
        println!("charged {:?} for {}", job.input, job.takes);
        Ok(())
    };

    Script::postcard(name)
        .stage([Act::undoable("stock", reserve, release)])
        .stage([Act::undoable("approval", ask, |(), _| async { Ok(()) }).call_timeout(approval_timeout)])
        .stage([Act::pivot("charge", charge).takes("approval")])
}

/// The child process.
pub(crate) fn serve(arguments: &[&str]) -> Result<(), Box<dyn Error>> {
    let [version, path] = arguments else { return Err("usage: VERSION WAL".into()) };
    let days = if *version == "first" { 3 } else { 5 };
    let timeout = Duration::from_secs(days * 24 * 60 * 60);
    let old = script::<Order>("order", timeout);
    let new = script::<OrderWithCoupon>("order-2", timeout);
    let plans = match *version {
        "first" => vec![old.plan()],
        "compatible" => vec![old.plan(), new.plan()],
        _ => vec![script::<OrderWithCoupon>("order", timeout).plan()],
    };

    let execute =
        |run: &Run| if run.plan == "order" { old.execute_now((), run) } else { new.execute_now((), run) };
    drive(path, plans, execute, |verb, argument| match verb {
        "order" => Ok(old.begin(None, &Order { cents: argument.parse()? })?),
        "order-2" => Ok(new.begin(None, &OrderWithCoupon { cents: argument.parse()?, coupon: None })?),
        "approve" => Ok(old.complete(argument.parse()?, "approval", &"ann".to_owned())?),
        "cancel" => Ok(Command::Cancel { saga: argument.parse()? }),
        _ => Ok(Command::Settle { key: argument.parse()? }),
    })
}

/// Kills the first version while two sagas wait for their approvals, and one is stuck.
fn kill_first_version(wal: &Path) {
    let process = Process::interactive(child("orders").arg("first").arg(wal));
    expect(&process, &["0 open"]);
    ask(&process, "order 100", &["n1-1-1 waits", "1 open"]);
    ask(&process, "order 200", &["n1-2-1 waits", "2 open"]);
    ask(&process, "order 300", &["n1-3-1 waits", "3 open"]);
    ask(&process, "cancel n1-3", &["n1-3-0-undo is stuck", "3 open"]);
}

/// Starts a version, which must resume and end all three sagas.
fn finish_sagas(version: &str, wal: &Path) -> Process {
    let process = Process::interactive(child("orders").arg(version).arg(wal));
    expect(&process, &["n1-1-1 waits", "n1-2-1 waits", "n1-3-0-undo is stuck", "3 open"]);
    ask(&process, "settle n1-3-0-undo", &["n1-3 ended: false", "2 open"]);
    ask(&process, "approve n1-2-1", &["charged Order { cents: 200 } for ann", "n1-2 ended: true", "1 open"]);
    ask(&process, "approve n1-1-1", &["charged Order { cents: 100 } for ann", "n1-1 ended: true", "0 open"]);
    process
}

pub(crate) fn sagas_survive_a_compatible_upgrade(wal: &Path) {
    kill_first_version(wal);
    let process = finish_sagas("compatible", wal);

    ask(&process, "order-2 400", &["n1-4-1 waits", "1 open"]);
    let charged = "charged OrderWithCoupon { cents: 400, coupon: None } for ann";
    ask(&process, "approve n1-4-1", &[charged, "n1-4 ended: true", "0 open"]);
}

pub(crate) fn sagas_survive_a_rejected_upgrade(wal: &Path) {
    kill_first_version(wal);
    let before = fs::read(wal).unwrap();

    let output = child("orders").arg("incompatible").arg(wal).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("follows plan order, which has changed"));
    assert_eq!(fs::read(wal).unwrap(), before);

    finish_sagas("first", wal);
}
