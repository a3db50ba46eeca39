//! Checks that siblings are exactly the values that no other write has overwritten.

use std::collections::BTreeMap;

use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_vclock::{Dot, Siblings, VClock, error::UpdateError};

use crate::common::causality;

type Replica = u8;
type Ours = Siblings<Replica, u64>;

/// The expected siblings: the number of writes seen for each actor, and the dots with values.
#[derive(Clone, Default, Debug, PartialEq)]
pub(crate) struct Oracle {
    seen: BTreeMap<Replica, u64>,
    live: BTreeMap<(Replica, u64), u64>,
}

fn has(seen: &BTreeMap<Replica, u64>, (actor, counter): (Replica, u64)) -> bool {
    seen.get(&actor).is_some_and(|latest| counter <= *latest)
}

impl Oracle {
    pub(crate) fn of(ours: &Ours) -> Self {
        Self {
            seen: ours.context().iter().map(|dot| (*dot.actor, dot.counter.get())).collect(),
            live: ours.iter().map(|(dot, value)| ((*dot.actor, dot.counter.get()), *value)).collect(),
        }
    }

    fn discard(&mut self, context: &BTreeMap<Replica, u64>) {
        self.live.retain(|dot, _| !has(context, *dot));
        for (actor, counter) in context {
            let held = self.seen.entry(*actor).or_default();
            *held = *counter.max(held);
        }
    }

    fn update(&mut self, context: &BTreeMap<Replica, u64>, actor: Replica, value: u64) -> (Replica, u64) {
        self.discard(context);
        let counter = self.seen.entry(actor).or_default();
        *counter += 1;
        self.live.insert((actor, *counter), value);
        (actor, *counter)
    }

    /// A value stays if both have it, or if one has it and the other has never seen it.
    pub(crate) fn sync(&mut self, other: &Self) {
        let stays = |dot: &(Replica, u64), side: &Self| side.live.contains_key(dot) || !has(&side.seen, *dot);
        let theirs: Vec<_> = other
            .live
            .iter()
            .filter(|(dot, _)| stays(dot, self))
            .map(|(dot, value)| (*dot, *value))
            .collect();
        self.live.retain(|dot, _| stays(dot, other));
        self.live.extend(theirs);
        self.discard_nothing(&other.seen);
    }

    fn discard_nothing(&mut self, seen: &BTreeMap<Replica, u64>) {
        let live = self.live.clone();
        self.discard(seen);
        self.live = live;
    }

    /// Whether the other has seen and discarded everything that this one has.
    pub(crate) fn at_most(&self, other: &Self) -> bool {
        self.seen.iter().all(|(actor, counter)| has(&other.seen, (*actor, *counter)))
            && other.live.keys().all(|dot| self.live.contains_key(dot) || !has(&self.seen, *dot))
    }
}

fn context(clock: &VClock<Replica>) -> BTreeMap<Replica, u64> {
    clock.iter().map(|dot| (*dot.actor, dot.counter.get())).collect()
}

/// One key on several replicas, with the expected siblings. Every value is written once.
#[derive(Clone)]
struct Key {
    ours: Vec<Ours>,
    oracle: Vec<Oracle>,
    writes: u64,
}

impl Key {
    fn new(replicas: usize) -> Self {
        Self { ours: vec![Siblings::new(); replicas], oracle: vec![Oracle::default(); replicas], writes: 0 }
    }

    fn put(&mut self, at: usize, read: &VClock<Replica>) {
        let actor = u8::try_from(at).unwrap();
        self.writes += 1;
        let dot = self.ours[at].update(read, actor, self.writes).unwrap();
        let expected = self.oracle[at].update(&context(read), actor, self.writes);
        assert_eq!((dot.actor, dot.counter.get()), expected, "dot {dot} where it is {expected:?}");
        self.agree(at);
    }

    fn delete(&mut self, at: usize, read: &VClock<Replica>) {
        self.ours[at].discard(read);
        self.oracle[at].discard(&context(read));
        self.agree(at);
    }

    fn sync(&mut self, from: usize, to: usize) {
        let ours = self.ours[from].clone();
        let oracle = self.oracle[from].clone();
        self.ours[to].sync(&ours);
        self.oracle[to].sync(&oracle);
        self.agree(to);
    }

    fn agree(&self, at: usize) {
        let ours = &self.ours[at];
        let oracle = &self.oracle[at];
        assert_eq!(Oracle::of(ours), *oracle);
        assert_eq!(ours.len(), oracle.live.len());
        assert_eq!(ours.is_empty(), oracle.live.is_empty());

        for (other, theirs) in self.ours.iter().zip(&self.oracle) {
            let expected = causality(oracle.at_most(theirs), theirs.at_most(oracle));
            assert_eq!(ours.compare(other), expected, "{ours} and {other}");
            assert_eq!(ours.descends(other), theirs.at_most(oracle), "{ours} and {other}");
        }
    }
}

