//! A key of the store that holds a number, as a model of porcupine-rs.

use porcupine_rs::Model;
use serde::Deserialize;

/// A command with its result, which is `None` if the client has not got one.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub(crate) enum Command {
    Read {
        value: Option<i64>,
    },
    Write {
        value: i64,
    },
    Add {
        amount: i64,
        sum: Option<i64>,
    },
    Swap {
        from: i64,
        to: i64,
        swapped: Option<bool>,
    },
    /// An increment without a result, and the number of those that were called before it.
    ///
    /// Such increments are interchangeable, so the model accepts them only in the order of their calls. Otherwise
    /// the checker would try each subset of them after each command.
    #[serde(skip)]
    OpenIncrement {
        nth: usize,
    },
}

impl Command {
    /// Whether the model accepts any result of this command. A write has no result that it could lack.
    pub(crate) fn lacks_result(self) -> bool {
        match self {
            Self::Read { value } => value.is_none(),
            Self::Write { .. } => false,
            Self::Add { sum, .. } => sum.is_none(),
            Self::Swap { swapped, .. } => swapped.is_none(),
            Self::OpenIncrement { .. } => true,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    value: i64,
    open_increments: usize,
}

impl Model for Key {
    type State = Self;
    type Op = Command;
    type Metadata = ();

    fn init() -> Self {
        Self::default()
    }

    fn step(state: &Self, command: &Command) -> (bool, Self) {
        let mut next = *state;
        let is_legal = next.apply(*command);
        (is_legal, next)
    }
}

impl Key {
    /// Returns whether the command can have its result in this state.
    fn apply(&mut self, command: Command) -> bool {
        match command {
            Command::Read { value } => value.is_none_or(|value| value == self.value),
            Command::Write { value } => {
                self.value = value;
                true
            }
            Command::Add { amount, sum } => {
                self.value += amount;
                sum.is_none_or(|sum| sum == self.value)
            }
            Command::Swap { from, to, swapped } => {
                let is_current = self.value == from;
                if is_current {
                    self.value = to;
                }
                swapped.is_none_or(|swapped| swapped == is_current)
            }
            Command::OpenIncrement { nth } => {
                let is_next = nth == self.open_increments;
                self.value += 1;
                self.open_increments += 1;
                is_next
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The value after a command on the value 1, or `None` if its result is wrong.
    fn after(command: Command) -> Option<i64> {
        let (is_legal, next) = Key::step(&Key { value: 1, open_increments: 0 }, &command);
        is_legal.then_some(next.value)
    }

    #[test]
    fn only_the_right_result_is_legal() {
        assert_eq!(after(Command::Read { value: Some(1) }), Some(1));
        assert_eq!(after(Command::Write { value: 5 }), Some(5));
        assert_eq!(after(Command::Add { amount: 2, sum: Some(3) }), Some(3));
        assert_eq!(after(Command::Swap { from: 1, to: 5, swapped: Some(true) }), Some(5));
        assert_eq!(after(Command::Swap { from: 2, to: 5, swapped: Some(false) }), Some(1));

        assert_eq!(after(Command::Read { value: Some(0) }), None);
        assert_eq!(after(Command::Add { amount: 2, sum: Some(2) }), None);
        assert_eq!(after(Command::Swap { from: 1, to: 5, swapped: Some(false) }), None);
        assert_eq!(after(Command::Swap { from: 2, to: 5, swapped: Some(true) }), None);
    }

    #[test]
    fn a_command_without_a_result_has_its_effect() {
        assert_eq!(after(Command::Swap { from: 1, to: 5, swapped: None }), Some(5));
        assert_eq!(after(Command::OpenIncrement { nth: 0 }), Some(2));
        assert_eq!(after(Command::OpenIncrement { nth: 1 }), None);
    }
}
