//! Raft on a few pages: the rules of figure 2 in D. Ongaro and J. Ousterhout's *In Search of an
//! Understandable Consensus Algorithm (Extended Version)*, in our words and with its names and section
//! numbers. `cargo run --example figure_2` runs a short scenario.
//!
//! It trusts its peers, and writes and sends more than necessary. `src` implements the same rules without
//! these shortcuts, and adds what the figure leaves out: snapshots (`storage/snapshot.rs`), reads
//! (`client/read_index.rs`), pre-vote (`election/voting.rs`) and membership changes (`membership/change.rs`).
#![allow(clippy::print_stdout, missing_docs, reason = "an example that prints, with the names of the paper")]

use std::collections::{BTreeMap, BTreeSet};
use std::{convert::Infallible, hash, ops::Range, time::Duration};

use quorate_machine::{
    Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Ticket, Time,
};

const ELECTION_TIMEOUT: Range<Duration> = Duration::from_millis(150)..Duration::from_millis(300);
const HEARTBEAT: Duration = Duration::from_millis(50);

#[derive(Clone, Debug)]
pub struct Server {
    id: NodeId,
    others: Vec<NodeId>,
    pub state: State,
    /// This and the next field are volatile: after a restart they begin at zero.
    commit_index: usize,
    last_applied: usize,
    role: Role,
    /// When a leader sends heartbeats, and the others start an election.
    due: Time,
    rng: Rng,
    /// Messages that wait until the record with this ticket is on disk.
    unsent: Vec<(Ticket, NodeId, (u64, Rpc))>,
    on_disk: Ticket,
}

/// Persistent state, which must be on disk before a server responds to any RPC.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub struct State {
    pub current_term: u64,
    pub voted_for: Option<NodeId>,
    /// The first entry has the index 1.
    pub log: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Entry {
    /// The term in which a leader appended it.
    pub term: u64,
    pub command: String,
}

/// A position in a log, ordered by term and then by index. There is no term if the log ends before it.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub struct Place {
    pub term: Option<u64>,
    pub index: usize,
}

/// A leader's state about the others is volatile, and is reset with each election.
#[derive(Clone, Debug, Hash)]
enum Role {
    Follower,
    Candidate { votes: BTreeSet<NodeId> },
    Leader { next_index: BTreeMap<NodeId, usize>, match_index: BTreeMap<NodeId, usize> },
}

/// The RPCs and their results. A message is one of these with its sender's term.
#[derive(Clone, Debug)]
pub enum Rpc {
    RequestVote { last_log: Place },
    Vote { granted: bool },
    AppendEntries { prev_log: Place, entries: Vec<Entry>, leader_commit: usize },
    Appended { success: bool, index: usize },
}

/// A command is `Taken` for an `index`, where another one may be `Applied` if the leader crashes first.
#[derive(Clone, Debug)]
pub enum Event {
    Leads { term: u64 },
    Taken { client: Tag, index: Option<usize> },
    Applied { index: usize, command: String },
}

