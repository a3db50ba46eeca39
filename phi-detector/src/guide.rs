//! [Driving a state machine]: quorate_machine::driving
#![doc = include_str!("../docs/guide.md")]
