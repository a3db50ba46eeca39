//! Compares the costs of a case with few and with many commands: its verdict, and its row of the table.
#![expect(clippy::cast_precision_loss, reason = "ratios of counts")]

use crate::{
    case::{Backlog, Case},
    meter::{Cost, Kind, Measurement},
};

pub(crate) const FEW: usize = 100;
pub(crate) const MANY: usize = 1_000;

/// A cost must grow by less than this factor.
const GROWTH_LIMIT: f64 = 2.0;

pub(crate) const HEADER: &str = "\
| case | waiting | command | message | sync | wake | recovery | growth |
|---|---:|---:|---:|---:|---:|---:|---:|";

pub(crate) struct Comparison<'a> {
    pub(crate) case: &'a Case,
    pub(crate) few: Measurement,
    pub(crate) many: Measurement,
}

/// The costs of a class of inputs that occurs in both measurements.
#[derive(Clone, Copy)]
struct Pair {
    kind: Kind,
    few: Cost,
    many: Cost,
}

impl Pair {
    /// An input may work in proportion to its effects, so only what grows both per input and per effect counts.
    fn growth(self) -> f64 {
        let by_input = per_input(self.many) / per_input(self.few);
        let by_effect = per_effect(self.many) / per_effect(self.few);
        by_input.min(by_effect)
    }
}

fn per_input(cost: Cost) -> f64 {
    cost.instructions as f64 / cost.inputs as f64
}

fn per_effect(cost: Cost) -> f64 {
    cost.instructions as f64 / (cost.inputs + cost.effects) as f64
}

impl Comparison<'_> {
    /// Returns why the case fails, if it does.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.check_backlog(&self.few, FEW)?;
        self.check_backlog(&self.many, MANY)?;

        let Some(worst) = self.worst(&Kind::ALL) else {
            return Err("no input was counted".into());
        };
        if worst.growth() >= GROWTH_LIMIT && !self.case.is_exception {
            return Err(format!("the cost of a {} grows {:.1} times", worst.kind.name(), worst.growth()));
        }
        Ok(())
    }

    fn check_backlog(&self, measurement: &Measurement, size: usize) -> Result<(), String> {
        let Measurement { waiting, left, .. } = *measurement;
        let is_as_expected = match self.case.backlog {
            Backlog::Drains | Backlog::Stays => waiting >= size - size / 10,
            Backlog::None => waiting <= size / 10,
        };
        if !is_as_expected {
            return Err(format!("{waiting} of {size} commands waited, so the case misses its purpose"));
        }

        if self.case.backlog == Backlog::Drains && left > 0 {
            return Err(format!("{left} of {size} commands did not end after the fault"));
        }
        Ok(())
    }

    /// Each column shows the phase in which its cost grows most.
    pub(crate) fn row(&self) -> String {
        let mut cells = vec![self.case.name.clone(), format!("{} / {}", self.few.waiting, self.many.waiting)];
        for kind in Kind::ALL {
            match self.worst(&[kind]) {
                Some(pair) => cells.push(format!("{:.0} / {:.0}", per_input(pair.few), per_input(pair.many))),
                None => cells.push(String::new()),
            }
        }

        let growth = self.worst(&Kind::ALL).map_or(f64::NAN, Pair::growth);
        let note = if self.case.is_exception { " (exception)" } else { "" };
        cells.push(format!("{growth:.1}{note}"));
        format!("| {} |", cells.join(" | "))
    }

    /// The class of these kinds whose cost grows most.
    fn worst(&self, kinds: &[Kind]) -> Option<Pair> {
        let mut pairs = Vec::new();
        for (class, few) in &self.few.costs {
            let Some(many) = self.many.costs.get(class) else { continue };
            // Only a backlog that drains has a recovery.
            let is_meaningful = class.kind != Kind::Recovery || self.case.backlog == Backlog::Drains;
            if is_meaningful && kinds.contains(&class.kind) {
                pairs.push(Pair { kind: class.kind, few: *few, many: *many });
            }
        }
        pairs.into_iter().max_by(|a, b| a.growth().total_cmp(&b.growth()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::meter::{Class, Phase};

    const WAKES: Class = Class { kind: Kind::Wake, phase: Phase::Idle };

    fn case() -> Case {
        Case::new("case", |_| {})
    }

    fn measurement(waiting: usize, instructions: u64, effects: usize) -> Measurement {
        let cost = Cost { instructions, inputs: 1, effects };
        Measurement { waiting, left: 0, costs: [(WAKES, cost)].into() }
    }

    /// Checks `many` against one wake of 500 instructions without effects.
    fn check(case: &Case, many: Measurement) -> Result<(), String> {
        Comparison { case, few: measurement(FEW, 500, 0), many }.check()
    }

    #[test]
    fn a_cost_must_not_double() {
        assert_eq!(check(&case(), measurement(MANY, 999, 0)), Ok(()));
        assert_eq!(
            check(&case(), measurement(MANY, 1_000, 0)),
            Err("the cost of a wake grows 2.0 times".into())
        );
    }

    #[test]
    fn a_cost_may_grow_with_the_effects() {
        assert_eq!(check(&case(), measurement(MANY, 5_000, 9)), Ok(()));
        assert!(check(&case(), measurement(MANY, 5_000, 4)).is_err());
    }

    #[test]
    fn an_exception_may_grow_but_needs_its_backlog() {
        assert_eq!(check(&case().exception(), measurement(MANY, 5_000, 0)), Ok(()));
        assert!(check(&case().exception(), measurement(FEW, 500, 0)).is_err());
    }

    #[test]
    fn a_case_needs_the_backlog_that_it_declares() {
        assert!(check(&case(), measurement(899, 500, 0)).is_err());
        assert!(check(&case().backlog(Backlog::None), measurement(MANY, 500, 0)).is_err());

        let stuck = || Measurement { left: 1, ..measurement(MANY, 500, 0) };
        assert!(check(&case(), stuck()).is_err());
        assert_eq!(check(&case().backlog(Backlog::Stays), stuck()), Ok(()));
    }

    #[test]
    fn a_case_needs_inputs() {
        let many = Measurement { waiting: MANY, ..Measurement::default() };
        assert_eq!(check(&case(), many), Err("no input was counted".into()));
    }
}
