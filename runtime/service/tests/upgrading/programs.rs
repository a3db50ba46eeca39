//! One interface to the four programs: two versions, each in memory and in a database.

use std::{collections::BTreeMap, error::Error};

use quorate_service::{
    Config, Node, Persistent, Replicated, Request, Response, Session, Sessions, StartError, block_on,
};

use super::{
    bank_v1,
    bank_v2::{self, Command, Reply, VERSION},
    database::{self, DatabaseV1, DatabaseV2, Disk},
};

use crate::kinds::{start_database, start_node};

/// A deposit of 1 into the account `id`, which is safe to retry.
#[derive(Clone, Copy)]
pub(super) struct Deposit {
    pub(super) session: u64,
    pub(super) number: u64,
    pub(super) id: u64,
}

pub(super) trait Program: Replicated<Command: Send, Reply: Send> + Sized + 'static {
    /// A state in memory ignores the disk.
    fn start(config: Config, disk: Disk) -> Result<Node<Self>, StartError>;
    fn deposit(node: &Node<Self>, deposit: Deposit) -> Option<Reply>;
}

pub(super) trait FirstVersion: Program {
    fn open_session(node: &Node<Self>) -> Option<u64>;
}

pub(super) trait SecondVersion: Program {
    async fn enable(node: &Node<Self>) -> Result<Reply, Box<dyn Error>>;
    async fn freeze(node: &Node<Self>, id: u64) -> Result<Reply, Box<dyn Error>>;
    fn balances(state: &Self::State) -> BTreeMap<u64, u64>;
}

impl Program for Sessions<bank_v1::Bank> {
    fn start(config: Config, _: Disk) -> Result<Node<Self>, StartError> {
        start_node(config, Self::new(bank_v1::Bank::default()))
    }

    fn deposit(node: &Node<Self>, Deposit { session, number, id }: Deposit) -> Option<Reply> {
        let command = bank_v1::Command::Deposit { id, amount: 1 };
        match block_on(node.write(Request::Once { session, number, command })).ok()? {
            Response::Reply(bank_v1::Reply::Balance(balance)) => Some(Reply::Balance(balance)),
            Response::Opened(_) | Response::Expired => panic!("session {session} is lost"),
        }
    }
}

impl FirstVersion for Sessions<bank_v1::Bank> {
    fn open_session(node: &Node<Self>) -> Option<u64> {
        block_on(Session::open(node, 100)).ok().map(|session| session.id)
    }
}

impl Program for Sessions<bank_v2::Bank> {
    fn start(mut config: Config, _: Disk) -> Result<Node<Self>, StartError> {
        config.version = VERSION;
        start_node(config, Self::new(bank_v2::Bank::default()))
    }

    fn deposit(node: &Node<Self>, Deposit { session, number, id }: Deposit) -> Option<Reply> {
        let command = Command::Deposit { id, amount: 1 };
        match block_on(node.write(Request::Once { session, number, command })).ok()? {
            Response::Reply(reply) => Some(reply),
            Response::Opened(_) | Response::Expired => panic!("session {session} is lost"),
        }
    }
}

impl SecondVersion for Sessions<bank_v2::Bank> {
    async fn enable(node: &Node<Self>) -> Result<Reply, Box<dyn Error>> {
        bank_v2::enable(node).await
    }

    async fn freeze(node: &Node<Self>, id: u64) -> Result<Reply, Box<dyn Error>> {
        bank_v2::freeze(node, id).await
    }

    fn balances(state: &Self) -> BTreeMap<u64, u64> {
        state.state().balances.clone()
    }
}

impl Program for Persistent<DatabaseV1> {
    fn start(config: Config, disk: Disk) -> Result<Node<Self>, StartError> {
        start_database(without_archive(config), Persistent::new(DatabaseV1(disk)))
    }

    fn deposit(node: &Node<Self>, Deposit { session, number, id }: Deposit) -> Option<Reply> {
        let command = bank_v1::Command::Deposit { id, amount: 1 };
        let bank_v1::Reply::Balance(balance) = block_on(node.write_once(session, number, command)).ok()?;
        Some(Reply::Balance(balance))
    }
}

impl FirstVersion for Persistent<DatabaseV1> {
    fn open_session(node: &Node<Self>) -> Option<u64> {
        block_on(node.open_session()).ok()
    }
}

impl Program for Persistent<DatabaseV2> {
    fn start(mut config: Config, disk: Disk) -> Result<Node<Self>, StartError> {
        config.version = VERSION;
        start_database(without_archive(config), Persistent::new(DatabaseV2::open(disk).unwrap()))
    }

    fn deposit(node: &Node<Self>, Deposit { session, number, id }: Deposit) -> Option<Reply> {
        let command = Command::Deposit { id, amount: 1 };
        block_on(node.write_once(session, number, command)).ok()
    }
}

impl SecondVersion for Persistent<DatabaseV2> {
    async fn enable(node: &Node<Self>) -> Result<Reply, Box<dyn Error>> {
        database::enable(node).await
    }

    async fn freeze(node: &Node<Self>, id: u64) -> Result<Reply, Box<dyn Error>> {
        database::freeze(node, id).await
    }

    fn balances(state: &DatabaseV2) -> BTreeMap<u64, u64> {
        state.0.transaction().bank.balances.clone()
    }
}

/// Without an archive, a follower that is behind the log receives a snapshot, and so the rows of its sender.
fn without_archive(mut config: Config) -> Config {
    config.replica.persistent.archive_bytes_max = 0;
    config
}
