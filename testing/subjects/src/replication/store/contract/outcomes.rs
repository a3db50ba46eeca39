//! Checks that each write and each outcome is due, at the consistency level of its command.

use bytes::Bytes;
use quorate_machine::{NodeId, Time};
use quorate_replication::{
    Dot, Seen,
    store::{Command, Copies, Event, Refusal},
};

use super::{
    Checked, Contract,
    replica::{Replica, State},
    require,
    tokens::Token,
};

/// A command without an outcome.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) command: Command,
    pub(super) token: Token,
    /// The number of nodes that its consistency level asks for.
    pub(super) quorum: usize,
    /// The step in which it was submitted.
    pub(super) began: u64,
    pub(super) deadline: Time,
    pub(super) refusal_at_submission: Option<Refusal>,
    /// The writes that may be its own. A record has no tag, so it can match several deletions.
    pub(super) dots: Vec<Dot>,
    /// Whether a record has matched this command alone.
    pub(super) is_recorded: bool,
}

impl Request {
    pub(super) fn new(command: Command, began: u64, replica: &Replica) -> Self {
        let (Command::Get { copies, seen, .. } | Command::Put { copies, seen, .. }) = &command;
        let members = replica.config.members.len();
        let quorum = match copies {
            Copies::One => 1,
            Copies::Majority => members / 2 + 1,
            Copies::All => members,
        };

        Self {
            token: Token::of(seen),
            quorum,
            began,
            deadline: replica.now + replica.config.give_up_after,
            refusal_at_submission: replica.refusal_at_submission(&command),
            dots: Vec::new(),
            is_recorded: false,
            command,
        }
    }

    pub(super) const fn is_read(&self) -> bool {
        matches!(self.command, Command::Get { .. })
    }

    pub(super) fn writes(&self, key: &Bytes, value: Option<&Bytes>) -> bool {
        let Command::Put { key: own_key, value: own_value, .. } = &self.command else { return false };
        own_key == key && own_value.as_ref() == value
    }
}

impl Contract {
    /// Finds the commands that justify the record of a write.
    pub(super) fn check_write(
        &mut self,
        id: NodeId,
        key: &Bytes,
        value: Option<&Bytes>,
        replaces: &[Dot],
    ) -> Checked {
        let replica = &self.replicas[&id];
        let dot = replica.next_dot().ok_or("it has no origin")?;

        let mut tags = Vec::new();
        let mut objection = String::from("no open command asks for it");
        for (tag, request) in &replica.requests {
            if request.is_recorded || !request.writes(key, value) {
                continue;
            }
            match self.check_accepted(replica, request, replaces) {
                Ok(()) => tags.push(*tag),
                Err(why) => objection = why,
            }
        }

        for tag in &tags {
            let request = self.replica_mut(id).requests.get_mut(tag).expect("it is open");
            request.dots.push(dot);
            request.is_recorded = tags.len() == 1;
        }
        require(!tags.is_empty(), &objection)
    }

    fn check_accepted(&self, replica: &Replica, request: &Request, replaces: &[Dot]) -> Checked {
        let key = request.command.key();
        let state = replica.state();
        require(state.writes.includes(&request.token.writes), "it lacks what the client has seen")?;
        if let Some(refusal) = replica.refusal_of_write(request) {
            return Err(refusal.to_string());
        }

        for version in state.values(key) {
            let is_read = request.token.read.contains(&version.dot);
            require(replaces.contains(&version.dot) == is_read, "the client has read other values")?;
        }

        if request.writes(key, None) {
            require(state.values(key).next().is_some(), "there is nothing to delete")?;
            self.check_recency(replica, request)?;
        }
        Ok(())
    }

    pub(super) fn check_outcome(&mut self, id: NodeId, event: &Event) -> Checked {
        let tag = event.tag().ok_or("the model does not know this event")?;
        let request = self.replica_mut(id).requests.remove(&tag).ok_or("no such command is open")?;
        let replica = &self.replicas[&id];
        if let Some(refusal) = request.refusal_at_submission {
            let expected = Event::Refused { tag, command: request.command, refusal };
            return require(*event == expected, &refusal.to_string());
        }

        match event {
            Event::Got { values, seen, .. } => self.check_got(replica, &request, values, seen),
            Event::Stored { seen, .. } => self.check_stored(replica, &request, seen),
            Event::Unknown { .. } => {
                require(request.deadline <= replica.now, "it has not timed out")?;
                require(!request.dots.is_empty(), "it has had no effect")
            }
            Event::Refused { command, refusal, .. } => {
                require(!request.is_recorded, "it has recorded the write")?;
                require(*command == request.command, "another command was submitted")?;
                self.check_refusal(replica, &request, *refusal)
            }
            _ => Err("the model does not know this event".into()),
        }
    }

    fn check_got(&self, replica: &Replica, request: &Request, values: &[Bytes], seen: &Seen) -> Checked {
        require(request.is_read(), "the command is a write")?;
        self.check_read(replica, request)?;

        let held = || replica.state().values(request.command.key());
        require(held().filter_map(|version| version.value.as_ref()).eq(values), "it has other values")?;

        let dots: Vec<_> = held().map(|version| version.dot).collect();
        request.token.check_next(seen, replica.state(), &dots)
    }

    fn check_stored(&self, replica: &Replica, request: &Request, seen: &Seen) -> Checked {
        let key = request.command.key();
        let state = replica.state();
        let replicas = |dot| self.nodes_since(request.began, |other| other.writes.contains(dot));
        let is_stored = |dot: &Dot| state.writes.contains(*dot) && replicas(*dot) >= request.quorum;

        if !request.dots.iter().any(is_stored) {
            // Only the deletion of a key without values succeeds without a record.
            require(
                request.writes(key, None) && !request.is_recorded,
                "too few nodes have the write on disk",
            )?;
            require(state.values(key).next().is_none(), "the key has values")?;
            self.check_read(replica, request)?;
        }
        request.token.check_next(seen, state, &request.dots)
    }

    fn check_refusal(&self, replica: &Replica, request: &Request, refusal: Refusal) -> Checked {
        let is_due = match refusal {
            Refusal::NoAnswer => request.deadline <= replica.now,
            // The command has got a slot, and all writes of this cluster fit into the smallest window.
            Refusal::Busy => false,
            _ => replica.refusal_of_write(request) == Some(refusal),
        };
        require(is_due, "that reason is not true")?;

        if matches!(refusal, Refusal::Unread | Refusal::Siblings { .. }) {
            self.check_read(replica, request)?;
        }
        Ok(())
    }

    /// The node's values of the key are recent, and a quorum has had exactly those during the command.
    fn check_read(&self, replica: &Replica, request: &Request) -> Checked {
        self.check_recency(replica, request)?;

        // Agreement assumes that the messages of a lost disk are gone when its node returns, which not all schedules ensure.
        if self.replicas.values().any(|other| other.has_lost_disk) {
            return Ok(());
        }

        let key = request.command.key();
        let agrees = |other: &State| other.values(key).eq(replica.state().values(key));
        require(
            self.nodes_since(request.began, agrees) >= request.quorum,
            "too few nodes have had these values",
        )
    }

    /// The node has all writes that a quorum of vouching nodes had when the command began, or later.
    fn check_recency(&self, replica: &Replica, request: &Request) -> Checked {
        require(replica.now < request.deadline, "it has timed out")?;
        if request.quorum == 1 {
            return Ok(());
        }

        let counts = |other: &State| other.vouches && replica.state().includes(other);
        require(self.nodes_since(request.began, counts) >= request.quorum, "it has read too few nodes")
    }
}
