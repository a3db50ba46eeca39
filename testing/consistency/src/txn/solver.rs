//! Checks registers for the levels that need a search: prefix consistency, snapshot isolation and
//! serializability.
//!
//! This is not a general SAT solver: recorded transactions leave few orders open, and each conclusion here
//! can be explained in steps that can be checked.
//!
//! [`polygraph`] collects what the history says about the order of all [`moments`]. [`conclude`] and
//! [`reach`] derive what follows from that. If some pairs of writers still have no order ([`agenda`]),
//! [`suppose`] tries both orders, starting with those of a [`guess`]. If the order of all versions is known,
//! no search is necessary ([`revealed`]).

mod agenda;
mod conclude;
mod explain;
mod guess;
mod moments;
mod polygraph;
mod proof;
mod reach;
mod revealed;
mod run;
mod suppose;

pub use self::{
    proof::{Lemma, Moment, Point, Proof, ProofStep, Reason, Refutation, Solution, Unresolved},
    run::{Solver, SolverOptions, solve},
};
use super::commit_order::CommitOrder;
