use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use bytes::Bytes;
use quorate_machine::{Clock, Durable, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Ticket, Time};
use thiserror::Error;

use super::message::{Command, Event, Message, State};
use crate::commit::Outcome;

/// The settings of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(deny_unknown_fields))]
pub struct Config {
    /// This node's id.
    pub id: NodeId,
    /// All nodes including this one, in the same order everywhere. Earlier ones take over first as
    /// coordinator.
    #[cfg_attr(feature = "serde", serde(deserialize_with = "quorate_machine::config_file::list"))]
    pub nodes: Vec<NodeId>,
    /// A node that does not respond within this time is assumed to have crashed. If it has not, nodes can
    /// decide differently. So it must exceed a round trip plus the disk syncs on both nodes.
    #[cfg_attr(feature = "serde", serde(deserialize_with = "quorate_machine::settings::duration"))]
    pub timeout: Duration,
}

/// Why a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The list of nodes lacks this one, or has a duplicate.
    #[error("the nodes must include this one, and have no duplicates")]
    Nodes,
    /// The timeout is zero.
    #[error("timeout must not be zero")]
    ZeroTimeout,
    /// A record contradicts an earlier one.
    #[error(transparent)]
    Record(#[from] RecordError),
}

/// A record does not follow from the previous ones.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{after:?} cannot follow {before:?}")]
pub struct RecordError {
    /// The record.
    pub after: State,
    /// The previous state.
    pub before: State,
}

/// The durable state of a node.
pub type Image = State;

/// One node in one three-phase commit (3PC), as a sans-IO state [`Machine`].
#[doc(alias = "3PC")]
#[derive(Clone, Debug)]
pub struct Site {
    config: Config,
    clock: Clock,
    state: State,
    role: Role,
    /// The caller has been asked to vote.
    is_asked: bool,
    /// The state changes that are not durable yet.
    unsynced: Vec<Unsynced>,
    /// When the others time out, or when a decision from before a restart is reported again.
    due: Option<Time>,
}

/// A logged state, and the messages to send once it is durable.
#[derive(Clone, Debug, Hash)]
struct Unsynced {
    ticket: Ticket,
    state: State,
    to_send: Vec<(NodeId, Message)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Role {
    /// It follows the current coordinator.
    Follower,
    /// It has restarted and does not know which nodes have survived, so it only asks for the outcome.
    Recovering {
        /// The other nodes that have restarted and do not know the outcome either.
        others: BTreeSet<NodeId>,
    },
    /// It has begun the transaction, and collects the votes.
    CollectingVotes { yes: Vec<NodeId> },
    /// It has taken over as coordinator, and collects the states of the survivors.
    Terminating { states: BTreeMap<NodeId, State> },
    /// It sends the pre-commit to all survivors.
    PreCommitting { acks: Vec<NodeId> },
}

impl Durable for Site {
    type Config = Config;
    type Image = Image;
    type Error = ConfigError;

    fn absorb(image: &mut State, record: State) -> Result<(), ConfigError> {
        let before = core::mem::replace(image, record);
        if record > before && before.outcome().is_none() {
            Ok(())
        } else {
            Err(RecordError { after: record, before }.into())
        }
    }

