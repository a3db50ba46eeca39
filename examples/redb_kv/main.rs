//! A replicated key-value store whose data is in redb, and may be larger than memory. `kv.rs` has the state
//! machine.
//!
//! ```sh
//! cargo run -p quorate-examples --example redb_kv new quorate-data/kv-1 1 1=127.0.0.1:9101
//! cargo run -p quorate-examples --example redb_kv join quorate-data/kv-2 2 1=127.0.0.1:9101 2=127.0.0.1:9102
//! ```
//!
//! Type `add 2 127.0.0.1:9102` into the first, and then any of [`COMMANDS`] into either.
//!
//! `new` creates the cluster, so only one node's first start has it. Any other start of an initial member says `start`,
//! and that of a node which has joined says `join`. Without its directory, a node waits and says why. Correct its path.
//! If the directory is lost, type `replace ID ADDRESS` into the leader.
//!
//! Each start verifies the checksums of the whole database. If that is corrupt, the node does not start: set its
//! directory aside, and treat it as lost. redb does not verify what it reads later, while the node runs.
//!
//! Nodes on several hosts need mutual TLS. Create their certificates with
//! `quorate certificate --cluster-id redb-kv 1=node-a 2=node-b`, and begin the arguments of node 1 with
//! `--certificates certificates/node-1` (after `--`, for `cargo run`).
//!
//! `restore=FILE` in place of `new` starts a node of a new cluster from a backup. `import` creates a cluster of one node
//! from a database that you have filled yourself. Restart such a node with `start`.
//!
//! If a majority is lost permanently, stop the survivors and run each with `rescue=FILE` in place of `new`.
//! That writes a backup from its database and its write-ahead log. Restore the one with the highest term, and
//! among those the highest index.
#![allow(clippy::print_stdout, clippy::print_stderr, clippy::disallowed_methods, reason = "a program")]

mod kv;

use std::{
    fs::{self, File},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io::{self, BufRead as _},
    path::Path,
    process, thread,
    time::Duration,
};

use quorate_service::{
    BackupStream, CertificateFiles, Config, Ended, Error as Failure, Node, Persistent,
    PersistentStateMachine as _, block_on,
};

use self::kv::{Command, Error, Kv, Reply};

const USAGE: &str = "the arguments are: [--certificates DIRECTORY] new|start|join|import|restore=FILE|rescue=FILE DIRECTORY ID ID=ADDRESS...";
const COMMANDS: &str = "put KEY VALUE, get KEY, increment KEY, load PREFIX MEGABYTES, checksum, add ID ADDRESS, replace ID ADDRESS, backup FILE, retries, ready, metrics";

fn main() -> Result<(), Error> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(io::stderr).init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    run(&arguments.iter().map(String::as_str).collect::<Vec<_>>(), |_| {})
}

