#![doc = include_str!("../../docs/two-phase-commit.md")]
