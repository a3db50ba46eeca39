//! A primary and its backups as state machines. A backup has one request in flight, and repeats it with
//! exponential backoff.
//!
//! Any node can restart. There is no failover: if the primary loses its disk, the backups keep their log, and reject its
//! new one. The log stays in memory, and is never compacted.

use std::{
    collections::VecDeque,
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{Durable, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Ticket, Time};
use quorate_replication::{
    Bytes,
    follower::{Answer, Epochs, Fenced, Follower, Leader, LogId, Question, Reply},
};

pub(crate) const PRIMARY: NodeId = NodeId(0);
pub(crate) const BACKUPS: [NodeId; 2] = [NodeId(1), NodeId(2)];

/// Longer than a response takes on the link.
const TIMEOUT: Duration = Duration::from_secs(1);
const TIMEOUT_MAX: Duration = Duration::from_secs(16);
/// A backup gets about this much per round trip and sync.
const ANSWER_BYTES: usize = 256 << 10;
/// The primary rejects entries while an earlier one has waited this long for a backup.
const BACKLOG_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) struct Entry {
    /// It is the same in all entries. A log file can have it once, in its header.
    pub(crate) log: LogId,
    /// The epoch in which the entry was written.
    pub(crate) epoch: u64,
    pub(crate) data: Bytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// The entry is on a backup.
    Replicated(Tag),
    /// The entry was rejected, because the backups are too far behind.
    Busy(Tag),
    /// The entry was rejected, because this node is a backup.
    NotPrimary(Tag),
}

#[derive(Clone, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) enum Message {
    /// The primary has new entries.
    Announce,
    Question(Question),
    Answer(Answer<Bytes>),
}

#[derive(Clone)]
pub(crate) struct Primary {
    leader: Leader,
    log_id: LogId,
    epoch: u64,
    log: Vec<Entry>,
    /// The tickets of the last entries, until they are durable.
    unsynced: Vec<Ticket>,
    /// The tags and times of the last entries, until they are on a backup.
    unreplicated: VecDeque<(Tag, Time)>,
}

impl Primary {
    fn step(&mut self, now: Time, input: InputOf<Node>, out: &mut OutboxOf<Node>) {
        match input {
            Input::Submit { tag, command } => {
                if self.unreplicated.front().is_some_and(|(_, at)| now.since(*at) > BACKLOG_MAX) {
                    out.emit(Event::Busy(tag));
                    return;
                }

                let entry = Entry { log: self.log_id, epoch: self.epoch, data: command };
                self.unsynced.push(out.persist(vec![entry.clone()]));
                self.unreplicated.push_back((tag, now));
                self.log.push(entry);
            }
            Input::Persisted(upto) if out.has_issued(upto) => {
                let count = self.unsynced.partition_point(|ticket| *ticket <= upto);
                if count == 0 {
                    return;
                }

                self.unsynced.drain(..count);
                self.leader.append(count as u64);
                for backup in BACKUPS {
                    out.send(backup, Message::Announce);
                }
            }
            Input::Receive { from, message: Message::Question(question) } if BACKUPS.contains(&from) => {
                self.answer(from, question, out);
            }
            Input::Persisted(_) | Input::Receive { .. } | Input::Wake => {}
        }
    }

    fn answer(&mut self, backup: NodeId, question: Question, out: &mut OutboxOf<Node>) {
        // A request acknowledges the entries before it, unless they belong to another log.
        let lacks = self.leader.lag(&question) + self.unsynced.len() as u64;
        while self.unreplicated.len() as u64 > lacks {
            if let Some((tag, _)) = self.unreplicated.pop_front() {
                out.emit(Event::Replicated(tag));
            }
        }

        let mut bytes = 0;
        let read = |index: u64| {
            if bytes >= ANSWER_BYTES {
                return None;
            }
            let Entry { data, .. } = self.log.get(usize::try_from(index - 1).ok()?)?;
            bytes += data.len();
            Some(data.clone())
        };
        if let Ok(answer) = self.leader.answer(question, usize::MAX, read) {
            out.send(backup, Message::Answer(answer));
        }
    }
}

#[derive(Clone)]
pub(crate) struct Backup {
    follower: Follower,
    log: Vec<Entry>,
    state: State,
}

#[derive(Clone, Copy)]
enum State {
    /// Up to date. It still asks from time to time, because an announcement may be lost.
    Idle { until: Time },
    /// A request is in flight.
    Waiting { until: Time, timeout: Duration },
    /// The next request must wait for the disk, because it acknowledges the entries.
    Syncing(Ticket),
}

