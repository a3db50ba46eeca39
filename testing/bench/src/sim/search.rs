//! The search of the model checkers, and the check of their results.

use core::{fmt, str::FromStr};

use quorate_sim::explore::{Scope, explore};

use crate::sim::{stateright, subjects::toy::Toy};

/// A small system whose every interleaving is explored. No node crashes, no message is lost or duplicated, and
/// disks respond immediately.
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
pub struct SearchCounts {
    /// The number of different states.
    pub states: u64,
    /// The number of actions.
    pub transitions: u64,
}

/// The model checkers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModelChecker {
    /// `quorate_sim::explore`.
    Quorate,
    /// stateright's breadth-first checker.
    Stateright,
}

impl Search {
    /// Checks that both model checkers have explored the scope. quorate counts the immediate answer of a disk or a wake
    /// as a state of its own, whereas stateright's actor handles it in one step.
    ///
    /// # Panics
    /// Unless quorate has found one to three times as many states.
    pub fn check(&self, quorate: SearchCounts, stateright: SearchCounts) {
        let is_alike = (stateright.states..=3 * stateright.states).contains(&quorate.states);
        assert!(
            is_alike,
            "the searchers have done different work in {self:?}: {quorate:?} and {stateright:?}"
        );
    }
}

impl ModelChecker {
    /// All model checkers.
    pub const ALL: [Self; 2] = [Self::Quorate, Self::Stateright];

    /// Visits every state of the scope.
    ///
    /// # Panics
    /// If an invariant was violated, or the search did not finish.
    pub fn run(self, search: Search) -> SearchCounts {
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

fn quorate(search: Search) -> SearchCounts {
    let Search { nodes, commands, wakes } = search;
    let scope = Scope {
        nodes,
        commands,
        wakes,
        crashes: 0,
        drops: 0,
        duplicates: 0,
        delays: Some(0),
        states: u32::MAX,
        ..Scope::default()
    };

    let report = explore(&Toy::default(), &scope);
    assert!(report.closed && report.counterexample.is_none(), "{report}");
    SearchCounts { states: report.states, transitions: report.transitions }
}

impl fmt::Display for ModelChecker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for ModelChecker {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let known = || Self::ALL.map(Self::name).join(", ");
        Self::ALL
            .into_iter()
            .find(|model_checker| model_checker.name() == name)
            .ok_or_else(|| format!("{name} is none of {}", known()))
    }
}
