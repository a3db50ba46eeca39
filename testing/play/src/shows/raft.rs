//! Raft: roles, terms, the log, and why leaders come and go.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::{Body, Command, Config, Entry, Event, Index, Message, Raft, Role, Status};

use crate::{
    clients::{CALLS, Clients, Wish},
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show, text},
};

/// How many entries of a log there is room for.
const CELLS_MAX: u64 = 7;

#[derive(Default)]
pub(crate) struct Log {
    clients: Clients,
}

impl Show for Log {
    type Machine = Raft;

    const TITLE: &'static str = "Raft: consistent";
    const PROMISE: &'static str =
        "One log for all. A write counts once a majority has it on disk, so a minority has to wait.";
    const CALLS: &'static [&'static str] = CALLS;

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        let voters = Voters::majority(nodes.iter().copied()).ok()?;
        let (election_timeout, outcome_timeout) = (Duration::from_millis(250), Duration::from_millis(400));
        Some(Config { election_timeout, outcome_timeout, ..Config::new(id, voters) })
    }

    fn call(&mut self, call: &str, context: &mut Context<'_, Raft>) {
        self.clients.ask(call, context, |wish| match wish {
            Wish::Write(value) => Command::Propose(Bytes::from(value.clone())),
            Wish::Read => Command::Read,
        });
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Raft>) {
        let id = context.node;
        let wish = |tag| match self.clients.wish(tag) {
            Some(Wish::Write(value)) => format!("to write {value}"),
            Some(Wish::Read) | None => "to read".to_owned(),
        };
        match event {
            Event::Proposed { tag, .. } => {
                let text = format!("{id} answers the client that wanted {}: done.", wish(tag));
                self.clients.written(tag, context, text);
            }
            Event::Readable { tag, .. } => {
                let value = context.machine().and_then(latest).unwrap_or_default();
                let said = if value.is_empty() { "nothing yet" } else { &value };
                let text = format!("{id} answers the read: {said}. A majority has confirmed the leader.");
                self.clients.has_read(tag, value, context, text);
            }
            Event::Refused { tag, refusal, command } => {
                let effect = if command == Command::Read { "" } else { " It will never be written." };
                let text = format!("{id} refuses {}: {refusal}.{effect}", wish(tag));
                self.clients.refused(tag, context, text);
            }
            Event::Unknown { tag } => {
                let text = format!(
                    "{id} cannot tell its client whether it is going {}: no majority answers.",
                    wish(tag)
                );
                self.clients.unanswered(tag, context, text);
            }
            Event::Committed { .. }
            | Event::Restore { .. }
            | Event::Compacted { .. }
            | Event::Role { .. } => {}
        }
    }

    fn crash(&mut self, context: &mut Context<'_, Raft>) {
        self.clients.crash(context);
    }

    fn look(&self, _: NodeId, raft: &Raft) -> Look {
        let Status { role, term, delivered, durable, last, .. } = raft.status();
        let shown = raft.entries().filter(|(index, _)| last.index.distance_from(*index) < CELLS_MAX);
        let cells = shown.map(|(index, entry)| {
            let safety = match index {
                _ if index <= delivered => Safety::Final,
                _ if index <= durable => Safety::Disk,
                _ => Safety::Memory,
            };
            Cell { text: name(entry), safety }
        });
        let role = match role {
            Role::Leader => "leader",
            Role::PreCandidate | Role::Candidate => "candidate",
            Role::Follower => "follower",
        };
        Look::new(role, format!("term {term}"), cells)
    }

    fn label(Message { term, body }: &Message) -> Label {
        let (kind, text) = match body {
            Body::PreVote { .. } => (Kind::Ask, "Would you vote for me?".to_owned()),
            Body::PreVoted { granted: true, .. } => (Kind::Yes, "Yes, I would vote for you.".to_owned()),
            Body::PreVoted { .. } => (Kind::No, "No, I would not vote for you.".to_owned()),
            Body::Vote { .. } => (Kind::Ask, format!("Vote for me in term {term}!")),
            Body::Voted { granted: true } => (Kind::Yes, format!("You have my vote in term {term}.")),
            Body::Voted { .. } => (Kind::No, format!("I do not vote for you in term {term}.")),
            Body::Append { entries, .. } if !entries.is_empty() => {
                let names: Vec<_> = entries.iter().map(name).collect();
                return Label::data(&names, format!("Append to your log: {}", names.join(", ")));
            }
            Body::Append { .. } => (Kind::Beat, format!("I still lead term {term}.")),
            Body::Appended { matched, .. } => {
                (Kind::Yes, format!("My disk has your log up to entry {matched}."))
            }
            Body::Rejected { .. } => (Kind::No, "My log differs. Send me what comes before.".to_owned()),
            Body::Commit { committed } => (Kind::Beat, format!("Final up to entry {committed}.")),
            Body::Forward { payloads, .. } => {
                let names: Vec<_> = payloads.iter().map(|data| text(data)).collect();
                return Label::data(&names, "A client wrote this here. You lead, so please append it.");
            }
            Body::Forwarded { .. } => (Kind::Yes, "Your client's write is in my log.".to_owned()),
            Body::AskRead { .. } => (Kind::Ask, "A client reads here. How far must my log be?".to_owned()),
            Body::AnsweredRead { index, .. } => (Kind::Yes, format!("Up to entry {index}.")),
            Body::Nudge => (Kind::No, format!("We are in term {term} already.")),
            Body::Snapshot { .. } | Body::Received { .. } => (Kind::Beat, "A part of a snapshot.".to_owned()),
        };
        Label::new(kind, text)
    }

    fn news(&self, id: NodeId, before: &Raft, after: &Raft) -> Vec<(News, String)> {
        let (was, is) = (before.status(), after.status());
        let new_leader = is.leader.filter(|leader| was.leader != Some(*leader) && *leader != id);
        let mut news = Vec::new();
        if let Some(text) = new_role(&was, &is) {
            news.push((News::Big, text));
        } else if is.counters.elections > was.counters.elections {
            news.push((
                News::Small,
                format!("{id} has not got the votes of a majority in time. It asks again."),
            ));
        } else if let Some(leader) = new_leader {
            news.push((News::Small, format!("{id} follows {leader}, the leader of term {}.", is.term)));
        }
        if is.counters.truncations > was.counters.truncations {
            let gone = before.entries().filter(|(index, entry)| after.term_at(*index) != Some(entry.term));
            let drops =
                |value| format!("{id} drops {value}, which was never final: only the leader's log counts.");
            news.extend(values(gone).map(|value| (News::Big, drops(value))));
        }
        if is.delivered > was.delivered && is.role == Role::Leader {
            let new = after.entries().filter(|(index, _)| was.delivered < *index && *index <= is.delivered);
            let is_final = |value| format!("A majority has {value} on disk: it is final.");
            news.extend(values(new).map(|value| (News::Big, is_final(value))));
        }
        news
    }
}

