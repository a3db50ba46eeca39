//! What the compensations of a script receive.

use std::sync::mpsc::{self, Sender};

use quorate_txn::saga::{
    Act, Config, Job, NotDone, Refusal, Report, Script,
    executor::{Command, Event},
};

use super::driver::{Driver, config};

/// The zone and the ids of all disks.
type Taken = (u8, Vec<u32>);
/// Receives the arguments of each call of `detach`.
type Detached = Sender<(Taken, Option<String>)>;

async fn nothing<R>(_: Detached, _: Job<i8, Option<R>>) -> Result<(), NotDone> {
    Ok(())
}

async fn attach(_: Detached, job: Job<i8, Taken>) -> Result<String, NotDone> {
    if job.input == 0 { Err("zone 0 never responds".into()) } else { Ok("attached".into()) }
}

async fn detach(detached: Detached, job: Job<i8, Taken>, result: Option<String>) -> Result<(), NotDone> {
    detached.send((job.takes, result))?;
    Ok(())
}

/// Runs a saga whose pivot fails, and restarts it after the call with this number, before its report is durable.
fn run(zone: i8, restart_after: Option<usize>, detached: &Detached) -> Driver {
    let choose_zone = |_, job: Job<i8>| async move { Ok(job.input) };
    let create_disk = |_, job: Job<i8>| async move { Ok(500 + job.index) };
    let boot = |_, _: Job<i8>| async { Err::<(), _>(NotDone::Refused("refused".into())) };
    let script = Script::postcard("vm")
        .stage([Act::undoable("zone", choose_zone, nothing)])
        .stage([Act::undoable("disk", create_disk, nothing).indexed(|_| 2)])
        .stage([Act::undoable_with_takes("attach", attach, detach).takes("zone").takes("disk")])
        .stage([Act::pivot("boot", boot)]);
    let mut driver = Driver::new(Config { attempts_max: 1, ..config(script.plan()) });
    driver.submit(script.begin(None, &zone).expect("a number can be stored"));

    let mut answered = 0;
    for call in 0.. {
        driver.sync();
        let Some(run) = driver.runs().nth(answered).cloned() else { break };
        driver.submit(script.execute_now(detached.clone(), &run));
        answered += 1;

        if restart_after == Some(call) {
            driver.restart();
            answered = 0;
        }
    }
    driver
}

#[test]
pub(crate) fn a_compensation_gets_the_inputs_of_its_action() {
    for (zone, result) in [(7, Some("attached".to_owned())), (0, None)] {
        for restart_after in 0..10 {
            let (sender, detached) = mpsc::channel();
            let driver = run(zone, Some(restart_after), &sender);
            assert!(matches!(driver.outcome(), Some(Err(_))));

            let mut calls: Vec<_> = detached.try_iter().collect();
            calls.dedup();
            let taken = (zone.unsigned_abs(), vec![500, 501]);
            assert_eq!(calls, [(taken, result.clone())], "restart after call {restart_after}");
        }
    }
}

/// As a `u8`, zone -1 would be zone 255.
#[test]
pub(crate) fn a_compensation_never_gets_a_changed_value() {
    let (sender, detached) = mpsc::channel();
    let driver = run(-1, None, &sender);

    assert_eq!(detached.try_iter().next(), None);
    assert!(driver.events.iter().any(|event| matches!(event, Event::Stuck { key } if key.undo)));
}

#[test]
pub(crate) fn a_result_that_no_script_has_encoded_is_compensated_as_unknown() {
    let script = Script::postcard("vm")
        .stage([Act::undoable("zone", |_, _: Job<i8>| async { Ok((7_u8, vec![500_u32])) }, nothing)])
        .stage([Act::undoable_with_takes("attach", attach, detach).takes("zone")])
        .stage([Act::pivot("boot", |_, _: Job<i8>| async {
            Err::<(), _>(NotDone::Refused("refused".into()))
        })]);

    for result in [&b""[..], b"by hand", b"\x02ok", b"\0\0"] {
        let (sender, detached) = mpsc::channel();
        let mut driver = Driver::begun(config(script.plan()), script.begin(None, &7).unwrap());
        let zone = script.execute_now(sender.clone(), driver.runs().next().unwrap());
        driver.submit_and_sync(zone);
        driver.report_and_sync("attach", Report::Done(result.into()));

        driver.restart();
        assert!(driver.finish(|run| script.execute_now(sender.clone(), run)).is_err());
        assert_eq!(detached.try_iter().collect::<Vec<_>>(), [((7, vec![500]), None)]);
    }
}

#[test]
fn a_compensation_that_takes_a_result_without_the_encoding_must_be_settled() {
    let script = Script::postcard("vm")
        .stage([Act::undoable("zone", |_, _: Job<i8>| async { Ok((7_u8, vec![500_u32])) }, nothing)])
        .stage([Act::undoable_with_takes("attach", attach, detach).takes("zone")]);
    let mut driver =
        Driver::begun(Config { attempts_max: 1, ..config(script.plan()) }, script.begin(None, &7).unwrap());

    // These bytes begin like the script's encoding.
    let key = driver.runs().next().unwrap().key;
    let report = Report::Done("\x01ok".into());
    assert_eq!(driver.submit(Command::Report { key, report }), Some(Refusal::InvalidResult));
    driver.complete("zone");

    for _ in 0..2 {
        let command = script.execute_now(mpsc::channel().0, driver.runs().last().unwrap());
        driver.submit_and_sync(command);
    }
    assert_eq!(driver.calls(), "zone attach -attach");

    let key = driver.node.machine().stuck().next().unwrap();
    driver.submit_and_sync(Command::Settle { key });
    assert_eq!(driver.calls(), "zone attach -attach -zone");
}
