//! Sessions that move between lagging nodes, and read, write and delete at any consistency level.
//!
//! The checks use only what the clients submit and receive.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::Rng;
use quorate_replication::{
    Seen,
    store::{Command, Copies, Event, Refusal},
};
use quorate_sim::depth;

use crate::lab::{Lab, any, get, nobody, put, refusal, some};

const NODES: [u64; 3] = [1, 2, 3];

/// A key and one of its values. No two writes have the same value.
type Value = (&'static str, Bytes);

#[derive(Clone, Default)]
struct Session {
    token: Seen,
    /// The values that it has read or written.
    seen: BTreeSet<Value>,
    /// The values that it knows to be replaced or deleted.
    gone: BTreeSet<Value>,
}

impl Session {
    fn values_of(&self, key: &str) -> Vec<Value> {
        self.seen.iter().filter(|(other, _)| *other == key).cloned().collect()
    }

    /// Receives the token of another client, and with it all that the client knows.
    fn merge(&mut self, other: Self) {
        self.token.merge(&Seen::from_bytes(&other.token.to_bytes()).expect("a token"));
        self.seen.extend(other.seen);
        self.gone.extend(other.gone);
    }
}

struct Run {
    seed: u64,
    rng: Rng,
    lab: Lab,
    /// The values that a write may have replaced.
    replaced: BTreeSet<Value>,
    /// For each value, those that its writer knew to be gone, or has replaced.
    gone_before: BTreeMap<Value, BTreeSet<Value>>,
}

impl Run {
    fn level(&mut self) -> Copies {
        any(&mut self.rng, &[Copies::One, Copies::One, Copies::Majority, Copies::All])
    }

    /// Runs a command on any node, which reaches only some others.
    fn call(&mut self, command: Command) -> Event {
        let id = any(&mut self.rng, &NODES);
        let among = some(&NODES, &mut self.rng, id);
        self.lab.run(id, command, &among)
    }

    fn read(&mut self, session: &mut Session, key: &'static str) {
        let command = get(key, self.level(), &session.token);
        let Event::Got { values, seen, .. } = self.call(command) else { return };
        let values: BTreeSet<Value> = values.iter().map(|value| (key, value.clone())).collect();

        for earlier in session.values_of(key) {
            if !values.contains(&earlier) {
                assert!(self.replaced.contains(&earlier), "seed {}: a read misses {earlier:?}", self.seed);
                session.gone.insert(earlier);
            }
        }
        for value in &values {
            let gone = self.gone_before.get(value).expect("a rejected write has no effect");
            session.gone.extend(gone.iter().cloned());
        }

        let stale = values.intersection(&session.gone).next();
        assert_eq!(stale, None, "seed {}: a read returns a value that is gone", self.seed);
        session.seen.extend(values);
        session.token = seen;
    }

    fn write(&mut self, session: &mut Session, key: &'static str, value: Option<Bytes>) {
        let copies = self.level();
        let command =
            Command::Put { key: key.into(), value: value.clone(), copies, seen: session.token.clone() };
        let outcome = self.call(command);
        if matches!(outcome, Event::Refused { .. }) {
            return;
        }

        let mut next = session.clone();
        next.gone.extend(session.values_of(key));
        self.replaced.extend(session.values_of(key));
        if let Some(value) = value {
            next.seen.insert((key, value.clone()));
            self.gone_before.insert((key, value), next.gone.clone());
        }

        if let Event::Stored { seen, .. } = outcome {
            *session = Session { token: seen, ..next };
        }
    }
}

#[test]
pub(crate) fn sessions_keep_their_guarantees_at_any_level() {
    for seed in depth::seeds(600) {
        let lab = Lab::with(3, |config| config.give_up_after = Duration::from_millis(150));
        let rng = Rng::new(seed);
        let mut run = Run { seed, rng, lab, replaced: BTreeSet::new(), gone_before: BTreeMap::new() };
        let mut sessions = vec![Session::default(); 3];

        for nth in 0..60 {
            let key = any(&mut run.rng, &["a", "b"]);
            let client = any(&mut run.rng, &[0, 1, 2]);
            match run.rng.below(9) {
                0..4 => run.read(&mut sessions[client], key),
                4..6 => run.write(&mut sessions[client], key, Some(nth.to_string().into())),
                6..8 => run.write(&mut sessions[client], key, None),
                _ => {
                    let other = sessions[(client + 1) % 3].clone();
                    sessions[client].merge(other);
                }
            }
        }

        run.lab.meet_repeatedly(&NODES, 5);
        run.lab.assert_all_serve(&NODES, seed);
    }
}

#[test]
pub(crate) fn tombstones_do_not_push_a_value_out_of_a_token() {
    let mut lab = Lab::new(2); // the second node gets nothing, so the tombstones stay
    let mut seen = lab.put(1, "cart", "old", &nobody());
    for key in 0..65 {
        seen = lab.write(1, put(key.to_string(), Some("v"), Copies::One, &seen));
        seen = lab.write(1, put(key.to_string(), None, Copies::One, &seen));
    }
    assert_eq!(lab.status(1).tombstones, 65);

    lab.put(1, "cart", "new", &seen);
    assert_eq!(lab.values(1, "cart"), ["new"]);
}

#[test]
fn a_write_replaces_the_values_of_a_merged_token_however_old_it_is() {
    let mut lab = Lab::new(1);
    lab.put(1, "cart", "old", &nobody());
    let (_, read) = lab.get(1, "cart");
    let mut seen = read.clone();
    for key in 0..70 {
        seen = lab.write(1, put(key.to_string(), Some("v"), Copies::One, &seen));
    }

    seen.merge(&read);
    lab.put(1, "cart", "new", &seen);
    assert_eq!(lab.values(1, "cart"), ["new"]);
}

#[test]
fn a_token_covers_its_response_and_the_latest_64_earlier_values() {
    let mut lab = Lab::new(1);
    let mut seen = nobody();
    for key in 0..66 {
        seen = lab.write(1, put(key.to_string(), Some("old"), Copies::One, &seen));
    }

    let outcome = lab.run(1, put("0", Some("new"), Copies::One, &seen), &[1]);
    assert_eq!(refusal(&outcome), Some(Refusal::Unread));
    lab.put(1, "1", "new", &seen);
    assert_eq!(lab.values(1, "0"), ["old"]);
    assert_eq!(lab.values(1, "1"), ["new"]);
}

/// Reads a key on node 1, and returns the next token.
fn read_on(lab: &mut Lab, key: &str, seen: &Seen) -> Seen {
    let outcome = lab.run(
        1,
        Command::Get { key: key.to_owned().into(), copies: Copies::One, seen: seen.clone() },
        &[1],
    );
    let Event::Got { seen, .. } = outcome else { panic!("{outcome:?}") };
    seen
}

/// Writes 100 keys, and returns the token of a client that has read them all.
fn read_100_keys(lab: &mut Lab) -> Seen {
    let mut seen = nobody();
    for key in (0..100).map(|key| key.to_string()) {
        lab.write(1, put(key.clone(), Some("old"), Copies::One, &nobody()));
        seen = read_on(lab, &key, &seen);
    }
    seen
}

#[test]
fn a_client_that_rewrites_100_keys_leaves_no_old_value() {
    let mut lab = Lab::new(1);
    let mut seen = read_100_keys(&mut lab);
    for key in (0..100).map(|key| key.to_string()) {
        seen = match lab.run(1, put(key.clone(), Some("new"), Copies::One, &seen), &[1]) {
            Event::Stored { seen, .. } => seen,
            outcome => {
                assert_eq!(refusal(&outcome), Some(Refusal::Unread));
                let read = read_on(&mut lab, &key, &seen);
                lab.write(1, put(key.clone(), Some("new"), Copies::One, &read))
            }
        };
        assert_eq!(lab.store(1).versions(key.as_bytes()).len(), 1, "key {key}");
    }
}

#[test]
fn a_long_session_keeps_a_concurrent_write_as_a_sibling() {
    let mut lab = Lab::new(1);
    let mut seen = read_100_keys(&mut lab);
    seen = read_on(&mut lab, "0", &seen);
    lab.put(1, "0", "concurrent", &nobody());
    seen = read_on(&mut lab, "1", &seen);

    lab.put(1, "0", "new", &seen);
    assert_eq!(lab.values(1, "0"), ["concurrent", "new"]);
}

#[test]
pub(crate) fn a_merged_token_knows_what_either_has_dropped() {
    let mut lab = Lab::new(1);
    let mut seen = nobody();
    seen.merge(&read_100_keys(&mut lab));

    let outcome = lab.run(1, put("0", Some("new"), Copies::One, &seen), &[1]);
    assert_eq!(refusal(&outcome), Some(Refusal::Unread));
}

#[test]
fn a_long_session_creates_keys_without_reading_them_and_its_token_stops_growing() {
    let mut lab = Lab::new(1);
    let mut seen = read_100_keys(&mut lab);
    for key in 100..400 {
        seen = lab.write(1, put(key.to_string(), Some("new"), Copies::One, &seen));
        assert!(seen.to_bytes().len() < 1_000, "key {key}");
    }
}

#[test]
fn the_merged_token_of_an_old_read_saves_a_second_read() {
    let mut lab = Lab::new(1);
    let mut seen = read_100_keys(&mut lab);
    let mut reads = Vec::new();
    for key in (0..100).map(|key| key.to_string()) {
        seen = read_on(&mut lab, &key, &seen);
        reads.push((key, seen.clone()));
    }

    for (key, read) in reads {
        seen.merge(&read);
        seen = lab.write(1, put(key.clone(), Some("new"), Copies::One, &seen));
        assert_eq!(lab.store(1).versions(key.as_bytes()).len(), 1, "key {key}");
    }
}

/// The write goes to another node than the read, and each node has accepted a concurrent write of the key meanwhile.
#[test]
fn a_write_after_a_read_of_its_key_succeeds_while_others_write_it() {
    let mut lab = Lab::with(3, |config| config.siblings_max = 1_000);
    let mut seen = read_100_keys(&mut lab);
    for key in (0..100).map(|key| key.to_string()) {
        seen = read_on(&mut lab, &key, &seen);
        for id in NODES {
            lab.run(id, put(key.clone(), Some("concurrent"), Copies::All, &nobody()), &NODES);
        }

        let outcome = lab.run(2, put(key.clone(), Some("new"), Copies::All, &seen), &NODES);
        let Event::Stored { seen: next, .. } = outcome else { panic!("key {key}: {outcome:?}") };
        seen = next;
        assert_eq!(lab.store(2).versions(key.as_bytes()).len(), 4, "key {key}");
    }
}
