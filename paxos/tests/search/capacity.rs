//! An independent count of a node's commands and bytes. Each immediate rejection must be due by it, and no
//! command may outlast its timeout.

use core::slice;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_machine::{Effect, Input, Machine as _, Outbox, Tag, Time};
use quorate_paxos::log::{Command, Config, Event, Log, Payload, Refusal};
use quorate_subjects::paxos::log::unnamed;

/// What an entry takes besides its payload.
const ENTRY_BYTES: usize = 32;
/// What a message takes besides its entries.
const MESSAGE_BYTES: usize = 128;

pub(super) struct Load {
    pub(super) config: Config,
    /// The commands without an outcome, except compactions.
    open: BTreeMap<Tag, Open>,
    /// The event that each immediately rejected command must end in.
    rejected: BTreeMap<Tag, Event>,
    /// When the node was last polled until it had no effect left.
    polled_at: Time,
}

struct Open {
    /// The size of its entries.
    bytes: usize,
    expires_at: Time,
    is_change: bool,
}

pub(super) fn payloads(command: &Command) -> &[Bytes] {
    match command {
        Command::Propose(payload) => slice::from_ref(payload),
        Command::ProposeAll(payloads) => payloads,
        _ => &[],
    }
}

fn bytes_of(command: &Command) -> usize {
    if let Command::ChangeVoters(voters) = command {
        return ENTRY_BYTES + Payload::Voters(unnamed(voters.clone())).len();
    }
    payloads(command).iter().map(|payload| ENTRY_BYTES + payload.len()).sum()
}

/// The size of the entries that have a record, and that the snapshot does not include.
fn logged_bytes(log: &Log) -> usize {
    let snapshot = log.status().snapshot.index;
    let later = log.entries().filter(|(index, _)| *index > snapshot);
    later.map(|(_, entry)| ENTRY_BYTES + entry.payload.len()).sum()
}

impl Load {
    pub(super) const fn new(config: Config) -> Self {
        Self { config, open: BTreeMap::new(), rejected: BTreeMap::new(), polled_at: Time::ZERO }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn on_accepted(&mut self, now: Time, tag: Tag, command: &Command) {
        let bytes = bytes_of(command);
        assert!(self.invalidity(command, bytes).is_none() && self.has_slot(), "{command:?} is accepted");

        let expires_at = now + self.config.outcome_timeout;
        let is_change = matches!(command, Command::ChangeVoters(_));
        self.open.insert(tag, Open { bytes, expires_at, is_change });
    }

    pub(super) fn on_rejected(&mut self, log: &Log, tag: Tag, command: &Command) {
        let bytes = bytes_of(command);
        let invalid = self.invalidity(command, bytes);
        let is_due = invalid.is_some() || !self.has_slot() || self.lacks_bytes(log, bytes);
        assert!(is_due, "a node with capacity rejects {command:?}: {:?}", log.status());

        let refusal = invalid.unwrap_or(Refusal::Busy);
        self.rejected.insert(tag, Event::Refused { tag, command: command.clone(), refusal });
    }

    fn has_slot(&self) -> bool {
        self.open.len() < self.config.outstanding_max
    }

    /// Why even an idle node with an empty log must reject this command.
    fn invalidity(&self, command: &Command, bytes: usize) -> Option<Refusal> {
        if matches!(command, Command::ProposeAll(payloads) if payloads.is_empty()) {
            return Some(Refusal::Empty);
        }

        let max = self.config.proposal_bytes_max;
        if let Some(payload) = payloads(command).iter().find(|payload| payload.len() > max) {
            return Some(Refusal::TooLarge { bytes: payload.len(), max });
        }

        let limits = [self.config.batch_bytes_max - MESSAGE_BYTES, self.config.log_bytes_max];
        let max = limits.into_iter().find(|max| bytes > *max)?;
        Some(Refusal::TooLarge { bytes, max })
    }

    /// An open command counts twice if it is in the log already. [`Self::check_free_bytes`] is exact.
    fn lacks_bytes(&self, log: &Log, bytes: usize) -> bool {
        let open: usize = self.open.values().map(|open| open.bytes).sum();
        bytes > 0 && logged_bytes(log) + open + bytes > self.config.log_bytes_max
    }

    pub(super) fn on_outcome(&mut self, tag: Tag, event: &Event) {
        if let Some(expected) = self.rejected.remove(&tag) {
            assert_eq!(*event, expected);
        }
        let Some(open) = self.open.remove(&tag) else { return };

        // The timeout of a membership change begins again when its voters are ready.
        if !open.is_change || matches!(event, Event::Refused { refusal: Refusal::NotReady, .. }) {
            assert!(self.polled_at < open.expires_at, "{event:?} is later than its timeout");
        }
    }

    /// Call it when all events have been handled.
    pub(super) fn on_polled(&mut self, log: &Log, now: Time) {
        self.polled_at = now;

        let status = log.status();
        assert_eq!(status.outstanding, self.open.len(), "a node miscounts its commands: {status:?}");
        assert!(self.rejected.is_empty(), "a rejection is not reported");
    }

    /// A copy of an idle node must accept a proposal that fills its log exactly, and reject a longer one. Returns
    /// whether a single proposal can do that.
    pub(super) fn check_free_bytes(&self, log: &Log, now: Time) -> bool {
        let Some(length) = self.config.log_bytes_max.checked_sub(logged_bytes(log) + ENTRY_BYTES) else {
            return false;
        };
        if !self.is_idle() || length >= self.config.proposal_bytes_max {
            return false;
        }

        let mut copy = log.clone();
        let mut accepts = |length| {
            let mut out = Outbox::new();
            let command = Command::Propose(vec![0; length].into());
            copy.step(now, Input::Submit { tag: Tag(u64::MAX), command }, &mut out);
            !out.effects().iter().any(|effect| matches!(effect, Effect::Emit(Event::Refused { .. })))
        };
        assert!(!accepts(length + 1), "a node overfills its log: {:?}", log.status());
        assert!(accepts(length), "a node has lost capacity: {:?}", log.status());
        true
    }
}
