//! Two sagas of a script whose calls were stuck, written by `18ace622/write_sagas.rs`, one in a WAL with the node's id,
//! and sagas with their callers' ids.

use std::{path::Path, time::Duration};

use quorate_journal::{Folder, Identity, Limits, Output, Runner, Tag};
use quorate_txn::saga::ResultError;
use quorate_txn::saga::executor::{
    Act, Command, Config, Event, Executor, Failure, Job, Key, NodeId, NotDone, Plan, RecoverError, Refusal,
    Script, Step,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::primitives::stored;

const NODE: NodeId = NodeId(1);

#[derive(Serialize, Deserialize)]
struct Order {
    cents: u64,
    items: Vec<String>,
}

/// The stored plan, with a policy that it did not have. `R` is the result of a reservation.
fn script<R: Serialize + DeserializeOwned + Send + 'static>() -> Script<(), Order> {
    let reserve = |(), _: Job<Order>| async { Err::<R, _>(NotDone::Refused("refused".into())) };
    let release = |(), _| async { Err("no response".into()) };
    let pay = |(), job: Job<Order, Vec<R>>| async move { Ok((job.input.cents, job.takes)) };

    Script::postcard("order")
        .stage([Act::undoable("stock", reserve, release).indexed(|order| order.items.len())])
        .stage([Act::pivot("pay", pay).takes("stock").attempts_max(3).call_timeout(Duration::from_secs(600))])
}

#[test]
fn stuck_calls_are_listed_and_can_be_settled_after_the_upgrade() {
    assert_stuck_calls_are_settled("18ace622/sagas");
    assert_stuck_calls_are_settled("117ec2b6/sagas-stuck");
}

fn assert_stuck_calls_are_settled(data: &str) {
    let script = script::<String>();
    let mut lab = stored::<Executor>(data, &[NODE]);
    lab.start(NODE, Config::new(NODE, vec![script.plan()])).unwrap();

    let calls: Vec<_> = lab.node(NODE).unwrap().list().flat_map(|saga| saga.calls).collect();
    let listed: Vec<_> = calls.iter().map(|call| format!("{} {}", call.key, call.step)).collect();
    assert_eq!(listed, ["n1-1-2 pay", "n1-2-0-undo stock"]);
    lab.submit(NODE, Command::Settle { key: calls[1].key });

    let mut payments = Vec::new();
    while let Some((_, event)) = lab.next_event(Duration::from_secs(1)) {
        if let Event::Run(run) = event {
            lab.submit(NODE, script.execute_now((), &run));
        } else if let Event::Ended { outcome: Ok(results), .. } = event {
            payments.push(script.result::<(u64, Vec<String>)>(&results, "pay").unwrap());
        }
    }

    assert_eq!(payments, [(250, vec!["bolt reserved".to_owned(), "nut reserved".to_owned()])]);
    assert_eq!(lab.node(NODE).unwrap().open(), 0);
}

#[test]
fn a_script_with_another_type_of_result_does_not_start() {
    let mut lab = stored::<Executor>("18ace622/sagas", &[NODE]);
    let started = lab.start(NODE, Config::new(NODE, vec![script::<u64>().plan()]));
    assert!(matches!(started, Err(RecoverError::PlanChanged { .. })), "{started:?}");
}

fn charges(node: NodeId) -> Config {
    Config::new(node, vec![Plan::new("order").stage([Step::pivot("charge")])])
}

#[test]
fn a_wal_with_an_id_keeps_its_keys_and_rejects_another_id() {
    for (data, number) in
        [("1c46fc82/sagas", 1_799_169_334_684_744_u64), ("0dc5e1b4/sagas-node", 1_799_536_792_001_159)]
    {
        let mut lab = stored::<Executor>(data, &[NODE]);
        let other = NodeId(2);
        assert_eq!(
            lab.start(NODE, charges(other)),
            Err(RecoverError::OtherNode { found: NODE, expected: other })
        );

        lab.start(NODE, charges(NODE)).unwrap();
        lab.submit(NODE, Command::Start { id: None, plan: "order", input: "bob".into() });
        lab.run(Duration::from_secs(1));

        let calls = lab.node(NODE).unwrap().list().flat_map(|saga| saga.calls);
        let keys: Vec<_> = calls.map(|call| call.key.to_string()).collect();
        assert_eq!(keys, [format!("n1-{number}-0"), format!("n1-{}-0", number + 1)]);
    }
}

