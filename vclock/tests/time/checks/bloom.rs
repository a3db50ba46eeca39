use quorate_sim::depth;
use quorate_vclock::{BloomCausality, BloomClock, Causality, VClock};

use super::execution::{Execution, Kind};

/// The unique name of an event.
fn name(scene: u64, event: u64) -> [u8; 16] {
    (u128::from(scene) << 64 | u128::from(event)).to_be_bytes()
}

/// Two clocks with a common past. Then one event is recorded here and `others` there. It is hidden if the
/// other clock covers its counters.
struct Hiding {
    others: u32,
    trials: u32,
}

impl Hiding {
    /// The event is hidden as often as the formula says, within four standard deviations. When it is, the
    /// reported bound is not below the real probability. The formula: in each of K blocks, one of the others
    /// hits the same of W counters with the probability 1 − (1 − 1/W)^others.
    #[allow(clippy::cast_precision_loss, reason = "small numbers")]
    fn measure<const M: usize, const K: usize>(&self) {
        let width = (M / K) as f64;
        let mut hidden = 0_u32;
        for trial in 0..u64::from(self.trials) {
            let mut past = BloomClock::<M, K>::new();
            for event in 0..20 {
                past.increment(&name(trial, event)).unwrap();
            }
            let mut here = past.clone();
            let mut there = past.clone();
            here.increment(&name(trial, 1000)).unwrap();
            for other in 0..self.others {
                there.increment(&name(trial, 2000 + u64::from(other))).unwrap();
            }

            let mistaken = match here.compare(&there) {
                BloomCausality::ProbablyBefore { mistaken } | BloomCausality::ProbablyEqual { mistaken } => {
                    mistaken
                }
                BloomCausality::ProbablyAfter { .. } | BloomCausality::Concurrent => continue,
            };
            hidden += 1;
            let chance = chance_to_cover(&past, &there);
            assert!(
                admits(mistaken, chance),
                "trial {trial}: mistaken by {mistaken} at most, and by {chance} it was"
            );
        }

        let missed: f64 = (0..self.others).map(|_| 1.0 - 1.0 / width).product();
        let chance: f64 = (0..K).map(|_| 1.0 - missed).product();
        let trials = f64::from(self.trials);
        let hidden = f64::from(hidden);
        let deviation = (trials * chance * (1.0 - chance)).sqrt();
        let off = (hidden - trials * chance) / deviation;
        assert!(
            off.abs() <= 4.0,
            "{M} counters, {K} hashes: {hidden} of {trials} hidden, {off:.1} σ off {chance:.4}"
        );
    }
}

/// Checks several sizes, and few and many events on the other side.
#[test]
pub(crate) fn the_false_positive_rate_matches_the_formula() {
    let trials = if depth::is_full() { 6000 } else { 300 };
    Hiding { others: 1, trials }.measure::<8, 2>();
    Hiding { others: 5, trials }.measure::<32, 1>();
    Hiding { others: 8, trials }.measure::<48, 3>();
    Hiding { others: 16, trials }.measure::<64, 4>();
    Hiding { others: 40, trials: trials / 2 }.measure::<30, 3>();
}

/// The probability that another event, with random hashes, increments only counters in which `other` is ahead
/// of `past`.
#[allow(clippy::cast_precision_loss, reason = "small numbers")]
fn chance_to_cover<const M: usize, const K: usize>(past: &BloomClock<M, K>, other: &BloomClock<M, K>) -> f64 {
    let blocks = past.counters().chunks(M / K).zip(other.counters().chunks(M / K));
    let ahead =
        blocks.map(|(past, other)| past.iter().zip(other).filter(|(past, other)| past < other).count());
    ahead.map(|ahead| ahead as f64 / (M / K) as f64).product()
}

fn admits(mistaken: f64, chance: f64) -> bool {
    mistaken >= chance * (1.0 - 1e-12) && mistaken <= 1.0
}

/// A cause is always reported as before its effect. Checked for clocks so small that most concurrent events
/// are hidden, and for larger ones. For a hidden event, the reported bound is not below the real probability,
/// even after merges.
#[test]
pub(crate) fn causes_are_never_missed() {
    assert_no_cause_is_missed::<4, 2>();
    assert_no_cause_is_missed::<60, 3>();
}

fn assert_no_cause_is_missed<const M: usize, const K: usize>() {
    for seed in 0..12 {
        let execution = Execution::random(seed, 4, 100);
        let stamps = stamped::<M, K>(seed, &execution);
        for left in &stamps {
            for right in &stamps {
                let exact = left.exact.compare(&right.exact);
                let found = left.bloom.compare(&right.bloom);
                let case =
                    || format!("seed {seed}: {} is {exact} {}, shown as {found:?}", left.exact, right.exact);
                let mistaken = match found {
                    // This holds even if the clocks are equal: an event may be hidden by others that its own
                    // clock was merged with.
                    BloomCausality::ProbablyBefore { mistaken }
                    | BloomCausality::ProbablyEqual { mistaken } => Some(mistaken),
                    BloomCausality::ProbablyAfter { .. } | BloomCausality::Concurrent => None,
                };

                if matches!(exact, Causality::Before | Causality::Equal) {
                    assert!(mistaken.is_some(), "{}", case());
                }
                if let (Causality::Concurrent, Some(mistaken)) = (exact, mistaken) {
                    assert!(admits(mistaken, chance_to_cover(&left.past, &right.bloom)), "{}", case());
                }
            }
        }
    }
}

/// The clocks of an event, and one of them as it was before the event but after merging the received message.
struct Stamped<const M: usize, const K: usize> {
    exact: VClock<usize>,
    bloom: BloomClock<M, K>,
    past: BloomClock<M, K>,
}

fn stamped<const M: usize, const K: usize>(seed: u64, execution: &Execution) -> Vec<Stamped<M, K>> {
    let mut clocks = vec![(VClock::new(), BloomClock::new()); execution.actors];
    let mut stamps: Vec<Stamped<M, K>> = Vec::new();
    for (number, event) in execution.events.iter().enumerate() {
        let (exact, bloom) = &mut clocks[event.actor];
        if let Kind::Receive(sent) = event.kind {
            exact.merge(&stamps[sent].exact);
            bloom.merge(&stamps[sent].bloom);
        }
        let past = bloom.clone();
        exact.increment(event.actor).unwrap();
        bloom.increment(&name(seed, super::count(number))).unwrap();
        stamps.push(Stamped { exact: exact.clone(), bloom: bloom.clone(), past });
    }
    stamps
}
