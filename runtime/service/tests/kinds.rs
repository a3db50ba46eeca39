//! State machines in memory, and one interface to the sessions, backups and rescues of both kinds of
//! state machine.

use std::time::Duration;

use quorate_service::{
    Backup, BackupStream, Config, Error, Node, Persistent, PersistentStateMachine, Replicated, Request,
    Response, Session, Sessions, SnapshotReader, SnapshotWriter, StartError, StateMachine, Unreadable,
    block_on,
};

use crate::tally::{Counts, Tally};

#[derive(Debug)]
pub(crate) struct Counter(pub(crate) i64);

impl Counter {
    /// The command that makes `apply` panic.
    pub(crate) const POISON: i64 = 666;
}

impl StateMachine for Counter {
    type Command = i64;
    type Reply = i64;

    fn apply(&mut self, number: i64) -> i64 {
        assert_ne!(number, Self::POISON, "a mistake in the state machine");
        self.0 += number;
        self.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

/// The service of [`Tally`], with its state in memory.
#[derive(Default)]
pub(crate) struct InMemory(pub(crate) Counts);

impl StateMachine for InMemory {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, name: String) {
        *self.0.entry(name).or_default() += 1;
    }
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }
    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

pub(crate) fn in_memory() -> Sessions<InMemory> {
    Sessions::new(InMemory::default())
}

/// Short timeouts, and several chunks and checkpoints for a small state.
pub(crate) fn quick(mut config: Config) -> Config {
    let raft = &mut config.replica.raft;
    raft.heartbeat = Duration::from_millis(10);
    raft.election_timeout = Duration::from_millis(60);
    raft.outcome_timeout = Duration::from_millis(600);
    config.host.drain_max = Duration::from_millis(10);
    config.replica.give_up_after = raft.outcome_timeout;
    raft.snapshot_part_bytes_max = 200;
    config.host.checkpoint_bytes_min = 1 << 10;
    config
}

pub(crate) fn retry<T>(mut attempt: impl FnMut() -> Option<T>) -> T {
    (0..500).find_map(|_| attempt()).unwrap()
}

pub(crate) struct Rescued {
    pub(crate) last_term: u64,
    pub(crate) last_index: u64,
    pub(crate) has_dropped_tail: bool,
    pub(crate) file: Vec<u8>,
}

/// Starts a node, and creates its cluster unless there is one. Only a test may do that at each start.
pub(crate) fn start_node<S>(config: Config, state: S) -> Result<Node<S>, StartError>
where
    S: StateMachine<Command: Send, Reply: Send> + Send + 'static,
{
    Node::start(config, state).inspect(create_cluster)
}

/// Like [`start_node`], with a database.
pub(crate) fn start_database<S>(
    config: Config,
    state: Persistent<S>,
) -> Result<Node<Persistent<S>>, StartError>
where
    S: PersistentStateMachine<Command: Send, Reply: Send, Staging: Send> + Send + 'static,
{
    Node::start_persistent(config, state).inspect(create_cluster)
}

fn create_cluster<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>) {
    let _ = block_on(node.new_cluster()); // fails on a member, and on a joining node
}

/// The operations that both kinds of state machine offer. A state in memory ignores `database`.
pub(crate) trait Kind: Replicated<Command: Send, Reply: Send> + Sized + 'static {
    fn start(config: Config, database: &Tally) -> Result<Node<Self>, StartError>;
    fn restore(file: &[u8], config: Config, database: &Tally) -> Result<Node<Self>, StartError>;
    fn backup(node: &Node<Self>) -> Option<Vec<u8>>;
    fn rescue(config: &Config, database: &Tally) -> Rescued;
    fn counts(state: &Self::State) -> Counts;
    /// The id of a new session, and the number before that of its first command.
    fn open_session(node: &Node<Self>) -> Option<(u64, u64)>;
    async fn write(node: &Node<Self>, session: u64, number: u64, name: String) -> Result<(), Error>;
}

impl Kind for Sessions<InMemory> {
    fn start(config: Config, _: &Tally) -> Result<Node<Self>, StartError> {
        start_node(config, in_memory())
    }

    fn restore(file: &[u8], config: Config, _: &Tally) -> Result<Node<Self>, StartError> {
        Node::start_from(&Backup::read_from(file)?, config, in_memory())
    }

    fn backup(node: &Node<Self>) -> Option<Vec<u8>> {
        let mut file = Vec::new();
        block_on(node.backup()).ok()?.write_to(&mut file).unwrap();
        Some(file)
    }

    fn rescue(config: &Config, _: &Tally) -> Rescued {
        let backup = Backup::rescue(config, in_memory()).unwrap();
        let mut file = Vec::new();
        backup.write_to(&mut file).unwrap();
        let (last_term, last_index) = backup.last();
        Rescued { last_term, last_index, has_dropped_tail: backup.dropped_tail().is_some(), file }
    }

    fn counts(state: &Self) -> Counts {
        state.state().0.clone()
    }

    fn open_session(node: &Node<Self>) -> Option<(u64, u64)> {
        block_on(Session::open(node, 1_000)).ok().map(|session| (session.id, session.number))
    }

    async fn write(node: &Node<Self>, session: u64, number: u64, command: String) -> Result<(), Error> {
        let response = node.write(Request::Once { session, number, command }).await?;
        if response == Response::Reply(()) { Ok(()) } else { Err(Error::Expired) }
    }
}

/// Only log compaction and a stop sync the database.
fn rarely_synced(mut config: Config) -> Config {
    config.replica.persistent.sync_interval = Duration::from_secs(3_600);
    config.replica.persistent.trailing_log_bytes = 2 * config.replica.snapshot_log_bytes_min;
    config
}

impl Kind for Persistent<Tally> {
    fn start(config: Config, database: &Tally) -> Result<Node<Self>, StartError> {
        start_database(rarely_synced(config), Persistent::new(database.clone()))
    }

    fn restore(file: &[u8], config: Config, database: &Tally) -> Result<Node<Self>, StartError> {
        Node::start_persistent_from(file, rarely_synced(config), Persistent::new(database.clone()))
    }

    fn backup(node: &Node<Self>) -> Option<Vec<u8>> {
        let mut file = Vec::new();
        block_on(node.stream_backup()).ok()?.write_to(&mut file).unwrap();
        Some(file)
    }

    fn rescue(config: &Config, database: &Tally) -> Rescued {
        let backup = BackupStream::rescue(config, database).unwrap();
        let mut file = Vec::new();
        let (last_term, last_index) = backup.last();
        let has_dropped_tail = backup.dropped_tail().is_some();
        backup.write_to(&mut file).unwrap();
        Rescued { last_term, last_index, has_dropped_tail, file }
    }

    fn counts(state: &Tally) -> Counts {
        state.counts()
    }

    fn open_session(node: &Node<Self>) -> Option<(u64, u64)> {
        block_on(node.open_session()).ok().map(|session| (session, 0))
    }

    async fn write(node: &Node<Self>, session: u64, number: u64, name: String) -> Result<(), Error> {
        node.write_once(session, number, name).await.map(drop)
    }
}