/// Runs a node until its input ends. `tune` can change the default settings.
pub(crate) fn run(arguments: &[&str], tune: impl FnOnce(&mut Config)) -> Result<(), Error> {
    let (certificates, arguments) = match arguments {
        ["--certificates", directory, rest @ ..] => (Some(directory), rest),
        _ => (None, arguments),
    };
    let [mode, directory, id, nodes @ ..] = arguments else { return Err(USAGE.into()) };
    let nodes = parse_nodes(nodes)?;
    let directory = Path::new(directory);
    let backup = mode.strip_prefix("restore=");
    let rescued = mode.strip_prefix("rescue=");

    let configure = match *mode {
        "join" => Config::joining,
        "new" | "start" | "import" => Config::new,
        _ if backup.is_some() || rescued.is_some() => Config::new,
        _ => return Err(USAGE.into()),
    };
    let mut config = configure("redb-kv", id.parse()?, directory.join("wal"), nodes)?;
    config.certificates = certificates.map(CertificateFiles::in_folder);
    config.version = kv::VERSION;

    let database = directory.join("kv.redb");
    if let Some(file) = rescued {
        return rescue(&config, &database, file);
    }

    let kv = open_durably(&database)?;
    tune(&mut config);
    let state = Persistent::new(kv.clone());
    let node = match backup {
        Some(file) => Node::start_persistent_from(File::open(file)?, config, state)?,
        None if *mode == "import" => Node::start_persistent_from_database(config, state)?,
        None => Node::start_persistent(config, state)?,
    };

    // A second `new` fails, so that it cannot stay in a script until a path is wrong.
    if *mode == "new" {
        block_on(node.new_cluster()).map_err(|error| format!("{error}: restart a node with `start`"))?;
    }

    let watched = node.clone();
    thread::spawn(move || {
        let why = block_on(watched.ended());
        if !matches!(why, Ended::Stopped) {
            eprintln!("{why}");
            process::exit(1); // so that a supervisor restarts the node
        }
    });

    println!("Node {id} is running. Commands: {COMMANDS}");
    let mut client = Client { node, kv, session: None, number: 0, retries: 0 };
    for line in io::stdin().lock().split(b'\n') {
        let Ok(line) = String::from_utf8(line?) else {
            println!("error: the line is not UTF-8");
            continue;
        };
        match client.answer(line.strip_suffix('\r').unwrap_or(&line)) {
            Ok(answer) => println!("{answer}"),
            Err(error) => println!("error: {error}"),
        }
    }

    block_on(client.node.stop())?;
    Ok(())
}

/// Parses arguments of the form `ID=ADDRESS`.
fn parse_nodes<'a>(arguments: &[&'a str]) -> Result<Vec<(u64, &'a str)>, Error> {
    let mut nodes = Vec::new();
    for argument in arguments {
        let (id, address) = argument.split_once('=').ok_or(USAGE)?;
        nodes.push((id.parse()?, address));
    }
    Ok(nodes)
}

/// Opens or creates the database, and syncs the directories that may have a new entry.
fn open_durably(database: &Path) -> Result<Kv, Error> {
    let database = std::path::absolute(database)?;
    let directory = database.parent().ok_or(USAGE)?;
    let created = directory.ancestors().take_while(|ancestor| !ancestor.exists()).count();
    fs::create_dir_all(directory)?;
    let kv = Kv::open(&database)?;

    if cfg!(unix) {
        for changed in directory.ancestors().take(created + 1) {
            File::open(changed)?.sync_all()?;
        }
    }
    Ok(kv)
}

/// Writes a backup of a stopped node.
fn rescue(config: &Config, database: &Path, file: &str) -> Result<(), Error> {
    if !database.exists() {
        return Err(format!("{} does not exist", database.display()).into());
    }
    let kv = Kv::open(database)?;
    let backup = BackupStream::rescue(config, &kv)?;
    let (term, index) = backup.last();
    let dropped = backup.dropped_tail().cloned();
    save(backup, file)?;

    println!("Rescued up to term {term}, index {index}.");
    if let Some(dropped) = dropped {
        println!("warning: {dropped}");
    }
    Ok(())
}

fn save(backup: BackupStream<Kv>, path: &str) -> Result<(), Error> {
    let file = kv::private_file().create_new(true).open(path)?;
    backup.write_to(&file)?;
    file.sync_all()?;
    #[cfg(unix)]
    File::open(Path::new(path).with_file_name("."))?.sync_all()?;
    Ok(())
}

struct Client {
    node: Node<Persistent<Kv>>,
    kv: Kv,
    session: Option<u64>,
    /// The number of the session's latest command.
    number: u64,
    /// How many attempts of writes have failed.
    retries: u64,
}

