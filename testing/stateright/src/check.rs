//! Runs Stateright's checkers, and collects what they find.

use std::{fmt, sync::Arc};

use stateright::{Checker, CheckerBuilder, Expectation, HasDiscoveries, Model, actor::Network};

use crate::{
    app::App,
    chooser::Weighted,
    cluster::{Cluster, Hook},
    scope::{Budget, Scope},
    script::Script,
};

/// A cluster with its clients and its budget, ready for a complete search or for random walks.
pub struct Check<A: App> {
    app: A,
    budget: Budget,
    before_action: Hook,
}

/// The result of a check.
#[derive(Debug)]
pub struct Report {
    /// The distinct states of a search, or the states of all walks.
    pub states: usize,
    /// Whether a search has visited every state. It stops at a failure, and at its limit.
    pub is_complete: bool,
    /// The properties that do not hold.
    pub failures: Vec<Failure>,
    /// The coverage marks that some state has reached.
    pub reached: Vec<&'static str>,
    /// The coverage marks that no state has reached.
    pub unreached: Vec<&'static str>,
}

/// A counterexample.
#[derive(Debug)]
pub struct Failure {
    /// The name of the property.
    pub property: &'static str,
    /// The actions that lead from the initial state to the violation.
    pub actions: Vec<String>,
}

impl<A: App> Check<A> {
    /// Checks the cluster of these clients.
    pub fn new(app: A, budget: Budget) -> Self {
        Self { app, budget, before_action: Arc::new(|| {}) }
    }

    /// Calls `hook` before each action. Stateright runs them on its own thread, which lacks the thread-local
    /// state of the caller.
    #[must_use]
    pub fn before_action(mut self, hook: impl Fn() + Send + Sync + 'static) -> Self {
        self.before_action = Arc::new(hook);
        self
    }

    /// Visits all states that a settled cluster can reach after `prepare`, breadth-first. It gives up after about
    /// `steps_max` steps.
    pub fn search(self, scope: Scope, steps_max: usize, prepare: fn(&mut Script<'_, A>)) -> Report {
        let (mut cluster, mut world) = Cluster::start(self.app, scope, None, self.before_action);
        assert!(cluster.settle(&mut world), "the cluster does not start");
        prepare(&mut Script::new(&cluster, &mut world));

        world.left = self.budget;
        if scope.duplicating {
            let in_flight = world.actors.network.iter_all().map(|sent| sent.to_cloned_msg());
            world.actors.network = Network::new_unordered_duplicating(in_flight);
        }
        cluster.initial = vec![world];

        let checker = builder(cluster, steps_max).spawn_bfs().join();
        let mut report = report(&checker);
        report.is_complete = report.failures.is_empty() && checker.state_count() < steps_max;
        report
    }

    /// Takes this many random `walks`, of `length` steps each. Syncs and due work are steps of their own. Walks also
    /// drop messages, pause nodes and take checkpoints. At the end of each, the faults stop, the cluster must
    /// settle, and each node gets a read.
    pub fn walk(self, length: u32, walks: u32, seed: u64) -> Report {
        let (mut cluster, mut started) =
            Cluster::start(self.app, Scope::WALK, Some(length), self.before_action);
        started.left = self.budget;

        let mut settled = started.clone();
        assert!(cluster.settle(&mut settled), "the cluster does not start");
        cluster.initial = vec![settled, started];

        // Stateright counts the initial state of each walk too.
        let states = (length as usize + 1) * walks as usize;
        report(&builder(cluster, states).spawn_simulation(seed, Weighted).join())
    }
}

impl<A: App> fmt::Debug for Check<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Check").field("app", &self.app).field("budget", &self.budget).finish_non_exhaustive()
    }
}

fn builder<A: App>(cluster: Cluster<A>, steps: usize) -> CheckerBuilder<Cluster<A>> {
    // Stateright treats 0 as no limit.
    cluster.checker().finish_when(HasDiscoveries::AnyFailures).target_state_count(steps.max(1))
}

fn report<A: App>(checker: &impl Checker<Cluster<A>>) -> Report {
    let mut discoveries = checker.discoveries();
    let mut failures = Vec::new();
    let mut reached = Vec::new();
    let mut unreached = Vec::new();

    for property in checker.model().properties() {
        let is_mark = property.expectation == Expectation::Sometimes;
        match discoveries.remove(property.name) {
            Some(_) if is_mark => reached.push(property.name),
            Some(path) => {
                let actions = path.into_actions().iter().map(|action| format!("{action:?}")).collect();
                failures.push(Failure { property: property.name, actions });
            }
            None if is_mark => unreached.push(property.name),
            None => {}
        }
    }

    Report { states: checker.unique_state_count(), is_complete: false, failures, reached, unreached }
}
