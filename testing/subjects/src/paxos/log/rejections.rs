//! Each rejection for lack of capacity or time is due, by an independent count of a node's commands and bytes.

use litemap::LiteMap;
use quorate_machine::{Effect, Input, InputOf, NodeId, Tag, Time};
use quorate_paxos::log::{
    Body, Command, Config, Entries, Entry, Event, Index, Log, Members, Message, Payload, Refusal, Role,
};
use quorate_paxos::synod::Ballot;
use quorate_sim::{Invariant, Node, Step, StepKind, View};

use super::{
    Cluster,
    cluster::{Protocol as _, timeouts::Clocks},
    next_voters,
};

pub(super) fn all(cluster: Cluster) -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(RejectionsAreDue {
        cluster,
        clocks: Clocks::default(),
        loads: LiteMap::new(),
        input: None,
    })]
}

struct RejectionsAreDue {
    cluster: Cluster,
    clocks: Clocks,
    loads: LiteMap<NodeId, Load>,
    /// The input of the current step, if it matters here.
    input: Option<InputOf<Log>>,
}

/// What occupies a node since its start.
struct Load {
    config: Config,
    /// The commands without an outcome, except compactions.
    open: LiteMap<Tag, Open>,
    /// The size of the batches that followers have forwarded since the last wake. Their entries have no record yet.
    forwarded_bytes: usize,
    repeated_forwards: u64,
}

#[derive(Clone, Copy)]
struct Open {
    since: Time,
    /// The size of its entries.
    bytes: usize,
}

impl Invariant<Cluster> for RejectionsAreDue {
    fn name(&self) -> &'static str {
        "rejections are due"
    }

    fn before(&mut self, _: NodeId, input: &InputOf<Log>) {
        let matters = match input {
            Input::Submit { command, .. } => !matches!(command, Command::Compact { .. }),
            Input::Receive { message, .. } => {
                matches!(message.body, Body::Forward { .. } | Body::Forwarded { first: None, .. })
            }
            Input::Persisted(_) | Input::Wake => false,
        };
        self.input = matters.then(|| input.clone());
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let now = self.clocks.advance(step);
        let input = self.input.take();
        if step.kind == StepKind::Started {
            let config = self.cluster.configure(step.node, view.plan(), Index::ZERO);
            self.loads.insert(
                step.node,
                Load { config, open: LiteMap::new(), forwarded_bytes: 0, repeated_forwards: 0 },
            );
        }
        let Some(log) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        let Some(load) = self.loads.get_mut(&step.node) else { return Ok(()) };

        let mut is_rejected_by_leader = false;
        match &input {
            Some(Input::Submit { tag, command }) => {
                load.open.insert(*tag, Open { since: step.local, bytes: bytes_of(command) });
            }
            Some(Input::Receive {
                message: message @ Message { body: Body::Forward { entries, .. }, .. },
                ..
            }) => {
                load.on_forward(log, step, message, entries)?;
            }
            Some(_) => is_rejected_by_leader = true,
            None => {}
        }

        for effect in step.effects {
            let Effect::Emit(event) = effect else { continue };
            let Some(tag) = event.tag() else { continue };
            let Some(open) = load.open.remove(&tag) else { continue };
            let Event::Refused { refusal, .. } = event else { continue };

            let is_due = match refusal {
                Refusal::Busy if step.kind == StepKind::Submit(tag) => load.is_full(log, open.bytes),
                Refusal::Busy => is_rejected_by_leader || load.lacks_bytes(log, open.bytes),
                Refusal::NoLeader | Refusal::Unconfirmed | Refusal::NotReady | Refusal::Waiting(_) => {
                    open.since + load.config.outcome_timeout <= now
                }
                Refusal::NotAMember => !log.voters().contains(step.node),
                _ => true,
            };
            if !is_due {
                return Err(format!(
                    "{event:?} is not due, with {} other commands: {:?}",
                    load.open.len(),
                    log.status()
                ));
            }
        }

        if step.kind == StepKind::Wake {
            load.forwarded_bytes = 0;
        }
        load.check_count(log)
    }

    /// The windows of healed followers are free. The node itself checks that acknowledged entries occupy none.
    fn at_rest(&mut self, view: &View<'_, Cluster>) -> Result<(), String> {
        for log in view.core().iter().filter_map(|id| view.node(id)?.machine()) {
            let mut healed = log.progress().filter(|follower| view.core().contains(follower.id));
            if let Some(follower) = healed.find(|follower| follower.matched < log.status().last.index) {
                return Err(format!("{follower:?} has not acknowledged the log of {:?}", log.status()));
            }
        }
        Ok(())
    }
}

impl Load {
    /// Whether the node may reject a command whose entries have this size.
    fn is_full(&self, log: &Log, bytes: usize) -> bool {
        self.open.len() >= self.config.outstanding_max || self.lacks_bytes(log, bytes)
    }

    /// An open command counts twice if it is in the log already, so the log may in fact have some capacity left.
    fn lacks_bytes(&self, log: &Log, bytes: usize) -> bool {
        let snapshot = log.status().snapshot.index;
        let later = log.entries().filter(|(index, _)| *index > snapshot);
        let logged: usize = later.map(|(_, entry)| entry.bytes_bound()).sum();
        let open: usize = self.open.values().map(|open| open.bytes).sum();
        bytes > 0 && logged + open + self.forwarded_bytes + bytes > self.config.log_bytes_max
    }

    /// A leader rejects a new batch of its own ballot only if it is full, or during a membership change.
    fn on_forward(
        &mut self,
        log: &Log,
        step: &Step<'_, Cluster>,
        message: &Message,
        entries: &Entries,
    ) -> Result<(), String> {
        let status = log.status();
        let is_new = status.counters.repeated_forwards == self.repeated_forwards;
        self.repeated_forwards = status.counters.repeated_forwards;

        let is_current = message.ballot == status.ballot && message.epoch == status.epoch;
        let must_accept = is_new && is_current && status.role == Role::Leader;
        let is_rejected = step.effects.iter().any(|effect| {
            matches!(
                effect,
                Effect::Send { message: Message { body: Body::Forwarded { first: None, .. }, .. }, .. }
            )
        });

        let bytes = entries.iter().map(Entry::bytes_bound).sum();
        if !is_rejected {
            self.forwarded_bytes += bytes;
        } else if must_accept && next_voters(log).is_none() && !self.is_full(log, bytes) {
            return Err(format!("a leader with capacity rejects {message:?}: {status:?}"));
        }
        Ok(())
    }

    /// In particular, a node without commands has all its slots again.
    fn check_count(&self, log: &Log) -> Result<(), String> {
        let status = log.status();
        let open = self.open.len();
        if status.outstanding == open && open <= self.config.outstanding_max {
            return Ok(());
        }
        Err(format!("{open} commands are open, of at most {}: {status:?}", self.config.outstanding_max))
    }
}

/// The size of the entries that a command adds to the log.
fn bytes_of(command: &Command) -> usize {
    let size = |payload| Entry { ballot: Ballot::ZERO, payload }.bytes_bound();
    match command {
        Command::Propose(data) => size(Payload::Data(data.clone())),
        Command::ProposeAll(all) => all.iter().map(|data| size(Payload::Data(data.clone()))).sum(),
        Command::ChangeVoters(voters) => {
            size(Payload::Voters(Members::without_wal_ids(voters.clone()).into()))
        }
        _ => 0,
    }
}
