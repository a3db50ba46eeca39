//! Both versions of the bank in a database, which is shared memory that outlives a node as a file would.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    error::Error,
    sync::{Arc, Mutex, MutexGuard},
};

use quorate_service::{
    Batch, Metadata, Node, Persistent, PersistentStateMachine, Replies, Rows, StateMachine, check_contract,
};
use serde::{Deserialize, Serialize};

use super::{
    bank_v1,
    bank_v2::{Bank, Command, Reply, VERSION},
};

/// Version 1 knows only `bank.balances` and `metadata`.
#[derive(Default)]
pub(super) struct Tables {
    pub(super) bank: Bank,
    metadata: BTreeMap<u32, Vec<u8>>,
    metadata_v2: BTreeMap<u32, Vec<u8>>,
}

#[derive(Clone, Default)]
pub(super) struct Disk(Arc<Mutex<Tables>>);

impl Disk {
    pub(super) fn transaction(&self) -> MutexGuard<'_, Tables> {
        self.0.lock().unwrap()
    }
}

impl Tables {
    fn store_v1(&mut self, metadata: &Metadata) {
        for (key, value) in metadata.iter() {
            self.metadata.insert(key, value.to_vec());
        }
    }

    /// Version 1 checks no version, but does not start without its metadata.
    fn store_v2(&mut self, metadata: &Metadata) {
        self.store_v1(metadata);
        if self.bank.enabled >= Some(2) {
            self.metadata_v2.append(&mut self.metadata);
        }
    }
}

pub(super) struct DatabaseV1(pub(super) Disk);

#[derive(Serialize, Deserialize)]
pub(super) enum RowV1 {
    Balance(u64, u64),
}

impl PersistentStateMachine for DatabaseV1 {
    type Command = bank_v1::Command;
    type Reply = bank_v1::Reply;
    type Row = RowV1;
    type Staging = BTreeMap<u64, u64>;
    type Error = Infallible;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.0.transaction().metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<Self::Command>) -> Result<Replies<Self::Reply>, Infallible> {
        let mut tables = self.0.transaction();
        let replies = batch.try_map(|_, bank_v1::Command::Deposit { id, amount }| {
            let balance = tables.bank.balances.entry(id).or_default();
            *balance = balance.saturating_add(amount);
            Ok::<_, Infallible>(bank_v1::Reply::Balance(*balance))
        })?;
        tables.store_v1(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<RowV1, Infallible>, Infallible> {
        let balances = self.0.transaction().bank.balances.clone();
        Ok(Box::new(balances.into_iter().map(|(id, balance)| Ok(RowV1::Balance(id, balance)))))
    }

    fn begin_install(&mut self) -> Result<Self::Staging, Infallible> {
        Ok(BTreeMap::new())
    }

    fn write_chunk(staging: &mut Self::Staging, chunk: Vec<RowV1>) -> Result<(), Infallible> {
        for RowV1::Balance(id, balance) in chunk {
            staging.insert(id, balance);
        }
        Ok(())
    }

    fn finish_install(&mut self, staging: Self::Staging, metadata: &Metadata) -> Result<(), Infallible> {
        let mut tables = self.0.transaction();
        tables.bank.balances = staging;
        tables.store_v1(metadata);
        Ok(())
    }
}

pub(super) struct DatabaseV2(pub(super) Disk);

#[derive(Serialize, Deserialize)]
pub(super) enum RowV2 {
    Balance(u64, u64),
    // New in version 2:
    Enabled(u32),
    Frozen(u64),
}

impl DatabaseV2 {
    pub(super) fn open(disk: Disk) -> Result<Self, String> {
        check_version(disk.transaction().bank.enabled)?;
        Ok(Self(disk))
    }
}

fn check_version(enabled: Option<u32>) -> Result<(), String> {
    if enabled > Some(VERSION) {
        return Err("the data needs a later version of this program".into());
    }
    Ok(())
}

impl PersistentStateMachine for DatabaseV2 {
    type Command = Command;
    type Reply = Reply;
    type Row = RowV2;
    type Staging = Bank;
    type Error = String;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, String> {
        let tables = self.0.transaction();
        let table = if tables.bank.enabled >= Some(2) { &tables.metadata_v2 } else { &tables.metadata };
        Ok(table.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<Command>) -> Result<Replies<Reply>, String> {
        let mut tables = self.0.transaction();
        let replies = batch.try_map(|_, command| Ok::<_, String>(tables.bank.apply(command)))?;
        tables.store_v2(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), String> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<RowV2, String>, String> {
        let bank = &self.0.transaction().bank;
        let mut rows = Vec::new();
        if let Some(version) = bank.enabled {
            rows.push(RowV2::Enabled(version));
            rows.extend(bank.frozen.iter().copied().map(RowV2::Frozen));
        }
        rows.extend(bank.balances.iter().map(|(id, balance)| RowV2::Balance(*id, *balance)));
        Ok(Box::new(rows.into_iter().map(Ok)))
    }

    fn begin_install(&mut self) -> Result<Bank, String> {
        Ok(Bank::default())
    }

    fn write_chunk(staging: &mut Bank, chunk: Vec<RowV2>) -> Result<(), String> {
        for row in chunk {
            match row {
                RowV2::Balance(id, balance) => {
                    staging.balances.insert(id, balance);
                }
                RowV2::Enabled(version) => {
                    staging.enabled = Some(version);
                    check_version(staging.enabled)?;
                }
                RowV2::Frozen(id) => {
                    staging.frozen.insert(id);
                }
            }
        }
        Ok(())
    }

    fn finish_install(&mut self, staging: Bank, metadata: &Metadata) -> Result<(), String> {
        let mut tables = self.0.transaction();
        tables.bank = staging;
        tables.store_v2(metadata);
        Ok(())
    }
}

pub(super) async fn enable(node: &Node<Persistent<DatabaseV2>>) -> Result<Reply, Box<dyn Error>> {
    let versions = node.member_versions().await?;
    if versions.values().any(|version| *version < Some(2)) {
        return Err(format!("not every member runs version 2: {versions:?}").into());
    }
    Ok(node.write(Command::EnableV2).await?)
}

pub(super) async fn freeze(node: &Node<Persistent<DatabaseV2>>, id: u64) -> Result<Reply, Box<dyn Error>> {
    if node.read(|database| database.0.transaction().bank.enabled).await? < Some(2) {
        return Err("version 2 is not enabled yet".into());
    }
    Ok(node.write(Command::Freeze { id }).await?)
}

#[test]
fn the_second_version_fulfills_the_contract() {
    let disks = Mutex::new(BTreeMap::<String, Disk>::new());
    let open = |name: &str| DatabaseV2::open(disks.lock().unwrap().entry(name.into()).or_default().clone());
    let read = |database: &DatabaseV2| {
        let bank = &database.0.transaction().bank;
        Ok((bank.enabled, bank.balances.clone(), bank.frozen.clone()))
    };

    let deposit = |id| Command::Deposit { id, amount: 5 };
    let freeze = |id| Command::Freeze { id };
    let commands = [deposit(1), freeze(2), deposit(2), Command::EnableV2, freeze(1), deposit(1), deposit(2)];
    check_contract(open, commands, read).unwrap();
}
