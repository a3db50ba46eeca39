use alloc::collections::BTreeMap;
use core::{fmt, time::Duration};

/// What caught a bug.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Catch {
    /// An invariant was violated.
    Violated(&'static str),
    /// The healed nodes did not recover, according to this invariant.
    Stuck(&'static str),
    /// The plan destroyed more disks than the subject claims to tolerate. Generators should not make such
    /// plans, so this never counts as a catch.
    Unrecoverable,
    /// A property test failed.
    Law(&'static str),
    /// A scenario test failed.
    Story(&'static str),
    /// Something other than a state machine panicked: the application, an invariant or a scenario test. This
    /// never counts as a catch.
    Panicked(String),
}

impl Catch {
    /// Whether this is one of the expected ways to catch the bug.
    pub(super) fn is_one_of(&self, names: &[&'static str]) -> bool {
        match self {
            Self::Violated(by) => names.is_empty() || names.contains(by),
            Self::Stuck(by) => names.is_empty() || names.contains(by) || names.contains(&"stuck"),
            Self::Law(_) | Self::Story(_) => true,
            Self::Unrecoverable | Self::Panicked(_) => false,
        }
    }
}

impl fmt::Display for Catch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Violated(by) => f.write_str(by),
            Self::Stuck(by) => write!(f, "stuck: {by}"),
            Self::Unrecoverable => f.write_str("a plan that destroys too many disks"),
            Self::Law(law) => write!(f, "law `{law}`"),
            Self::Story(story) => write!(f, "story: {story}"),
            Self::Panicked(why) => write!(f, "a panic outside the machine: {why}"),
        }
    }
}

/// The results of all hunts for one bug with one generator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bag {
    /// The generator. Empty for a property test or a scenario test.
    pub generator: String,
    /// What caught the bug, and how often.
    pub caught: BTreeMap<Catch, usize>,
    /// How many seeds each successful hunt took. Empty for a scenario test.
    pub seeds: Vec<u64>,
    /// How much wall-clock time each successful hunt took.
    pub took: Vec<Duration>,
    /// How many hunts missed the bug.
    pub missed: usize,
}

impl Bag {
    pub(super) fn new(generator: &str) -> Self {
        let caught = BTreeMap::new();
        let seeds = Vec::new();
        let took = Vec::new();
        Self { generator: generator.to_owned(), caught, seeds, took, missed: 0 }
    }

    /// Records a successful hunt: what caught the bug, after how many seeds, and after how much time.
    pub(super) fn note(&mut self, by: Catch, seeds: Option<u64>, took: Duration) {
        *self.caught.entry(by).or_default() += 1;
        self.seeds.extend(seeds);
        self.took.push(took);
    }

    /// The number of hunts.
    pub fn hunts(&self) -> usize {
        self.times() + self.missed
    }

    /// The number of successful hunts.
    pub fn times(&self) -> usize {
        self.took.len()
    }

    /// The median number of seeds.
    pub fn median_seeds(&self) -> Option<u64> {
        median(&self.seeds)
    }

    /// The median time.
    pub fn median_took(&self) -> Option<Duration> {
        median(&self.took)
    }
}

fn median<T: Copy + Ord>(all: &[T]) -> Option<T> {
    let mut sorted = all.to_vec();
    sorted.sort_unstable();
    sorted.get(sorted.len() / 2).copied()
}
