//! Counts the slots and bytes of a node from its commands, records and events, and checks each of its decisions.
//!
//! No write replaces another, and no other node writes. A failure prints no values, because those are large.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::{Tag, Time};
use quorate_replication::store::{Command, Config, Copies, Event, Refusal, Status};

use super::{KIB, MIB};
use crate::lab::refusal;

const WINDOW_MIN: usize = 64 * KIB;
const WINDOW_FIRST: usize = 4 * MIB;
const WINDOW_MAX: usize = 16 * MIB;

const NO_SLOT: &str = "a command found no slot";
const HELD_ISSUED: &str = "a held write was issued";
const HELD_LATE: &str = "a held write was too late";
const HELD_FULL: &str = "a held write found the store full";
const HELD_SIBLINGS: &str = "a held write found too many siblings";
const HELD_TIMEOUT: &str = "a held write timed out";
const UNKNOWN: &str = "an issued write timed out";
pub(super) const MARKS: [&str; 7] =
    [NO_SLOT, HELD_ISSUED, HELD_LATE, HELD_FULL, HELD_SIBLINGS, HELD_TIMEOUT, UNKNOWN];

/// Some of the [`MARKS`].
pub(super) type Reached = BTreeSet<&'static str>;

/// What a step has done with a command.
#[derive(Clone, Copy)]
pub(super) enum Change<'a> {
    Issued,
    Ended(&'a Event),
}

/// A command without an outcome.
#[derive(Clone, Debug)]
struct Open {
    key: Bytes,
    /// `None` for a read.
    value_bytes: Option<usize>,
    /// The position of its window in [`Ledger::windows`], if it needs one.
    window: Option<usize>,
    deadline: Time,
    has_slot: bool,
    /// Whether it had to wait for its window when it was submitted.
    was_held: bool,
    issued_at: Option<Time>,
}

impl Open {
    fn bytes(&self) -> usize {
        self.key.len() + self.value_bytes.unwrap_or(0) + 128
    }
}

/// The limit of a window follows the latency, so the model knows only its bounds.
#[derive(Clone, Copy, Debug)]
struct Window {
    in_flight: usize,
    limit_min: usize,
    limit_max: usize,
    /// The time that its last write has taken.
    latency: Duration,
}

pub(super) struct Ledger {
    seed: u64,
    pub(super) config: Config,
    open: BTreeMap<Tag, Open>,
    /// All commands as they were submitted.
    commands: BTreeMap<Tag, Command>,
    /// Those of `Majority` and `All`.
    windows: [Window; 2],
    /// The number of issued writes of each key.
    siblings: BTreeMap<Bytes, usize>,
    /// The size of all issued writes.
    bytes: usize,
    pub(super) reached: Reached,
}

impl Ledger {
    pub(super) const fn new(seed: u64, config: Config) -> Self {
        let window = Window {
            in_flight: 0,
            limit_min: WINDOW_FIRST,
            limit_max: WINDOW_FIRST,
            latency: Duration::ZERO,
        };
        Self {
            seed,
            config,
            open: BTreeMap::new(),
            commands: BTreeMap::new(),
            windows: [window; 2],
            siblings: BTreeMap::new(),
            bytes: 0,
            reached: Reached::new(),
        }
    }

    #[track_caller]
    fn require(&self, holds: bool, command: &Open, otherwise: &str) {
        assert!(holds, "seed {}: {otherwise}: {command:?}, with {:?}", self.seed, self.windows);
    }

    pub(super) fn submit(&mut self, now: Time, tag: Tag, command: Command) {
        let key = command.key().clone();
        let mut value_bytes = None;
        let mut window = None;
        if let Command::Put { value: Some(value), copies, .. } = &command {
            value_bytes = Some(value.len());
            if *copies != Copies::One && self.config.members.len() > 1 {
                window = Some(usize::from(*copies == Copies::All));
            }
        }

        let deadline = now + self.config.give_up_after;
        let has_slot = self.open.len() < self.config.requests_max;
        let open = Open { key, value_bytes, window, deadline, has_slot, was_held: false, issued_at: None };
        self.open.insert(tag, open);
        self.commands.insert(tag, command);
    }

