//! The code of "Your own tables" in the advanced topics.

use quorate_raft::{Chunk, Entry, Identity, Image, Index, LogId, NodeId, Record, Snapshot, Term};

#[derive(Default)]
struct Tables {
    identity: Option<Identity>,
    incarnation: u64,
    hard_state: (Term, Option<NodeId>),
    promise: std::time::Duration,
    committed: Index,
    base: LogId,
    entries: std::collections::BTreeMap<u64, Entry>,
    snapshot: Option<(LogId, Vec<Chunk>)>,
    /// The chunks of the next snapshot. They may stay in memory: after a restart it begins again.
    chunks: Vec<Chunk>,
}

impl Tables {
    fn apply(&mut self, record: Record) {
        match record {
            Record::Identity(identity) => self.identity = Some(identity),
            Record::Incarnation(incarnation) => self.incarnation = incarnation,
            Record::Vote { term, vote } => self.hard_state = (term, vote),
            Record::Promise(promise) => self.promise = promise,
            Record::Append { first, entries, committed } => {
                self.entries.split_off(&first.0);
                self.entries.extend((first.0..).zip(entries.iter().cloned()));
                self.committed = self.committed.max(committed);
            }
            Record::Part { part, bytes, .. } => {
                self.chunks.truncate(part as usize);
                self.chunks.push(bytes);
            }
            Record::Snapshot { last, base, keep, .. } => {
                self.snapshot = Some((last, std::mem::take(&mut self.chunks)));
                self.entries.retain(|index, _| keep && *index > base.index.0);
                self.base = base;
            }
        }
    }

    fn into_image(self) -> Image {
        let Self { identity, incarnation, hard_state: (term, vote), promise, committed, base, .. } = self;
        let entries = self.entries.into_values().collect();
        let snapshot = self.snapshot.map(|(last, chunks)| Snapshot::new(last, chunks));
        Image {
            identity,
            incarnation,
            term,
            vote,
            promise,
            base,
            entries,
            committed,
            snapshot,
            partial: None,
        }
    }
}

#[test]
fn a_node_restarts_from_the_snapshot_in_its_tables() -> Result<(), Box<dyn std::error::Error>> {
    use quorate_raft::{Builder, Command, Effect, Event, Seed, Stepper, Time};

    let builder = Builder::new(NodeId(1), [(NodeId(1), "a:7000")])?;
    let now = Time::ZERO;
    let mut tables = Tables::default();
    let mut node = Stepper::new(builder.clone().start(Image::default(), Seed::from_parts(7, 0), now)?);
    node.submit(now, Command::NewCluster);
    node.submit(now, Command::Propose("x".into()));

    for now in (0..5).map(Time::from_nanos) {
        while let Some(effect) = node.poll(now) {
            match effect {
                Effect::Persist { ticket, record } => {
                    tables.apply(record);
                    if let Some(ticket) = ticket {
                        node.persisted(now, ticket);
                    }
                }
                Effect::Emit(Event::Proposed { at, .. }) => {
                    node.submit(now, Command::Compact { upto: at.index, state: "x".into() });
                }
                Effect::Emit(_) | Effect::Send { .. } => {}
            }
        }
    }

    let restarted = builder.start(tables.into_image(), Seed::from_parts(7, 0), now)?;
    assert!(restarted.status().snapshot > LogId::ZERO);
    assert_eq!(restarted.identity(), node.machine().identity());
    Ok(())
}
