//! The generators of plans.

use clap::ValueEnum;
use quorate_sim::{Bounds, Plan, generate};

/// A generator of plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Mix {
    /// The generator that the protocol's own tests use
    Default,
    /// A mix of all the following
    All,
    /// No faults
    Calm,
    /// Every kind of fault at a mild rate
    Uniform,
    /// A random half of the fault kinds, at any rate
    Swarm,
    /// Crashes right after a chosen record, message or event
    Targeted,
    /// Nodes are blocked one after the other, and released in another order
    Swizzle,
    /// Every new leader crashes, or is partitioned or paused
    Ladder,
    /// Some links deliver nothing until the end
    Priority,
}

impl Mix {
    /// The simulator's generator; `None` for the machine's own.
    pub(super) const fn generator(self) -> Option<fn(u64, &Bounds) -> Plan> {
        Some(match self {
            Self::Default => return None,
            Self::All => generate::mix,
            Self::Calm => generate::calm,
            Self::Uniform => generate::uniform,
            Self::Swarm => generate::swarm,
            Self::Targeted => generate::targeted,
            Self::Swizzle => generate::swizzle,
            Self::Ladder => generate::ladder,
            Self::Priority => generate::priority,
        })
    }
}
