//! [Changing a type]: self#deployments
//! [Driving a state machine]: quorate_machine::driving
//! [Recovering from failures]: quorate_machine::recovery
//! [`quorate-service`]: crate#a-saga-with-failover
#![doc = include_str!("../../docs/sagas.md")]
