//! SQLite as a persistent state machine.

use std::{fs::File, io, path::Path, path::PathBuf};

use quorate_service::{Batch, Metadata, PersistentStateMachine, Replies, Rows};
use rusqlite::{Connection, OpenFlags, OptionalExtension, Result, Transaction};

use super::{
    Failure,
    snapshot::{self, Row},
    stock::{self, Command, Reply},
};

/// The latest version that this program can apply. Read `runtime/service/docs/upgrading.md` before you change
/// a table, a command, a reply or a row.
pub(super) const VERSION: u32 = 1;

pub(super) struct Database {
    path: PathBuf,
    writer: Connection,
}

impl Database {
    pub(super) fn open(path: PathBuf) -> Result<Self, Failure> {
        if !path.try_exists()? {
            create_private(&path)?;
        }
        #[cfg(unix)]
        make_private(&path);

        let writer = connect(&path)?;
        check_version(&writer)?;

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

    /// Each commit is synced, but a process that is killed in mid-commit can leave it visible and unsynced.
    /// Another commit syncs SQLite's whole WAL, which a checkpoint may skip while a snapshot is open. It must
    /// change something, so it counts in a row that no `u32` names.
    fn sync(&mut self) -> Result<()> {
        self.writer
            .execute_batch("INSERT INTO metadata VALUES (-1, 0) ON CONFLICT DO UPDATE SET value = value + 1")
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
        for row in chunk {
            snapshot::stage(&transaction, row)?;
        }
        transaction.commit()
    }

    fn finish_install(&mut self, mut staging: Connection, metadata: &Metadata) -> Result<()> {
        let transaction = staging.transaction()?;
        snapshot::replace_by_staged(&transaction)?;
        commit(transaction, metadata)
    }
}

/// Creates an empty database that only its owner can access. SQLite gives its other files the same permissions.
fn create_private(path: &Path) -> io::Result<()> {
    let mut options = File::options();
    options.write(true).create(true).truncate(false);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)?;
    Ok(())
}

/// Takes all access to existing files from other users. A failure is no reason to stop: they may have another owner, and not
/// every file system has modes.
#[cfg(unix)]
fn make_private(database: &Path) {
    for suffix in ["", "-wal", "-shm"] {
        let mut path = database.as_os_str().to_owned();
        path.push(suffix);
        let _ = std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600));
    }
}

/// In WAL mode, readers and the writer do not block each other.
fn connect(path: &Path) -> Result<Connection> {
    let mut connection = Connection::open(path)?;
    connection.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL")?;
    // On macOS, a plain `fsync` leaves the data in the drive's cache.
    connection.pragma_update(None, "fullfsync", true)?;
    // An install or a long snapshot grows SQLite's WAL, which would otherwise keep that size.
    connection.pragma_update(None, "journal_size_limit", 64 << 20)?;
    // Only a transaction that locks at its start waits for a lock instead of failing.
    connection.set_transaction_behavior(rusqlite::TransactionBehavior::Immediate);
    Ok(connection)
}

/// Rejects a database of a later version. One that has no version gets the first. Only a command may raise
/// it: until then, a node can be rolled back.
fn check_version(sql: &Connection) -> Result<(), Failure> {
    let enabled: u32 = sql.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if enabled > VERSION {
        let why = format!("the data needs version {enabled} of this program, but this is version {VERSION}");
        return Err(why.into());
    }
    if enabled == 0 {
        sql.pragma_update(None, "user_version", 1)?;
    }
    Ok(())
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

#[test]
fn fulfills_the_contract() -> Result<(), Failure> {
    let directory = tempfile::tempdir()?;
    let adjust = |item: &str, by| Command::Adjust { item: item.into(), by };
    let restock = |token| Command::Restock { item: "nut".into(), token };
    let claim = |term| Command::Claim { term };
    let commands = [adjust("bolt", 5), claim(2), adjust("nut", -1), claim(1), adjust("bolt", -5), restock(4)];

    let read = |database: &Database| {
        let sql = database.reader().connect()?;
        let changes = stock::changes_after(&sql, 0)?;
        let changes = changes.into_iter().map(|change| (change.index, change.item, change.count));
        let claim = stock::latest_claim(&sql)?.map(|claim| (claim.token, claim.term));
        Ok((stock::count(&sql, "bolt")?, stock::count(&sql, "nut")?, changes.collect::<Vec<_>>(), claim))
    };

    let open = |name: &str| Ok(Database::open(directory.path().join(name)).expect("the database opens"));
    quorate_service::check_contract(open, commands, read)?;
    Ok(())
}

/// The contract check cannot see whether anything reaches the disk.
#[test]
fn sync_makes_a_durable_commit_while_a_snapshot_is_open() -> Result<(), Failure> {
    let directory = tempfile::tempdir()?;
    let mut database = Database::open(directory.path().join("stock.db"))?;
    let _snapshot = database.snapshot()?;
    let reader = database.reader().connect()?;
    let pragma = |sql: &Connection, name| sql.pragma_query_value(None, name, |row| row.get::<_, i64>(0));

    for _ in 0..3 {
        let before = pragma(&reader, "data_version")?;
        database.sync()?;
        assert_ne!(pragma(&reader, "data_version")?, before);
    }

    for (name, value) in [("synchronous", 2), ("fullfsync", 1), ("journal_size_limit", 64 << 20)] {
        assert_eq!(pragma(&database.writer, name)?, value, "{name}");
    }
    Ok(())
}

#[test]
fn opens_a_database_without_a_version_and_rejects_a_later_one() -> Result<(), Failure> {
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("stock.db");
    let sql = connect(&path)?;
    let version = || sql.pragma_query_value(None, "user_version", |row| row.get::<_, u32>(0));
    sql.execute_batch(
        "CREATE TABLE stock (item TEXT PRIMARY KEY, count INTEGER NOT NULL);
         CREATE TABLE metadata (key INTEGER PRIMARY KEY, value BLOB NOT NULL);
         INSERT INTO stock VALUES ('bolt', 5);
         INSERT INTO metadata VALUES (0, x'07')",
    )?;

    let database = Database::open(path.clone())?;
    assert_eq!(stock::count(&database.writer, "bolt")?, 5);
    assert_eq!(database.metadata(0)?, Some(vec![7]));
    assert_eq!(database.snapshot()?.count(), 1, "a build without a version knows no other row");
    assert_eq!(version()?, 1);

    sql.pragma_update(None, "user_version", 2)?;
    let error = Database::open(path).err().expect("a later version is rejected");
    assert_eq!(error.to_string(), "the data needs version 2 of this program, but this is version 1");
    assert_eq!(version()?, 2);
    Ok(())
}
