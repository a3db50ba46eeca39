#![doc = include_str!("../docs/flow-control.md")]