/// Starts a saga in a new directory, and returns the key of its call.
fn first_key(directory: &Path) -> Key {
    let identity = Identity { cluster: "orders".into(), node: NODE };
    let folder = Folder::open_for(directory, identity, &[NODE].into()).unwrap();
    let mut runner = Runner::<Executor>::open(folder, charges(NODE), Limits::default()).unwrap();

    runner.inbox().submit(Tag(1), Command::Start { id: None, plan: "order", input: "ann".into() }).unwrap();
    loop {
        if let Output::Emit(Event::Run(run)) = runner.next_output().unwrap().unwrap() {
            return run.key;
        }
    }
}

#[test]
fn a_new_directory_does_not_repeat_the_keys_of_a_lost_one() {
    let disks = tempfile::tempdir().unwrap();
    assert_ne!(first_key(&disks.path().join("lost")), first_key(&disks.path().join("new")));
}

/// The plan of `0ff19e93/write_sagas.rs`.
fn orders() -> Script<(), String> {
    let today = |(), _: Job<String>| async { Ok("today".to_owned()) };
    Script::json("order")
        .stage([Act::undoable("reserve", today, |(), _| async { Ok(()) })])
        .stage([Act::pivot("pay", today)])
}

#[test]
fn sagas_with_ids_finish_and_keep_their_outcomes() {
    assert_sagas_with_ids_finish("0ff19e93/sagas");
    assert_sagas_with_ids_finish("0dc5e1b4/sagas-ids");
}

fn assert_sagas_with_ids_finish(data: &str) {
    let script = orders();
    let start = |id: &str, input: &str| script.begin(Some(id), &input.to_owned()).unwrap();
    let mut lab = stored::<Executor>(data, &[NODE]);
    lab.start(NODE, Config::new(NODE, vec![script.plan()])).unwrap();
    assert_eq!(lab.node(NODE).unwrap().outcome("forgotten"), None);

    // Only the last of these starts begins a saga.
    lab.submit(NODE, start("paid", "another input"));
    for id in ["paid", "declined", "large", "cancelled", "open", "forgotten"] {
        lab.submit(NODE, start(id, id));
    }

    let mut calls = Vec::new();
    let mut refusals = Vec::new();
    while let Some((_, event)) = lab.next_event(Duration::from_secs(1)) {
        if let Event::Run(run) = event {
            calls.push(format!("{} {} {}", script.input(&run.input).unwrap(), run.step, run.key.undo));
            lab.submit(NODE, script.execute_now((), &run));
        } else if let Event::Rejected { error, .. } = event {
            refusals.push(error.reason);
        }
    }
    assert_eq!(refusals, [Refusal::IdInUse]);
    assert_eq!(
        calls,
        ["cancelled reserve true", "open pay false", "forgotten reserve false", "forgotten pay false"]
    );

    for _ in ["before a restart", "after it"] {
        let outcome = |id| lab.node(NODE).unwrap().outcome(id).unwrap().clone();
        let result = |id, step| script.result::<String>(&outcome(id).unwrap(), step);
        assert_eq!(result("paid", "pay").unwrap(), "receipt 17");
        assert_eq!(result("open", "reserve").unwrap(), "a seat for open");
        assert_eq!(result("large", "pay"), Err(ResultError::Dropped));
        assert_eq!(outcome("declined").unwrap_err().to_string(), "step pay failed: the card has expired");
        assert_eq!(outcome("cancelled"), Err(Failure::Cancelled));

        lab.start(NODE, Config::new(NODE, vec![script.plan()])).unwrap();
        lab.run(Duration::from_secs(1));
    }
}
