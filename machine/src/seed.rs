use core::fmt;

use crate::Rng;

/// What distinguishes one start of a state machine from all others: a random number, and the wall-clock time.
///
/// State machines derive timeouts from it, and identifiers that must never repeat, even after a lost disk. So it is
/// neither `Copy` nor `Clone`: give each start of each state machine its own `Seed::random()`.
///
/// ```
/// use quorate_machine::Seed;
///
/// assert_ne!(Seed::random().number(), Seed::random().number());
/// ```
///
/// One seed cannot be used twice:
///
/// ```compile_fail,E0382
/// # fn start(_: quorate_machine::Seed) {}
/// let seed = quorate_machine::Seed::random();
/// start(seed);
/// start(seed);
/// ```
pub struct Seed {
    number: u64,
    unix_nanos: u64,
    /// Draws the numbers of the derived seeds.
    derived: Rng,
}

impl Seed {
    /// A new seed, from the random number generator and the clock of the operating system.
    ///
    /// It needs the feature `random`, which is on by default and links `std`. A target without an operating system,
    /// such as `wasm32-unknown-unknown`, lacks this function: use [`from_parts`](Self::from_parts) there.
    ///
    /// # Panics
    /// If the operating system provides no random numbers, like the standard library's `HashMap::new`.
    #[cfg(all(feature = "random", not(any(target_os = "none", target_os = "unknown"))))]
    pub fn random() -> Self {
        let number = getrandom::u64().expect("the operating system provides random numbers");
        // A clock before 1970 must not give every start the same time.
        let since_1970 = std::time::UNIX_EPOCH.elapsed().unwrap_or_else(|error| error.duration());
        Self::from_parts(number, u64::try_from(since_1970.as_nanos()).unwrap_or(u64::MAX))
    }

    /// A seed for a simulation, or for a target without `std`.
    ///
    /// `random` must differ at every start of every state machine. `unix_nanos` is the wall-clock time, in
    /// nanoseconds since 1970. Constants lose data after a restart, so they only suit tests.
    pub const fn from_parts(random: u64, unix_nanos: u64) -> Self {
        Self { number: random, unix_nanos, derived: Rng::new(random) }
    }

    /// The random number, for [`Rng::new`].
    pub const fn number(&self) -> u64 {
        self.number
    }

    /// The wall-clock time of the start, in nanoseconds since 1970.
    pub const fn unix_nanos(&self) -> u64 {
        self.unix_nanos
    }

    /// A seed for an embedded state machine. Each call returns another number, with the same time.
    ///
    /// The numbers are the draws of `Rng::new(self.number())`, so derive a seed for your own generator too.
    ///
    /// ```
    /// # use quorate_machine::Seed;
    /// let mut seed = Seed::random();
    /// let first = seed.derive();
    /// let second = seed.derive();
    /// assert_ne!(first.number(), second.number());
    /// assert_eq!(first.unix_nanos(), second.unix_nanos());
    /// ```
    #[must_use]
    #[doc(alias("split", "fork"))]
    pub fn derive(&mut self) -> Self {
        Self::from_parts(self.derived.draw(), self.unix_nanos)
    }
}

/// Omits the number, from which state machines derive the secrets of their hash tables.
impl fmt::Debug for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Seed").field("unix_nanos", &self.unix_nanos).finish_non_exhaustive()
    }
}
