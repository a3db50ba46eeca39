use std::time::Duration;

use quorate_machine::{NodeId, Rng};
use quorate_sim::{
    harness::{Cluster, Process, TIMEOUT, child, eventually},
    ports::free_addresses,
};
use quorate_txn::commit::Config;

use crate::{
    database::{self, Database},
    postgres,
};

/// How many accounts each database has, and what is on each.
const ACCOUNTS: i64 = 20;
const BALANCE: i64 = 100_000;

/// The arguments are `new` or `start`, its id, its vote timeout in seconds, the addresses of all three nodes, and perhaps a database.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_node(arguments: &[&str]) {
    let [mode, id, seconds, a, b, c, database @ ..] = arguments else { panic!("{arguments:?}") };
    let addresses = [a, b, c].map(|address| address.parse().unwrap());
    let vote_timeout = Duration::from_secs(seconds.parse().unwrap());
    let config = Config { vote_timeout, ..Config::new(NodeId(id.parse().unwrap())) };
    postgres::run(config, addresses, database.first().copied(), *mode == "new").await.unwrap();
}

pub(crate) fn no_money_is_lost_in_postgresql() {
    crate::run(no_money_is_lost);
}

/// Moves money from the accounts of one database to those of another, while the coordinator is killed many
/// times, and each participant a few times. A killed participant is first restarted from the wrong directory.
fn no_money_is_lost(kills: u32) {
    let databases = [bank(), bank()];
    let mut cluster = cluster(&databases);
    cluster.start_each("new", [2, 3]);
    let mut rng = Rng::new(1);
    let mut transfers = Transfers::default();
    let mut left_prepared = 0;

    for nth in 0..kills {
        let mut coordinator = cluster.spawn(mode(nth), 1);
        transfers.insist(&coordinator, 1);
        let typed = transfers.type_some(&coordinator);
        for _ in 0..rng.below(typed) {
            transfers.read_next(&coordinator);
        }

        // Every other time a participant goes down, too.
        let down = 2 + usize::try_from(nth / 2 % 2).unwrap();
        coordinator.kill();
        if nth % 2 == 1 {
            cluster.kill(down);
            let wrong = tempfile::tempdir().unwrap();
            let mut stranger = Process::spawn(cluster.command("start", down).current_dir(&wrong));
            assert!(!stranger.wait().success(), "it has started without its WAL");
        }

        for line in coordinator.lines() {
            transfers.read(&line);
        }
        left_prepared += databases.iter().map(prepared).sum::<i64>();
        if nth % 2 == 1 {
            cluster.start("start", down);
        }
    }

    let coordinator = cluster.spawn(mode(kills), 1);
    // Nothing stays locked.
    transfers.insist(&coordinator, ACCOUNTS);
    while databases.iter().any(|database| prepared(database) > 0) {}
    coordinator.finish();

    let [first, second] =
        databases.each_ref().map(|database| database.ask("SELECT sum(balance)::bigint FROM account"));
    let moved = second - ACCOUNTS * BALANCE;
    let Transfers { typed, done, refused } = transfers;
    println!(
        "transfers: {kills} kills of the coordinator, after which {} transactions were prepared on average. Of {typed} transfers {done} were \
         done, {refused} refused, and {} cut off; {moved} have taken effect. The total is {}, and {} prepared transactions are left.",
        left_prepared / i64::from(kills.max(1)),
        typed - done - refused,
        first + second,
        databases.iter().map(prepared).sum::<i64>(),
    );
    assert_eq!(first + second, 2 * ACCOUNTS * BALANCE);
    assert!(
        (done..=typed - refused).contains(&moved),
        "the outcomes that were reported are those in the databases"
    );
}

