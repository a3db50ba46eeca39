mod model;

use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_vclock::itc::{Limits, Stamp};

use super::execution::pick;
use crate::common::causality;

/// A bit set of up to 512 events.
type Events = [u64; 8];

fn includes(all: &Events, some: &Events) -> bool {
    all.iter().zip(some).all(|(all, some)| some & !all == 0)
}

fn add(seen: &mut Events, others: &Events) {
    for (seen, others) in seen.iter_mut().zip(others) {
        *seen |= others;
    }
}

/// A stamp in three forms: the real one, the paper's, and the set of its causes.
#[derive(Clone)]
struct Actor {
    stamp: Stamp,
    model: model::Stamp,
    seen: Events,
}

impl Actor {
    fn seed() -> Self {
        Self { stamp: Stamp::seed(), model: model::Stamp::seed(), seen: Events::default() }
    }

    fn fork(self) -> (Self, Self) {
        let (first, second) = self.stamp.fork().unwrap();
        let (first_model, second_model) = self.model.fork();
        let seen = self.seen;
        (
            Self { stamp: first, model: first_model, seen },
            Self { stamp: second, model: second_model, seen: self.seen },
        )
    }

    fn event(mut self, number: usize) -> Self {
        self.stamp.event().unwrap();
        self.model = self.model.event().expect("the model records no event");
        self.seen[number / 64] |= 1 << (number % 64);
        self
    }

    fn join(self, other: Self) -> Self {
        let mut seen = self.seen;
        add(&mut seen, &other.seen);
        let model = self.model.join(&other.model).expect("the model's ids overlap");
        let stamp = self.stamp.join(other.stamp).unwrap();
        Self { stamp, model, seen }
    }

    fn merge(mut self, message: &Self) -> Self {
        self.stamp.merge(&message.stamp).unwrap();
        self.model = self.model.join(&message.model.peek()).expect("a message's id overlaps");
        add(&mut self.seen, &message.seen);
        self
    }

    fn peek(&self) -> Self {
        Self { stamp: self.stamp.peek(), model: self.model.peek(), seen: self.seen }
    }

    /// The stamp agrees with the paper's rules, and survives encoding.
    fn check(&self) {
        assert_eq!(self.stamp.to_string(), self.model.to_string());
        assert_eq!(Stamp::decode(&self.stamp.encode(), Limits::default()).as_ref(), Ok(&self.stamp));
    }

    /// Two stamps compare like their sets of events.
    fn check_beside(&self, other: &Self) {
        let expected = causality(includes(&other.seen, &self.seen), includes(&self.seen, &other.seen));
        assert_eq!(self.stamp.compare(&other.stamp), expected, "{} and {}", self.stamp, other.stamp);
        let descends = other.model.history.at_most(&self.model.history);
        assert_eq!(self.stamp.descends(&other.stamp), descends, "{} and {}", self.stamp, other.stamp);
    }
}

/// Actors that come and go, and messages on their way.
struct Run {
    rng: Rng,
    live: Vec<Actor>,
    messages: Vec<Actor>,
    events: usize,
}

const LIVE_MAX: usize = 8;

impl Run {
    fn new(seed: u64) -> Self {
        Self { rng: Rng::new(seed), live: vec![Actor::seed()], messages: Vec::new(), events: 0 }
    }

    fn take(&mut self) -> Actor {
        let at = pick(&mut self.rng, self.live.len());
        self.live.swap_remove(at)
    }

    /// Executes one step. The changed actor is then the last one.
    fn step(&mut self) {
        let actor = self.take();
        match self.rng.below(8) {
            0 | 1 if self.live.len() + 1 < LIVE_MAX => {
                let (first, second) = actor.fork();
                self.live.extend([first, second]);
            }
            2 if !self.live.is_empty() => {
                let other = self.take();
                self.live.push(actor.join(other));
            }
            3 | 4 => {
                let message = pick(&mut self.rng, self.messages.len());
                let received = match self.messages.get(message) {
                    Some(message) => actor.merge(message),
                    None => actor,
                };
                self.live.push(received);
            }
            _ => {
                self.events += 1;
                let actor = actor.event(self.events);
                // Keep some old messages, so that they arrive late and more than once.
                if self.messages.len() > LIVE_MAX {
                    let lost = pick(&mut self.rng, self.messages.len());
                    self.messages.swap_remove(lost);
                }
                self.messages.push(actor.peek());
                self.live.push(actor);
            }
        }
    }

    fn check(&self) {
        let Some((latest, others)) = self.live.split_last() else { return };
        latest.check();
        for other in others.iter().chain(&self.messages) {
            latest.check_beside(other);
        }
        let ids: Vec<&model::Id> = self.live.iter().map(|actor| &actor.model.id).collect();
        assert!(model::Id::divide_everything(&ids), "the ids of the live stamps do not divide everything");
    }
}

/// In long random runs, every stamp agrees with the paper's rules, compares like its causal history (also
/// with late messages), and survives encoding. The ids of all live stamps partition the interval.
#[test]
pub(crate) fn stamps_are_the_causal_histories() {
    for seed in 0..depth::scaled(24) {
        println!("seed {seed}");
        let mut run = Run::new(seed);
        for _ in 0..500 {
            run.step();
            run.check();
        }
    }
}

