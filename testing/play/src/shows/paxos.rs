//! Multi-Paxos: any node that reaches a majority can lead, even if its log is behind.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{NodeId, Time};
use quorate_paxos::log::{Body, Command, Config, Entry, Event, Index, Log, Message, Role, Status};
use quorate_quorum::Voters;

use crate::{
    clients::{CALLS, Clients, Wish},
    figure::{CELLS_MAX, Figure},
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show, text},
};

#[derive(Default)]
pub(crate) struct Decisions {
    clients: Clients,
}

impl Show for Decisions {
    type Machine = Log;

    const TITLE: &'static str = "Multi-Paxos: any node with a quorum can lead";
    const PROMISE: &'static str =
        "A new leader first fetches what a majority has accepted, so its own log may be behind.";
    const CALLS: &'static [&'static str] = CALLS;

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        let voters = Voters::majority(nodes.iter().copied()).ok()?;
        let (election_timeout, outcome_timeout) = (Duration::from_millis(250), Duration::from_millis(400));
        Some(Config { election_timeout, outcome_timeout, ..Config::new(id, voters) })
    }

    fn call(&mut self, call: &str, context: &mut Context<'_, Log>) {
        self.clients.ask(call, context, |wish| match wish {
            Wish::Write(value) => Command::Propose(Bytes::from(value.clone())),
            Wish::Read => Command::Read,
        });
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Log>) {
        let id = context.node;
        match event {
            Event::Proposed { tag, .. } => {
                self.clients.written(tag, context, format!("{id} acknowledges the write."));
            }
            Event::Readable { tag, .. } => {
                let value = context.machine().and_then(latest).unwrap_or_default();
                let said = if value.is_empty() { "nothing" } else { &value };
                let text = format!("{id} returns {said}, after it has asked a majority.");
                self.clients.has_read(tag, value, context, text);
            }
            Event::Refused { tag, refusal, .. } => {
                self.clients.refused(tag, context, format!("{id} rejects the request: {refusal}."));
            }
            Event::Unknown { tag } => {
                self.clients.unanswered(
                    tag,
                    context,
                    format!("{id} times out: the outcome of the request is unknown."),
                );
            }
            _ => {}
        }
    }

    fn crash(&mut self, context: &mut Context<'_, Log>) {
        self.clients.crash(context);
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Logs)
    }

    fn look(&self, _: NodeId, log: &Log) -> Look {
        let Status { role, ballot, delivered, durable, .. } = log.status();
        let hidden = log.entries().count().saturating_sub(CELLS_MAX);
        let first = log.entries().nth(hidden).map_or(1, |(index, _)| index.0);
        let cells = log.entries().skip(hidden).map(|(index, entry)| {
            let safety = match index {
                _ if index <= delivered => Safety::Final,
                _ if index <= durable => Safety::Disk,
                _ => Safety::Memory,
            };
            Cell { text: value(entry).unwrap_or_else(|| "–".to_owned()), safety }
        });
        let role = match role {
            Role::Leader => "leader",
            Role::PreCandidate => "pre-candidate",
            Role::Candidate => "candidate",
            Role::Follower => "follower",
        };
        Look { first: Some(first), ..Look::new(role, format!("ballot {ballot}"), cells) }
    }

    fn label(Message { ballot, body, .. }: &Message) -> Label {
        let (kind, text) = match body {
            Body::Ask => (Kind::Ask, "Pre-vote request.".to_owned()),
            Body::Answered { free: true } => (Kind::Yes, "Pre-vote granted.".to_owned()),
            Body::Answered { free: false } => (Kind::No, "Pre-vote rejected: there is a leader.".to_owned()),
            Body::Prepare => (Kind::Ask, format!("Prepare ballot {ballot} (phase 1).")),
            Body::Promised { last, .. } => {
                (Kind::Yes, format!("Promise, with entries accepted up to {last}."))
            }
            Body::Accept { entries, .. } if entries.is_empty() => (Kind::Beat, "Heartbeat.".to_owned()),
            Body::Accept { entries, .. } | Body::Fetched { entries, .. } | Body::Forward { entries, .. } => {
                let text = match body {
                    Body::Fetched { .. } => "The missing entries.",
                    Body::Forward { .. } => "A write, forwarded to the leader.",
                    _ => "Accept these entries (phase 2).",
                };
                return Label::data(&entries.iter().filter_map(value).collect::<Vec<_>>(), text);
            }
            Body::Accepted { upto } => (Kind::Yes, format!("Accepted up to entry {upto}.")),
            Body::Fetch { .. } => (Kind::Ask, "Request for missing entries.".to_owned()),
            Body::AskRead { .. } => (Kind::Ask, "Request for a read index.".to_owned()),
            Body::Nudge => (Kind::No, format!("Rejected: the current ballot is {ballot}.")),
            _ => (Kind::Beat, "Progress of the log.".to_owned()),
        };
        Label::new(kind, text)
    }

    fn news(&self, id: NodeId, before: &Log, after: &Log) -> Vec<(News, String)> {
        let (was, is) = (before.status(), after.status());
        let mut news = Vec::new();
        let text = match is.role {
            role if role == was.role => None,
            Role::Candidate => Some(format!(
                "{id} prepares ballot {}: it asks the others what they have accepted.",
                is.ballot
            )),
            Role::Leader => Some(format!(
                "{id} has promises from a majority and becomes leader. It knows every value that may have been chosen."
            )),
            Role::Follower if was.role == Role::Leader => Some(format!("{id} steps down.")),
            Role::Follower | Role::PreCandidate => None,
        };
        news.extend(text.map(|text| (News::Big, text)));
        if is.delivered > was.delivered && is.role == Role::Leader {
            let new = after.entries().filter(|(index, _)| was.delivered < *index && *index <= is.delivered);
            news.extend(new.filter_map(|(_, entry)| {
                Some((News::Big, format!("A majority has accepted {}: it is chosen.", value(entry)?)))
            }));
        }
        news
    }
}

/// The latest chosen value, as far as this node knows.
fn latest(log: &Log) -> Option<String> {
    let delivered: Index = log.status().delivered;
    log.entries().take_while(|(index, _)| *index <= delivered).filter_map(|(_, entry)| value(entry)).last()
}

fn value(entry: &Entry) -> Option<String> {
    entry.payload.data().map(|data| text(data))
}