/// The first transfers all use one account, and the later ones take turns. The table `committed` stays small, even
/// though some transactions are rolled back.
pub(crate) fn every_transfer_of_a_burst_succeeds() {
    let databases = [bank(), bank()];
    let mut cluster = cluster(&databases);
    cluster.settings.vote_timeout = TIMEOUT;
    cluster.start_each("new", [2, 3]);
    let coordinator = cluster.spawn("new", 1);

    for nth in 0..1_000 {
        let owner = if nth < 100 { 1 } else { 1 + nth % ACCOUNTS };
        coordinator.send(format!("{owner} {owner} 1"));
        if nth % 5 == 2 {
            coordinator.send("poor poor 1");
        }
    }
    let mut transfers = Transfers::default();
    for _ in 0..1_200 {
        transfers.read_next(&coordinator);
    }
    coordinator.finish();
    assert_eq!(transfers.done, 1_000);

    for (database, change) in databases.iter().zip([-1_000, 1_000]) {
        assert_eq!(database.ask("SELECT sum(balance)::bigint FROM account"), ACCOUNTS * BALANCE + change);
        let rows = database.ask("SELECT count(*) FROM committed");
        assert!(rows < 110, "the table `committed` has {rows} rows");
    }
}

/// Every transfer inserts into `committed`. If they also read it, serializable ones would abort each other.
pub(crate) fn a_transfer_reads_only_accounts() {
    let databases = [bank(), bank()];
    let database = &databases[0];
    database.ask("ALTER DATABASE postgres SET default_transaction_isolation = serializable");
    let mut cluster = cluster(&databases);
    cluster.settings.vote_timeout = TIMEOUT;
    let [coordinator, participant, other_participant] = [1, 2, 3].map(|id| cluster.spawn("new", id));

    assert!(coordinator.ask("2 2 1").contains("is done"));
    participant.wait_for("is Commit");
    drop(other_participant);
    prepare_transfer(database, &coordinator);

    let reads = "SELECT count(*) FROM pg_locks WHERE mode = 'SIReadLock' AND relation::regclass::text LIKE";
    assert!(database.ask(&format!("{reads} 'account%'")) > 0);
    assert_eq!(database.ask(&format!("{reads} 'committed%'")), 0);
}

/// A migration waits for a prepared transfer, and the next transfer finds the migration ahead of it.
pub(crate) fn a_migration_of_the_accounts_ends() {
    let databases = [bank(), bank()];
    let cluster = cluster(&databases);
    let participant = cluster.spawn("new", 2);
    let coordinator = cluster.spawn("new", 1);
    prepare_transfer(&databases[0], &coordinator);
    let migration = Migration::start(&databases[0], "account");

    coordinator.send("2 2 1");
    participant.wait_for("lock timeout");

    let _other_participant = cluster.spawn("new", 3);
    migration.finish();
    coordinator.finish();
    let total: i64 =
        databases.iter().map(|database| database.ask("SELECT sum(balance)::bigint FROM account")).sum();
    assert_eq!(total, 2 * ACCOUNTS * BALANCE);
}

/// A participant needs the table `committed` when it restarts, and for the outcome of a transaction that is no
/// longer prepared.
pub(crate) fn a_migration_of_the_commits_ends() {
    let databases = [bank(), bank()];
    let database = &databases[0];
    let cluster = cluster(&databases);

    // Without the other participant, the transfer stays undecided until its vote times out.
    let mut attempts = 0;
    eventually("a transfer in doubt", || {
        let processes = [1, 2].map(|id| cluster.spawn(mode(attempts), id));
        attempts += 1;
        prepare_transfer(database, &processes[0]);
        drop(processes);
        let is_in_doubt = !cluster.spawn("start", 2).line().starts_with("0 ");
        is_in_doubt.then_some(())
    });
    database.roll_back_prepared();
    let migration = Migration::start(database, "committed");

    let participant = cluster.spawn("start", 2);
    participant.wait_for("in doubt");
    let coordinator = cluster.spawn("start", 1);
    wait_for_row(database, "pg_stat_activity WHERE query LIKE 'SELECT FROM committed%'");
    coordinator.send("2 2 1");
    participant.wait_for("lock timeout");

    migration.finish();
    participant.wait_for("is Abort");
}

/// An `ALTER TABLE` that waits for its lock.
struct Migration<'a> {
    database: &'a Database,
    psql: Process,
}

