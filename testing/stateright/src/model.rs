//! Which actions are possible in a state, and what each one does.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use stateright::{
    Expectation, Model, Property,
    actor::{Envelope, Id, Network},
};

use crate::{
    app::{App, CommandOf, Kind, MessageOf},
    cluster::Cluster,
    hashed::Hashed,
    node::{Step, Timer, node_id},
    world::World,
};

const PAUSE: Duration = Duration::from_secs(1);

/// The number of the first read after a walk. Those of the budget's commands are lower.
const FINAL_READS: u64 = 256;

/// A transition of the model.
#[derive(Clone, Debug, PartialEq)]
pub enum Action<A: App> {
    Step(Step<A>),
    Submit(Id, Kind, CommandOf<A>),
    Duplicate(Envelope<Hashed<MessageOf<A>>>),
    LoseDisk(Id),
    ReturnDisk(Id),
    /// Advances all clocks to the next deadline.
    Tick,
    /// Ends a walk: the faults stop, the cluster must settle, and each node gets a read.
    Heal,
}

impl<A: App> Model for Cluster<A> {
    type State = World<A>;
    type Action = Action<A>;

    fn init_states(&self) -> Vec<World<A>> {
        self.initial.clone()
    }

    fn actions(&self, world: &World<A>, actions: &mut Vec<Action<A>>) {
        if world.steps_left == Some(0) || self.has_failed(world) {
            return;
        }
        if world.steps_left == Some(1) {
            actions.push(Action::Heal);
            return;
        }

        self.add_steps(world, actions);
        for id in self.ids().filter(|id| !world.stopped.contains(id)) {
            add_commands(world, id, actions);
            if world.left.lost_disks > 0 && A::may_lose_disk(node_id(id), &world.nodes()) {
                actions.push(Action::LoseDisk(id));
            }
            if world.left.returned_disks > 0
                && !world.actors.actor_states[usize::from(id)].disk.lost.is_empty()
            {
                actions.push(Action::ReturnDisk(id));
            }
        }
        if world.steps_left.is_some() {
            self.add_actions_of_walks(world, actions);
        }
    }

    fn next_state(&self, world: &World<A>, action: Action<A>) -> Option<World<A>> {
        (self.before_action)();

        let mut world = world.clone();
        if let Some(steps) = &mut world.steps_left {
            *steps -= 1;
        }

        // As a property, a panic is reported with the steps that lead to it.
        let outcome = catch_unwind(AssertUnwindSafe(|| self.act(&mut world, action)));
        world.has_panicked = outcome.is_err();

        // No step depends on the last message that was delivered, which would multiply the states.
        if let Network::UnorderedDuplicating(_, last) = &mut world.actors.network {
            *last = None;
        }
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = A::properties();
        properties.push(Property::always("no panic", |_, world: &World<A>| !world.has_panicked));
        properties.push(Property::always("settles", |_, world: &World<A>| !world.is_stuck));
        properties
    }
}

impl<A: App> Cluster<A> {
    fn has_failed(&self, world: &World<A>) -> bool {
        let fails = |property: &Property<Self>| {
            property.expectation == Expectation::Always && !(property.condition)(self, world)
        };
        world.has_panicked || self.app_properties.iter().any(fails)
    }

    fn add_steps(&self, world: &World<A>, actions: &mut Vec<Action<A>>) {
        let left = world.left;
        for step in self.steps(world) {
            match &step {
                Step::<A>::Timeout(_, Timer::Timeout) if left.timeouts == 0 => continue,
                Step::<A>::Crash(_) if left.crashes == 0 => continue,
                Step::<A>::Deliver { src, dst, msg } if left.duplicates > 0 => {
                    actions.push(Action::Duplicate(Envelope { src: *src, dst: *dst, msg: msg.clone() }));
                }
                _ => {}
            }
            actions.push(Action::Step(step));
        }
    }

    fn add_actions_of_walks(&self, world: &World<A>, actions: &mut Vec<Action<A>>) {
        for id in self.ids() {
            actions.push(Action::Step(Step::<A>::Timeout(id, Timer::Checkpoint)));
        }

        if world.left.timeouts > 0 {
            for id in self.ids() {
                actions.push(Action::Step(Step::<A>::Timeout(id, Timer::Pause(PAUSE))));
            }
            actions.push(Action::Tick);
        }
    }

    fn act(&self, world: &mut World<A>, action: Action<A>) {
        match action {
            Action::Step(Step::<A>::Crash(id)) => {
                world.left.crashes -= 1;
                self.restart(world, id);
            }
            Action::Step(step) => {
                if matches!(step, Step::<A>::Timeout(_, Timer::Timeout | Timer::Pause(_))) {
                    world.left.timeouts -= 1;
                }
                self.step(world, step);
            }
            Action::Submit(id, kind, command) => {
                let number = spend(world, kind);
                self.submit(world, id, kind.tag(number), command);
            }
            Action::Duplicate(envelope) => {
                world.left.duplicates -= 1;
                if let Network::UnorderedNonDuplicating(counts) = &mut world.actors.network {
                    *counts.entry(envelope).or_default() += 1;
                }
            }
            Action::LoseDisk(id) => {
                world.left.lost_disks -= 1;
                self.lose_disk(world, id);
            }
            Action::ReturnDisk(id) => {
                world.left.returned_disks -= 1;
                self.return_disk(world, id);
            }
            Action::Tick => {
                world.left.timeouts -= 1;
                self.tick(world);
            }
            Action::Heal => world.is_stuck = !self.heal(world),
        }
    }

    /// Returns whether the cluster settles, and does so again after a read on each node.
    fn heal(&self, world: &mut World<A>) -> bool {
        for id in self.ids() {
            if !self.settle(world) {
                return false;
            }

            let node = node_id(id);
            if let Some(read) = world.app.commands(node, Kind::Read).into_iter().next() {
                self.submit(world, id, Kind::Read.tag(FINAL_READS + node.0), read);
            }
        }
        self.settle(world)
    }
}

fn add_commands<A: App>(world: &World<A>, id: Id, actions: &mut Vec<Action<A>>) {
    let left = world.left;
    let kinds =
        [(Kind::Write, left.writes), (Kind::Read, left.reads), (Kind::Chore, left.chores), (Kind::Reply, 1)];

    for (kind, left) in kinds {
        if left > 0 {
            let commands = world.app.commands(node_id(id), kind);
            actions.extend(commands.into_iter().map(|command| Action::Submit(id, kind, command)));
        }
    }
}

/// Takes one command from the budget, and returns its number.
fn spend<A: App>(world: &mut World<A>, kind: Kind) -> u64 {
    let left = match kind {
        Kind::Write => &mut world.left.writes,
        Kind::Read => &mut world.left.reads,
        Kind::Chore => &mut world.left.chores,
        Kind::Reply => return 0,
    };
    *left -= 1;
    u64::from(*left)
}
