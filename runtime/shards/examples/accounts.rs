//! Accounts with transfers, in 64 shards on three nodes. Run it with 1, 2 and 3 in three terminals. At the first start,
//! add `--new-cluster` after the id of one node.
//!
//! It does not log why Raft ignores a peer's messages. A conflict with a leader's log still stops the node.
#![allow(clippy::print_stdout, clippy::print_stderr, clippy::disallowed_methods, reason = "a program")]

use std::{collections::BTreeMap, env, error::Error, io::BufRead as _, process, thread};

use quorate_shards::{
    Config, Ended, Part, Shards, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine, block_on,
};

#[derive(Clone, Default)]
struct Accounts(BTreeMap<String, i64>);

impl StateMachine for Accounts {
    type Command = (String, i64);
    type Reply = i64;

    fn apply(&mut self, (name, amount): (String, i64)) -> i64 {
        let balance = self.0.entry(name).or_insert(0);
        *balance += amount;
        *balance
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

impl Part for Accounts {
    type Key = String;
    type Change = i64;
    type Query = (); // a read needs only the key
    type Answer = i64;

    fn read(&self, name: &String, _query: ()) -> i64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    fn check(&self, name: &String, amount: &i64) -> Result<(), String> {
        let balance = self.read(name, ());
        match balance.checked_add(*amount) {
            Some(sum) if sum >= 0 => Ok(()),
            _ => Err(format!("{name:?} has {balance}")),
        }
    }
}

async fn run(bank: &Shards<Accounts>, line: &str) -> Result<Vec<i64>, Box<dyn Error>> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let balances = match words[..] {
        [name] => vec![bank.read(name.into(), ()).await?],
        [name, amount] => vec![bank.write(name.into(), amount.parse()?).await?],
        [from, to, amount] => {
            let amount = i64::from(amount.parse::<u32>()?);
            bank.transact([(from.into(), -amount), (to.into(), amount)]).await?
        }
        _ => return Err("type NAME, NAME AMOUNT, or FROM TO AMOUNT".into()),
    };
    Ok(balances)
}

pub(crate) fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(std::io::stderr).init();
    let nodes = [(1, "127.0.0.1:9401"), (2, "127.0.0.1:9402"), (3, "127.0.0.1:9403")];
    let id = env::args().nth(1).ok_or("which node? Run it with 1, 2 or 3")?.parse()?;
    let is_new = match env::args().nth(2).as_deref() {
        None => false,
        Some("--new-cluster") => true,
        Some(_) => return Err("the only option is --new-cluster".into()),
    };

    let config = Config::new("bank", id, format!("quorate-data/bank-{id}"), nodes)?;
    serve(id, config, is_new)
}

pub(crate) fn serve(id: u64, config: Config, is_new: bool) -> Result<(), Box<dyn Error>> {
    let bank = Shards::start(config)?;
    if is_new {
        block_on(bank.new_cluster())?; // once, on one node
    }
    println!("Node {id} is running. `cash 100` pays in, `cash rent 30` transfers, `rent` reads.");

    let watched = bank.clone();
    thread::spawn(move || {
        let why = block_on(watched.ended());
        if !matches!(why, Ended::Stopped) {
            eprintln!("{why}");
            process::exit(1); // so that a supervisor restarts the node
        }
    });

    for line in std::io::stdin().lock().split(b'\n') {
        let Ok(line) = String::from_utf8(line?) else {
            println!("This line is not UTF-8, and is skipped.");
            continue;
        };
        match block_on(run(&bank, &line)) {
            Ok(balances) => println!("{balances:?}"),
            Err(error) => println!("{error}"),
        }
    }

    block_on(bank.stop())?;
    Ok(())
}
