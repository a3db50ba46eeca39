//! The queue of requests in a replicated log, and their answers.

use quorate_machine::{Seed, Time};
use quorate_txn::saga::{
    Act, Job, Refusal, Script,
    executor::Failure,
    replicated::{Entry, Log, Request, RequestState, Runner, SagaState, Settings},
};

use super::{
    failover::encoding::{restore, snapshot},
    takeovers::cluster::{LEADER, LIMITS, Node, ask, script, start},
};

/// How many requests may wait, and how many answers are kept.
const MAX: u64 = 16_384;

const ACCEPTED: RequestState = RequestState::Answered(Ok(()));

const fn rejected(refusal: Refusal) -> RequestState {
    RequestState::Answered(Err(refusal))
}

/// Writes a request that has no effect for each token.
fn fill(log: &mut Log, tokens: impl Iterator<Item = u64>) {
    for token in tokens {
        log.apply(Entry::request(token, log.cursor().answered, Request::cancel("none")).expect("a valid id"));
    }
}

#[test]
pub(crate) fn a_queue_with_too_many_requests_rejects_more_until_it_drains() {
    let mut log = Log::default();
    fill(&mut log, 0..=MAX);
    assert_eq!(log.request(MAX - 1), RequestState::Waiting);
    assert_eq!(log.request(MAX), rejected(Refusal::Busy));
    assert!(restore(&snapshot(&log).concat()) == log);

    let mut owner = Node::new(1, LEADER, &["order"]);
    while log.request(0) == RequestState::Waiting {
        log.apply(owner.turn(&log, Time::ZERO).expect("a claim, and then answers"));
    }
    fill(&mut log, MAX..=MAX + 1);
    assert_eq!(log.request(MAX), rejected(Refusal::Busy), "a rejection is final");
    assert_eq!(log.request(MAX + 1), RequestState::Waiting);
}

#[test]
pub(crate) fn a_queue_with_too_many_bytes_rejects_more_until_it_drains() {
    let large = Request::start(&script("order"), "a", &"i".repeat(1 << 19)).expect("a plain input");
    let mut log = Log::default();
    for _ in 0..128 {
        let token = ask(&mut log, large.clone());
        assert_eq!(log.request(token), RequestState::Waiting);
    }
    let token = ask(&mut log, start("order", "b"));
    assert_eq!(log.request(token), rejected(Refusal::Busy));

    Node::new(1, LEADER, &["order"]).run(&mut log, Time::ZERO);
    assert!(matches!(log.request(0), RequestState::Answered(Err(Refusal::TooLarge { .. }))));
    assert_eq!(log.saga("b"), SagaState::Unknown);

    let token = ask(&mut log, large);
    assert_eq!(log.request(token), RequestState::Waiting);
}

#[test]
pub(crate) fn a_request_does_not_act_again_after_its_answer_is_evicted() {
    let mut log = Log::default();
    let mut owner = Node::new(1, LEADER, &["order"]);
    let beginning = log.cursor();
    let cancel = Entry::request(u64::MAX, 0, Request::cancel("a")).expect("a valid id");
    log.apply(cancel.clone());
    fill(&mut log, 1..MAX);
    owner.run(&mut log, Time::ZERO);
    assert_eq!(log.request(u64::MAX), rejected(Refusal::UnknownSaga));
    assert!(log.answered_since(beginning).is_some());

    // No answer is evicted yet, so even the slowest first attempt is queued.
    log.apply(Entry::request(MAX, 0, start("order", "a")).expect("a valid id"));
    owner.run(&mut log, Time::ZERO);
    assert_eq!(log.request(MAX), ACCEPTED);
    assert_eq!(log.request(u64::MAX), RequestState::Unknown);
    assert!(log.answered_since(beginning).is_none());

    let mut restored = restore(&snapshot(&log).concat());
    restored.apply(cancel);
    assert!(restored == log, "the rejected cancellation is queued again");
}

/// After a start with an unknown outcome, a client cancels to be sure that nothing remains.
#[test]
pub(crate) fn a_cancellation_finds_the_saga_whose_start_is_queued_before_it() {
    let mut log = Log::default();
    let started = ask(&mut log, start("order", "a"));
    let cancelled = ask(&mut log, Request::cancel("a"));
    let mut owner = Node::new(1, LEADER, &["order"]);
    owner.finish(&mut log, Time::ZERO);

    assert_eq!([log.request(started), log.request(cancelled)], [ACCEPTED, ACCEPTED]);
    assert_eq!(log.saga("a"), SagaState::Ended(&Err(Failure::Cancelled)));
}

#[test]
pub(crate) fn a_decision_that_cannot_take_effect_is_rejected() {
    let mut log = Log::default();
    let mut owner = Node::new(1, LEADER, &["order"]);
    let mut answer = |request| {
        let token = ask(&mut log, request);
        owner.run(&mut log, Time::ZERO);
        log.request(token)
    };
    let complete = |plan, id, step: &'static str| {
        Request::complete(&script(plan), id, step.into(), &String::new()).expect("a step of the plan")
    };

    assert_eq!(answer(start("order", "a")), ACCEPTED);
    assert_eq!(answer(complete("other", "a", "hold")), rejected(Refusal::OtherPlan));
    assert_eq!(answer(complete("order", "a", "pay")), rejected(Refusal::NotRunning));
    assert_eq!(answer(Request::refuse("a", ("hold", 1).into(), "no")), rejected(Refusal::NotRunning));
    assert_eq!(answer(complete("order", "a", "hold")), ACCEPTED);
    assert_eq!(answer(complete("order", "a", "pay")), ACCEPTED);
    assert_eq!(answer(Request::refuse("a", "ship".into(), "no")), rejected(Refusal::TooLate));

    assert_eq!(answer(start("order", "b")), ACCEPTED);
    assert_eq!(answer(Request::cancel("b")), ACCEPTED);
    assert_eq!(answer(complete("order", "b", "hold")), rejected(Refusal::NotRunning));
}

#[test]
pub(crate) fn a_wide_cancellation_is_split_over_entries_that_fit() {
    let hold = Act::undoable("hold", |(), _: Job<usize>| async { Ok(()) }, |(), _| async { Ok(()) });
    let wide = Script::json("wide").stage([hold.indexed(|count: &usize| *count)]);
    let mut settings = Settings::default();
    settings.running_max = 1;
    let mut owner = Node::new(1, LEADER, &[]);
    let config = settings.config(vec![wide.plan()], LIMITS);
    owner.runner = Runner::new(config, LIMITS, Seed::from_parts(1, 0), Time::ZERO).expect("valid settings");

    let mut log = Log::default();
    ask(&mut log, Request::start(&wide, "a", &1_000).expect("a plain input"));
    owner.run(&mut log, Time::ZERO);
    let token = ask(&mut log, Request::cancel("a"));
    while let Some(entry) = owner.turn(&log, Time::ZERO) {
        let with_names = serde_json::to_vec(&entry).expect("an entry can be encoded");
        assert!(with_names.len() <= LIMITS.entry_bytes_max, "an entry has {} bytes", with_names.len());
        log.apply(entry);
    }
    assert_eq!(log.request(token), ACCEPTED);
}