impl Client {
    fn answer(&mut self, line: &str) -> Result<String, Error> {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["put", key, value] => self.write(&Command::Put(vec![(key.into(), value.into())])),
            ["increment", key] => self.write(&Command::Increment(key.into())),
            ["get", key] => Ok(self.up_to_date()?.get(key)?.unwrap_or_else(|| "not found".into())),
            ["load", prefix, megabytes] => self.load(prefix, megabytes.parse()?),
            ["checksum"] => checksum(self.up_to_date()?),
            ["add", id, address] => {
                block_on(self.node.add(id.parse()?, address.parse()?))?;
                Ok("ok".into())
            }
            ["replace", id, address] => {
                block_on(self.node.replace_disk(id.parse()?, address.parse()?))?;
                Ok("ok".into())
            }
            ["backup", _, ..] => {
                // The path may contain spaces.
                let path = line.trim().trim_start_matches("backup").trim_start();
                let backup = block_on(self.node.stream_backup())?;
                save(backup, path)?;
                Ok("ok".into())
            }
            ["retries"] => Ok(self.retries.to_string()),
            ["ready"] => {
                block_on(self.node.ready())?;
                Ok("ok".into())
            }
            ["metrics"] => Ok(block_on(self.node.metrics())?),
            _ => Err(format!("the commands are: {COMMANDS}").into()),
        }
    }

    /// The database, once it has every write that any node has acknowledged. Reads are then linearizable.
    fn up_to_date(&self) -> Result<&Kv, Failure> {
        retry(|| block_on(self.node.read_barrier()))?;
        Ok(&self.kv)
    }

    /// Applies the command once, however often it is retried.
    fn write(&mut self, command: &Command) -> Result<String, Error> {
        let session = match self.session.take() {
            Some(session) => session,
            None => retry(|| block_on(self.node.open_session()))?,
        };

        self.number += 1;
        let reply = retry(|| {
            let outcome = block_on(self.node.write_once(session, self.number, command.clone()));
            if outcome.is_err() {
                self.retries += 1;
            }
            outcome
        })?;
        // After an error the session may have expired, so the next write opens a new one.
        self.session = Some(session);

        match reply {
            Reply::Stored => Ok("ok".into()),
            Reply::Count(count) => Ok(count.to_string()),
            Reply::NotACounter => Err("the value is not a number that can be incremented".into()),
            Reply::EmptyKey => Err("a key must not be empty".into()),
        }
    }

    /// Writes rows of 4,000 bytes, 50 with each command.
    fn load(&mut self, prefix: &str, megabytes: u32) -> Result<String, Error> {
        let row = |number| (format!("{prefix}{number:09}"), format!("{number:020}").repeat(200));
        for first in (0..u64::from(megabytes) * 250).step_by(50) {
            self.write(&Command::Put((first..first + 50).map(row).collect()))?;
        }
        Ok("ok".into())
    }
}

/// Retries an idempotent call until a leader responds.
///
/// An error describes only the last attempt. If an earlier one may have applied, the outcome is unknown.
fn retry<T>(mut call: impl FnMut() -> Result<T, Failure>) -> Result<T, Failure> {
    let mut may_have_applied = false;
    loop {
        match call() {
            Err(Failure::Unknown) => may_have_applied = true,
            Err(Failure::NoLeader | Failure::Busy | Failure::CatchingUp) => {}
            Err(failure) if may_have_applied && failure.had_no_effect() => return Err(Failure::Unknown),
            result => return result,
        }
        thread::sleep(Duration::from_millis(10));
    }
}

/// Reads all rows on this thread, while the node continues to apply commands. Compare the results of one
/// build only.
fn checksum(kv: &Kv) -> Result<String, Error> {
    let mut hasher = DefaultHasher::new();
    let mut rows = 0_u64;
    for row in kv.snapshot()? {
        row?.hash(&mut hasher);
        rows += 1;
    }
    Ok(format!("{rows} rows, checksum {:016x}", hasher.finish()))
}

#[test]
fn a_failed_retry_does_not_hide_an_earlier_attempt() {
    for (first, outcome) in [(Failure::Unknown, Failure::Unknown), (Failure::Busy, Failure::NotAMember)] {
        let mut failures = [first, Failure::NoLeader, Failure::NotAMember].into_iter();
        assert_eq!(retry(|| failures.next().map_or(Ok(()), Err)), Err(outcome));
    }
}
