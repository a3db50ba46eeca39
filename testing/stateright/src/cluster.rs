//! The operations on a cluster. Stateright's model of actors delivers the messages and restarts the nodes.

use std::{fmt, mem, sync::Arc, time::Duration};

use quorate_machine::Tag;
use stateright::{
    Model, Property,
    actor::{ActorModel, Id, LossyNetwork, Network},
};

use crate::{
    app::{App, CommandOf, Kind},
    hashed::Hashed,
    node::{Node, Step, Timer, node_id},
    scope::{Budget, Scope},
    world::World,
};

/// A cluster that needs more steps than this to settle counts as stuck.
pub(crate) const SETTLING_STEPS_MAX: usize = 20_000;

pub(crate) type Hook = Arc<dyn Fn() + Send + Sync>;

/// The model that Stateright checks.
pub struct Cluster<A: App> {
    actors: ActorModel<Node<A>>,
    pub(crate) initial: Vec<World<A>>,
    pub(crate) app_properties: Vec<Property<Self>>,
    pub(crate) before_action: Hook,
}

impl<A: App> Cluster<A> {
    /// Returns a model without initial states, and the state in which all nodes have just started.
    pub(crate) fn start(
        app: A,
        scope: Scope,
        steps_left: Option<u32>,
        before_action: Hook,
    ) -> (Self, World<A>) {
        assert!(app.nodes() <= 8, "a cluster has at most 8 nodes");

        let is_walk = steps_left.is_some();
        let actors = ActorModel::new((), ())
            .actors((0..app.nodes()).map(|_| Node { app: app.clone(), scope, is_walk }))
            .lossy_network(if is_walk { LossyNetwork::Yes } else { LossyNetwork::No })
            .init_network(Network::new_unordered_nonduplicating([]))
            .max_crashes(1);

        let mut world = World {
            app: Arc::new(app),
            actors: actors.init_states().remove(0),
            left: Budget::NONE,
            steps_left,
            lost_disk: None,
            stopped: Vec::new(),
            is_stuck: false,
            has_panicked: false,
        };
        world.pass_events();

        (Self { actors, initial: Vec::new(), app_properties: A::properties(), before_action }, world)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = Id> + use<A> {
        (0..self.actors.actors.len()).map(Id::from)
    }

    /// The deliveries, losses, timers and crashes that are possible.
    pub(crate) fn steps(&self, world: &World<A>) -> Vec<Step<A>> {
        let mut steps = Vec::new();
        self.actors.actions(&world.actors, &mut steps);
        steps.retain(|step| !matches!(step, Step::<A>::Timeout(id, _) | Step::<A>::Crash(id) if world.stopped.contains(id)));
        steps
    }

    pub(crate) fn step(&self, world: &mut World<A>, step: Step<A>) {
        world.actors = self.actors.next_state(&world.actors, step).expect("each step changes its node");
        world.pass_events();

        for stopped in world.stopped.clone() {
            world.lose_messages(|_, to| to == stopped);
        }
    }

    pub(crate) fn submit(&self, world: &mut World<A>, id: Id, tag: Tag, command: CommandOf<A>) {
        Arc::make_mut(&mut world.app).on_submit(node_id(id), tag, &command);
        self.step(world, Step::<A>::Timeout(id, Timer::Submit(tag, Hashed::new(command))));
    }

    /// A node that stays down is like one that takes no step, so it recovers immediately.
    pub(crate) fn restart(&self, world: &mut World<A>, id: Id) {
        Arc::make_mut(&mut world.app).on_crash(node_id(id));
        self.step(world, Step::<A>::Crash(id));
        self.step(world, Step::<A>::Recover(id));
    }

    /// Restarts a node with an empty disk.
    pub(crate) fn lose_disk(&self, world: &mut World<A>, id: Id) {
        if A::FORBIDS_LATE_MESSAGES {
            world.lose_messages(|from, _| from == id);
        }

        let disk = world.actors.actor_storages[usize::from(id)].as_mut().expect("each step saves the disk");
        disk.lost.push(mem::take(&mut disk.image));
        world.lost_disk = Some(id);
        self.restart(world, id);
    }

    /// Restarts a node with the first disk that it has lost. Its present one takes that place.
    pub(crate) fn return_disk(&self, world: &mut World<A>, id: Id) {
        let disk = world.actors.actor_storages[usize::from(id)].as_mut().expect("each step saves the disk");
        mem::swap(&mut disk.image, &mut disk.lost[0]);
        self.restart(world, id);
    }

    /// Advances all clocks to the next deadline of any node.
    pub(crate) fn tick(&self, world: &mut World<A>) {
        let wait = world.actors.actor_states.iter().filter_map(|process| process.wait()).min();
        self.pause_all(world, wait.unwrap_or_default());
    }

    fn pause_all(&self, world: &mut World<A>, duration: Duration) {
        for id in self.ids() {
            self.step(world, Step::<A>::Timeout(id, Timer::Pause(duration)));
        }
    }

    /// Takes one step that is no fault, takes no time, and uses only open links. Returns whether there was one.
    pub(crate) fn work(&self, world: &mut World<A>, is_open: impl Fn(Id, Id) -> bool) -> bool {
        // Each link delivers in order, so that a script does not depend on the hashes of messages.
        let rank = |step: &Step<A>| match step {
            Step::<A>::Timeout(id, Timer::Flush) => Some((0, 0, *id)),
            Step::<A>::Timeout(id, Timer::SyncAll) => Some((1, 0, *id)),
            Step::<A>::Deliver { src, dst, msg } if is_open(*src, *dst) => Some((2, msg.sequence, *src)),
            _ => None,
        };
        let steps = self.steps(world).into_iter().filter(|step| rank(step).is_some());
        if let Some(step) = steps.min_by_key(rank) {
            self.step(world, step);
            return true;
        }

        for id in self.ids() {
            if let Some(reply) = world.app.commands(node_id(id), Kind::Reply).into_iter().next() {
                self.submit(world, id, Kind::Reply.tag(0), reply);
                return true;
            }
        }
        false
    }

    /// Runs without faults until no message is in flight and no work is left. Returns false if that takes too long.
    pub(crate) fn settle(&self, world: &mut World<A>) -> bool {
        for _ in 0..SETTLING_STEPS_MAX {
            if self.work(world, |_, _| true) {
                continue;
            }
            if world.app.is_settled(&world.nodes()) {
                return true;
            }
            self.tick(world);
        }
        false
    }
}

impl<A: App> fmt::Debug for Cluster<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("initial", &self.initial).finish_non_exhaustive()
    }
}
