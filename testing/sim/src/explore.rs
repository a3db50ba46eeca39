// The examples in `exploring.md` need `quorate-subjects`, on which this package cannot depend. So they are
// not doc tests here: `examples/pages.rs` in the repository tests them.
#![cfg_attr(not(doctest), doc = include_str!("../docs/exploring.md"))]

mod action;
mod report;
mod scope;
mod search;
mod start;
mod state;
mod step;
#[cfg(test)]
mod tests;
mod transition;
mod visited;

use core::hash::Hash;

use quorate_machine::Durable;

pub use self::{
    report::{Breach, Counterexample, Coverage, Exploration},
    scope::{Scope, ScopeError},
    search::explore,
    state::{Node, View},
};
use crate::{invariant::Step, subject::Subject};

/// A subject that the model checker [`explore`] can search exhaustively.
///
/// The search identifies states by their hashes, so derive `Hash` for messages, commands, records and images.
/// State machines are hashed with [`Machine::digest`](quorate_machine::Machine::digest). [`Subject::config`],
/// [`Subject::app`] and [`Subject::command`] get a plan that contains only the scope's node count and seed.
pub trait Explored:
    Subject<App: Clone + Hash, Machine: Durable<Message: Hash, Command: Hash, Record: Hash, Image: Hash>>
{
    /// Ghost state (history variables): what the checks remember about earlier steps. It is part of each
    /// explored state, so a smaller ghost means fewer states. Use `()` if the checks look only at the current
    /// state.
    type Ghost: Clone + Default + Hash;

    /// Checks the state after one step of one node. As in [`Invariant::after`](crate::Invariant::after), the
    /// node's application has received the events, but the messages have not left and the records are not on
    /// disk yet.
    ///
    /// # Errors
    /// Returns the violated invariant and the reason.
    fn check(
        &self,
        view: &View<'_, Self>,
        step: &Step<'_, Self>,
        ghost: &mut Self::Ghost,
    ) -> Result<(), Breach>;
}
