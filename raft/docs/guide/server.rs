use quorate_raft::node::{Builder, Command, Event, RaftNode};
use quorate_raft::{Durable, Effect, Image, Message, NodeId, Record, Stepper, Time};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

struct Server {
    node: Stepper<RaftNode>,
    wal: Vec<Record>,
    state: Vec<u8>,
    /// Outcomes of commands and other events, for the clients of this server.
    events: Vec<Event>,
}

impl Server {
    fn start(builder: Builder, wal: Vec<Record>, seed: u64, now: Time) -> Result<Self> {
        let mut image = Image::default();
        for record in &wal {
            RaftNode::absorb(&mut image, record.clone())?;
        }
        let node = Stepper::new(builder.start(image, seed, now)?);
        Ok(Self { node, wal, state: Vec::new(), events: Vec::new() })
    }

    /// Call this after feeding inputs, and when `node.timeout(now)` has passed.
    fn poll(&mut self, now: Time, mut send: impl FnMut(NodeId, Message)) -> Result<()> {
        while let Some(effect) = self.node.poll(now) {
            match effect {
                Effect::Send { to, message } => send(to, message),
                Effect::Persist { ticket, record } => {
                    self.wal.push(record);
                    if let Some(ticket) = ticket {
                        self.node.persisted(now, ticket); // with a file, after an fsync
                    }
                }
                Effect::Emit(Event::Committed { entries, .. }) => {
                    entries.data().for_each(|data| self.state.extend(data));
                }
                Effect::Emit(Event::Restore { snapshot }) => self.state = snapshot.parts().concat(),
                Effect::Emit(Event::SnapshotNeeded { upto }) => {
                    self.node.submit(now, Command::Compact { upto, state: self.state.clone().into() });
                }
                Effect::Emit(Event::Compacted { .. }) => {
                    let ticket = self.node.checkpoint(|records| Result::Ok(self.wal = records))?;
                    self.node.persisted(now, ticket);
                }
                Effect::Emit(event) => self.events.push(event),
            }
        }
        Ok(())
    }
}