/// The same for every run of six steps by up to three actors that fork, join, record events and send.
#[test]
pub(crate) fn every_short_run_is_the_causal_histories() {
    explore(&[Actor::seed()], if depth::is_full() { 6 } else { 4 });
}

fn explore(live: &[Actor], left: usize) {
    if left == 0 {
        return;
    }
    for at in 0..live.len() {
        let mut others = live.to_vec();
        let actor = others.remove(at);
        visit(others.clone(), vec![actor.clone().event(left)], left);
        if live.len() < 3 {
            let (first, second) = actor.clone().fork();
            visit(others.clone(), vec![first, second], left);
        }
        for (place, other) in others.iter().enumerate() {
            visit(others.clone(), vec![actor.clone().merge(&other.peek())], left);
            if place >= at {
                let mut rest = others.clone();
                let other = rest.remove(place);
                visit(rest, vec![actor.clone().join(other)], left);
            }
        }
    }
}

fn visit(mut live: Vec<Actor>, new: Vec<Actor>, left: usize) {
    for actor in new {
        actor.check();
        for other in &live {
            actor.check_beside(other);
        }
        live.push(actor);
    }
    explore(&live, left - 1);
}

/// Joining the results of a fork gives the original stamp.
#[test]
pub(crate) fn joining_undoes_forking() {
    let mut tried = 0;
    for seed in 0..20 {
        let mut run = Run::new(seed);
        for _ in 0..100 {
            run.step();
            for actor in &run.live {
                let (first, second) = actor.stamp.clone().fork().unwrap();
                let joined = if tried % 2 == 0 { first.join(second) } else { second.join(first) };
                assert_eq!(
                    joined.as_ref(),
                    Ok(&actor.stamp),
                    "{} is forked and joined to {joined:?}",
                    actor.stamp
                );
                tried += 1;
            }
        }
    }
}

/// All strings of up to two bytes, and many longer ones, are rejected or equal the encoding of the decoded
/// stamp.
#[test]
pub(crate) fn only_canonical_encodings_are_decoded() {
    let mut rng = Rng::new(7);
    let short = (0..=u16::MAX).map(|bits| bits.to_be_bytes().to_vec());
    let shorter = (0..=u8::MAX).map(|bits| vec![bits]);
    let longer = (0..depth::scaled(100_000)).map(|_| rng.draw().to_be_bytes()[..5].to_vec());
    for bytes in short.chain(shorter).chain(longer) {
        let Ok(stamp) = Stamp::decode(&bytes, Limits::default()) else { continue };
        assert_eq!(stamp.encode(), bytes, "{bytes:?} is decoded to {stamp}, which is {:?}", stamp.encode());
    }
}

/// Every stamp that fits into two bytes, whether a run can produce it or not, forks and records events
/// according to the paper's rules. So does comparing and joining many pairs of them.
#[test]
fn every_small_stamp_obeys_the_rules() {
    let decoded =
        (0..=u16::MAX).filter_map(|bits| Stamp::decode(&bits.to_be_bytes(), Limits::default()).ok());
    let mut stamps = Vec::new();
    for stamp in decoded {
        let model = model::parse(&stamp.to_string()).unwrap();
        alone(&stamp, &model);
        stamps.push((stamp, model));
    }
    for left in stamps.iter().step_by(if depth::is_full() { 5 } else { 499 }) {
        for right in stamps.iter().step_by(7) {
            beside(left, right);
        }
    }
}

fn alone(stamp: &Stamp, model: &model::Stamp) {
    let mut risen = stamp.clone();
    let expected = model.event();
    let recorded = risen.event();
    assert_eq!(recorded.is_ok(), expected.is_some(), "{stamp}: {recorded:?}");
    if let Some(expected) = expected {
        assert_eq!(risen.to_string(), expected.to_string(), "{stamp}");
    }

    let (first, second) = stamp.clone().fork().unwrap();
    let (first_expected, second_expected) = model.fork();
    assert_eq!(first.to_string(), first_expected.to_string(), "{stamp}");
    assert_eq!(second.to_string(), second_expected.to_string(), "{stamp}");
}

fn beside(left: &(Stamp, model::Stamp), right: &(Stamp, model::Stamp)) {
    let (left, left_model) = left;
    let (right, right_model) = right;
    let joined = left.clone().join(right.clone()).ok().map(|stamp| stamp.to_string());
    let expected = left_model.join(right_model).map(|stamp| stamp.to_string());
    assert_eq!(joined, expected, "{left} and {right}");

    let mut merged = left.clone();
    merged.merge(right).unwrap();
    let expected = left_model.join(&right_model.peek());
    assert_eq!(
        expected.map(|expected| expected.to_string()),
        Some(merged.to_string()),
        "{left} takes in {right} and is {merged}"
    );
    assert_eq!(
        right.descends(left),
        left_model.history.at_most(&right_model.history),
        "{left} is {} {right}",
        left.compare(right)
    );
}