impl Backup {
    fn step(&mut self, now: Time, input: InputOf<Node>, out: &mut OutboxOf<Node>) {
        match (input, self.state) {
            (Input::Receive { message: Message::Answer(answer), .. }, _) => self.on_answer(now, answer, out),
            (Input::Receive { message: Message::Announce, .. }, State::Idle { .. }) => {
                self.ask(now, TIMEOUT, out);
            }
            // An earlier ticket can be confirmed again, for example after a checkpoint.
            (Input::Persisted(upto), State::Syncing(ticket)) if ticket <= upto && out.has_issued(upto) => {
                self.ask(now, TIMEOUT, out);
            }
            (Input::Wake, State::Idle { until }) if until <= now => self.ask(now, TIMEOUT, out),
            (Input::Wake, State::Waiting { until, timeout }) if until <= now => {
                self.ask(now, TIMEOUT_MAX.min(2 * timeout), out);
            }
            (Input::Submit { tag, .. }, _) => out.emit(Event::NotPrimary(tag)),
            _ => {}
        }
    }

    fn ask(&mut self, now: Time, timeout: Duration, out: &mut OutboxOf<Node>) {
        out.send(PRIMARY, Message::Question(self.follower.ask()));
        self.state = State::Waiting { until: now + timeout, timeout };
    }

    fn on_answer(&mut self, now: Time, answer: Answer<Bytes>, out: &mut OutboxOf<Node>) {
        // The second response to a repeated request must not cause another request.
        if answer.asked != self.follower.epochs().last() {
            return;
        }

        // Only a failover would make a backup truncate its log.
        let Reply::Append(entries) = answer.reply.clone() else { return };

        // A primary without the log has chosen its epoch itself, so a rejected response must not fence the real one.
        let mut follower = self.follower.clone();
        if follower.receive(answer).is_err() {
            return;
        }
        self.follower = follower;

        if entries.is_empty() {
            self.state = State::Idle { until: now + TIMEOUT };
        } else {
            let log = self.follower.epochs().log();
            let entries: Vec<_> =
                entries.into_iter().map(|(epoch, data)| Entry { log, epoch, data }).collect();
            self.log.extend_from_slice(&entries);
            let ticket = out.persist(entries);
            self.state = State::Syncing(ticket);
        }
    }
}

#[derive(Clone)]
pub(crate) enum Node {
    Primary(Primary),
    Backup(Backup),
}

impl Node {
    pub(crate) fn entries(&self) -> &[Entry] {
        match self {
            Self::Primary(primary) => &primary.log,
            Self::Backup(backup) => &backup.log,
        }
    }
}

impl Machine for Node {
    type Message = Message;
    type Command = Bytes;
    type Record = Vec<Entry>;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match self {
            Self::Primary(primary) => primary.step(now, input, out),
            Self::Backup(backup) => backup.step(now, input, out),
        }
    }

    fn deadline(&self) -> Option<Time> {
        let Self::Backup(backup) = self else { return None };
        match backup.state {
            State::Idle { until } | State::Waiting { until, .. } => Some(until),
            State::Syncing(_) => None,
        }
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.entries().hash(&mut hasher);
    }
}

impl Durable for Node {
    type Config = NodeId;
    type Image = Vec<Entry>;
    type Error = Fenced;

    fn absorb(log: &mut Vec<Entry>, entries: Vec<Entry>) -> Result<(), Fenced> {
        log.extend(entries);
        Ok(())
    }

    fn recover(id: NodeId, log: Vec<Entry>, seed: Seed, now: Time) -> Result<Self, Fenced> {
        let log_id = log.first().map_or_else(|| LogId::new(seed), |entry| entry.log);
        let mut epochs = Epochs::new(log_id);
        for entry in &log {
            epochs.append(entry.epoch, 1);
        }

        if id == PRIMARY {
            // No replica of this log has an entry of this epoch: only this node leads, and it ships only what it has
            // synced. With failover, the epoch must come from the service that appoints the primary.
            let epoch = epochs.last().epoch + 1;
            let leader = Leader::new(epoch, epochs)?;
            return Ok(Self::Primary(Primary {
                leader,
                log_id,
                epoch,
                log,
                unsynced: Vec::new(),
                unreplicated: VecDeque::new(),
            }));
        }
        Ok(Self::Backup(Backup { follower: Follower::new(epochs), log, state: State::Idle { until: now } }))
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Vec<Entry>)) {
        record(self.entries().to_vec());
    }
}
