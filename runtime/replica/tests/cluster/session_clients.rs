//! Clients that go from node to node with a token, and read there without asking the other nodes.

use std::collections::BTreeMap;

use quorate_consistency::{Guarantees, SessionAction, SessionOp, VersionedHistory};
use quorate_machine::{Effect, NodeId, Tag};
use quorate_replica::{Event, Response, Seen};
use quorate_sim::{Invariant, Objection, Step, StepKind, View};

use super::{Cluster, Kind};

const CLIENTS: u64 = 6;
/// A client reads once in so many steps of the cluster.
const STEPS_PER_READ: u64 = 3;

/// Checks that all session guarantees hold for these clients.
///
/// Each client sends some of the plan's commands. In between, it reads on the node of the latest step. Every
/// addition makes the sum larger, so a sum shows which of them it includes.
#[derive(Default)]
pub(crate) struct SessionClients {
    clients: BTreeMap<u64, SessionClient>,
    /// Whether clients lose their tokens.
    lose_tokens: bool,
    steps: u64,
    /// What each client has done, in order.
    history: Vec<(u64, Observation)>,
}

#[derive(Default)]
struct SessionClient {
    seen: Seen,
    /// The command that the client waits for.
    pending: Option<(NodeId, Tag)>,
}

#[derive(Clone, Copy)]
enum Observation {
    /// The client's addition has resulted in this sum.
    Wrote(i64),
    /// The client has read this sum.
    Read(i64),
}

impl SessionClients {
    pub(crate) fn new(lose_tokens: bool) -> Self {
        Self { lose_tokens, ..Self::default() }
    }

    /// The client that sends this command, with its number.
    fn sender(&mut self, tag: Tag) -> (u64, &mut SessionClient) {
        let nth = tag.0 % CLIENTS;
        (nth, self.clients.entry(nth).or_default())
    }
}

impl<K: Kind> Invariant<Cluster<K>> for SessionClients {
    fn name(&self) -> &'static str {
        "session guarantees"
    }

    fn after(&mut self, view: &View<'_, Cluster<K>>, step: &Step<'_, Cluster<K>>) -> Result<(), String> {
        let Some(node) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        if let StepKind::Submit(tag) = step.kind {
            // The client gives up the command before this one, if it still waits.
            let (_, client) = self.sender(tag);
            client.pending = Some((step.node, tag));
        }

        for effect in step.effects {
            let (tag, observation) = match effect {
                Effect::Emit(Event::Applied { tag, reply: Response::Reply(sum), .. }) => {
                    (*tag, Some(Observation::Wrote(*sum)))
                }
                Effect::Emit(Event::Answered { tag, answer }) => (*tag, Some(Observation::Read(*answer))),
                Effect::Emit(Event::Failed { tag, .. }) => (*tag, None),
                _ => continue,
            };

            let (nth, client) = self.sender(tag);
            if client.pending == Some((step.node, tag)) {
                client.pending = None;
                client.seen = client.seen.merge(node.seen());
                if let Some(observation) = observation {
                    self.history.push((nth, observation));
                }
            }
        }

        self.steps += 1;
        if self.steps.is_multiple_of(STEPS_PER_READ) {
            let nth = self.steps / STEPS_PER_READ % CLIENTS;
            let lose_tokens = self.lose_tokens;
            let client = self.clients.entry(nth).or_default();
            let token = if lose_tokens { Seen::default() } else { client.seen };
            if client.pending.is_some() {
                return Ok(());
            }
            if let Some(sum) = node.sum_with(token) {
                client.seen = client.seen.merge(node.seen());
                self.history.push((nth, Observation::Read(sum)));
            }
        }

        Ok(())
    }

    fn at_end(&mut self, _: &View<'_, Cluster<K>>) -> Result<(), Objection> {
        let written_sum = |observation: &Observation| {
            if let Observation::Wrote(sum) = observation { Some(*sum) } else { None }
        };
        let sums: Vec<i64> =
            self.history.iter().filter_map(|(_, observation)| written_sum(observation)).collect();
        let writes_included_in = |read: i64| sums.iter().copied().filter(|sum| *sum <= read).collect();
        let op = |(session, observation): &(u64, Observation)| {
            let action = match observation {
                Observation::Wrote(sum) => SessionAction::Wrote(*sum),
                Observation::Read(sum) => SessionAction::Saw(writes_included_in(*sum)),
            };
            SessionOp { session: *session, key: (), action }
        };

        let ops: Vec<_> = self.history.iter().map(op).collect();
        let history = VersionedHistory::new(&ops).map_err(|error| Objection::undecided(error.to_string()))?;
        history.check(Guarantees::ALL).map_err(|broken| Objection::violated(broken[0].to_string()))
    }
}
