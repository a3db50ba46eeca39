//! Linearizability: is there an order of the operations that respects real time and that the object's
//! specification allows?

pub mod explain;
mod linearizer;
mod minimize;
mod online;
mod options;
mod search;
pub(crate) mod shortcut;
mod verdict;

pub(crate) use self::search::{Insertion, Memo, SlotSet};
pub use self::{
    linearizer::{Linearizer, OPEN_MAX, check},
    minimize::{Keep, Minimized, Minimizer},
    online::{Online, Standing},
    options::{Options, Reduction, Reductions},
    verdict::{Configuration, Counterexample, Flaw, Unknown, Verdict, Witness},
};
