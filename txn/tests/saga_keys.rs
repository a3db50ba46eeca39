//! Idempotency keys neither repeat after a lost disk, nor change with the node's id.

use core::time::Duration;

use quorate_subjects::txn::saga::started_lab;
use quorate_txn::saga::executor::{
    Command, Config, Durable, Event, Executor, Image, Key, Lab, NodeId, Plan, RecoverError, Report, Seed,
    Step,
};

const HOST: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

fn config(id: NodeId) -> Config {
    Config::new(id, vec![Plan::new("order").stage([Step::pivot("charge")])])
}

fn start_at(lab: &mut Lab<Executor>, unix_nanos: u64) {
    let seed = Seed::from_parts(7, unix_nanos);
    lab.start_with(HOST, |image, _, now| Executor::recover(config(HOST), image, seed, now))
        .expect("its own WAL");
}

fn next_key(lab: &mut Lab<Executor>) -> Key {
    loop {
        if let (_, Event::Run(run)) = lab.next_event(SECOND).expect("a call") {
            return run.key;
        }
    }
}

/// Starts a saga, and returns the key of its call.
fn order(lab: &mut Lab<Executor>) -> Key {
    lab.submit(HOST, Command::Start { id: None, plan: "order", input: "".into() });
    next_key(lab)
}

fn complete(lab: &mut Lab<Executor>, key: Key) {
    lab.submit(HOST, Command::Report { key, report: Report::Done("".into()) });
    lab.run(SECOND);
}

fn checkpoint(lab: &Lab<Executor>) -> Image {
    let mut image = Image::default();
    let node = lab.node(HOST).expect("it runs");
    node.checkpoint(&mut |record| Executor::absorb(&mut image, record).expect("its own record"));
    image
}

#[test]
pub(crate) fn a_node_with_an_empty_disk_repeats_no_key() {
    let mut lab = started_lab(config(HOST));
    let lost = [order(&mut lab), order(&mut lab), order(&mut lab)];

    lab.replace_disk(HOST, Image::default());
    lab.start(HOST, config(HOST)).expect("an empty disk");
    let new = order(&mut lab);
    assert!(new.saga.number > lost[2].saga.number, "{new} follows {lost:?}");
}

#[test]
pub(crate) fn only_an_empty_wal_takes_its_number_from_the_clock() {
    let mut lab = Lab::new();
    start_at(&mut lab, 5_000_000);
    let first = order(&mut lab);
    assert_eq!(first.saga.number, 5_000);
    complete(&mut lab, first);

    for (unix_nanos, expected) in [(0, 5_001), (u64::MAX, 5_002)] {
        start_at(&mut lab, unix_nanos);
        let key = order(&mut lab);
        assert_eq!(key.saga.number, expected);
        complete(&mut lab, key);
    }
}

#[test]
fn any_time_gives_a_valid_first_number() {
    for unix_nanos in [0, u64::MAX] {
        let mut lab = Lab::new();
        start_at(&mut lab, unix_nanos);
        let key = order(&mut lab);

        start_at(&mut lab, unix_nanos);
        assert_eq!(next_key(&mut lab), key);
    }
}

#[test]
pub(crate) fn a_wal_rejects_another_id() {
    let mut lab = started_lab(config(HOST));
    let key = order(&mut lab);

    let other = NodeId(2);
    assert_eq!(lab.start(HOST, config(other)), Err(RecoverError::OtherNode { found: HOST, expected: other }));

    lab.start(HOST, config(HOST)).expect("its own WAL");
    assert_eq!(next_key(&mut lab), key);
}

#[test]
pub(crate) fn a_checkpoint_keeps_the_id() {
    let mut lab = started_lab(config(HOST));
    assert_eq!(checkpoint(&lab), Image::default());
    order(&mut lab);
    assert_eq!(checkpoint(&lab).node, Some(HOST));

    lab.start(HOST, config(HOST)).expect("its own WAL");
    assert_eq!(checkpoint(&lab).node, Some(HOST));
}

/// Releases before 0.2.0 recorded no id, and 0.2.0 has added none to their WALs.
#[test]
pub(crate) fn a_wal_without_an_id_records_it_at_its_next_start() {
    for is_open in [false, true] {
        let mut lab = started_lab(config(HOST));
        let key = order(&mut lab);
        if !is_open {
            complete(&mut lab, key);
        }
        let mut old = checkpoint(&lab);
        old.node = None;

        lab.replace_disk(HOST, old);
        start_at(&mut lab, 5_000_000);
        lab.run(SECOND);
        assert_eq!(checkpoint(&lab).node, Some(HOST));

        let other = NodeId(2);
        lab.crash(HOST);
        assert_eq!(
            lab.start(HOST, config(other)),
            Err(RecoverError::OtherNode { found: HOST, expected: other })
        );

        start_at(&mut lab, 5_000_000);
        lab.take_events();
        if is_open {
            assert_eq!(next_key(&mut lab), key);
        }
        assert_eq!(order(&mut lab).saga.number, key.saga.number + 1);
    }
}
