//! Sessions: retried commands, abandoned commands, and expiry.

use quorate_replica::{
    Bytes, Config, Request, Response, Sessions, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    read_state, write_state,
};

use crate::lab::{Lab, Sum, config};

const COUNTER: Sum<u64> = Sum::new(|number, sum| sum + number);

fn open(counter: &mut Sessions<Sum<u64>>, sessions_max: u64) -> u64 {
    let Response::Opened(session) = counter.apply(Request::Open { sessions_max }) else {
        panic!("no session")
    };
    session
}

const fn add(command: u64, session: u64, number: u64) -> Request<u64> {
    Request::Once { session, number, command }
}

#[test]
pub(crate) fn a_retried_command_gets_its_first_reply() {
    let mut counter = Sessions::new(COUNTER);
    let session = open(&mut counter, 10);
    assert_eq!(counter.apply(add(5, session, 1)), Response::Reply(5));
    assert_eq!(counter.apply(Request::Plain(1)), Response::Reply(6));
    assert_eq!(counter.apply(add(5, session, 1)), Response::Reply(5));
    assert_eq!(counter.state().value, 6);
}

#[test]
pub(crate) fn a_command_that_was_given_up_is_rejected_after_the_next_one() {
    let mut counter = Sessions::new(COUNTER);
    let session = open(&mut counter, 10);
    assert_eq!(counter.apply(add(2, session, 2)), Response::Reply(2));
    assert_eq!(counter.apply(add(1, session, 1)), Response::Expired);
    assert_eq!(counter.state().value, 2);
}

#[test]
pub(crate) fn the_least_recently_used_session_ends_when_there_are_too_many() {
    let mut counter = Sessions::new(COUNTER);
    let first = open(&mut counter, 2);
    let second = open(&mut counter, 2);
    counter.apply(add(1, first, 1));
    let third = open(&mut counter, 2);
    assert_eq!(counter.apply(add(1, second, 1)), Response::Expired);
    assert_eq!(counter.apply(add(1, first, 2)), Response::Reply(2));
    assert_eq!(counter.apply(add(1, third, 1)), Response::Reply(3));
}

#[test]
pub(crate) fn a_snapshot_has_the_sessions_with_their_last_replies() {
    let mut raft = config().raft;
    raft.log_keep_entries = 0;
    let config = Config { snapshot_log_bytes_min: 1_000, ..Config::new(raft) };
    let mut node = Lab::start(config.clone(), Sessions::new(COUNTER));
    let Response::Opened(session) = node.write(Request::Open { sessions_max: 10 }) else {
        panic!("no session")
    };
    assert_eq!(node.write(add(5, session, 1)), Response::Reply(5));

    while node.replica().counters().compactions == 0 {
        node.write(Request::Plain(1));
    }

    let mut node = node.restart(config, Sessions::new(COUNTER));
    assert_eq!(node.write(add(5, session, 1)), Response::Reply(5));
    assert_eq!(node.replica().counters().restores, 1);
}

/// Stores each blob as a snapshot chunk of its own. The first blob is empty, and a backup gets an extra one.
#[derive(Default)]
struct Blobs(Vec<Bytes>);

impl StateMachine for Blobs {
    type Command = u8;
    type Reply = u8;

    fn apply(&mut self, byte: u8) -> u8 {
        self.0.push(vec![byte; self.0.len().min(1)].into());
        byte
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        for blob in &self.0 {
            to.put_part(blob.clone());
        }
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.0 = from.parts().to_vec();
        Ok(())
    }

    fn snapshot_to_backup(parts: Vec<Bytes>) -> Vec<Bytes> {
        [parts, vec![Bytes::from_static(b"b")]].concat()
    }
}

#[test]
pub(crate) fn a_backup_keeps_the_sessions_and_skips_the_ids_of_later_ones() {
    let open = |state: &mut Sessions<Blobs>| match state.apply(Request::Open { sessions_max: 10 }) {
        Response::Opened(session) => session,
        Response::Reply(_) | Response::Expired => panic!("no session"),
    };

    let restore = |state: &mut Sessions<Blobs>, part_bytes_max| {
        let parts = Sessions::<Blobs>::snapshot_to_backup(write_state(state, part_bytes_max).unwrap());
        assert!(parts.iter().all(|part| part.len() <= part_bytes_max));
        let mut restored = Sessions::new(Blobs::default());
        read_state(&mut restored, &parts).unwrap();
        assert_eq!(restored.state().0, Blobs::snapshot_to_backup(state.state().0.clone()));
        restored
    };

    let once = |session, command| Request::Once { session, number: 1, command };
    for part_bytes_max in (1..20).chain([1_000]) {
        let mut state = Sessions::new(Blobs::default());
        for generation in 0..3 {
            let earlier = open(&mut state);
            state.apply(once(earlier, 1));
            state.apply(Request::Plain(2));
            let mut restored = restore(&mut state, part_bytes_max);
            let later = open(&mut state);
            let fresh = open(&mut restored);
            // The new ids are far beyond those that the old cluster goes on to issue, but exact in JSON.
            assert!((later + (1 << 40)..1 << 53).contains(&fresh), "{later}, {fresh} in {generation}");
            assert_eq!(restored.apply(once(later, 3)), Response::Expired);
            assert_eq!(restored.apply(once(earlier, 4)), Response::Reply(1));

            let of_next_backup = open(&mut restore(&mut state, part_bytes_max));
            assert!(of_next_backup.abs_diff(fresh) > 1 << 30);

            state = restored;
        }
    }
}
