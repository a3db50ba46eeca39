//! Prepares a state that is too many steps away for a complete search, and too rare for a walk.

use quorate_machine::NodeId;
use stateright::actor::Id;

use crate::{
    app::{App, CommandOf, Kind},
    cluster::{Cluster, SETTLING_STEPS_MAX},
    node::{Step, Timer, actor_id, node_id},
    world::World,
};

/// The number of a script's first command. Those of the budget's commands and of the final reads are lower.
const FIRST_COMMAND: u64 = 512;

/// Takes chosen steps in a settled cluster, before a search begins. They cost no budget, and the clients see them.
#[derive(Debug)]
pub struct Script<'a, A: App> {
    cluster: &'a Cluster<A>,
    world: &'a mut World<A>,
    next_command: u64,
}

impl<'a, A: App> Script<'a, A> {
    pub(crate) fn new(cluster: &'a Cluster<A>, world: &'a mut World<A>) -> Self {
        Self { cluster, world, next_command: FIRST_COMMAND }
    }

    /// The current state.
    pub fn world(&self) -> &World<A> {
        self.world
    }

    /// Submits a command to a node.
    pub fn submit(&mut self, id: u64, kind: Kind, command: CommandOf<A>) {
        self.cluster.submit(self.world, actor_id(NodeId(id)), kind.tag(self.next_command), command);
        self.next_command += 1;
    }

    /// Delivers messages on the links that are open, from one id to another, until none is left there.
    pub fn deliver(&mut self, is_open: impl Fn(u64, u64) -> bool) {
        while self.cluster.work(self.world, by_number(&is_open)) {}
    }

    /// Delivers messages on the links that are open until the nodes meet a condition. Whenever none is left, the
    /// clock of the node `timed` advances to its deadline.
    ///
    /// # Panics
    /// If the condition is never met.
    #[track_caller]
    pub fn run_until(
        &mut self,
        timed: u64,
        is_open: impl Fn(u64, u64) -> bool,
        is_met: impl Fn(&[&A::M]) -> bool,
    ) {
        let mut steps = 0;
        while !is_met(&self.world.nodes()) {
            steps += 1;
            assert!(steps < SETTLING_STEPS_MAX, "the script does not reach its state");

            if !self.cluster.work(self.world, by_number(&is_open)) {
                self.time_out(timed);
            }
        }
    }

    /// Loses the messages in flight on the selected links, from one id to another.
    pub fn lose(&mut self, is_lost: impl Fn(u64, u64) -> bool) {
        self.world.lose_messages(by_number(&is_lost));
    }

    /// Advances the clock of a node to its deadline.
    pub fn time_out(&mut self, id: u64) {
        self.cluster.step(self.world, Step::<A>::Timeout(actor_id(NodeId(id)), Timer::Timeout));
    }

    /// Crashes a node, and starts it again.
    pub fn restart(&mut self, id: u64) {
        self.cluster.restart(self.world, actor_id(NodeId(id)));
    }

    /// Stops a node permanently, which makes the search much smaller.
    pub fn stop(&mut self, id: u64) {
        self.world.stopped.push(actor_id(NodeId(id)));
        self.lose(|_, to| to == id);
    }

    /// Restarts a node with an empty disk.
    pub fn lose_disk(&mut self, id: u64) {
        self.cluster.lose_disk(self.world, actor_id(NodeId(id)));
    }

    /// Restarts a node with the first disk that it has lost. Its present one takes that place.
    pub fn return_disk(&mut self, id: u64) {
        self.cluster.return_disk(self.world, actor_id(NodeId(id)));
    }
}

fn by_number(selects: &impl Fn(u64, u64) -> bool) -> impl Fn(Id, Id) -> bool {
    |from, to| selects(node_id(from).0, node_id(to).0)
}
