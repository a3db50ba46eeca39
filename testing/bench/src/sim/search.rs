use core::{fmt, str::FromStr};

use quorate_sim::explore::{Scope, explore};

use crate::sim::{stateright, subjects::toy::Toy};

/// A small world whose every interleaving is explored. Nothing crashes, is lost or repeated, and disks answer at once.
#[derive(Clone, Copy, Debug)]
pub struct Search {
    /// The number of nodes. The first one writes.
    pub nodes: u8,
    /// The number of values to write. Each command may go to any node.
    pub commands: u8,
    /// The number of deadlines that pass.
    pub wakes: u8,
}

/// The result of a search that has visited everything and found no violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Found {
    /// The number of different states.
    pub states: u64,
    /// The number of actions.
    pub transitions: u64,
}

/// The explorers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Searcher {
    /// `quorate_sim::explore`.
    Quorate,
    /// stateright's breadth-first checker.
    Stateright,
}

impl Search {
    /// Checks that both searchers have explored the scope. quorate counts the immediate answer of a disk or a wake
    /// as a state of its own, whereas stateright's actor handles it in one step.
    ///
    /// # Panics
    /// Unless quorate has found one to three times as many states.
    pub fn check(&self, quorate: Found, stateright: Found) {
        let is_alike = (stateright.states..=3 * stateright.states).contains(&quorate.states);
        assert!(
            is_alike,
            "the searchers have done different work in {self:?}: {quorate:?} and {stateright:?}"
        );
    }
}

impl Searcher {
    /// All explorers.
    pub const ALL: [Self; 2] = [Self::Quorate, Self::Stateright];

    /// Visits every state of the scope.
    ///
    /// # Panics
    /// If an invariant was violated, or the search did not finish.
    pub fn run(self, search: Search) -> Found {
        match self {
            Self::Quorate => quorate(search),
            Self::Stateright => stateright::run(search),
        }
    }

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Quorate => "quorate",
            Self::Stateright => "stateright",
        }
    }
}

fn quorate(search: Search) -> Found {
    let Search { nodes, commands, wakes } = search;
    let small = Scope { nodes, commands, wakes, crashes: 0, drops: 0, duplicates: 0, ..Scope::default() };
    let report = explore(&Toy::default(), &Scope { delays: Some(0), states: u32::MAX, ..small });
    assert!(report.closed && report.counterexample.is_none(), "{report}");
    Found { states: report.states, transitions: report.transitions }
}

impl fmt::Display for Searcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Searcher {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let known = || Self::ALL.map(Self::name).join(", ");
        Self::ALL
            .into_iter()
            .find(|searcher| searcher.name() == name)
            .ok_or_else(|| format!("{name} is none of {}", known()))
    }
}