impl Machine for Server {
    type Message = (u64, Rpc);
    type Command = String;
    type Record = State;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match (input, &self.role) {
            (Input::Receive { from, .. }, _) if !self.others.contains(&from) => {}
            (Input::Receive { from, message: (term, rpc) }, _) => self.on_rpc(now, from, term, rpc, out),
            // A leader appends a client's command to its own log first (§5.3).
            (Input::Submit { tag: client, command }, Role::Leader { .. }) => {
                self.state.log.push(Entry { term: self.state.current_term, command });
                out.persist(self.state.clone());
                out.emit(Event::Taken { client, index: Some(self.state.log.len()) });
                self.due = now; // to send it immediately
            }
            (Input::Submit { tag: client, .. }, _) => out.emit(Event::Taken { client, index: None }),
            (Input::Persisted(ticket), _) if !out.has_issued(ticket) => {}
            (Input::Persisted(ticket), _) => self.on_disk = ticket.max(self.on_disk),
            (Input::Wake, _) if now < self.due => {}
            (Input::Wake, Role::Leader { next_index, .. }) => {
                self.due = now + HEARTBEAT;
                // Each follower is sent what it lacks, from its next_index on (§5.3). If it lacks nothing,
                // that is a heartbeat.
                for (to, next) in next_index.clone() {
                    let prev_log = self.place(next - 1);
                    let entries = self.state.log[next - 1..].to_vec();
                    let leader_commit = self.commit_index;
                    self.send(to, Rpc::AppendEntries { prev_log, entries, leader_commit }, out);
                }
            }
            // The election timeout has passed, so this server becomes a candidate: in a new term it votes for
            // itself and requests the others' votes (§5.2).
            (Input::Wake, Role::Follower | Role::Candidate { .. }) => {
                self.state.current_term += 1;
                self.state.voted_for = Some(self.id);
                out.persist(self.state.clone());
                self.role = Role::Candidate { votes: BTreeSet::from([self.id]) };
                self.due = now + self.rng.span(ELECTION_TIMEOUT);

                let last_log = self.place(self.state.log.len());
                for to in self.others.clone() {
                    self.send(to, Rpc::RequestVote { last_log }, out);
                }
            }
        }

        // What is committed and not applied yet is applied, in the order of the log (§5.3).
        for index in self.last_applied + 1..=self.commit_index {
            out.emit(Event::Applied { index, command: self.state.log[index - 1].command.clone() });
        }
        self.last_applied = self.commit_index;

        let ready = self.unsent.partition_point(|(ticket, ..)| *ticket <= self.on_disk);
        for (_, to, message) in self.unsent.drain(..ready) {
            out.send(to, message);
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.due)
    }

    fn digest(&self, mut hasher: &mut dyn hash::Hasher) {
        hash::Hash::hash(&(&self.state, self.commit_index, &self.role), &mut hasher);
    }
}

