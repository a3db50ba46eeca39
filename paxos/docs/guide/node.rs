use std::convert::Infallible;

use quorate_paxos::log::{Command, Config, Event, Image, Log, Message, Record, RecoverError};
use quorate_paxos::{Bytes, Durable, Effect, NodeId, Stepper, Time};

pub struct Node {
    pub log: Stepper<Log>,
    pub wal: Vec<Record>,
    pub state: Vec<Bytes>,
    /// Outcomes of commands, and changes of role or membership.
    pub events: Vec<Event>,
    chunk_bytes: usize,
}

impl Node {
    /// Replays the WAL, which is empty at the first start. `seed` must be random: it spreads the election
    /// timeouts.
    pub fn start(config: Config, wal: Vec<Record>, seed: u64, now: Time) -> Result<Self, RecoverError> {
        let mut image = Image::default();
        for record in &wal {
            Log::absorb(&mut image, record.clone())?;
        }
        let chunk_bytes = config.snapshot_part_bytes_max;
        let log = Stepper::new(Log::recover(config, image, seed, now)?);
        Ok(Self { log, wal, state: Vec::new(), events: Vec::new(), chunk_bytes })
    }

    /// Performs all effects. Call it after each input, and when `self.log.timeout(now)` has passed.
    pub fn drive(&mut self, now: Time, mut send: impl FnMut(NodeId, Message)) {
        while let Some(effect) = self.log.poll(now) {
            match effect {
                Effect::Send { to, message } => send(to, message),
                Effect::Persist { ticket, record } => {
                    self.wal.push(record);
                    if let Some(ticket) = ticket {
                        self.log.persisted(now, ticket); // only after an fsync
                    }
                }
                Effect::Emit(event) => self.handle(now, event),
            }
        }
        // No event is queued, so the state includes exactly what was delivered.
        if self.log.machine().should_compact() {
            let upto = self.log.machine().status().delivered;
            self.log.submit(now, Command::Compact { upto, parts: self.snapshot() });
        }
    }

    fn handle(&mut self, now: Time, event: Event) {
        match event {
            Event::Committed { entries, .. } => {
                self.state.extend(entries.iter().filter_map(|entry| entry.payload.data().cloned()));
            }
            Event::Restore { snapshot } => {
                self.state = postcard::from_bytes(&snapshot.parts().concat()).expect("a node has encoded it");
            }
            Event::Compacted { .. } => {
                let Ok(ticket) = self.log.checkpoint(|records| {
                    self.wal = records; // write a new file, sync it, and rename it
                    Ok::<(), Infallible>(())
                });
                self.log.persisted(now, ticket);
            }
            event => self.events.push(event),
        }
    }

    /// A snapshot needs at least one chunk. Postcard encodes even an empty list as one byte.
    fn snapshot(&self) -> Vec<Bytes> {
        let encoded = postcard::to_allocvec(&self.state).expect("bytes can be encoded");
        encoded.chunks(self.chunk_bytes).map(Bytes::copy_from_slice).collect()
    }
}
