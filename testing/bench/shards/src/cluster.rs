//! Simulated hosts with network and disk delays. Computation takes no time.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, InputOf, NodeId, OutboxOf, Tag, Ticket, Time};
use serde::Serialize;

const LATENCY: Duration = Duration::from_micros(250);
/// Each node sends 1 Gbit/s.
const SEND_BYTE: Duration = Duration::from_nanos(8);
const SYNC: Duration = Duration::from_millis(1);
/// Each disk writes 200 MB/s.
const WRITE_BYTE: Duration = Duration::from_nanos(5);

pub(crate) trait Subject: Durable<Message: Serialize, Record: Serialize> {
    fn start(id: NodeId, nodes: &[NodeId], parts: u32) -> Self;
    fn write(key: u64, value: Bytes) -> Self::Command;
    /// Whether this event ends a write. Panics if one has failed, or has a wrong reply.
    fn is_written(event: Self::Event) -> bool;
}

struct Node<M: Subject> {
    machine: M,
    out: OutboxOf<M>,
    sends_until: Time,
    is_syncing: bool,
    /// What the next sync covers.
    unsynced: (Option<Ticket>, u32),
}

pub(crate) struct Cluster<M: Subject> {
    now: Time,
    nodes: BTreeMap<NodeId, Node<M>>,
    inputs: BTreeMap<(Time, u64), (NodeId, InputOf<M>)>,
    scheduled: u64,
    messages: u64,
    /// One for each client whose write has just ended: its node.
    answered: Vec<NodeId>,
}

impl<M: Subject> Cluster<M> {
    /// A cluster after its elections.
    pub(crate) fn new(nodes: u64, parts: u32) -> Self {
        let ids: Vec<_> = (1..=nodes).map(NodeId).collect();
        let node = |id: &NodeId| {
            let mut machine = M::start(*id, &ids, parts);
            machine.expect_checkpoints();
            let (out, sends_until, is_syncing, unsynced) = Default::default();
            (*id, Node { machine, out, sends_until, is_syncing, unsynced })
        };
        let (now, inputs, scheduled, messages, answered) = Default::default();
        let mut cluster =
            Self { now, nodes: ids.iter().map(node).collect(), inputs, scheduled, messages, answered };
        cluster.idle(10);
        cluster
    }

    pub(crate) fn into_machines(self) -> Vec<M> {
        self.nodes.into_values().map(|node| node.machine).collect()
    }

    /// Returns how many messages were sent.
    pub(crate) fn idle(&mut self, seconds: u32) -> u64 {
        let (end, before) = (self.now + Duration::from_secs(seconds.into()), self.messages);
        while self.now < end {
            self.step();
        }
        self.messages - before
    }

    /// Clients on all nodes write, each one value after the other. Returns the simulated time.
    pub(crate) fn write(&mut self, writes: u32, clients: usize, bytes: usize) -> Duration {
        let (begin, value, mut keys) = (self.now, Bytes::from(vec![7; bytes]), 0..u64::from(writes));
        self.answered = self.nodes.keys().copied().cycle().take(clients).collect();
        let mut finished = 0;
        while finished < clients {
            while let Some(id) = self.answered.pop() {
                match keys.next() {
                    Some(key) => self.schedule(
                        self.now,
                        id,
                        Input::Submit { tag: Tag(key), command: M::write(key, value.clone()) },
                    ),
                    None => finished += 1,
                }
            }
            if finished < clients {
                self.step();
            }
        }
        self.now.since(begin)
    }

    fn schedule(&mut self, at: Time, to: NodeId, input: InputOf<M>) {
        self.scheduled += 1;
        self.inputs.insert((at, self.scheduled), (to, input));
    }

    fn step(&mut self) {
        let wakes = self.nodes.iter().filter_map(|(id, node)| Some((node.machine.deadline()?, *id))).min();
        let (wake_at, woken) = wakes.expect("nodes send heartbeats");
        let wake_at = wake_at.max(self.now);
        let next = self.inputs.first_entry().filter(|first| first.key().0 <= wake_at);
        let (now, (id, input)) = next.map_or((wake_at, (woken, Input::Wake)), |it| (it.key().0, it.remove()));
        self.now = now;
        let node = self.nodes.get_mut(&id).expect("all nodes exist");
        let mut schedule = |at, to, input| {
            self.scheduled += 1;
            self.inputs.insert((at, self.scheduled), (to, input));
        };
        node.is_syncing &= !matches!(input, Input::Persisted(_));
        node.machine.step(now, input, &mut node.out);
        for effect in node.out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    self.messages += 1;
                    node.sends_until = node.sends_until.max(now) + SEND_BYTE * size(&message);
                    schedule(node.sends_until + LATENCY, to, Input::Receive { from: id, message });
                }
                Effect::Persist { ticket, record } => {
                    node.unsynced = (ticket.or(node.unsynced.0), node.unsynced.1 + size(&record));
                }
                Effect::Emit(event) => self.answered.extend(M::is_written(event).then_some(id)),
            }
        }
        if let ((Some(ticket), bytes), false) = (node.unsynced, node.is_syncing) {
            (node.is_syncing, node.unsynced) = (true, (None, 0));
            schedule(now + (SYNC + WRITE_BYTE * bytes), id, Input::Persisted(ticket));
        }
    }
}

fn size(value: &impl Serialize) -> u32 {
    let bytes = postcard::serialize_with_flavor(value, postcard::ser_flavors::Size::default());
    bytes.expect("it can be encoded").try_into().expect("it is smaller than 4 GB")
}

#[cfg(test)]
mod tests {
    use quorate_shards::machine::Node;

    use super::{Bytes, Cluster, Input, NodeId, Subject, Tag};
    use crate::subjects::Single;

    /// The reply to a write is its key, which is expected to equal its tag.
    fn write<M: Subject>(tag: u64, key: u64) -> usize {
        let mut cluster = Cluster::<M>::new(3, 1);
        let input = Input::Submit { tag: Tag(tag), command: M::write(key, Bytes::new()) };
        cluster.schedule(cluster.now, NodeId(1), input);
        cluster.idle(1);
        cluster.answered.len()
    }

    #[test]
    fn a_write_with_the_right_reply_counts() {
        assert_eq!(write::<Node>(7, 7), 1);
        assert_eq!(write::<Single>(7, 7), 1);
    }

    #[test]
    #[should_panic(expected = "a write has a wrong reply")]
    fn shards_with_a_wrong_reply_are_rejected() {
        write::<Node>(7, 8);
    }

    #[test]
    #[should_panic(expected = "a write has a wrong reply")]
    fn a_single_group_with_a_wrong_reply_is_rejected() {
        write::<Single>(7, 8);
    }
}
