//! Simulated sagas with failover: each node has a log that Raft replicates, a runner, and clients.

mod asks;
mod driver;
pub(crate) mod encoding;
mod history;
mod marks;
mod model;
mod orders;
mod server;
mod setup;

use std::time::Duration;

use quorate_machine::{NodeId, Rng, Tag};
use quorate_sim::{Bounds, Invariant, Marks, Node, Plan, Step, Subject, View, depth, generate, sweep};

use self::{
    asks::Visit,
    history::History,
    server::{Event, Server},
    setup::Setup,
};

/// The number of fault schedules in the full tier.
pub(crate) const SEEDS: u64 = 2_000;

#[test]
fn sagas_survive_failovers() {
    let tally = sweep(&Failover, 0..depth::scaled(SEEDS), plan).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    depth::assert_marks(&tally);
}

pub(crate) fn plan(seed: u64) -> Plan {
    let bounds = Bounds {
        nodes: if seed % 5 == 4 { 1..=1 } else { 3..=3 },
        commands_max: 20,
        liveness: Duration::from_secs(48),
        latency_max: Duration::from_millis(30),
        sync_max: Duration::from_millis(20),
        disks_lost_max: 0,
        ..Bounds::default()
    };
    generate::mix(seed, &bounds)
}

pub(crate) struct Failover;

impl Subject for Failover {
    type Machine = Server;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> Setup {
        Setup::draw(id, plan)
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, number: u64, rng: &mut Rng) -> Visit {
        Visit { number, seed: rng.draw() }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        if let Event::Visited(tag) = event { Some(*tag) } else { None }
    }

    fn is_leader_event(&self, event: &Event) -> bool {
        matches!(event, Event::Elected)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![Box::new(History::default())]
    }

    fn marks(&self) -> &'static [&'static str] {
        marks::ALL
    }

    fn mark(&self, _: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        marks::mark(step, marks);
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        // A leader that was not healed may stay out of reach for a node that was. The sagas must end all the same.
        let is_healed = |node: &&Node<Self>| view.core().contains(node.id());
        let mut others = view.nodes().iter().filter(|node| !is_healed(node));
        if others.any(|node| node.machine().is_some_and(Server::is_leader)) {
            return Ok(());
        }

        for node in view.nodes().iter().filter(is_healed) {
            if !node.machine().is_some_and(Server::is_at_rest) {
                return Err(format!("{} has a client that waits, or a runner with a deadline", node.id()));
            }
        }
        Ok(())
    }
}
