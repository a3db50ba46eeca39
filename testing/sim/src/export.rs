//! Exports runs and histories to other tools.
//!
//! - [`Recording::shiviz`](crate::Recording::shiviz): the happens-before relation, for ShiViz.
//! - [`History::jepsen`](crate::History::jepsen): operations in Jepsen's format, for Knossos, Elle and other
//!   tools that read EDN.
//! - [`History::porcupine`](crate::History::porcupine): operations and events, for Porcupine.
//!
//! A recording contains everything that ShiViz needs. For histories, [`Exported`] describes the operations.

mod call;
mod jepsen;
mod porcupine;
mod processes;
mod shiviz;
mod value;

pub(crate) use crate::export::processes::Processes;
pub use crate::export::{
    jepsen::Exported,
    value::{Value, keyed},
};
