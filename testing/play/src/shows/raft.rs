//! Raft: leader election with pre-vote, and log replication.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{NodeId, Time};
use quorate_quorum::Voters;
use quorate_raft::{Body, Command, Config, Entry, Event, Index, Message, Raft, Role, Status};

use crate::{
    clients::{CALLS, Clients, Wish},
    figure::{CELLS_MAX, Figure},
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show, text},
};

const PRE_VOTE_REJECTED: &str = "Pre-vote rejected.";

#[derive(Default)]
pub(crate) struct Log {
    clients: Clients,
    /// The number of recorded messages that `observe` has seen.
    observed: usize,
}

impl Show for Log {
    type Machine = Raft;

    const TITLE: &'static str = "Raft: a linearizable replicated log";
    const PROMISE: &'static str =
        "A write is committed once a majority has it on disk, so a minority is unavailable.";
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
            Some(Wish::Write(value)) => format!("the write of {value}"),
            Some(Wish::Read) | None => "the read".to_owned(),
        };
        match event {
            Event::Proposed { tag, .. } => {
                let text = format!("{id} acknowledges {}.", wish(tag));
                self.clients.written(tag, context, text);
            }
            Event::Readable { tag, .. } => {
                let value = context.machine().and_then(latest).unwrap_or_default();
                let said = if value.is_empty() { "nothing" } else { &value };
                let text = format!("{id} returns {said}, after a majority confirmed the leader.");
                self.clients.has_read(tag, value, context, text);
            }
            Event::Refused { tag, refusal, command } => {
                let effect = if command == Command::Read { "" } else { " It has no effect." };
                let text = format!("{id} rejects {}: {refusal}.{effect}", wish(tag));
                self.clients.refused(tag, context, text);
            }
            Event::Unknown { tag } => {
                let text = format!("{id} times out: the outcome of {} is unknown.", wish(tag));
                self.clients.unanswered(tag, context, text);
            }
            Event::Committed { .. }
            | Event::Restore { .. }
            | Event::Compacted { .. }
            | Event::Role { .. } => {}
        }
    }

    /// Reports the election restriction: no node votes for one whose log is less up to date.
    fn observe(&mut self, context: &mut Context<'_, Raft>) {
        let (id, world) = (context.node, &*context.world);
        let last = |id| world.lab.node(id)?.entries().last().map(|(index, entry)| (entry.term, index));
        let sent = world.film.mail.iter().skip(self.observed);
        let rejected = sent.filter(|mail| mail.label.text == PRE_VOTE_REJECTED).map(|mail| NodeId(mail.to));
        let behind: Vec<_> = rejected.filter(|to| world.is_up(*to) && last(*to) < last(id)).collect();
        self.observed = world.film.mail.len();
        for to in behind {
            context.say(News::Small, format_args!("{id} rejects the pre-vote of {to}, whose log is behind."));
        }
    }

    fn crash(&mut self, context: &mut Context<'_, Raft>) {
        self.clients.crash(context);
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Logs)
    }

    fn look(&self, _: NodeId, raft: &Raft) -> Look {
        let Status { role, term, delivered, durable, .. } = raft.status();
        let hidden = raft.entries().count().saturating_sub(CELLS_MAX);
        let first = raft.entries().nth(hidden).map_or(1, |(index, _)| index.0);
        let cells = raft.entries().skip(hidden).map(|(index, entry)| {
            let safety = match index {
                _ if index <= delivered => Safety::Final,
                _ if index <= durable => Safety::Disk,
                _ => Safety::Memory,
            };
            Cell { text: name(entry), safety }
        });
        let role = match role {
            Role::Leader => "leader",
            Role::PreCandidate => "pre-candidate",
            Role::Candidate => "candidate",
            Role::Follower => "follower",
        };
        Look { first: Some(first), ..Look::new(role, format!("term {term}"), cells) }
    }

    fn label(Message { term, body }: &Message) -> Label {
        let (kind, text) = match body {
            Body::PreVote { .. } => (Kind::Ask, "Pre-vote request.".to_owned()),
            Body::PreVoted { granted: true, .. } => (Kind::Yes, "Pre-vote granted.".to_owned()),
            Body::PreVoted { .. } => (Kind::No, PRE_VOTE_REJECTED.to_owned()),
            Body::Vote { .. } => (Kind::Ask, format!("RequestVote for term {term}.")),
            Body::Voted { granted: true } => (Kind::Yes, format!("Vote granted in term {term}.")),
            Body::Voted { .. } => (Kind::No, format!("Vote rejected in term {term}.")),
            Body::Append { entries, .. } if !entries.is_empty() => {
                let names: Vec<_> = entries.iter().map(name).collect();
                return Label::data(&names, format!("AppendEntries: {}", names.join(", ")));
            }
            Body::Append { .. } => (Kind::Beat, format!("Heartbeat of term {term}.")),
            Body::Appended { matched, .. } => (Kind::Yes, format!("The log matches up to entry {matched}.")),
            Body::Rejected { .. } => (Kind::No, "AppendEntries rejected: the logs do not match.".to_owned()),
            Body::Commit { committed } => (Kind::Beat, format!("Committed up to entry {committed}.")),
            Body::Forward { payloads, .. } => {
                let names: Vec<_> = payloads.iter().map(|data| text(data)).collect();
                return Label::data(&names, "A write, forwarded to the leader.");
            }
            Body::Forwarded { .. } => (Kind::Yes, "The forwarded write is in the leader's log.".to_owned()),
            Body::AskRead { .. } => (Kind::Ask, "ReadIndex request.".to_owned()),
            Body::AnsweredRead { index, .. } => (Kind::Yes, format!("The read index is {index}.")),
            Body::Nudge => (Kind::No, format!("Rejected: the current term is {term}.")),
            Body::Snapshot { .. } | Body::Received { .. } => (Kind::Beat, "Snapshot transfer.".to_owned()),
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
            news.push((News::Small, format!("{id} times out without a majority and tries again.")));
        } else if let Some(leader) = new_leader {
            news.push((News::Small, format!("{id} follows {leader}, the leader of term {}.", is.term)));
        }
        if is.counters.truncations > was.counters.truncations {
            let gone = before.entries().filter(|(index, entry)| after.term_at(*index) != Some(entry.term));
            let drops = |value| {
                format!("{id} discards the uncommitted entry {value}, which conflicts with the leader's log.")
            };
            news.extend(values(gone).map(|value| (News::Big, drops(value))));
        }
        if is.delivered > was.delivered && is.role == Role::Leader {
            let new = after.entries().filter(|(index, _)| was.delivered < *index && *index <= is.delivered);
            let is_final = |value| format!("A majority has {value} on disk: it is committed.");
            news.extend(values(new).map(|value| (News::Big, is_final(value))));
        }
        news
    }
}

