//! Checks registers for the levels that need a search: prefix consistency, snapshot isolation and
//! serializability.
//!
//! A history satisfies a level if the writers of each key can be ordered so that the dependency graph has no
//! cycle. This is not a general SAT solver: recorded transactions leave few orders open, and each inference
//! here can be explained in steps that can be checked.
//!
//! [`run`] goes through these phases, and stops at the first one that decides:
//!
//! 1. [`polygraph`] collects the [`edges`] that the history shows directly. They connect [`moments`], which
//!    are the starts and commits of transactions.
//! 2. If the reads show the order of all versions, [`known_version_order`] decides in linear time.
//! 3. [`greedy`] tries to find a valid order without backtracking.
//! 4. [`propagate`] derives the edges that follow from the known ones. [`reachability`] keeps their
//!    transitive closure, which [`chains`] make compact.
//! 5. [`open_pairs`] lists the pairs of writers that still have no order, and [`backjumping`] tries both
//!    orders of each.
//!
//! [`explain`] turns a cycle into a [`proof`].

mod backjumping;
mod chains;
mod edges;
mod explain;
mod greedy;
mod known_graph;
mod known_version_order;
mod moments;
mod open_pairs;
mod polygraph;
mod proof;
mod propagate;
mod reachability;
mod run;
mod writers;

pub use self::{
    proof::{Lemma, Moment, Point, Proof, ProofStep, Reason, Refutation, Solution, Unresolved},
    run::{Solver, SolverOptions, solve},
};
use super::commit_order::CommitOrder;
