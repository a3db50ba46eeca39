//! [driver on tokio]: quorate_machine::tokio_driver
#![doc = include_str!("../../docs/two-phase-commit.md")]
