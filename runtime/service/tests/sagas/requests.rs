//! Each request on a single node.

use std::time::Duration;

use quorate_service::sagas::{
    Act, Error, Failure, Job, Refusal, ResultError, Sagas, Script, Settings, Worker,
};
use tokio::task::JoinSet;

use super::{
    Keys, TestScript, approval, impatient, plain, refusal, single, start, start_log, start_with, stuck_call,
    text, waiting,
};

#[tokio::test]
async fn concurrent_starts_of_one_id_run_one_saga() {
    let directory = tempfile::tempdir().unwrap();
    let keys = Keys::default();
    let node = start_log(&single(directory.path()));
    let sagas = start(&node, &[plain(), waiting()], &keys).await;

    let mut runs = JoinSet::new();
    for _ in 0..50 {
        let sagas = sagas.clone();
        runs.spawn(async move { sagas.run(&plain(), "a", &2).await.unwrap().unwrap() });
    }
    for results in runs.join_all().await {
        assert_eq!(plain().result::<String>(&results, "text").unwrap(), "xx");
    }
    assert_eq!(keys.lock().unwrap().len(), 1);

    assert_eq!(refusal(sagas.begin(&plain(), "a", &3).await), Refusal::IdInUse);
    assert_eq!(refusal(sagas.begin(&waiting(), "a", &2).await), Refusal::IdInUse);
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_wrong_request_is_rejected_with_its_reason() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let other: TestScript = Script::json("other").stage([approval("ask")]);
    let sagas = start(&node, &[waiting()], &Keys::default()).await;

    assert_eq!(refusal(sagas.begin(&waiting(), "", &1).await), Refusal::InvalidId);
    assert_eq!(refusal(sagas.begin(&waiting(), &"x".repeat(257), &1).await), Refusal::InvalidId);
    assert_eq!(refusal(sagas.begin(&other, "a", &1).await), Refusal::UnknownPlan);
    assert_eq!(refusal(sagas.outcome("a").await), Refusal::UnknownSaga);
    assert_eq!(refusal(sagas.cancel("a").await), Refusal::UnknownSaga);

    sagas.begin(&waiting(), "a", &1).await.unwrap();
    assert_eq!(refusal(sagas.complete(&other, "a", "ask", &7_u32).await), Refusal::OtherPlan);
    assert_eq!(refusal(sagas.refuse("a", "misspelled", "no").await), Refusal::NotRunning);
    assert_eq!(refusal(sagas.settle("a", "ask").await), Refusal::NotStuck);
    let mistyped = sagas.complete(&waiting(), "a", "ask", &"seven".to_owned()).await;
    assert!(matches!(mistyped, Err(Error::Value(ResultError::TypeMismatch { .. }))), "{mistyped:?}");

    sagas.complete(&waiting(), "a", "ask", &7_u32).await.unwrap();
    assert_eq!(refusal(sagas.refuse("a", "ask", "too late").await), Refusal::NotRunning);
    let results = sagas.outcome("a").await.unwrap().unwrap();
    assert_eq!(waiting().result::<u32>(&results, "ask").unwrap(), 7);
    assert_eq!(refusal(sagas.cancel("a").await), Refusal::TooLate);
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_refusal_and_a_cancellation_are_the_reason_of_the_failure() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let sagas = start(&node, &[waiting()], &Keys::default()).await;
    sagas.begin(&waiting(), "refused", &1).await.unwrap();
    sagas.begin(&waiting(), "cancelled", &1).await.unwrap();
    let ids: Vec<_> = sagas.list().await.unwrap().into_iter().filter_map(|saga| saga.id).collect();
    assert_eq!(ids, ["refused".into(), "cancelled".into()]);

    sagas.refuse("refused", "ask", "too expensive").await.unwrap();
    sagas.cancel("cancelled").await.unwrap();
    assert_eq!(refusal(sagas.complete(&waiting(), "cancelled", "ask", &7_u32).await), Refusal::NotRunning);

    let failure = sagas.outcome("refused").await.unwrap().unwrap_err();
    assert_eq!(failure.to_string(), "step ask failed: too expensive");
    assert_eq!(sagas.outcome("cancelled").await.unwrap(), Err(Failure::Cancelled));
    node.stop().await.unwrap();
}

#[tokio::test]
async fn each_step_of_an_indexed_act_is_decided_by_its_index() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let scripts = [Script::json("votes").stage([approval("vote").indexed(|voters| *voters)])];
    let sagas = start(&node, &scripts, &Keys::default()).await;
    let votes = &scripts[0];

    sagas.begin(votes, "a", &3).await.unwrap();
    sagas.complete(votes, "a", ("vote", 2), &12_u32).await.unwrap();
    sagas.complete(votes, "a", "vote", &10_u32).await.unwrap();
    assert_eq!(refusal(sagas.complete(votes, "a", "vote", &99_u32).await), Refusal::NotRunning);
    sagas.complete(votes, "a", ("vote", 1), &11_u32).await.unwrap();

    let results = sagas.outcome("a").await.unwrap().unwrap();
    assert_eq!(votes.result::<Vec<u32>>(&results, "vote").unwrap(), [10, 11, 12]);
    node.stop().await.unwrap();
}

