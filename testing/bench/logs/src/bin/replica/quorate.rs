//! Three nodes of `quorate-replica`: a task and a `Stepper` for each, channels as the network, and a disk that
//! acknowledges immediately.

use core::{sync::atomic::Ordering::Relaxed, time::Duration};
use std::{collections::VecDeque, process};

use bytes::Bytes;
use quorate_machine::Stepper;
use quorate_raft::{Image, Message};
use quorate_replica::{
    Command, Config, Durable as _, Effect, Encoding, Event, NodeId, Query, RaftConfig, Replica, Role, Seed,
    SnapshotReader, SnapshotWriter, StateMachine, Tag, Ticket, Time, Unreadable, Voters,
};
use tokio::{
    sync::{mpsc, oneshot},
    task::spawn_local,
    time::{Instant, sleep},
};

use crate::{
    Problem,
    load::{APPLIED, ELECTION_TIMEOUT, HEARTBEAT, Leader, SNAPSHOTS, TRAILING_ENTRIES, WRITES_PER_SNAPSHOT},
};

const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
/// About what an entry counts as, without its command.
const ENTRY_BYTES: u64 = 46;

struct Counter<const HAS_NAMES: bool>(u64);

impl<const HAS_NAMES: bool> StateMachine for Counter<HAS_NAMES> {
    type Command = Bytes;
    type Reply = u64;
    const ENCODING: Encoding = if HAS_NAMES { Encoding::Names } else { Encoding::Positions };

    fn apply(&mut self, _: Bytes) -> u64 {
        self.0 += 1;
        self.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        SNAPSHOTS.fetch_add(1, Relaxed);
        to.write(&self.0);
    }

    /// Only the initial state may be restored.
    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)?;
        if self.0 > 0 {
            return Err(Unreadable::because("a follower needed a snapshot"));
        }
        Ok(())
    }
}

type Node<const HAS_NAMES: bool> = Replica<Counter<HAS_NAMES>, ReadCount>;

struct ReadCount;

impl<const HAS_NAMES: bool> Query<Counter<HAS_NAMES>> for ReadCount {
    type Answer = u64;

    fn answer(self, counter: &Counter<HAS_NAMES>) -> u64 {
        counter.0
    }
}

enum Request {
    Message(NodeId, Message),
    Client(Command<Bytes, ReadCount>, oneshot::Sender<u64>),
    /// Sets the clock of the node forward, and asks for its role.
    Advance(Duration, oneshot::Sender<Role>),
}

