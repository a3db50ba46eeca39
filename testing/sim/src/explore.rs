// Its examples need `quorate-subjects`, which this package cannot have: `examples/pages.rs` in the repository tests them.
#![cfg_attr(not(doctest), doc = include_str!("../docs/exploring.md"))]

mod action;
mod names;
mod report;
mod scene;
mod scope;
mod search;
mod start;
mod step;
#[cfg(test)]
mod tests;
mod turn;

use core::hash::Hash;

use quorate_machine::Durable;

pub use self::{
    report::{Breach, Counterexample, Coverage, Exploration},
    scene::{Node, View},
    scope::{Scope, ScopeError},
    search::explore,
};
use crate::{invariant::Step, subject::Subject};

/// A subject that [`explore`] can search exhaustively.
///
/// The search recognises states by their hashes, so derive `Hash` for messages, commands, records and images.
/// Machines hash themselves ([`Machine::digest`](quorate_machine::Machine::digest)). [`Subject::config`],
/// [`Subject::app`] and [`Subject::command`] get a plan that has only the scope's nodes and seed.
pub trait Explored:
    Subject<App: Clone + Hash, Machine: Durable<Message: Hash, Command: Hash, Record: Hash, Image: Hash>>
{
    /// What the checks remember of the steps so far (history variables). It is part of the state, so a smaller ghost
    /// means fewer states. Use `()` if the checks look only at the present.
    type Ghost: Clone + Default + Hash;

    /// Checks the state after one step of one node. As in [`Invariant::after`](crate::Invariant::after), the node's
    /// application has received the events, but the messages have not left and the records are not on disk yet.
    ///
    /// # Errors
    /// Returns what is violated, and how.
    fn check(
        &self,
        view: &View<'_, Self>,
        step: &Step<'_, Self>,
        ghost: &mut Self::Ghost,
    ) -> Result<(), Breach>;
}