#[tokio::test]
async fn an_input_whose_count_panics_does_not_stop_the_other_sagas() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let shares: TestScript = Script::json("shares").stage([approval("share").indexed(|size| 12 / size)]);
    let sagas = start(&node, &[plain(), shares.clone()], &Keys::default()).await;

    let caller = sagas.clone();
    let begun = tokio::spawn(async move { caller.begin(&shares, "a", &0).await }).await;
    let other = sagas.run(&plain(), "b", &1).await;
    assert!(matches!(other, Ok(Ok(_))), "{other:?}");
    assert!(begun.unwrap_err().is_panic());
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_large_input_is_rejected_even_if_it_exceeds_an_entry() {
    let directory = tempfile::tempdir().unwrap();
    let mut config = single(directory.path());
    config.replica.raft.proposal_bytes_max = 16 << 10;
    let node = start_log(&config);
    let script = Script::json("text").stage([Act::pivot("call", |(), _: Job<String>| async { Ok(()) })]);
    let sagas = Sagas::start(node.clone(), Settings::default(), [Worker::new(&script, ())]).await.unwrap();

    for bytes in [10_000, 20_000] {
        let refusal = refusal(sagas.begin(&script, "a", &"x".repeat(bytes)).await);
        assert!(matches!(refusal, Refusal::TooLarge { max: 8_192, .. }), "{refusal:?}");
    }
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_repeated_cancellation_succeeds_after_the_compensation() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let sagas = start(&node, &[waiting()], &Keys::default()).await;
    sagas.begin(&waiting(), "a", &1).await.unwrap();

    sagas.cancel("a").await.unwrap();
    assert_eq!(sagas.outcome("a").await.unwrap(), Err(Failure::Cancelled));
    sagas.cancel("a").await.unwrap();
    node.stop().await.unwrap();
}

#[tokio::test]
async fn results_that_exceed_an_entry_leave_only_the_success() {
    let directory = tempfile::tempdir().unwrap();
    let mut config = single(directory.path());
    config.replica.raft.proposal_bytes_max = 16 << 10;
    let node = start_log(&config);
    let scripts =
        [Script::json("big").stage([Act::undoable("text", text, |_, _| async { Ok(()) }).indexed(|_| 6)])];
    let sagas = start(&node, &scripts, &Keys::default()).await;

    let results = sagas.run(&scripts[0], "a", &8_000).await.unwrap().unwrap();
    assert_eq!(scripts[0].result::<Vec<String>>(&results, "text"), Err(ResultError::Dropped));
    node.stop().await.unwrap();
}

#[tokio::test]
async fn commands_that_are_too_small_for_sagas_are_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let mut config = single(directory.path());
    config.replica.raft.proposal_bytes_max = 4 << 10;
    let node = start_log(&config);

    let started = start_with(&node, Settings::default(), &[plain()], &Keys::default()).await;
    assert!(matches!(started, Err(Error::CommandsTooSmall)), "{started:?}");
    node.stop().await.unwrap();
}

#[tokio::test]
async fn an_error_a_hang_and_a_panic_each_become_the_reason() {
    let act = |_, job: Job<usize>| async move {
        match job.input {
            0 => Err::<(), _>("connection refused".into()),
            _ => panic!("a bug in a step"),
        }
    };
    let wait = |_, _: Job<usize>| std::future::pending::<Result<(), _>>();
    let bad: TestScript = Script::json("bad").stage([Act::undoable("call", act, |_, _| async { Ok(()) })]);
    let hung = Act::undoable("call", wait, |_, _| async { Ok(()) }).call_timeout(Duration::from_millis(5));
    let hung: TestScript = Script::json("hung").stage([hung]);

    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let sagas = start_with(&node, impatient(), &[bad.clone(), hung.clone()], &Keys::default()).await.unwrap();
    for (script, input, reason) in
        [(&bad, 0, "connection refused"), (&bad, 1, "a bug in a step"), (&hung, 0, "timed out")]
    {
        let failure = sagas.run(script, reason, &input).await.unwrap().unwrap_err();
        assert!(failure.to_string().contains(reason), "{failure}");
    }
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_stuck_step_is_listed_with_its_error_and_settled() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let mail = Act::surely("mail", |_, _: Job<usize>| async { Err::<(), _>("the server is down".into()) });
    let scripts = [plain().stage([mail])];
    let sagas = start_with(&node, impatient(), &scripts, &Keys::default()).await.unwrap();
    sagas.begin(&scripts[0], "a", &1).await.unwrap();

    let call = stuck_call(&sagas).await;
    assert_eq!((call.step, call.last_error.as_deref()), ("mail", Some("the server is down")));
    assert!(call.attempts >= 2, "{call:?}");

    assert_eq!(refusal(sagas.cancel("a").await), Refusal::TooLate);
    assert_eq!(refusal(sagas.refuse("a", "mail", "no").await), Refusal::TooLate);
    sagas.settle("a", "mail").await.unwrap();
    assert!(sagas.outcome("a").await.unwrap().is_ok());
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_stop_ends_every_wait() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_log(&single(directory.path()));
    let sagas = start(&node, &[waiting()], &Keys::default()).await;

    let script = waiting();
    let stop = async {
        while sagas.list().await.unwrap().is_empty() {}
        node.stop().await.unwrap();
    };
    let (run, ()) = tokio::join!(sagas.run(&script, "a", &1), stop);
    assert!(matches!(run, Err(Error::Node(quorate_service::Error::Unknown))), "{run:?}");
    assert!(matches!(sagas.outcome("a").await, Err(Error::Node(quorate_service::Error::Stopped))));
    assert!(matches!(sagas.cancel("a").await, Err(Error::Node(quorate_service::Error::Stopped))));
}

#[test]
fn settings_are_read_from_a_file() {
    let settings: Settings = serde_json::from_str(r#"{ "remember_for": "2h", "attempts_max": 3 }"#).unwrap();
    assert_eq!((settings.remember_for, settings.attempts_max), (Duration::from_secs(7_200), 3));
    assert_eq!(settings.call_timeout, Settings::default().call_timeout);
    assert!(serde_json::from_str::<Settings>(r#"{ "id": 1 }"#).is_err());
}
