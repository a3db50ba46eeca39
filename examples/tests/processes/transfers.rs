use std::path::Path;

use quorate_machine::{NodeId, Rng};
use quorate_sim::{
    harness::{Process, child},
    ports::free_addresses,
};

use crate::{
    database::{self, Database},
    postgres,
};

/// How many accounts each database has, and what is on each.
const ACCOUNTS: i64 = 20;
const BALANCE: i64 = 100_000;

/// The arguments are its id, the addresses of all three nodes, and perhaps a database.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_node(arguments: &[&str]) {
    let [id, a, b, c, database @ ..] = arguments else { panic!("{arguments:?}") };
    let addresses = [a, b, c].map(|address| address.parse().unwrap());
    postgres::run(NodeId(id.parse().unwrap()), addresses, database.first().copied()).await.unwrap();
}

/// Moves money from the accounts of one database to those of another, while the coordinator is killed many
/// times, and each participant a few times. A killed participant is first restarted from the wrong directory.
pub(crate) fn no_money_is_lost(kills: u32) {
    let programs = database::programs();
    let databases = [Database::start(&programs), Database::start(&programs)];
    for database in &databases {
        database.ask(
            "CREATE TABLE account (owner text PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0))",
        );
        database.ask("CREATE TABLE committed (name text PRIMARY KEY)");
        database.ask(&format!(
            "INSERT INTO account SELECT n, {BALANCE} FROM generate_series(1, {ACCOUNTS}) AS n"
        ));
        database.ask("INSERT INTO account VALUES ('poor', 0)");
    }
    let folder = tempfile::tempdir().unwrap();
    let nodes = Nodes::new(folder.path(), &databases);
    let mut participants = [Some(nodes.start(2)), Some(nodes.start(3))];
    let (mut rng, mut transfers, mut left_prepared) = (Rng::new(1), Transfers::default(), 0);
    for nth in 0..kills {
        let mut coordinator = nodes.start(1);
        transfers.insist(&coordinator, 1);
        let typed = transfers.type_some(&coordinator);
        (0..rng.below(typed)).for_each(|_| transfers.read_next(&coordinator));
        // Every other time a participant goes down, too.
        let down = usize::try_from(nth / 2 % 2).unwrap();
        let participant = participants[down].take_if(|_| nth % 2 == 1);
        coordinator.kill();
        if participant.map(drop).is_some() {
            let wrong = tempfile::tempdir().unwrap();
            let stranger = nodes.start_in(wrong.path(), 2 + down);
            stranger.lines().next().expect("it has cleaned up its database");
        }
        for line in coordinator.lines() {
            transfers.read(&line);
        }
        left_prepared += databases.iter().map(prepared).sum::<i64>();
        participants[down].get_or_insert_with(|| nodes.start(2 + down));
    }
    let coordinator = nodes.start(1);
    // Nothing stays locked.
    transfers.insist(&coordinator, ACCOUNTS);
    while databases.iter().any(|database| prepared(database) > 0) {}
    coordinator.finish();

    let [first, second] =
        databases.each_ref().map(|database| database.ask("SELECT sum(balance)::bigint FROM account"));
    let (moved, Transfers { typed, done, refused }) = (second - ACCOUNTS * BALANCE, transfers);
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
        let owners = (1..=ACCOUNTS).map(|owner| owner.to_string()).chain(["poor".to_owned()]);
        let count = owners.map(|owner| coordinator.send(format!("{owner} {owner} 1"))).count();
        self.typed += i64::try_from(count).unwrap();
        count.try_into().unwrap()
    }

    /// Begins transfers from all accounts again and again, until so many of them are done at once. Others
    /// fail while an account is locked.
    fn insist(&mut self, coordinator: &Process, wanted: i64) {
        let mut done_before = i64::MAX;
        while self.done.saturating_sub(done_before) < wanted {
            done_before = self.done;
            (0..self.type_some(coordinator)).for_each(|_| self.read_next(coordinator));
        }
    }

    fn read_next(&mut self, coordinator: &Process) {
        self.read(&coordinator.line());
    }

    fn read(&mut self, line: &str) {
        self.done += i64::from(line.contains(" is done"));
        self.refused += i64::from(line.contains(" is not done"));
    }
}

/// How to start the three processes.
struct Nodes<'a> {
    folder: &'a Path,
    addresses: [String; 3],
    databases: [String; 2],
}

impl<'a> Nodes<'a> {
    fn new(folder: &'a Path, databases: &[Database; 2]) -> Self {
        let addresses = free_addresses::<3>();
        Self { folder, addresses, databases: databases.each_ref().map(Database::address) }
    }

    fn start(&self, id: usize) -> Process {
        self.start_in(self.folder, id)
    }

    fn start_in(&self, folder: &Path, id: usize) -> Process {
        let database = id.checked_sub(2).map(|place| &self.databases[place]);
        Process::server(
            child("transfers").arg(id.to_string()).args(&self.addresses).args(database).current_dir(folder),
        )
        .0
    }
}
