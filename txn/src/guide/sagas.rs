//! [Driving a state machine]: quorate_machine::driving
//! [Recovering from failures]: quorate_machine::recovery
#![doc = include_str!("../../docs/sagas.md")]
