//! The workload of the simulators, and the check of their results.

use core::{fmt, str::FromStr, time::Duration};

use crate::sim::{quorate, turmoil};

/// The latency of every message in both simulators. It is also turmoil's tick, the smallest that tokio's timers can
/// distinguish, so that no tick is empty.
pub(crate) const LATENCY: Duration = Duration::from_millis(1);

/// Longer than a write takes, so that nothing is sent twice.
pub(crate) const RESEND_AFTER: Duration = Duration::from_millis(50);

/// Clients that write to one register each. Each writes the next value when the last one is written.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// The number of nodes that store every register. The first one writes.
    pub nodes: u8,
    /// The number of registers. Each has one pending write.
    pub registers: u32,
    /// The number of values per register.
    pub writes: u64,
}

/// The result of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Values that a majority stores.
    pub writes: u64,
    /// Messages that reached a node.
    pub messages: u64,
}

/// The simulators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Simulator {
    /// quorate-sim.
    Quorate,
    /// turmoil, over its UDP.
    Turmoil,
}

impl Workload {
    /// The result that every simulator must reach: each write is sent to every other node, and each of them replies.
    pub fn expected(&self) -> Outcome {
        let writes = u64::from(self.registers) * self.writes;
        Outcome { writes, messages: writes * 2 * (u64::from(self.nodes) - 1) }
    }

    /// Checks the outcome of a simulator.
    ///
    /// # Panics
    /// If it is not the [expected](Self::expected) one.
    pub fn check(&self, name: &str, outcome: Outcome) {
        assert_eq!(outcome, self.expected(), "{name} has done other work in {self:?}");
    }
}

impl Simulator {
    /// All simulators.
    pub const ALL: [Self; 2] = [Self::Quorate, Self::Turmoil];

    /// Runs the whole workload.
    ///
    /// # Panics
    /// If the result is not the expected one.
    pub fn run(self, workload: Workload) -> Outcome {
        let outcome = match self {
            Self::Quorate => quorate::run(workload),
            Self::Turmoil => turmoil::run(workload),
        };
        workload.check(self.name(), outcome);
        outcome
    }

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Quorate => "quorate",
            Self::Turmoil => "turmoil",
        }
    }
}

impl fmt::Display for Simulator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Simulator {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let known = || Self::ALL.map(Self::name).join(", ");
        Self::ALL
            .into_iter()
            .find(|simulator| simulator.name() == name)
            .ok_or_else(|| format!("{name} is none of {}", known()))
    }
}