    pub(super) fn unissued_write_of(&self, value: &Bytes) -> Option<Tag> {
        let is_it = |open: &Open| open.value_bytes == Some(value.len()) && open.issued_at.is_none();
        self.open.iter().find(|(_, open)| is_it(open)).map(|(tag, _)| *tag)
    }

    /// The rejection that the issued writes call for.
    fn refusal_of(&self, write: &Open) -> Option<Refusal> {
        let max = self.config.siblings_max;
        if self.siblings.get(&write.key).is_some_and(|count| *count >= max) {
            return Some(Refusal::Siblings { max });
        }
        if self.bytes + write.bytes() > self.config.bytes_max { Some(Refusal::Full) } else { None }
    }

    /// Whether this is a write that only its window can keep waiting. One with too many siblings reads its key.
    fn needs_only_window(&self, command: &Open) -> bool {
        let is_unissued = command.value_bytes.is_some() && command.issued_at.is_none();
        is_unissued && !matches!(self.refusal_of(command), Some(Refusal::Siblings { .. }))
    }

    fn may_be_full(&self, write: &Open) -> bool {
        write.window.is_some_and(|at| self.windows[at].in_flight >= self.windows[at].limit_min)
    }

    fn may_be_free(&self, write: &Open) -> bool {
        write.window.is_none_or(|at| self.windows[at].in_flight < self.windows[at].limit_max)
    }

    /// Whether a held write has less time left than half of its timeout, or than 1.5 times the last latency.
    fn is_late(&self, now: Time, write: &Open) -> bool {
        let latency = write.window.map_or(Duration::ZERO, |at| self.windows[at].latency);
        let left = write.deadline.since(now);
        write.was_held && (left < self.config.give_up_after / 2 || left < latency * 3 / 2)
    }

    pub(super) fn may_admit(&self, now: Time, tag: Tag) -> bool {
        let write = &self.open[&tag];
        self.may_be_free(write) && !self.is_late(now, write)
    }

    /// Checks a command after the step that has submitted it.
    pub(super) fn check_submitted(&mut self, tag: Tag) {
        let Some(mut command) = self.open.remove(&tag) else { return };
        self.require(command.has_slot, &command, "a command exceeds `requests_max`");

        if self.needs_only_window(&command) {
            self.require(self.refusal_of(&command).is_none(), &command, "a rejection is delayed");
            self.require(self.may_be_full(&command), &command, "a write is held without reason");
            command.was_held = true;
        }
        self.open.insert(tag, command);
    }

    pub(super) fn check_held_writes(&self) {
        for write in self.open.values().filter(|command| self.needs_only_window(command)) {
            self.require(self.may_be_full(write), write, "a write is still held");
        }
    }

    pub(super) fn check_change(&mut self, now: Time, tag: Tag, change: Change<'_>) {
        let command = self.open.remove(&tag).expect("a command has one outcome");
        match change {
            Change::Issued => {
                self.check_issued(now, &command);
                self.open.insert(tag, Open { issued_at: Some(now), ..command });
            }
            Change::Ended(Event::Refused { command: returned, refusal, .. }) => {
                self.require(
                    *returned == self.commands[&tag],
                    &command,
                    "a rejection returns another command",
                );
                self.check_refused(now, &command, *refusal);
            }
            Change::Ended(Event::Stored { .. }) => self.on_stored(now, &command),
            Change::Ended(Event::Unknown { .. }) => self.on_unknown(now, &command),
            Change::Ended(_) => self.require(command.has_slot, &command, "a read exceeds `requests_max`"),
        }
    }