    fn recover(config: Config, state: State, _: Seed, now: Time) -> Result<Self, ConfigError> {
        let is_duplicate = |(nth, id): (usize, &NodeId)| config.nodes[..nth].contains(id);
        if !config.nodes.contains(&config.id) || config.nodes.iter().enumerate().any(is_duplicate) {
            return Err(ConfigError::Nodes);
        }
        if config.timeout.is_zero() {
            return Err(ConfigError::ZeroTimeout);
        }

        let is_recovering = state != State::Initial && state.outcome().is_none();
        let role = if is_recovering { Role::Recovering { others: BTreeSet::new() } } else { Role::Follower };
        let due = if state == State::Initial { None } else { Some(now) };
        Ok(Self {
            config,
            clock: Clock::starting(now),
            state,
            role,
            is_asked: false,
            unsynced: Vec::new(),
            due,
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(State)) {
        if self.state != State::Initial {
            record(self.state);
        }
    }
}

impl Machine for Site {
    type Message = Message;
    type Command = Command;
    type Record = State;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        match input {
            Input::Receive { from, message } => {
                if self.others().any(|other| other == from) {
                    self.on_message(now, from, message, out);
                }
            }
            Input::Submit { tag, command } => {
                out.emit(Event::Noted { tag });
                match command {
                    Command::Begin(payload) => self.begin(now, &payload, out),
                    Command::Vote(yes) => self.vote(now, yes, out),
                }
            }
            Input::Persisted(ticket) => self.on_persisted(ticket, out),
            Input::Wake => {
                if self.due.is_some_and(|due| due <= now) {
                    self.due = None;
                    self.on_timeout(now, out);
                }
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.due
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.state, &self.role, self.is_asked, &self.unsynced, self.due.is_some()).hash(&mut hasher);
    }
}

impl Site {
    /// This node's state.
    pub const fn state(&self) -> State {
        self.state
    }

    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let id = self.config.id;
        self.config.nodes.clone().into_iter().filter(move |other| *other != id)
    }

    fn broadcast(&self, message: &Message, out: &mut OutboxOf<Self>) {
        for other in self.others() {
            out.send(other, message.clone());
        }
    }

    fn on_persisted(&mut self, ticket: Ticket, out: &mut OutboxOf<Self>) {
        if !out.has_issued(ticket) {
            return;
        }

        let durable = self.unsynced.iter().take_while(|entry| entry.ticket <= ticket).count();
        for Unsynced { state, to_send, .. } in self.unsynced.drain(..durable) {
            if let Some(outcome) = state.outcome() {
                out.emit(Event::Finish(outcome));
            }
            for (to, message) in to_send {
                out.send(to, message);
            }
        }
    }

    fn begin(&mut self, now: Time, payload: &Bytes, out: &mut OutboxOf<Self>) {
        if self.state != State::Initial || self.role != Role::Follower {
            return;
        }

        self.role = Role::CollectingVotes { yes: Vec::new() };
        self.broadcast(&Message::Prepare(payload.clone()), out);
        self.ask_caller(payload.clone(), out);
        self.due = Some(now + self.config.timeout);
    }

    fn ask_caller(&mut self, payload: Bytes, out: &mut OutboxOf<Self>) {
        self.is_asked = true;
        out.emit(Event::Prepare(payload));
    }

    fn vote(&mut self, now: Time, yes: bool, out: &mut OutboxOf<Self>) {
        if self.state != State::Initial || !self.is_asked {
            return;
        }

        if matches!(self.role, Role::CollectingVotes { .. }) {
            if yes {
                self.log_state(State::Waiting, Vec::new(), out);
                self.count_votes(now, out);
            } else {
                self.finish_all(Outcome::Abort, out);
            }
            return;
        }

        // The coordinator is one of the others; the rest ignore the vote.
        let votes = self.others().map(|other| (other, Message::Voted(yes))).collect();
        if yes {
            self.log_state(State::Waiting, votes, out);
            self.due = Some(now + self.takeover_timeout());
        } else {
            self.log_state(State::Aborted, votes, out);
        }
    }

    /// The timeout before taking over. It grows with the node's position in the list.
    fn takeover_timeout(&self) -> Duration {
        let rank = u32::try_from(self.rank(self.config.id)).unwrap_or(0);
        self.config.timeout.saturating_mul(4 + 4 * rank)
    }

    /// A node's position in the list.
    fn rank(&self, id: NodeId) -> usize {
        self.config.nodes.iter().position(|node| *node == id).unwrap_or(0)
    }

    /// Logs a new state. The caller and the peers learn of it once it is durable.
    fn log_state(&mut self, state: State, to_send: Vec<(NodeId, Message)>, out: &mut OutboxOf<Self>) {
        self.state = state;
        if state.outcome().is_some() {
            self.role = Role::Follower;
            self.due = None;
        }
        self.unsynced.push(Unsynced { ticket: out.persist(state), state, to_send });
    }

    fn on_message(&mut self, now: Time, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        match message {
            Message::Prepare(payload) if self.state == State::Initial => self.ask_caller(payload, out),
            Message::Voted(false) if matches!(self.role, Role::CollectingVotes { .. }) => {
                self.finish_all(Outcome::Abort, out);
            }
            Message::Voted(true) => {
                if let Role::CollectingVotes { yes } = &mut self.role {
                    yes.push(from);
                    self.count_votes(now, out);
                }
            }
            Message::PreCommit if self.state == State::Waiting => {
                self.log_state(State::Prepared, alloc::vec![(from, Message::Noted)], out);
                self.due = Some(now + self.takeover_timeout());
            }
            Message::PreCommit if self.state == State::Prepared => out.send(from, Message::Noted),
            Message::Noted => self.on_ack(from, out),
            Message::Finish(outcome) if self.state.outcome().is_none() => {
                self.finish(outcome, Vec::new(), out);
            }
            Message::Ask { takes_over } => self.on_state_request(now, from, takes_over, out),
            Message::Knows(state) => self.on_state(from, state, out),
            Message::Prepare(_) | Message::Voted(false) | Message::PreCommit | Message::Finish(_) => {}
        }
    }

    /// The termination protocol: only survivors report an undecided state, and only one of them decides.
    fn on_state_request(&mut self, now: Time, from: NodeId, takes_over: bool, out: &mut OutboxOf<Self>) {
        let is_outranked = takes_over && self.rank(from) < self.rank(self.config.id);
        match &mut self.role {
            Role::Recovering { others } => {
                if !takes_over {
                    others.insert(from);
                }
                return; // it may have missed a decision, so its state must not count
            }
            Role::Terminating { .. } if is_outranked => self.role = Role::Follower,
            // No node can commit without this node's vote.
            Role::Follower if self.state == State::Initial => self.finish(Outcome::Abort, Vec::new(), out),
            Role::Follower
            | Role::CollectingVotes { .. }
            | Role::Terminating { .. }
            | Role::PreCommitting { .. } => {}
        }

        if takes_over && self.due.is_some() && self.role == Role::Follower {
            self.due = Some(now + self.takeover_timeout());
        }

        let response = (from, Message::Knows(self.state));
        match self.unsynced.last_mut() {
            Some(unsynced) if unsynced.to_send.contains(&response) => {}
            Some(unsynced) => unsynced.to_send.push(response),
            None => out.send(from, response.1),
        }
    }

    fn count_votes(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let Role::CollectingVotes { yes } = &self.role else { return };
        if self.state == State::Waiting && self.others().all(|other| yes.contains(&other)) {
            self.pre_commit(now, out);
        }
    }

    /// Phase 2: no node commits before all survivors have pre-committed.
    fn pre_commit(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.role = Role::PreCommitting { acks: Vec::new() };
        let messages = self.others().map(|other| (other, Message::PreCommit)).collect();
        if self.state == State::Waiting {
            self.log_state(State::Prepared, messages, out);
        } else {
            for (to, message) in messages {
                out.send(to, message);
            }
        }
        self.due = Some(now + self.config.timeout);
    }

    fn on_ack(&mut self, from: NodeId, out: &mut OutboxOf<Self>) {
        let Role::PreCommitting { acks } = &mut self.role else { return };
        acks.push(from);

        let have_all_acked =
            self.config.nodes.iter().all(|node| *node == self.config.id || acks.contains(node));
        if have_all_acked {
            self.finish_all(Outcome::Commit, out);
        }
    }

    fn on_state(&mut self, from: NodeId, state: State, out: &mut OutboxOf<Self>) {
        match (&mut self.role, state.outcome()) {
            (Role::Recovering { .. } | Role::Terminating { .. }, Some(outcome)) => {
                self.finish_all(outcome, out);
            }
            (Role::Terminating { states }, None) => {
                states.insert(from, state);
            }
            _ => {}
        }
    }

    /// Handles a timeout. The protocol assumes that any node that has not responded by now has crashed.
    fn on_timeout(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if let Some(outcome) = self.state.outcome() {
            out.emit(Event::Finish(outcome)); // the caller may have missed it in a crash
            return;
        }

        match &self.role {
            Role::CollectingVotes { .. } => self.finish_all(Outcome::Abort, out),
            Role::PreCommitting { .. } => self.finish_all(Outcome::Commit, out),
            Role::Follower => {
                self.role = Role::Terminating { states: BTreeMap::new() };
                self.broadcast(&Message::Ask { takes_over: true }, out);
                self.due = Some(now + self.config.timeout);
            }
            Role::Terminating { states } => {
                if states.values().chain([&self.state]).any(|state| *state == State::Prepared) {
                    self.pre_commit(now, out);
                } else {
                    self.finish_all(Outcome::Abort, out);
                }
            }
            // No node has decided, and only this one will.
            Role::Recovering { others }
                if self.config.nodes[0] == self.config.id && others.len() + 1 == self.config.nodes.len() =>
            {
                self.finish_all(Outcome::Abort, out);
            }
            Role::Recovering { .. } => {
                self.broadcast(&Message::Ask { takes_over: false }, out);
                self.due = Some(now + self.config.timeout);
            }
        }
    }

    fn finish_all(&mut self, outcome: Outcome, out: &mut OutboxOf<Self>) {
        let messages = self.others().map(|other| (other, Message::Finish(outcome))).collect();
        self.finish(outcome, messages, out);
    }

    fn finish(&mut self, outcome: Outcome, to_send: Vec<(NodeId, Message)>, out: &mut OutboxOf<Self>) {
        let state = if outcome == Outcome::Commit { State::Committed } else { State::Aborted };
        self.log_state(state, to_send, out);
    }
}
