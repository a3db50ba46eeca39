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

/// The simulated time after which clients give up if none of them gets a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);

/// The tag of a write is its key, which is lower.
pub(crate) const NEW_CLUSTER: Tag = Tag(u64::MAX);

/// A state machine that the cluster can run.
pub(crate) trait Subject: Durable<Message: Serialize, Record: Serialize> {
    fn start(id: NodeId, nodes: &[NodeId], shards: u32) -> Self;
    /// The command that creates the cluster, if it needs one.
    fn new_cluster() -> Option<Self::Command> {
        None
    }
    fn write(key: u64, value: Bytes) -> Self::Command;
    /// Whether this event ends a write. Panics if one has failed, or has a wrong reply.
    fn is_written(event: Self::Event) -> bool;
}

struct Node<M: Subject> {
    machine: M,
    out: OutboxOf<M>,
    /// The time at which its link has sent all queued messages.
    sends_until: Time,
    is_syncing: bool,
    /// The last ticket that the next sync covers.
    unsynced_ticket: Option<Ticket>,
    unsynced_bytes: u32,
}

pub(crate) struct Cluster<M: Subject> {
    now: Time,
    nodes: BTreeMap<NodeId, Node<M>>,
    /// The scheduled inputs with their nodes, by time and sequence number.
    inputs: BTreeMap<(Time, u64), (NodeId, InputOf<M>)>,
    /// The last sequence number.
    scheduled: u64,
    messages: u64,
    /// The node of each client that is ready for its next write.
    ready_clients: Vec<NodeId>,
}

impl<M: Subject> Cluster<M> {
    /// A cluster after its elections.
    pub(crate) fn new(nodes: u64, shards: u32) -> Self {
        let ids: Vec<_> = (1..=nodes).map(NodeId).collect();
        let node = |id: &NodeId| {
            let mut machine = M::start(*id, &ids, shards);
            machine.expect_checkpoints();
            let node = Node {
                machine,
                out: OutboxOf::<M>::new(),
                sends_until: Time::ZERO,
                is_syncing: false,
                unsynced_ticket: None,
                unsynced_bytes: 0,
            };
            (*id, node)
        };

        let mut cluster = Self {
            now: Time::ZERO,
            nodes: ids.iter().map(node).collect(),
            inputs: BTreeMap::new(),
            scheduled: 0,
            messages: 0,
            ready_clients: Vec::new(),
        };
        if let Some(command) = M::new_cluster() {
            cluster.schedule(Time::ZERO, ids[0], Input::Submit { tag: NEW_CLUSTER, command });
        }
        cluster.idle(10);
        cluster
    }

    pub(crate) fn into_machines(self) -> Vec<M> {
        self.nodes.into_values().map(|node| node.machine).collect()
    }

    /// Runs without new writes, and returns how many messages were sent.
    pub(crate) fn idle(&mut self, seconds: u32) -> u64 {
        let end = self.now + Duration::from_secs(seconds.into());
        let before = self.messages;
        while self.now < end {
            self.step();
        }
        self.messages - before
    }

    /// Clients on all nodes write, each one value after the other. Returns the simulated time.
    pub(crate) fn write(&mut self, writes: u32, clients: usize, bytes: usize) -> Duration {
        let start = self.now;
        let value = Bytes::from(vec![7; bytes]);
        let mut keys = 0..u64::from(writes);
        self.ready_clients = self.nodes.keys().copied().cycle().take(clients).collect();

        let mut finished = 0;
        let mut deadline = self.now + REPLY_TIMEOUT;
        while finished < clients {
            while let Some(id) = self.ready_clients.pop() {
                deadline = self.now + REPLY_TIMEOUT;
                if let Some(key) = keys.next() {
                    let command = M::write(key, value.clone());
                    self.schedule(self.now, id, Input::Submit { tag: Tag(key), command });
                } else {
                    finished += 1;
                }
            }
            if finished < clients {
                assert!(self.now < deadline, "the writes get no replies");
                self.step();
            }
        }
        self.now.since(start)
    }

    fn schedule(&mut self, at: Time, to: NodeId, input: InputOf<M>) {
        self.scheduled += 1;
        self.inputs.insert((at, self.scheduled), (to, input));
    }

