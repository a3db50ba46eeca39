//! Chooses the actions of a random walk. A uniform choice would spend all faults before the first election.

use quorate_machine::{NodeId, Rng};
use stateright::{Chooser, actor::Id};

use crate::{
    app::{App, Kind},
    cluster::Cluster,
    model::Action,
    node::{Step, Timer, actor_id},
    world::World,
};

/// The weight of a delivery or a sync, to which the others are relative.
const NORMAL: u64 = 10_000;

#[derive(Clone)]
pub(crate) struct Weighted;

pub(crate) struct Walk {
    rng: Rng,
    rates: Rates,
    faults: Faults,
}

/// Factors that make each class of actions absent, rare or frequent for a whole walk (swarm testing).
struct Rates {
    fault_changes: u64,
    slow_messages: u64,
    losses_on_blocked_links: u64,
    losses: u64,
    duplicates: u64,
    crashes: u64,
    lost_disks: u64,
    timeouts: u64,
    pauses: u64,
    ticks: u64,
    /// One for each `Kind`.
    commands: [u64; 4],
}

/// The faults that last for a part of a walk.
#[derive(Default)]
struct Faults {
    /// The messages from node `a` to node `b` are held back if bit `8 * a + b` is set.
    blocked_links: u64,
    /// The node whose disk and application stall.
    stalled: Option<Id>,
    /// The node whose clock stands still.
    frozen: Option<Id>,
    /// Selects the messages that are slow on any link.
    salt: u64,
}

impl<A: App> Chooser<Cluster<A>> for Weighted {
    type State = Walk;

    fn new_state(&self, seed: u64) -> Walk {
        let mut rng = Rng::new(seed);
        let rates = Rates::draw(&mut rng);
        Walk { rng, rates, faults: Faults::default() }
    }

    /// One walk in eight begins with nodes that have just started, and the others with a settled cluster.
    fn choose_initial_state(&self, walk: &mut Walk, _: &[World<A>]) -> usize {
        usize::from(walk.rng.below(8) == 0)
    }

    fn choose_action(&self, walk: &mut Walk, world: &World<A>, actions: &[Action<A>]) -> usize {
        if walk.rng.below(10 + 3 * walk.rates.fault_changes) == 0 {
            walk.faults = Faults::draw(&mut walk.rng, world.app.nodes());
        }

        let mut commands = [0; 4];
        for action in actions {
            if let Action::Submit(_, kind, _) = action {
                commands[*kind as usize] += 1;
            }
        }

        let weights: Vec<u64> = actions.iter().map(|action| walk.weight(action, commands)).collect();
        pick(&mut walk.rng, &weights)
    }
}

impl Walk {
    /// The possible `commands` of each kind share one weight.
    fn weight<A: App>(&self, action: &Action<A>, commands: [u64; 4]) -> u64 {
        let rates = &self.rates;
        match action {
            Action::Step(step) => self.weight_of_step::<A>(step),
            Action::Submit(id, Kind::Reply, _) if self.faults.stalled == Some(*id) => 50,
            Action::Submit(_, Kind::Reply, _) => 500 * (1 + rates.commands[Kind::Reply as usize]),
            Action::Submit(_, kind, _) => {
                let shared = 100 * (1 + rates.commands[*kind as usize]);
                shared.div_ceil(commands[*kind as usize])
            }
            Action::Duplicate(_) => 20 * rates.duplicates,
            Action::LoseDisk(_) | Action::ReturnDisk(_) => 5 * rates.lost_disks,
            Action::Tick => 50 * rates.ticks,
            Action::Heal => 1,
        }
    }

    fn weight_of_step<A: App>(&self, step: &Step<A>) -> u64 {
        let Self { rates, faults, .. } = self;
        let is_slow = |fingerprint: u64| (fingerprint ^ faults.salt) % 16 < rates.slow_messages.min(8);

        match step {
            Step::<A>::Deliver { src, dst, .. } if faults.blocks(*src, *dst) => 0,
            Step::<A>::Deliver { msg, .. } if is_slow(msg.fingerprint) => 20,
            Step::<A>::Deliver { .. } => NORMAL,
            Step::<A>::Drop(sent) if faults.blocks(sent.src, sent.dst) => 300 * rates.losses_on_blocked_links,
            Step::<A>::Drop(_) => 20 * rates.losses,
            Step::<A>::Crash(id) if faults.stalled == Some(*id) => 60 * rates.crashes,
            Step::<A>::Crash(_) => 10 * rates.crashes,
            Step::<A>::Timeout(id, timer) => self.weight_of_timer(*id, timer),
            Step::<A>::Recover(_) | Step::<A>::SelectRandom { .. } => 1,
        }
    }

    fn weight_of_timer<C>(&self, id: Id, timer: &Timer<C>) -> u64 {
        match timer {
            Timer::Flush => 3 * NORMAL,
            Timer::SyncOne | Timer::SyncAll if self.faults.stalled == Some(id) => 0,
            Timer::SyncOne | Timer::SyncAll => NORMAL,
            Timer::Timeout | Timer::Pause(_) if self.faults.frozen == Some(id) => 0,
            Timer::Timeout => 50 * (1 + self.rates.timeouts),
            Timer::Pause(_) => 10 * self.rates.pauses,
            // A checkpoint is always possible, so the sum of the weights is never 0.
            Timer::Checkpoint | Timer::Submit(..) => 1,
        }
    }
}

impl Rates {
    fn draw(rng: &mut Rng) -> Self {
        let mut rate = || match rng.below(4) {
            0 => 0,
            1 => 1,
            2 => 4,
            _ => 16,
        };

        Self {
            fault_changes: rate(),
            slow_messages: rate(),
            losses_on_blocked_links: rate(),
            losses: rate(),
            duplicates: rate(),
            crashes: rate(),
            lost_disks: rate(),
            timeouts: rate(),
            pauses: rate(),
            ticks: rate(),
            commands: [rate(), rate(), rate(), rate()],
        }
    }
}

impl Faults {
    fn draw(rng: &mut Rng, nodes: u64) -> Self {
        let victim = rng.below(nodes);
        let outgoing = 0xff << (8 * victim);
        let incoming = 0x0101_0101_0101_0101 << victim;
        let blocked_links = match rng.below(5) {
            0 => 0,
            1 | 2 => outgoing | incoming,
            3 => outgoing & rng.draw(),
            _ => rng.draw(),
        };

        let mut faults = Self { blocked_links, stalled: None, frozen: None, salt: rng.draw() };
        if rng.below(2) == 0 {
            faults.stalled = Some(actor_id(NodeId(rng.below(nodes))));
        }
        if rng.below(2) == 0 {
            faults.frozen = Some(actor_id(NodeId(victim)));
        }
        faults
    }

    fn blocks(&self, from: Id, to: Id) -> bool {
        let bit = 1 << (8 * usize::from(from) + usize::from(to));
        self.blocked_links & bit != 0
    }
}

/// Draws an index, with a probability that is proportional to its weight.
fn pick(rng: &mut Rng, weights: &[u64]) -> usize {
    let mut rest = rng.below(weights.iter().sum());
    for (index, weight) in weights.iter().enumerate() {
        if rest < *weight {
            return index;
        }
        rest -= weight;
    }
    unreachable!("the draw is below the sum")
}
