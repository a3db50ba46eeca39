//! SQLite as a persistent state machine.

use std::path::{Path, PathBuf};

use quorate_service::{Batch, Metadata, PersistentStateMachine, Replies, Rows};
use rusqlite::{Connection, OpenFlags, OptionalExtension, Result, Transaction};

use super::{
    Failure,
    snapshot::{self, Row},
    stock::{self, Command, Reply},
};

pub(super) struct Database {
    path: PathBuf,
    writer: Connection,
}

impl Database {
    pub(super) fn open(path: PathBuf) -> Result<Self> {
        let writer = connect(&path)?;
        writer.execute_batch(stock::SCHEMA)?;
        writer.execute_batch(
            "CREATE TABLE IF NOT EXISTS metadata (key INTEGER PRIMARY KEY, value BLOB NOT NULL)",
        )?;
        Ok(Self { path, writer })
    }

    pub(super) fn reader(&self) -> Reader {
        Reader(self.path.clone())
    }
}

impl PersistentStateMachine for Database {
    type Command = Command;
    type Reply = Reply;
    type Row = Row;
    /// A connection with temporary tables. SQLite deletes them when it closes, and after a crash.
    type Staging = Connection;
    type Error = rusqlite::Error;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>> {
        self.writer.query_row("SELECT value FROM metadata WHERE key = ?", [key], |row| row.get(0)).optional()
    }

    fn apply(&mut self, batch: Batch<Command>) -> Result<Replies<Reply>> {
        let transaction = self.writer.transaction()?;
        let replies = batch.try_map(|index, command| stock::apply(&transaction, index, command))?;
        commit(transaction, replies.metadata())?;
        Ok(replies)
    }

    /// With `synchronous = FULL`, each commit is synced.
    fn sync(&mut self) -> Result<()> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<Row, Self::Error>> {
        snapshot::read(self.reader().connect()?)
    }

    fn begin_install(&mut self) -> Result<Connection> {
        let staging = connect(&self.path)?;
        snapshot::create_staging_tables(&staging)?;
        Ok(staging)
    }

    fn write_chunk(staging: &mut Connection, chunk: Vec<Row>) -> Result<()> {
        let transaction = staging.transaction()?;
        chunk.into_iter().try_for_each(|row| snapshot::stage(&transaction, row))?;
        transaction.commit()
    }

    fn finish_install(&mut self, mut staging: Connection, metadata: &Metadata) -> Result<()> {
        let transaction = staging.transaction()?;
        snapshot::replace_by_staged(&transaction)?;
        commit(transaction, metadata)
    }
}

/// In WAL mode, readers and the writer do not block each other.
fn connect(path: &Path) -> Result<Connection> {
    let mut connection = Connection::open(path)?;
    connection.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL")?;
    // Only a transaction that locks at its start waits for a lock instead of failing.
    connection.set_transaction_behavior(rusqlite::TransactionBehavior::Immediate);
    Ok(connection)
}

fn commit(transaction: Transaction<'_>, metadata: &Metadata) -> Result<()> {
    for record in metadata.iter() {
        transaction.execute("REPLACE INTO metadata VALUES (?, ?)", record)?;
    }
    transaction.commit()
}

/// Read-only access to this node's database. Reads are linearizable after `Node::read_barrier`.
#[derive(Clone)]
pub(super) struct Reader(PathBuf);

impl Reader {
    pub(super) async fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&Connection) -> Result<T> + Send + 'static,
    ) -> Result<T, Failure> {
        let reader = self.clone();
        Ok(tokio::task::spawn_blocking(move || query(&reader.connect()?)).await??)
    }

    fn connect(&self) -> Result<Connection> {
        Connection::open_with_flags(&self.0, OpenFlags::SQLITE_OPEN_READ_ONLY)
    }
}
