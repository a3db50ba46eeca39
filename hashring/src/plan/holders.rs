//! Follows the replicas of a region through its moves, to decide which one is copied and which may be dropped.
//!
//! The moves of a region are made in order, so its holders before each move are known in advance.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use super::{
    change::{Change, Move},
    regions::Region,
};

/// The nodes that have a complete replica of one region, including dead ones.
pub(super) struct Holders<'a> {
    names: Vec<Arc<str>>,
    /// The holders after the last move.
    after: &'a [Arc<str>],
    /// The source of the new replicas that replace none. If possible, it is a node that keeps its own.
    keeper: Option<Arc<str>>,
}

impl<'a> Holders<'a> {
    /// The holders before the first move.
    pub(super) fn before<R: Region>(change: &'a Change<R>) -> Self {
        let keeper = change.kept().next().or(change.old().first());
        Self { names: change.old().to_vec(), after: change.new(), keeper: keeper.cloned() }
    }

    /// The node from which the next move copies, unless it is dead.
    pub(super) fn preferred_source<R>(&self, next: &Move<R>) -> Option<Arc<str>> {
        match next.to {
            Some(_) => next.from.clone().or_else(|| self.keeper.clone()),
            None => None,
        }
    }

    /// Whether the next move may drop its old replica. The replacement must be alive. If there is none, because
    /// the replication factor falls, a live replica stays until a node of the new table is alive, and a dead one
    /// until any replica is.
    ///
    /// For example, a region leaves node `a`, and the nodes die after any copy is complete:
    ///
    /// ```text
    /// old     new   dead   the replica on `a`
    /// a b     b c   a      is dropped, which the caller only has to report
    /// a b     b c   b      is dropped, since `c` has its data
    /// a b     b c   c      stays, since `b` may lack some of its data
    /// a b c   b c   b      is dropped, since `c` remains
    /// a b c   b c   b c    stays, since it is the last live one
    /// a b c   c     c      stays, as does that on `b`, since only a dead one would remain
    /// a b c   c     a c    is dropped, since it is dead too, and `b` remains
    /// ```
    pub(super) fn may_drop<R>(&self, next: &Move<R>, dead: &[&str]) -> bool {
        let is_alive = |name: &Arc<str>| !dead.contains(&name.as_ref());
        if let Some(replacement) = &next.to {
            return is_alive(replacement);
        }

        // Such drops are the last moves of a region, so all nodes of the new table have their replicas.
        if next.from.as_ref().is_some_and(is_alive) {
            return self.after.iter().any(is_alive);
        }
        self.names.iter().any(is_alive)
    }

    /// Advances past a move.
    pub(super) fn apply<R>(&mut self, made: &Move<R>) {
        self.names.retain(|name| Some(name) != made.from.as_ref());
        self.names.extend(made.to.clone());

        // If no node had the region, the first new replica is the source of the others.
        if self.keeper.is_none() {
            self.keeper.clone_from(&made.to);
        }
    }
}

/// Chooses sources in place of dead nodes.
pub(super) struct Substitutes<'a> {
    dead: &'a [&'a str],
    /// How often each node was chosen.
    reads: BTreeMap<Arc<str>, u32>,
}

impl<'a> Substitutes<'a> {
    pub(super) const fn new(dead: &'a [&'a str]) -> Self {
        Self { dead, reads: BTreeMap::new() }
    }

    /// The preferred node if it is alive, or else the live holder that was chosen least often. Without a live
    /// holder, the preferred node remains.
    pub(super) fn choose(&mut self, preferred: Arc<str>, holders: &Holders<'_>) -> Arc<str> {
        if !self.dead.contains(&&*preferred) {
            return preferred;
        }

        let live = holders.names.iter().filter(|name| !self.dead.contains(&name.as_ref()));
        let Some(source) = live.min_by_key(|name| self.reads.get(*name)) else { return preferred };
        *self.reads.entry(Arc::clone(source)).or_default() += 1;
        Arc::clone(source)
    }
}