impl<'a> Migration<'a> {
    /// A reader keeps it waiting until `finish`, even if a transfer that it waits for times out.
    fn start(database: &'a Database, table: &str) -> Self {
        database.ask(&format!("BEGIN; LOCK {table} IN ACCESS SHARE MODE; PREPARE TRANSACTION 'reader'"));
        let psql = database.spawn(&format!("ALTER TABLE {table} ADD COLUMN note text"));
        wait_for_row(database, "pg_locks WHERE NOT granted");
        Self { database, psql }
    }

    fn finish(mut self) {
        self.database.ask("ROLLBACK PREPARED 'reader'");
        assert!(self.psql.wait().success());
    }
}

fn prepare_transfer(database: &Database, coordinator: &Process) {
    coordinator.send("1 1 1");
    eventually("a prepared transfer", || {
        let has_timed_out = coordinator.line_within(Duration::ZERO).is_some();
        if has_timed_out {
            coordinator.send("1 1 1");
        }
        (prepared(database) > 0).then_some(())
    });
}

fn wait_for_row(database: &Database, rows: &str) {
    let count = format!("SELECT count(*) FROM {rows}");
    eventually(rows, || (database.ask(&count) > 0).then_some(()));
}

/// A database with the example's tables.
fn bank() -> Database {
    let database = Database::start(&database::programs());
    database.ask(&format!(
        "CREATE TABLE account (owner text PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0));
        CREATE TABLE committed (name text PRIMARY KEY);
        INSERT INTO account SELECT n, {BALANCE} FROM generate_series(1, {ACCOUNTS}) AS n;
        INSERT INTO account VALUES ('poor', 0)"
    ));
    database
}

fn prepared(database: &Database) -> i64 {
    database.ask("SELECT count(*) FROM pg_prepared_xacts")
}

/// What has become of the transfers, each of which moves 1.
#[derive(Debug, Default)]
struct Transfers {
    typed: i64,
    done: i64,
    refused: i64,
}

impl Transfers {
    /// Begins a transfer from each account at once, and returns how many these are. One cannot succeed.
    fn type_some(&mut self, coordinator: &Process) -> u64 {
        for owner in 1..=ACCOUNTS {
            coordinator.send(format!("{owner} {owner} 1"));
        }
        coordinator.send("poor poor 1");

        let count = ACCOUNTS + 1;
        self.typed += count;
        count.try_into().unwrap()
    }

    /// Begins transfers from all accounts again and again, until so many of them are done at once. Others
    /// fail while an account is locked.
    fn insist(&mut self, coordinator: &Process, wanted: i64) {
        let mut done_before = i64::MAX;
        while self.done.saturating_sub(done_before) < wanted {
            done_before = self.done;
            for _ in 0..self.type_some(coordinator) {
                self.read_next(coordinator);
            }
        }
    }

    fn read_next(&mut self, coordinator: &Process) {
        self.read(&coordinator.line());
    }

    fn read(&mut self, line: &str) {
        if line.contains(" is done") {
            self.done += 1;
        } else if line.contains(" is not done") {
            self.refused += 1;
        }
    }
}

struct Settings {
    databases: [String; 2],
    vote_timeout: Duration,
}

/// Node 1 is the coordinator, and each of the others has a database.
fn cluster(databases: &[Database; 2]) -> Cluster<Settings> {
    let vote_timeout = Config::new(NodeId(1)).vote_timeout;
    let settings = Settings { databases: databases.each_ref().map(Database::address), vote_timeout };
    Cluster::new(free_addresses::<3>(), settings, |cluster, mode, id| {
        let database = id.checked_sub(2).map(|place| &cluster.settings.databases[place]);
        let mut command = child("transfers");
        command.args([mode, &id.to_string(), &cluster.settings.vote_timeout.as_secs().to_string()]);
        command.args(cluster.addresses.values()).args(database);
        command
    })
}

const fn mode(earlier_starts: u32) -> &'static str {
    if earlier_starts == 0 { "new" } else { "start" }
}