    /// Advances the time to the next scheduled input or deadline, and returns that input with its node.
    fn next_input(&mut self) -> (NodeId, InputOf<M>) {
        let deadlines = self.nodes.iter().filter_map(|(id, node)| Some((node.machine.deadline()?, *id)));
        let (deadline, id) = deadlines.min().expect("nodes send heartbeats");
        let wake_at = deadline.max(self.now);

        if let Some(first) = self.inputs.first_entry()
            && first.key().0 <= wake_at
        {
            self.now = first.key().0;
            return first.remove();
        }

        self.now = wake_at;
        (id, Input::Wake)
    }

    fn step(&mut self) {
        let (id, input) = self.next_input();
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("all nodes exist");
        let mut schedule = |at, to, input| {
            self.scheduled += 1;
            self.inputs.insert((at, self.scheduled), (to, input));
        };

        if matches!(input, Input::Persisted(_)) {
            node.is_syncing = false;
        }
        node.machine.step(now, input, &mut node.out);

        for effect in node.out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    self.messages += 1;
                    node.sends_until = node.sends_until.max(now) + SEND_BYTE * encoded_size(&message);
                    schedule(node.sends_until + LATENCY, to, Input::Receive { from: id, message });
                }
                Effect::Persist { ticket, record } => {
                    node.unsynced_ticket = ticket.or(node.unsynced_ticket);
                    node.unsynced_bytes += encoded_size(&record);
                }
                Effect::Emit(event) => {
                    if M::is_written(event) {
                        self.ready_clients.push(id);
                    }
                }
            }
        }

        if !node.is_syncing
            && let Some(ticket) = node.unsynced_ticket.take()
        {
            schedule(now + (SYNC + WRITE_BYTE * node.unsynced_bytes), id, Input::Persisted(ticket));
            node.is_syncing = true;
            node.unsynced_bytes = 0;
        }
    }
}

fn encoded_size(value: &impl Serialize) -> u32 {
    let bytes = postcard::serialized_size(value);
    bytes.expect("it can be encoded").try_into().expect("it is smaller than 4 GB")
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, hash::Hasher};

    use quorate_machine::Machine;
    use quorate_shards::machine::Node;

    use super::{Bytes, Cluster, Durable, Duration, Input, InputOf, NodeId, OutboxOf, Subject, Tag, Time};
    use crate::subjects::Single;

    /// The reply to a write is its key, which is expected to equal its tag.
    fn write<M: Subject>(tag: u64, key: u64) -> usize {
        let mut cluster = Cluster::<M>::new(3, 1);
        let input = Input::Submit { tag: Tag(tag), command: M::write(key, Bytes::new()) };
        cluster.schedule(cluster.now, NodeId(1), input);
        cluster.idle(1);
        cluster.ready_clients.len()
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

    /// Costs almost nothing when it is idle, because it ignores all inputs.
    struct Unresponsive {
        now: Time,
    }

    impl Machine for Unresponsive {
        type Message = ();
        type Command = ();
        type Record = ();
        type Event = ();

        fn step(&mut self, now: Time, _: InputOf<Self>, _: &mut OutboxOf<Self>) {
            self.now = now;
        }

        fn deadline(&self) -> Option<Time> {
            Some(self.now + Duration::from_secs(1))
        }

        fn digest(&self, _: &mut dyn Hasher) {}
    }

    impl Durable for Unresponsive {
        type Config = ();
        type Image = ();
        type Error = Infallible;

        fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
            Ok(())
        }

        fn recover((): (), (): (), _: quorate_machine::Seed, now: Time) -> Result<Self, Infallible> {
            Ok(Self { now })
        }

        fn checkpoint(&self, _: &mut dyn FnMut(())) {}
    }

    impl Subject for Unresponsive {
        fn start(_: NodeId, _: &[NodeId], _: u32) -> Self {
            Self { now: Time::ZERO }
        }

        fn write(_: u64, _: Bytes) {}

        fn is_written((): ()) -> bool {
            true
        }
    }

    #[test]
    #[should_panic(expected = "the writes get no replies")]
    fn idle_groups_that_ignore_writes_are_rejected() {
        Cluster::<Unresponsive>::new(3, 1).write(1, 1, 16);
    }
}
