//! [Driving a state machine]: quorate_machine::driving
//! [Recovering from failures]: quorate_machine::recovery
//! [README]: crate#two-phase-commit
//! [rules]: crate#rules-for-two-phase-commit
#![doc = include_str!("../../docs/two-phase-commit.md")]
