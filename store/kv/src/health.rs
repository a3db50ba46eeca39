//! Reports whether a node can serve clients, and if not, why.

use std::time::Duration;

use quorate_host::Handle;
use quorate_machine::NodeId;
use quorate_replica::NotReady;
use tokio::{
    sync::{oneshot, watch},
    time::timeout,
};

use crate::{
    core::{Command, Failure, Waiting},
    server::{Desk, RoleView},
};

/// After this time without a leader, the log says why. Elections are shorter.
const LEADERLESS_MAX: Duration = Duration::from_secs(3);

/// What the health of a node depends on.
#[derive(Clone, Debug)]
pub(crate) struct Health {
    pub(crate) role: watch::Receiver<RoleView>,
    pub(crate) waiting: watch::Receiver<Option<Waiting>>,
    pub(crate) stopped: watch::Receiver<bool>,
    pub(crate) handle: Handle<Desk>,
}

impl Health {
    /// Whether the node has a leader and serves, or a sentence that says why not.
    pub(crate) fn check(&self) -> Result<(), String> {
        let RoleView { leader, broken, .. } = *self.role.borrow();
        if *self.stopped.borrow() {
            Err("this node is stopping".to_owned())
        } else if broken {
            Err("this node has stopped: it cannot read a snapshot, or its log conflicts with its leader's"
                .to_owned())
        } else if let Some(waiting) = *self.waiting.borrow() {
            Err(self.explain(waiting))
        } else if leader.is_none() {
            Err(self.why_leaderless())
        } else {
            Ok(())
        }
    }

    /// Whether the node also passes the replica's readiness check, or a sentence that says why not.
    pub(crate) async fn check_ready(self, election_timeout: Duration) -> Result<(), String> {
        // A removed node has no leader either, but only the replica knows that the network is not to blame.
        let health = self.check();
        if health.is_err() && !self.lacks_only_a_leader() {
            return health;
        }

        // The event loop takes no requests while its disk's queue is full.
        let outcome = timeout(NotReady::unresponsive_after(election_timeout), self.ask_replica()).await;
        let outcome = outcome.unwrap_or(Err(NotReady::Unresponsive));
        if !matches!(outcome, Err(NotReady::NotAMember)) {
            health?;
        }

        outcome.map_err(|reason| reason.to_string())
    }

    fn lacks_only_a_leader(&self) -> bool {
        let RoleView { leader, broken, .. } = *self.role.borrow();
        let is_running = !broken && !*self.stopped.borrow() && self.waiting.borrow().is_none();
        is_running && leader.is_none()
    }

    async fn ask_replica(&self) -> Result<(), NotReady> {
        let (outcome, outcome_receiver) = oneshot::channel();
        let submission =
            self.handle.enter(|desk, commands| desk.submit(Command::CheckReady, outcome, commands));
        submission.await.map_err(|_| NotReady::Stopped)?;

        match outcome_receiver.await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(Failure::Members(quorate_replica::Failure::NotReady(reason)))) => Err(reason),
            _ => Err(NotReady::Stopped),
        }
    }

    /// A node that finds no cluster may only be unable to reach it.
    fn explain(&self, waiting: Waiting) -> String {
        match self.connection_problems() {
            Some(problems) => format!("{waiting} ({problems})"),
            None => waiting.to_string(),
        }
    }

    fn why_leaderless(&self) -> String {
        match self.connection_problems() {
            Some(problems) => format!("this node has no leader, and {problems}"),
            None => "this node has no leader, although it has connections to and from all peers".to_owned(),
        }
    }

    /// Names the peers that this node does not reach, those that do not reach it, and those that it rejects.
    fn connection_problems(&self) -> Option<String> {
        let mut clauses = Vec::new();
        let missing = self.handle.unreachable();
        if !missing.is_empty() {
            clauses.push(format!("cannot connect to {}", names(&missing)));
        }
        let one_way = self.handle.one_way_peers();
        if !one_way.is_empty() {
            clauses.push(format!("these peers have not connected to it: {}", names(&one_way)));
        }
        let strangers = self.handle.strangers();
        if !strangers.is_empty() {
            clauses.push(format!(
                "these peers belong to another cluster, so check --peer and --data: {}",
                names(&strangers)
            ));
        }

        if clauses.is_empty() { None } else { Some(clauses.join("; ")) }
    }

    /// Logs once that there is no leader, and once that there is one again, until the node ends.
    pub(crate) async fn watch(self) {
        let mut role = self.role.clone();
        while role.wait_for(|view| view.leader.is_none()).await.is_ok() {
            match timeout(LEADERLESS_MAX, role.wait_for(|view| view.leader.is_some())).await {
                Ok(Ok(_has_leader)) => continue,
                Ok(Err(_node_has_ended)) => return,
                Err(_elapsed) => {}
            }

            // Otherwise the desk has logged the reason.
            if self.waiting.borrow().is_none() {
                tracing::warn!("{}", self.why_leaderless());
            }

            let Ok(leader) = role.wait_for(|view| view.leader.is_some()).await.map(|view| view.leader) else {
                return;
            };
            tracing::warn!(leader = leader.map(|leader| leader.0), "this node has a leader again");
        }
    }
}

fn names(nodes: &[NodeId]) -> String {
    let names: Vec<String> = nodes.iter().map(|node| format!("node {}", node.0)).collect();
    names.join(", ")
}
