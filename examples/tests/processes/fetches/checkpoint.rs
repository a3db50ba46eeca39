//! The checkpoints of `raft_sqlite`'s database, without Raft. The database is in the current directory, so this
//! runs in a process of its own.

use std::{
    env, fs,
    io::Read as _,
    net::{TcpListener, TcpStream},
    sync::mpsc,
    thread,
};

use quorate_raft::{Bytes, Index};
use quorate_sim::harness::eventually;
use rusqlite::Connection;

use crate::raft_sqlite::{
    database::{self, Database},
    recipe::{Database as _, Fetch as _, FetchState},
    transfer::{Download, Server},
};

/// Twice what SQLite keeps in its log before it writes to the main file.
const BYTES_PER_ROUND: usize = 8 << 20;

fn set_all_keys(database: &mut Database, letter: &str) {
    for key in 0..8 {
        let proposal = database::put(&key.to_string(), &letter.repeat(BYTES_PER_ROUND / 8)).unwrap();
        database.apply(&[&proposal], database.applied().next()).unwrap();
    }
}

fn download(database: &mut Database) -> Download {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let mut download = Download::start(move || TcpStream::connect(address));

    let (requests, queue) = mpsc::channel();
    requests.send(listener.accept().unwrap().0).unwrap();
    let mut server = Server::new(queue);
    server.poll(|| database.checkpoint());

    eventually("the download", || matches!(download.state(), FetchState::Complete(_)).then_some(()));
    eventually("the end of the upload", || (!server.is_busy()).then_some(()));
    download
}

/// The applied index in the main file, without SQLite's log.
fn applied_in_main_file() -> Index {
    let sql = Connection::open("file:state.sqlite?immutable=1").unwrap();
    Index(sql.query_row("SELECT applied FROM raft", [], |row| row.get(0)).unwrap())
}

pub(crate) fn check_drain(_: &[&str]) {
    let mut database = Database::open("cluster").unwrap();
    let checkpoint = database.checkpoint().unwrap();
    set_all_keys(&mut database, "a");
    assert_eq!(applied_in_main_file(), Index::ZERO);

    // A process that is killed during an upload leaves these files.
    fs::create_dir("killed").unwrap();
    for name in ["state.sqlite", "state.sqlite-wal"] {
        fs::copy(name, format!("killed/{name}")).unwrap();
    }

    drop(checkpoint);
    assert_eq!(applied_in_main_file(), database.applied(), "the end of an upload moves the log");

    env::set_current_dir("killed").unwrap();
    let _restarted = Database::open("cluster").unwrap();
    assert_eq!(applied_in_main_file(), database.applied(), "a start moves the log");
}

/// The test keeps the drain's sync from returning.
pub(crate) fn check_slow_drain(_: &[&str]) {
    let main_file_bytes = || fs::metadata("state.sqlite").unwrap().len();
    let mut database = Database::open("cluster").unwrap();
    let checkpoint = database.checkpoint().unwrap();
    set_all_keys(&mut database, "a");

    let before = main_file_bytes();
    let drain = thread::spawn(move || drop(checkpoint));
    eventually("the drain begins", || (main_file_bytes() > before).then_some(()));

    set_all_keys(&mut database, "b");
    database.sync().unwrap();
    assert!(!drain.is_finished());
    println!("written during the drain");
}

/// Another program runs one query after another, so SQLite can never empty its log.
pub(crate) fn check_queries(_: &[&str]) {
    let mut database = Database::open("cluster").unwrap();
    let other = Connection::open("state.sqlite").unwrap();
    let begin_query = || other.execute_batch("BEGIN; SELECT 1 FROM pairs WHERE key = ''").unwrap();
    let end_query = || other.execute_batch("COMMIT").unwrap();

    begin_query();
    set_all_keys(&mut database, "a");
    let error = database.checkpoint().err().unwrap();
    assert_eq!(error.to_string(), "another program is reading the database");

    end_query();
    begin_query();
    let mut checkpoint = database.checkpoint().unwrap();
    assert_eq!(checkpoint.applied, database.applied());
    assert_eq!(applied_in_main_file(), database.applied());
    let expected = fs::read("state.sqlite").unwrap();

    // The checkpoint stays unchanged both during that query and after it.
    set_all_keys(&mut database, "b");
    end_query();
    set_all_keys(&mut database, "c");
    other.execute_batch("PRAGMA wal_checkpoint(PASSIVE)").unwrap();

    let mut content = Vec::new();
    checkpoint.content.read_to_end(&mut content).unwrap();
    assert!(content == expected, "the checkpoint is torn");

    drop(checkpoint);
    assert_eq!(applied_in_main_file(), database.applied());
}

pub(crate) fn check(_: &[&str]) {
    let mut database = Database::open("cluster").unwrap();
    database.apply(&[&Bytes::from_static(&[0xff])], database.applied().next()).unwrap(); // not a `put`
    set_all_keys(&mut database, "a");
    let first = download(&mut database);
    let first_applied = database.applied();

    // Later writes do not change a checkpoint.
    set_all_keys(&mut database, "b");
    let mut checkpoint = database.checkpoint().unwrap();
    let expected = fs::read("state.sqlite").unwrap();
    set_all_keys(&mut database, "c");
    database.sync().unwrap();

    let mut content = Vec::new();
    checkpoint.content.read_to_end(&mut content).unwrap();
    assert!(content == expected, "the checkpoint is torn");
    drop(checkpoint);

    // Replacing the database ends a checkpoint, and leaves nothing of the old database.
    let mut checkpoint = database.checkpoint().unwrap();
    set_all_keys(&mut database, "d");
    database.replace(first).unwrap();

    let error = checkpoint.content.read(&mut [0]).unwrap_err();
    assert_eq!(error.to_string(), "the database has been replaced");
    assert_eq!(database.applied(), first_applied);
    assert!(database.get("7").unwrap().unwrap().starts_with('a'));

    drop(database);
    let error = Database::open("other").err().unwrap();
    assert_eq!(error.to_string(), "state.sqlite belongs to the cluster \"cluster\"");
}
