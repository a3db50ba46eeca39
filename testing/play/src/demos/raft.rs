//! Raft: leader election with pre-vote, and log replication.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{NodeId, Time};
use quorate_quorum::Voters;
use quorate_raft::{Body, Builder, Command, Config, Entry, Event, Index, Message, RaftNode, Role, Status};

use crate::{
    catch_up::CatchUp,
    clients::{ClientRequest, Clients, REQUESTS},
    demo::{Context, Demo, ELECTION_TIMEOUT, utf8},
    figure::{CELLS_MAX, Figure},
    recording::{Cell, Durability, Importance, Label, MessageKind, NodeView},
};

const PRE_VOTE_REJECTED: &str = "Pre-vote rejected.";

#[derive(Default)]
pub(crate) struct RaftDemo {
    clients: Clients,
    catch_up: CatchUp,
    /// The last entry whose commit has a caption. A node delivers its entries again after a restart.
    announced: Index,
    /// The number of recorded messages that `after_step` has seen.
    seen_messages: usize,
}

impl Demo for RaftDemo {
    type Machine = RaftNode;

    const TITLE: &'static str = "Raft: a linearizable replicated log";
    const GUARANTEE: &'static str =
        "A write is committed once a majority has it on disk, so a minority is unavailable.";
    const REQUESTS: &'static [&'static str] = REQUESTS;

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Builder> {
        let voters = Voters::majority(nodes.iter().copied()).ok()?;
        let config = Config {
            election_timeout: ELECTION_TIMEOUT,
            outcome_timeout: Duration::from_millis(400),
            // No membership fits into such a chunk, so the log has only the entries that the paper describes.
            snapshot_part_bytes_max: 32,
            ..Config::new(id, voters)
        };
        Some(config.into())
    }

    fn new_cluster(id: NodeId) -> Option<Command> {
        (id == NodeId(1)).then_some(Command::NewCluster)
    }

    fn fix_election_timeout(raft: &mut RaftNode, now: Time, timeout: Duration) {
        raft.fix_election_timeout(now, timeout);
    }

    fn on_request(&mut self, request: &str, context: &mut Context<'_, RaftNode>) {
        self.clients.send(request, context, |request| match request {
            ClientRequest::Write(value) => Command::Propose(Bytes::from(value.clone())),
            ClientRequest::Read => Command::Read,
        });
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, RaftNode>) {
        let id = context.node;
        let describe_request = |tag| match self.clients.pending_request(tag) {
            Some(ClientRequest::Write(value)) => format!("the write of {value}"),
            Some(ClientRequest::Read) | None => "the read".to_owned(),
        };

        match event {
            Event::Proposed { tag, .. } => {
                let text = format!("{id} acknowledges {}.", describe_request(tag));
                self.clients.complete_write(tag, context, text);
            }
            Event::Readable { tag, .. } => {
                let value = context.machine().and_then(latest_value).unwrap_or_default();
                let shown = if value.is_empty() { "nothing" } else { &value };
                let text = format!("{id} returns {shown}, after a majority confirmed the leader.");
                self.clients.complete_read(tag, value, context, text);
            }
            Event::Rejected { tag, error } => {
                let refusal = error.reason;
                let effect = if error.command == Command::Read { "" } else { " It has no effect." };
                let text = format!("{id} rejects {}: {refusal}.{effect}", describe_request(tag));
                self.clients.reject(tag, context, text);
            }
            Event::Unknown { tag } => {
                let text = format!("{id} times out: the outcome of {} is unknown.", describe_request(tag));
                self.clients.mark_unknown(tag, context, text);
            }
            _ => {}
        }
    }

    /// Reports the election restriction: no node votes for one whose log is less up to date.
    fn after_step(&mut self, context: &mut Context<'_, RaftNode>) {
        let id = context.node;
        let world = &*context.world;
        // A log is more up to date if the term and then the index of its last entry are greater.
        let last_entry = |id| world.lab.node(id)?.entries().last().map(|(index, entry)| (entry.term, index));

        let mut outdated_candidates = Vec::new();
        for message in world.recording.messages.iter().skip(self.seen_messages) {
            let candidate = NodeId(message.to);
            if message.label.text == PRE_VOTE_REJECTED
                && world.is_up(candidate)
                && last_entry(candidate) < last_entry(id)
            {
                outdated_candidates.push(candidate);
            }
        }

        self.seen_messages = world.recording.messages.len();

        for candidate in outdated_candidates {
            let text = format!("{id} rejects the pre-vote of {candidate}, whose log is behind.");
            context.add_caption(Importance::Minor, text);
        }
    }

    fn on_crash(&mut self, context: &mut Context<'_, RaftNode>) {
        self.clients.crash(context);
        self.catch_up.on_crash(context.node);
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Logs)
    }

    fn view(&self, _: NodeId, raft: &RaftNode) -> NodeView {
        let Status { role, term, delivered, durable, .. } = raft.status();

        // Only the end of a long log is shown.
        let hidden = raft.entries().count().saturating_sub(CELLS_MAX);
        let first_index = raft.entries().nth(hidden).map_or(1, |(index, _)| index.0);
        let cells = raft.entries().skip(hidden).map(|(index, entry)| {
            let durability = if index <= delivered {
                Durability::Committed
            } else if index <= durable {
                Durability::Disk
            } else {
                Durability::Memory
            };
            Cell { text: entry_name(entry), durability }
        });

        let role = match role {
            Role::Leader => "leader",
            Role::PreCandidate => "pre-candidate",
            Role::Candidate => "candidate",
            Role::Follower => "follower",
        };
        NodeView { first_index: Some(first_index), ..NodeView::new(role, format!("term {term}"), cells) }
    }

    fn label(Message { term, body, .. }: &Message) -> Label {
        let (kind, text) = match body {
            Body::PreVote { .. } => (MessageKind::Request, "Pre-vote request.".to_owned()),
            Body::PreVoted { granted: true, .. } => (MessageKind::Accept, "Pre-vote granted.".to_owned()),
            Body::PreVoted { .. } => (MessageKind::Reject, PRE_VOTE_REJECTED.to_owned()),
            Body::Vote { .. } => (MessageKind::Request, format!("RequestVote for term {term}.")),
            Body::Voted { granted: true } => (MessageKind::Accept, format!("Vote granted in term {term}.")),
            Body::Voted { .. } => (MessageKind::Reject, format!("Vote rejected in term {term}.")),
            Body::Append { entries, .. } if !entries.is_empty() => {
                let names: Vec<_> = entries.iter().map(entry_name).collect();
                return Label::data(&names, format!("AppendEntries: {}", names.join(", ")));
            }
            Body::Append { .. } => (MessageKind::Background, format!("Heartbeat of term {term}.")),
            Body::Appended { matched, .. } => {
                (MessageKind::Accept, format!("The log matches up to entry {matched}."))
            }
            Body::Rejected { .. } | Body::RejectedWithRanges { .. } => {
                (MessageKind::Reject, "AppendEntries rejected: the logs do not match.".to_owned())
            }
            Body::Commit { committed } => {
                (MessageKind::Background, format!("Committed up to entry {committed}."))
            }
            Body::Forward { payloads, .. } => {
                let names: Vec<_> = payloads.iter().map(|data| utf8(data)).collect();
                return Label::data(&names, "A write, forwarded to the leader.");
            }
            Body::Forwarded { .. } => {
                (MessageKind::Accept, "The forwarded write is in the leader's log.".to_owned())
            }
            Body::AskRead { .. } => (MessageKind::Request, "ReadIndex request.".to_owned()),
            Body::MissingRange { .. } => (MessageKind::Request, "Request for missing entries.".to_owned()),
            Body::AnsweredRead { index, .. } => (MessageKind::Accept, format!("The read index is {index}.")),
            Body::Nudge => (MessageKind::Reject, format!("Rejected: the current term is {term}.")),
            Body::Snapshot { .. } | Body::Received { .. } => {
                (MessageKind::Background, "Snapshot transfer.".to_owned())
            }
            // These clusters have no leadership transfers, membership changes or lost disks.
            other => (MessageKind::Background, format!("{other:?}")),
        };
        Label::new(kind, text)
    }

    fn describe_step(
        &mut self,
        id: NodeId,
        before: &RaftNode,
        after: &RaftNode,
    ) -> Vec<(Importance, String)> {
        let old = before.status();
        let new = after.status();
        let new_leader = new.leader.filter(|leader| old.leader != Some(*leader) && *leader != id);
        let mut captions = Vec::new();

        if let Some(text) = describe_role_change(&old, &new) {
            captions.push((Importance::Major, text));
        } else if new.counters.elections > old.counters.elections {
            captions.push((Importance::Minor, format!("{id} times out without a majority and tries again.")));
        } else if let Some(leader) = new_leader {
            captions.push((
                Importance::Minor,
                format!("{id} follows {leader}, the leader of term {}.", new.term),
            ));
        }

        if new.counters.truncations > old.counters.truncations {
            let discarded =
                before.entries().filter(|(index, entry)| after.term_at(*index) != Some(entry.term));
            for value in values(discarded) {
                let text = format!(
                    "{id} discards the uncommitted entry {value}, which conflicts with the leader's log."
                );
                captions.push((Importance::Major, text));
            }
        }

        if new.delivered > self.announced && new.role == Role::Leader {
            let committed =
                after.entries().filter(|(index, _)| self.announced < *index && *index <= new.delivered);
            for value in values(committed) {
                captions
                    .push((Importance::Major, format!("A majority has {value} on disk: it is committed.")));
            }
            self.announced = new.delivered;
        }

        if new.delivered >= self.announced {
            captions.extend(self.catch_up.on_up_to_date(id, new.leader));
        }
        captions
    }
}