/// Why the node has another role now.
fn new_role(was: &Status, is: &Status) -> Option<String> {
    let Status { id, term, .. } = is;
    Some(match (was.role, is.role) {
        (Role::Leader, Role::Follower) if is.counters.abdications > was.counters.abdications => {
            format!(
                "{id} hears from no majority any more. It stops leading: the others may have a new leader."
            )
        }
        (Role::Leader, Role::Follower) => format!("{id} hears of term {term}, so it stops leading."),
        (Role::Follower, Role::PreCandidate) => match was.leader {
            Some(leader) => {
                format!("{id} has not heard from {leader} for too long. It asks who would vote for it.")
            }
            None => format!("{id} has waited long enough for a leader. It asks who would vote for it."),
        },
        (Role::PreCandidate, Role::Candidate) => {
            format!("A majority would vote for {id}. It begins term {term} and asks for real votes.")
        }
        (Role::Candidate, Role::Leader) => format!("{id} has the votes of a majority: it leads term {term}."),
        (Role::Candidate, Role::Follower) if is.leader.is_none() => {
            format!("{id} has not got the votes of a majority. It waits for another random time.")
        }
        _ => return None,
    })
}

/// The latest value that is final on this node.
fn latest(raft: &Raft) -> Option<String> {
    let delivered = raft.status().delivered;
    values(raft.entries().take_while(|(index, _)| *index <= delivered)).last()
}

/// The values that these entries write.
fn values<'a>(entries: impl Iterator<Item = (Index, &'a Entry)>) -> impl Iterator<Item = String> {
    entries.filter_map(|(_, entry)| entry.payload.data().map(|data| text(data)))
}

/// The value that an entry writes. A leader begins its term with an entry that has none: it gets the name of the term.
fn name(entry: &Entry) -> String {
    entry.payload.data().map_or_else(|| format!("t{}", entry.term), |data| text(data))
}