/// The caption for a change of role.
fn new_role(was: &Status, is: &Status) -> Option<String> {
    let Status { id, term, .. } = is;
    Some(match (was.role, is.role) {
        (Role::Leader, Role::Follower) if is.counters.abdications > was.counters.abdications => {
            format!("{id} has lost contact with the majority and steps down (CheckQuorum).")
        }
        (Role::Leader, Role::Follower) => format!("{id} sees the higher term {term} and steps down."),
        (Role::Follower, Role::PreCandidate) => match was.leader {
            Some(leader) => {
                format!("{id} gets no heartbeat from {leader} and times out. It starts a pre-vote.")
            }
            None => format!(
                "{id}'s election timeout expires. As a pre-candidate, it asks who would vote for it (pre-vote)."
            ),
        },
        (Role::PreCandidate, Role::Candidate) => {
            format!("{id} wins the pre-vote. It becomes a candidate in term {term} and requests votes.")
        }
        (Role::Candidate, Role::Leader) => {
            format!("{id} has the votes of a majority: it is the leader of term {term}.")
        }
        (Role::Candidate, Role::Follower) if is.leader.is_none() => {
            format!("{id} did not win a majority. It waits for a new random timeout.")
        }
        _ => return None,
    })
}

/// The latest committed value on this node.
fn latest(raft: &Raft) -> Option<String> {
    let delivered = raft.status().delivered;
    values(raft.entries().take_while(|(index, _)| *index <= delivered)).last()
}

/// The values that these entries write.
fn values<'a>(entries: impl Iterator<Item = (Index, &'a Entry)>) -> impl Iterator<Item = String> {
    entries.filter_map(|(_, entry)| entry.payload.data().map(|data| text(data)))
}

/// The value that an entry writes. The no-op entry that starts a leader's term is named after the term.
fn name(entry: &Entry) -> String {
    entry.payload.data().map_or_else(|| format!("t{}", entry.term), |data| text(data))
}