    fn check_issued(&mut self, now: Time, write: &Open) {
        self.require(self.refusal_of(write).is_none(), write, "a write exceeds a limit");
        self.require(self.may_be_free(write), write, "a write enters a full window");
        self.require(!self.is_late(now, write), write, "a write is issued too late");

        *self.siblings.entry(write.key.clone()).or_default() += 1;
        self.bytes += write.bytes();
        if let Some(at) = write.window {
            self.windows[at].in_flight += write.bytes();
        }
        if write.was_held {
            self.reached.insert(HELD_ISSUED);
        }
    }

    fn check_refused(&mut self, now: Time, command: &Open, refusal: Refusal) {
        let is_due = match refusal {
            _ if !command.has_slot => refusal == Refusal::Busy,
            Refusal::NoAnswer => now == command.deadline,
            Refusal::Busy => self.refusal_of(command).is_none() && self.is_late(now, command),
            _ => command.value_bytes.is_some() && self.refusal_of(command) == Some(refusal),
        };
        self.require(is_due, command, &format!("{refusal:?} is not due"));
        self.require(command.issued_at.is_none(), command, "a rejected write was issued");

        if !command.has_slot {
            self.reached.insert(NO_SLOT);
        } else if command.was_held {
            let has_had_turn = refusal == Refusal::NoAnswer || self.may_be_free(command);
            self.require(has_had_turn, command, "a held write is rejected before its turn");
            self.reached.insert(match refusal {
                Refusal::Busy => HELD_LATE,
                Refusal::Full => HELD_FULL,
                Refusal::NoAnswer => HELD_TIMEOUT,
                _ => HELD_SIBLINGS,
            });
        }
    }

    /// A window grows by at most the acknowledged bytes. It shrinks only if they took a third of the timeout.
    fn on_stored(&mut self, now: Time, write: &Open) {
        let issued_at = write.issued_at.expect("a stored write was issued");
        let Some(at) = write.window else { return };
        let window = &mut self.windows[at];

        window.in_flight -= write.bytes();
        window.latency = now.since(issued_at);
        window.limit_max = WINDOW_MAX.min(window.limit_max + write.bytes());
        if window.latency > self.config.give_up_after / 3 {
            window.limit_min = WINDOW_MIN;
        }
    }

    /// A window shrinks by the bytes that have timed out.
    fn on_unknown(&mut self, now: Time, write: &Open) {
        self.require(write.issued_at.is_some() && now == write.deadline, write, "`Unknown` is not due");
        self.reached.insert(UNKNOWN);
        let Some(at) = write.window else { return };
        let window = &mut self.windows[at];

        window.in_flight -= write.bytes();
        window.latency = self.config.give_up_after;
        window.limit_min = WINDOW_MIN.max(window.limit_min.saturating_sub(write.bytes()));
        window.limit_max = WINDOW_MIN.max(window.limit_max.saturating_sub(write.bytes()));
    }

    pub(super) fn check_status(&self, now: Time, status: &Status) {
        assert_eq!(status.requests, self.open.len(), "seed {}", self.seed);
        for command in self.open.values() {
            self.require(now <= command.deadline, command, "a command is overdue");
        }
    }

    /// Any node has all issued writes, and no open command.
    pub(super) fn check_at_rest(&self, status: &Status) {
        assert_eq!(status.requests, 0, "seed {}", self.seed);
        assert_eq!(status.keys, self.siblings.len(), "seed {}", self.seed);
        assert_eq!(status.bytes, self.bytes, "seed {}", self.seed);
    }

    /// This many commands have succeeded, except for writes that have found the store full.
    pub(super) fn check_served(&self, outcomes: &[Event], commands: usize) {
        let is_served = |event: &&Event| {
            matches!(event, Event::Got { .. } | Event::Stored { .. }) || refusal(event) == Some(Refusal::Full)
        };
        assert_eq!(
            outcomes.iter().filter(is_served).count(),
            commands,
            "seed {}: after the faults",
            self.seed
        );
    }
}
