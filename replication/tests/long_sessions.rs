//! Sessions that use more keys than a token can keep. Each token is compared with a model.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::Rng;
use quorate_replication::{
    Dot, Origin, Seen,
    store::{Command, Copies, Event, Refusal},
};
use quorate_sim::depth;

use crate::lab::{Lab, any, refusal};

const NODES: [u64; 2] = [1, 2];
const KEYS: u64 = 100;

/// How many values of earlier responses a token is documented to keep.
const EARLIER_MAX: usize = 64;

#[derive(Clone, Default)]
struct Session {
    token: Seen,
    /// The values that the token should identify, the latest first.
    values: Vec<Dot>,
    /// The values that the client has seen, but for which the token has had no space.
    dropped: BTreeSet<Dot>,
}

impl Session {
    fn merge(&mut self, other: &Self) {
        self.token.merge(&other.token);
        self.dropped.extend(&other.dropped);
        for dot in &other.values {
            if !self.values.contains(dot) {
                self.values.push(*dot);
            }
        }
    }

    /// Whether the token cannot tell this value from those that it has dropped.
    fn may_have_dropped(&self, value: Dot) -> bool {
        self.dropped.iter().any(|dropped| dropped.actor == value.actor && dropped.counter >= value.counter)
    }
}

/// The fields of a token are private, but its stable encoding is two lists of dots.
fn identified_by(token: &Seen) -> BTreeSet<Dot> {
    let [_, dots]: [Vec<(Origin, u64)>; 2] = postcard::from_bytes(&token.to_bytes()).expect("two lists");
    dots.into_iter().filter_map(|(origin, counter)| Dot::new(origin, counter)).collect()
}

struct Run {
    seed: u64,
    rng: Rng,
    lab: Lab,
    /// The key of each value that no write has replaced.
    current: BTreeMap<Dot, Bytes>,
    /// How many responses have dropped a current value from their token.
    overflows: usize,
}

impl Run {
    fn values_of(&self, key: &Bytes) -> Vec<Dot> {
        self.current.iter().filter(|(_, other)| *other == key).map(|(dot, _)| *dot).collect()
    }

    /// Runs a command on any node. Afterwards both nodes have the same values.
    fn call(&mut self, command: Command) -> Event {
        let id = any(&mut self.rng, &NODES);
        self.lab.run(id, command, &NODES)
    }

    fn read(&mut self, session: &mut Session, key: &Bytes, copies: Copies) {
        let outcome = self.call(Command::Get { key: key.clone(), copies, seen: session.token.clone() });
        let Event::Got { seen, .. } = outcome else { panic!("seed {}: {outcome:?}", self.seed) };
        self.check_token(session, &seen, self.values_of(key));
    }

    fn write(&mut self, session: &mut Session, key: &Bytes, value: Option<&Bytes>, copies: Copies) {
        let seed = self.seed;
        let before = self.values_of(key);
        let unread: Vec<_> = before.iter().copied().filter(|dot| !session.values.contains(dot)).collect();

        let outcome = self.call(Command::Put {
            key: key.clone(),
            value: value.cloned(),
            copies,
            seen: session.token.clone(),
        });
        let may_leave_value = unread.iter().any(|dot| session.may_have_dropped(*dot));
        let deletes_nothing = value.is_none() && !before.is_empty() && unread == before;
        if may_leave_value || deletes_nothing {
            assert_eq!(refusal(&outcome), Some(Refusal::Unread), "seed {seed}");
            return;
        }
        let Event::Stored { seen: token, .. } = outcome else { panic!("seed {seed}: {outcome:?}") };

        self.current.retain(|_, other| other != key);
        for version in self.lab.store(1).versions(key) {
            if version.value.is_some() {
                self.current.insert(version.dot, key.clone());
            }
        }

        let (kept, written): (Vec<_>, Vec<_>) =
            self.values_of(key).into_iter().partition(|dot| before.contains(dot));
        assert_eq!(kept, unread, "seed {seed}: a write replaces exactly what its token identifies");
        assert_eq!(written.len(), usize::from(value.is_some()), "seed {seed}");
        self.check_token(session, &token, written);
    }

    /// The token has the values of its response, and the latest earlier ones that are still current.
    fn check_token(&mut self, session: &mut Session, token: &Seen, shown: Vec<Dot>) {
        session.values.retain(|dot| self.current.contains_key(dot) && !shown.contains(dot));
        self.overflows += usize::from(session.values.len() > EARLIER_MAX);
        session.dropped.extend(session.values.iter().skip(EARLIER_MAX));
        session.values.truncate(EARLIER_MAX);
        session.values.splice(..0, shown);

        let mut identified = identified_by(token);
        identified.retain(|dot| self.current.contains_key(dot));
        assert_eq!(identified, session.values.iter().copied().collect(), "seed {}", self.seed);
        session.token = Seen::from_bytes(&token.to_bytes()).expect("a token");
        assert_eq!(session.token, *token, "seed {}", self.seed);
    }
}

#[test]
pub(crate) fn a_token_identifies_the_latest_values_of_a_long_session() {
    let value = Bytes::from("v");
    let mut overflows = 0;
    for seed in depth::seeds(100) {
        let mut run =
            Run { seed, rng: Rng::new(seed), lab: Lab::new(2), current: BTreeMap::new(), overflows: 0 };
        let mut sessions = [Session::default(), Session::default()];

        for _ in 0..300 {
            let key = Bytes::from(run.rng.below(KEYS).to_string());
            let copies = any(&mut run.rng, &[Copies::One, Copies::Majority, Copies::All]);
            let client = any(&mut run.rng, &[0, 0, 0, 1]);
            match run.rng.below(20) {
                0..11 => run.write(&mut sessions[client], &key, Some(&value), copies),
                11..13 => run.write(&mut sessions[client], &key, None, copies),
                13..19 => run.read(&mut sessions[client], &key, copies),
                _ => {
                    let other = sessions[1 - client].clone();
                    sessions[client].merge(&other);
                }
            }
        }
        overflows += run.overflows;
    }
    assert!(!depth::requires_coverage() || overflows > 1_000, "only {overflows} tokens were full");
}
