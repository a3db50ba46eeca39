//! [Driving a state machine]: quorate_machine::driving
//! [files]: quorate_machine::driving#configuration-files
#![doc = include_str!("../docs/guide.md")]