#[derive(Clone, Copy)]
struct Network(&'static [mpsc::UnboundedSender<Request>]);

pub(crate) async fn start<const HAS_NAMES: bool>(command_bytes: u32) -> Result<impl Leader, Problem> {
    let (senders, inboxes): (Vec<_>, Vec<_>) = IDS.iter().map(|_| mpsc::unbounded_channel()).unzip();
    let network = Network(senders.leak());
    for (id, inbox) in IDS.into_iter().zip(inboxes) {
        let driver = Driver::<HAS_NAMES>::new(id, network, command_bytes)?;
        spawn_local(async move {
            if let Err(problem) = driver.run(inbox).await {
                eprintln!("error: node {}: {problem}", id.0);
                process::exit(1);
            }
        });
    }
    // The nodes repeat their first messages every second heartbeat, until all have joined the new cluster.
    for _ in 0..4 {
        for id in IDS {
            network.advance(id, HEARTBEAT).await?;
        }
    }
    while network.advance(IDS[0], ELECTION_TIMEOUT).await? != Role::Leader {}
    // For `outcome_timeout` after an election, a leader notifies its followers of each commit immediately.
    for _ in 0..40 {
        for id in IDS {
            network.advance(id, HEARTBEAT).await?;
        }
    }
    Ok(network)
}

impl Network {
    #[expect(clippy::cast_possible_truncation, reason = "there are three nodes")]
    fn send(self, to: NodeId, request: Request) -> Result<(), Problem> {
        Ok(self.0[to.0 as usize].send(request).map_err(|_| "a node has stopped")?)
    }

    async fn call(self, command: Command<Bytes, ReadCount>) -> Result<u64, Problem> {
        let (client, reply) = oneshot::channel();
        self.send(IDS[0], Request::Client(command, client))?;
        Ok(reply.await?)
    }

    /// Advances a node's clock, lets the nodes exchange their messages, and returns the node's role.
    async fn advance(self, id: NodeId, duration: Duration) -> Result<Role, Problem> {
        self.send(id, Request::Advance(duration, oneshot::channel().0))?;
        sleep(Duration::from_millis(1)).await;
        let (sender, role) = oneshot::channel();
        self.send(id, Request::Advance(Duration::ZERO, sender))?;
        Ok(role.await?)
    }
}

impl Leader for Network {
    fn write(self, command: Bytes) -> impl Future<Output = Result<u64, Problem>> {
        self.call(Command::Write(command))
    }

    fn read(self) -> impl Future<Output = Result<u64, Problem>> {
        self.call(Command::Read(ReadCount))
    }
}

struct Driver<const HAS_NAMES: bool> {
    id: NodeId,
    node: Stepper<Node<HAS_NAMES>>,
    network: Network,
    /// The waiting clients, in the order of their tags. Replies come in that order too.
    clients: VecDeque<(Tag, oneshot::Sender<u64>)>,
}

impl<const HAS_NAMES: bool> Driver<HAS_NAMES> {
    fn new(id: NodeId, network: Network, command_bytes: u32) -> Result<Self, Problem> {
        let raft = RaftConfig {
            heartbeat: HEARTBEAT,
            election_timeout: ELECTION_TIMEOUT,
            disk_timeout: ELECTION_TIMEOUT,
            outcome_timeout: ELECTION_TIMEOUT,
            log_keep_entries: TRAILING_ENTRIES,
            ..RaftConfig::new(id, Voters::majority(IDS)?)
        };
        // Each node lowers its snapshot threshold by a quarter on average.
        let snapshot_log_bytes_min = WRITES_PER_SNAPSHOT * (ENTRY_BYTES + u64::from(command_bytes)) * 4 / 3;
        let config = Config { snapshot_log_bytes_min, ..Config::new(raft) };
        let node =
            Node::recover((config, Counter(0)), Image::default(), Seed::from_parts(id.0 + 1, 0), Time::ZERO)?;
        let mut node = Stepper::new(node);
        if id == IDS[0] {
            node.submit(Time::ZERO, Command::NewCluster);
        }
        Ok(Self { id, node, network, clients: VecDeque::new() })
    }

    async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<Request>) -> Result<(), Problem> {
        let applied = &APPLIED[usize::try_from(self.id.0)?];
        let epoch = Instant::now();
        let mut advanced = Duration::ZERO;
        let mut requests = Vec::new();
        let mut timer = Box::pin(sleep(Duration::ZERO));

        loop {
            let mut now = Time::ZERO + epoch.elapsed() + advanced;
            for request in requests.drain(..) {
                match request {
                    Request::Message(from, message) => self.node.receive(now, from, message),
                    Request::Client(command, client) => {
                        let tag = self.node.submit(now, command);
                        self.clients.push_back((tag, client));
                    }
                    Request::Advance(duration, role) => {
                        now += duration;
                        advanced += duration;
                        let _ = role.send(self.node.machine().role()); // not every sender waits for it
                    }
                }
            }

            let deadline = self.finish_batch(now)?;
            applied.store(self.node.machine().state().0, Relaxed);

            // A timer that fires early does no harm, so it is reset only if it is late or has fired.
            let at = epoch + Duration::from_nanos(deadline.as_nanos()).saturating_sub(advanced);
            if timer.is_elapsed() || at < timer.deadline() {
                timer.as_mut().reset(at);
            }
            tokio::select! {
                biased;
                _ = inbox.recv_many(&mut requests, 4_096) => {}
                () = &mut timer => {}
            }
        }
    }

    /// Performs effects and acknowledges records until nothing is due. Returns the node's next deadline.
    fn finish_batch(&mut self, mut now: Time) -> Result<Time, Problem> {
        loop {
            if let Some(ticket) = self.perform_effects(now)? {
                self.node.persisted(now, ticket);
                continue;
            }

            let deadline = now + self.node.timeout(now);
            if deadline > now.next() {
                return Ok(deadline);
            }
            now = deadline;
        }
    }

    /// Returns the last ticket of the records.
    fn perform_effects(&mut self, now: Time) -> Result<Option<Ticket>, Problem> {
        let mut last_ticket = None;
        while let Some(effect) = self.node.poll(now) {
            match effect {
                Effect::Send { to, message } => self.network.send(to, Request::Message(self.id, message))?,
                Effect::Persist { ticket, .. } => last_ticket = ticket.or(last_ticket),
                Effect::Emit(
                    Event::Applied { tag, reply: count, .. } | Event::Answered { tag, answer: count },
                ) => {
                    let next = self.clients.pop_front().filter(|(next, _)| *next == tag);
                    let (_, client) = next.ok_or("a reply is out of order")?;
                    client.send(count).map_err(|_| "a client has stopped")?;
                }
                Effect::Emit(Event::Role { role: Role::Leader, .. }) if self.id != IDS[0] => {
                    return Err("it has become the leader".into());
                }
                Effect::Emit(Event::Role { .. } | Event::Members { .. } | Event::Done { .. }) => {}
                Effect::Emit(event) => return Err(format!("unexpected event {event:?}").into()),
            }
        }
        Ok(last_ticket)
    }
}