/// Checks all sequences of five steps by two replicas.
#[test]
pub(crate) fn two_replicas_are_sets_of_dots() {
    let mut reached = vec![(Key::new(2), 0)];
    let level_max = if depth::is_full() { 4 } else { 2 };
    while let Some((key, level)) = reached.pop() {
        let mut step = |key: Key| {
            if level < level_max {
                reached.push((key, level + 1));
            }
        };
        for at in 0..2 {
            let reads = [VClock::new(), key.ours[0].context(), key.ours[1].context()];
            // A read never includes writes that its replica has not made yet, so any read can be used at any
            // replica.
            for read in &reads {
                let mut next = key.clone();
                next.put(at, read);
                step(next);
            }
            let mut next = key.clone();
            next.delete(at, &reads[1 + at]);
            step(next);
            let mut next = key.clone();
            next.sync(at, 1 - at);
            step(next);
        }
    }
}

/// Four replicas and clients with contexts that may be stale. At the end all replicas sync.
#[test]
fn replicas_are_sets_of_dots() {
    for seed in 0..200 {
        let mut rng = Rng::new(seed);
        let mut below = |bound: usize| usize::try_from(rng.below(bound as u64)).unwrap_or(0);
        let mut key = Key::new(4);
        let mut reads = vec![VClock::new()];
        for _ in 0..60 {
            let at = below(4);
            let read = reads[below(reads.len())].clone();
            match below(6) {
                0 | 1 => key.put(at, &read),
                2 => key.delete(at, &read),
                3 => reads.push(key.ours[at].context()),
                _ => key.sync(at, (at + 1 + below(3)) % 4),
            }
        }

        for (from, to) in [(0, 1), (3, 2), (2, 1), (1, 0), (0, 3), (0, 2)] {
            key.sync(from, to);
        }
        assert!(
            key.ours.iter().all(|ours| *ours == key.ours[0]),
            "seed {seed}: all have synced, and they differ: {:?}",
            key.ours
        );
    }
}

/// Three clients write in turn through two servers, each with the context of its last read. The number of
/// siblings stays bounded, however seldom the servers sync.
#[test]
pub(crate) fn stale_writes_do_not_multiply() {
    let mut most = 0;
    let mut rng = Rng::new(1);
    let mut servers = [Ours::new(), Ours::new()];
    let mut read = [VClock::new(), VClock::new(), VClock::new()];
    for write in 0..1000_u64 {
        let client = usize::try_from(write % 3).unwrap_or(0);
        let at = usize::from(rng.below(2) == 0);
        let server = u8::try_from(at).unwrap_or(0);
        servers[at].update(&read[client], server, write).unwrap();
        read[client] = servers[at].context();
        if rng.below(4) == 0 {
            let other = servers[at].clone();
            servers[1 - at].sync(&other);
        }
        most = servers.iter().map(Siblings::len).fold(most, usize::max);
    }

    let [mut left, right] = servers;
    left.sync(&right);
    assert!(left.len() <= 3, "{left}");
    assert!(most <= 6, "{most} siblings on the way");
}

/// Replica `a` writes five times and loses its disk, and a client has read these writes.
#[test]
pub(crate) fn a_replica_that_forgot_does_not_repeat_a_dot() {
    let old = ('a', 0);
    let new = ('a', 1);
    let mut elsewhere = Siblings::new();
    for value in ["v1", "v2", "v3", "v4", "v5"] {
        elsewhere.update(&elsewhere.context(), old, value).unwrap();
    }

    let read = elsewhere.context();
    let mut lost = Siblings::new();
    let refused = lost.update(&read, old, "v6");
    assert_eq!(refused, Err(UpdateError::DataLoss { value: "v6", held: 0, named: 5 }));
    assert_eq!(lost, Siblings::new());
    assert!(
        lost.remembers(&old, &elsewhere.context()).is_err(),
        "what comes from elsewhere is taken for known"
    );

    let dot = lost.update(&read, new, "v6").unwrap();
    elsewhere.sync(&lost);
    let left: Vec<_> = elsewhere.values().collect();
    assert_eq!(Some(dot), Dot::new(new, 1));
    assert_eq!(left, [&"v6"]);
}

#[test]
fn siblings_can_be_read_after_a_context_with_the_greatest_counter() {
    let mut key = Siblings::new();
    key.update(&VClock::from([("b", u64::MAX)]), "a", "value").unwrap();
    assert_eq!(key.last_by(Ord::cmp).map(|(_, value)| *value), Some("value"));
}

#[test]
fn siblings_can_be_read_after_the_last_write_of_an_actor() {
    let mut key = Siblings::new();
    key.discard(&VClock::from([("a", u64::MAX - 1)]));
    key.update(&VClock::new(), "a", "value").unwrap();

    let counters: Vec<u64> = key.iter().map(|(dot, _)| dot.counter.get()).collect();
    assert_eq!(counters, [u64::MAX]);
}
