//! Multi-Paxos: any node that reaches a majority can lead, even if its log is behind.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{NodeId, Time};
use quorate_paxos::log::{Body, Command, Config, Entry, Event, Index, Log, Message, Role, Status};
use quorate_quorum::Voters;

use crate::{
    catch_up::CatchUp,
    clients::{ClientRequest, Clients, REQUESTS},
    demo::{Context, Demo, ELECTION_TIMEOUT, utf8},
    figure::{CELLS_MAX, Figure},
    recording::{Cell, Durability, Importance, Label, MessageKind, NodeView},
};

#[derive(Default)]
pub(crate) struct PaxosDemo {
    clients: Clients,
    catch_up: CatchUp,
    /// The last entry whose commit has a caption. A node delivers its entries again after a restart.
    announced: Index,
}

impl Demo for PaxosDemo {
    type Machine = Log;

    const TITLE: &'static str = "Multi-Paxos: any node with a quorum can lead";
    const GUARANTEE: &'static str =
        "A new leader first fetches what a majority has accepted, so its own log may be behind.";
    const REQUESTS: &'static [&'static str] = REQUESTS;

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        let voters = Voters::majority(nodes.iter().copied()).ok()?;
        Some(Config {
            election_timeout: ELECTION_TIMEOUT,
            outcome_timeout: Duration::from_millis(400),
            ..Config::new(id, voters)
        })
    }

    fn new_cluster(id: NodeId) -> Option<Command> {
        (id == NodeId(1)).then_some(Command::NewCluster)
    }

    fn fix_election_timeout(log: &mut Log, now: Time, timeout: Duration) {
        log.fix_election_timeout(now, timeout);
    }

    fn on_request(&mut self, request: &str, context: &mut Context<'_, Log>) {
        self.clients.send(request, context, |request| match request {
            ClientRequest::Write(value) => Command::Propose(Bytes::from(value.clone())),
            ClientRequest::Read => Command::Read,
        });
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Log>) {
        let id = context.node;
        match event {
            Event::Proposed { tag, .. } => {
                self.clients.complete_write(tag, context, format!("{id} acknowledges the write."));
            }
            Event::Readable { tag, .. } => {
                let value = context.machine().and_then(latest_value).unwrap_or_default();
                let shown = if value.is_empty() { "nothing" } else { &value };
                let text = format!("{id} returns {shown}, after it has asked a majority.");
                self.clients.complete_read(tag, value, context, text);
            }
            Event::Refused { tag, refusal, .. } => {
                self.clients.reject(tag, context, format!("{id} rejects the request: {refusal}."));
            }
            Event::Unknown { tag } => {
                let text = format!("{id} times out: the outcome of the request is unknown.");
                self.clients.mark_unknown(tag, context, text);
            }
            _ => {}
        }
    }

    fn on_crash(&mut self, context: &mut Context<'_, Log>) {
        self.clients.crash(context);
        self.catch_up.on_crash(context.node);
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Logs)
    }

    fn view(&self, _: NodeId, log: &Log) -> NodeView {
        let Status { role, ballot, delivered, durable, .. } = log.status();

        // Only the end of a long log is shown.
        let hidden = log.entries().count().saturating_sub(CELLS_MAX);
        let first_index = log.entries().nth(hidden).map_or(1, |(index, _)| index.0);
        let cells = log.entries().skip(hidden).map(|(index, entry)| {
            let durability = if index <= delivered {
                Durability::Committed
            } else if index <= durable {
                Durability::Disk
            } else {
                Durability::Memory
            };
            Cell { text: value(entry).unwrap_or_else(|| "–".to_owned()), durability }
        });

        let role = match role {
            Role::Leader => "leader",
            Role::PreCandidate => "pre-candidate",
            Role::Candidate => "candidate",
            Role::Follower => "follower",
        };
        NodeView { first_index: Some(first_index), ..NodeView::new(role, format!("ballot {ballot}"), cells) }
    }

    fn label(Message { ballot, body, .. }: &Message) -> Label {
        let (kind, text) = match body {
            Body::PreVote => (MessageKind::Request, "Pre-vote request.".to_owned()),
            Body::PreVoted { free: true } => (MessageKind::Accept, "Pre-vote granted.".to_owned()),
            Body::PreVoted { free: false } => {
                (MessageKind::Reject, "Pre-vote rejected: there is a leader.".to_owned())
            }
            Body::Prepare => (MessageKind::Request, format!("Prepare ballot {ballot} (phase 1).")),
            Body::Promised { last, .. } => {
                (MessageKind::Accept, format!("Promise, with entries accepted up to {last}."))
            }
            Body::Accept { entries, .. } if entries.is_empty() => {
                (MessageKind::Background, "Heartbeat.".to_owned())
            }
            Body::Accept { entries, .. } => return entries_label(entries, "Accept these entries (phase 2)."),
            Body::Fetched { entries, .. } => return entries_label(entries, "The missing entries."),
            Body::Forward { entries, .. } => {
                return entries_label(entries, "A write, forwarded to the leader.");
            }
            Body::Accepted { upto } => (MessageKind::Accept, format!("Accepted up to entry {upto}.")),
            Body::Fetch { .. } | Body::FetchWithRanges { .. } => {
                (MessageKind::Request, "Request for missing entries.".to_owned())
            }
            Body::AskRead { .. } => (MessageKind::Request, "Request for a read index.".to_owned()),
            Body::Nudge => (MessageKind::Reject, format!("Rejected: the current ballot is {ballot}.")),
            _ => (MessageKind::Background, "Progress of the log.".to_owned()),
        };
        Label::new(kind, text)
    }

    fn describe_step(&mut self, id: NodeId, before: &Log, after: &Log) -> Vec<(Importance, String)> {
        let old = before.status();
        let new = after.status();
        let mut captions = Vec::new();
        let text = match new.role {
            role if role == old.role => None,
            Role::Candidate => Some(format!(
                "{id} prepares ballot {}: it asks the others what they have accepted.",
                new.ballot
            )),
            Role::Leader => Some(format!(
                "{id} has promises from a majority and becomes leader. It knows every value that may have been chosen."
            )),
            Role::Follower if old.role == Role::Leader => Some(format!("{id} steps down.")),
            Role::Follower | Role::PreCandidate => None,
        };

        if let Some(text) = text {
            captions.push((Importance::Major, text));
        }

        if new.delivered > self.announced && new.role == Role::Leader {
            let chosen =
                after.entries().filter(|(index, _)| self.announced < *index && *index <= new.delivered);
            for value in chosen.filter_map(|(_, entry)| value(entry)) {
                captions.push((Importance::Major, format!("A majority has accepted {value}: it is chosen.")));
            }
            self.announced = new.delivered;
        }

        if new.delivered >= self.announced {
            captions.extend(self.catch_up.on_up_to_date(id, new.leader));
        }
        captions
    }
}

/// The label of a message that carries these entries.
fn entries_label(entries: &[Entry], text: &str) -> Label {
    let values: Vec<_> = entries.iter().filter_map(value).collect();
    Label::data(&values, text)
}

/// The latest chosen value, as far as this node knows.
fn latest_value(log: &Log) -> Option<String> {
    let delivered: Index = log.status().delivered;
    log.entries().take_while(|(index, _)| *index <= delivered).filter_map(|(_, entry)| value(entry)).last()
}

fn value(entry: &Entry) -> Option<String> {
    entry.payload.data().map(|data| utf8(data))
}
