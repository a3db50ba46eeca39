//! A log together with its application, which takes snapshots when the log asks for them.

use core::hash::{Hash, Hasher};

use bytes::{Buf, Bytes};
use quorate_machine::{Durable, Effect, Input, InputOf, Machine, OutboxOf, Seed, Tag, Time};

use super::{CHUNK_BYTES, Log, Meaning, Settings};
use crate::observe::extend_hash;

/// The tag of the commands that a server submits by itself.
pub(super) const INTERNAL_TAG: Tag = Tag(u64::MAX);

/// Only the first chunk of a snapshot has content. All other chunks share this memory.
static FILLER: [u8; CHUNK_BYTES] = [0; CHUNK_BYTES];

#[derive(Clone, Debug)]
pub struct Server<L> {
    pub log: L,
    pub applied: u64,
    /// A hash over all applied writes in order.
    pub chain: u64,
    pub state_bytes: usize,
    /// Whether the log has asked for a snapshot in this step.
    is_snapshot_needed: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum Request {
    Write {
        value: u64,
        bytes: usize,
    },
    Read,
    /// A read, after which the joining node is added if it is no member yet.
    Join,
}

impl<L: Log> Server<L> {
    /// Feeds the log, and applies what it delivers.
    fn feed(&mut self, now: Time, input: InputOf<L>, out: &mut OutboxOf<L>) {
        let before = out.len();
        self.log.step(now, input, out);
        for effect in &out.effects()[before..] {
            if let Effect::Emit(event) = effect {
                self.handle(L::meaning(event));
            }
        }
    }

    fn handle(&mut self, meaning: Meaning) {
        match meaning {
            Meaning::Committed(first, writes) => {
                assert_eq!(first, self.applied + 1, "entries are delivered one after the other");
                self.applied += writes.len() as u64;
                for mut write in writes.into_iter().flatten() {
                    self.chain = extend_hash(self.chain, write.get_u64());
                }
            }
            Meaning::Restore(mut state) => {
                self.applied = state.get_u64();
                self.chain = state.get_u64();
            }
            Meaning::SnapshotNeeded => self.is_snapshot_needed = true,
            _ => {}
        }
    }

    fn snapshot(&self) -> L::Command {
        let mut chunks = vec![Bytes::from_static(&FILLER); self.state_bytes / CHUNK_BYTES];
        chunks[0] = [self.applied, self.chain].map(u64::to_be_bytes).concat().into();
        L::compaction(self.applied, chunks)
    }
}

impl<L: Log> Machine for Server<L> {
    type Message = L::Message;
    type Command = Request;
    type Record = L::Record;
    type Event = L::Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Persisted(ticket) => Input::Persisted(ticket),
            Input::Wake => Input::Wake,
            Input::Submit { tag, command: Request::Write { value, bytes } } => {
                let mut payload = value.to_be_bytes().to_vec();
                payload.resize(bytes, 0);
                Input::Submit { tag, command: L::proposal(payload.into()) }
            }
            Input::Submit { tag, command } => {
                if let (Request::Join, Some(command)) = (command, self.log.add_voter()) {
                    // If it is rejected, the next request tries again.
                    self.feed(now, Input::Submit { tag: INTERNAL_TAG, command }, out);
                }
                Input::Submit { tag, command: L::linearizable_read() }
            }
        };

        self.feed(now, input, out);
        if self.is_snapshot_needed {
            self.is_snapshot_needed = false;
            self.feed(now, Input::Submit { tag: INTERNAL_TAG, command: self.snapshot() }, out);
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.log.deadline()
    }

    /// The digest leaves out the log, whose snapshot takes long to hash.
    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.applied, self.chain).hash(&mut hasher);
    }
}

impl<L: Log> Durable for Server<L> {
    type Config = Settings;
    type Image = L::Image;
    type Error = L::Error;

    fn absorb(image: &mut L::Image, record: L::Record) -> Result<(), L::Error> {
        L::absorb(image, record)
    }

    fn recover(settings: Settings, image: L::Image, seed: Seed, now: Time) -> Result<Self, L::Error> {
        let mut log = L::start(&settings, image, seed, now)?;
        if settings.has_checkpoints {
            log.expect_checkpoints();
        }
        Ok(Self { log, applied: 0, chain: 0, state_bytes: settings.state_bytes, is_snapshot_needed: false })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(L::Record)) {
        self.log.checkpoint(record);
    }
}