impl Server {
    fn on_rpc(&mut self, now: Time, from: NodeId, term: u64, rpc: Rpc, out: &mut OutboxOf<Self>) {
        // A server that sees a higher term adopts it, and becomes a follower (§5.1).
        if term > self.state.current_term {
            self.state.current_term = term;
            self.state.voted_for = None;
            out.persist(self.state.clone());
            if let Role::Leader { .. } = self.role {
                self.due = now + self.rng.span(ELECTION_TIMEOUT);
            }
            self.role = Role::Follower;
        }

        match (rpc, &mut self.role) {
            // A request from an old term is rejected (§5.1). The reply has the newer term, so the sender
            // steps down.
            _ if term < self.state.current_term => self.send(from, Rpc::Vote { granted: false }, out),
            // One vote per term, and only for a candidate whose log is not behind this one (§5.2, §5.4).
            (Rpc::RequestVote { last_log }, _) => {
                let is_free = self.state.voted_for.is_none_or(|candidate| candidate == from);
                let granted = is_free && last_log >= self.place(self.state.log.len());
                if granted {
                    self.state.voted_for = Some(from);
                    out.persist(self.state.clone());
                    self.due = now + self.rng.span(ELECTION_TIMEOUT);
                }
                self.send(from, Rpc::Vote { granted }, out);
            }
            // The votes of a majority make a leader (§5.2).
            (Rpc::Vote { granted: true }, Role::Candidate { votes }) => {
                votes.insert(from);
                if 2 * votes.len() > self.others.len() + 1 {
                    let next_index = self.others.iter().map(|id| (*id, self.state.log.len() + 1)).collect();
                    self.role = Role::Leader { next_index, match_index: BTreeMap::new() };
                    self.due = now; // send the first heartbeat immediately
                    out.emit(Event::Leads { term });
                }
            }
            (Rpc::AppendEntries { prev_log, entries, leader_commit }, _) => {
                self.role = Role::Follower; // this term has a leader, so a candidate gives up
                self.due = now + self.rng.span(ELECTION_TIMEOUT);

                // The logs must be equal up to the entry before the new ones, or there would be a gap (§5.3).
                let prev = prev_log.index;
                if self.place(prev) != prev_log {
                    let index = prev.min(self.state.log.len() + 1);
                    self.send(from, Rpc::Appended { success: false, index }, out);
                    return;
                }

                // The first conflicting entry and all after it are replaced by the leader's (§5.3).
                let both = self.state.log[prev..].iter().zip(&entries);
                let known = both.take_while(|(existing, new)| existing.term == new.term).count();
                if known < entries.len() {
                    self.state.log.truncate(prev + known);
                    self.state.log.extend_from_slice(&entries[known..]);
                    out.persist(self.state.clone());
                }

                // Adopt the leader's commit index, but only as far as the logs are known to match.
                let index = prev + entries.len();
                self.commit_index = self.commit_index.max(leader_commit.min(index));
                self.send(from, Rpc::Appended { success: true, index }, out);
            }
            // The follower's log differs there, so the next attempt begins earlier (§5.3).
            (Rpc::Appended { success: false, index }, Role::Leader { next_index, .. }) => {
                next_index.insert(from, index);
            }
            // The follower has everything up to `index` (§5.3). A late response lowers that for a moment.
            (Rpc::Appended { success: true, index }, Role::Leader { next_index, match_index }) => {
                next_index.insert(from, index + 1);
                match_index.insert(from, index);

                // An entry of the current term that a majority has is committed, with all before it (§5.3,
                // §5.4).
                for n in self.commit_index + 1..=index {
                    let stored_by = 1 + match_index.values().filter(|matched| **matched >= n).count();
                    if 2 * stored_by > self.others.len() + 1 && self.state.log[n - 1].term == term {
                        self.commit_index = n;
                    }
                }
            }
            (Rpc::Vote { .. } | Rpc::Appended { .. }, _) => {} // too late
        }
    }

    fn place(&self, index: usize) -> Place {
        let term = match index {
            0 => Some(0),
            _ => self.state.log.get(index - 1).map(|entry| entry.term),
        };
        Place { term, index }
    }

    /// The message waits until the latest record is on disk.
    fn send(&mut self, to: NodeId, rpc: Rpc, out: &OutboxOf<Self>) {
        self.unsent.push((out.issued(), to, (self.state.current_term, rpc)));
    }
}

impl Durable for Server {
    type Config = (NodeId, Vec<NodeId>);
    type Image = State;
    type Error = Infallible;

    fn absorb(image: &mut State, record: State) -> Result<(), Infallible> {
        *image = record;
        Ok(())
    }

    fn recover((id, others): Self::Config, state: State, seed: Seed, now: Time) -> Result<Self, Infallible> {
        let mut rng = Rng::new(seed.number());
        let due = now + rng.span(ELECTION_TIMEOUT);
        Ok(Self {
            id,
            others,
            state,
            commit_index: 0,
            last_applied: 0,
            role: Role::Follower,
            due,
            rng,
            unsent: Vec::new(),
            on_disk: Ticket::NONE,
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(State)) {
        record(self.state.clone());
    }
}

/// Three servers elect a leader. It crashes, and recovers from its disk.
fn main() {
    let mut lab: Lab<Server> = Lab::new();
    for starting in [vec![1, 2, 3], vec![3]] {
        println!("Start {starting:?}.");
        for id in starting.into_iter().map(NodeId) {
            let others = [1, 2, 3].map(NodeId).into_iter().filter(|other| *other != id).collect();
            let Ok(()) = lab.start(id, (id, others));
        }

        while let Some((id, event)) = lab.next_event(Duration::from_secs(1)) {
            println!("{id}: {event:?}");
            if let Event::Leads { term } = event {
                lab.submit(id, format!("x = {term}"));
            }
        }
    }
}