/// The caption for a change of role.
fn describe_role_change(old: &Status, new: &Status) -> Option<String> {
    let Status { id, term, .. } = new;
    Some(match (old.role, new.role) {
        (Role::Leader, Role::Follower) if new.counters.abdications > old.counters.abdications => {
            format!("{id} has lost contact with the majority and steps down (CheckQuorum).")
        }
        (Role::Leader, Role::Follower) => format!("{id} sees the higher term {term} and steps down."),
        (Role::Follower, Role::PreCandidate) => match old.leader {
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
        (Role::Candidate, Role::Follower) if new.leader.is_none() => {
            format!("{id} did not win a majority. It waits for a new random timeout.")
        }
        _ => return None,
    })
}

/// The latest committed value on this node.
fn latest_value(raft: &RaftNode) -> Option<String> {
    let delivered = raft.status().delivered;
    values(raft.entries().take_while(|(index, _)| *index <= delivered)).last()
}

/// The values that these entries write.
fn values<'a>(entries: impl Iterator<Item = (Index, &'a Entry)>) -> impl Iterator<Item = String> {
    entries.filter_map(|(_, entry)| entry.payload.data().map(|data| utf8(data)))
}

/// The value that an entry writes. The no-op entry that starts a leader's term is named after the term.
fn entry_name(entry: &Entry) -> String {
    entry.payload.data().map_or_else(|| format!("t{}", entry.term), |data| utf8(data))
}
