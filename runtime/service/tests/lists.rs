//! Lists of any type, in memory and in a database, and two versions of a value for them.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    marker::PhantomData,
    sync::{Arc, Mutex},
};

use quorate_service::{
    Batch, Encoding, Metadata, PersistentStateMachine, Replies, Rows, SnapshotError, SnapshotReader,
    SnapshotWriter, StateMachine,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Order {
    pub(crate) count: u32,
}

/// By position, it cannot be read from an [`Order`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OrderV2 {
    pub(crate) locker: Option<u32>,
    pub(crate) count: i32,
}

impl OrderV2 {
    pub(crate) const fn of(count: i32) -> Self {
        Self { locker: None, count }
    }
}

pub(crate) trait Item: Clone + Serialize + DeserializeOwned + Send + 'static {}
impl<T: Clone + Serialize + DeserializeOwned + Send + 'static> Item for T {}

pub(crate) const BY_POSITION: bool = true;

pub(crate) const fn encoding(is_by_position: bool) -> Encoding {
    if is_by_position { Encoding::Positions } else { Encoding::Names }
}

/// Appends each command.
pub(crate) struct List<T, const IS_BY_POSITION: bool = false>(pub(crate) Vec<T>);

impl<T> List<T> {
    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }
}

impl<T: Item, const IS_BY_POSITION: bool> StateMachine for List<T, IS_BY_POSITION> {
    type Command = T;
    type Reply = ();
    const ENCODING: Encoding = encoding(IS_BY_POSITION);

    fn apply(&mut self, item: T) {
        self.0.push(item);
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

/// Shared memory that outlives a node as a file would.
pub(crate) type Disk = Arc<Mutex<Tables>>;

#[derive(Default)]
pub(crate) struct Tables {
    /// As JSON, so that a program with any type can open them.
    pub(crate) rows: Vec<Value>,
    metadata: BTreeMap<u32, Vec<u8>>,
}

impl Tables {
    fn store(&mut self, metadata: &Metadata) {
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }
}

/// Appends each command as a row, and replies with it.
pub(crate) struct Table<T, const IS_BY_POSITION: bool = false>(Disk, PhantomData<T>);

impl<T: Item, const IS_BY_POSITION: bool> Table<T, IS_BY_POSITION> {
    pub(crate) fn open(disk: &Disk) -> Self {
        Self(Arc::clone(disk), PhantomData)
    }

    pub(crate) fn rows(&self) -> Vec<T> {
        self.0.lock().unwrap().rows.iter().map(|row| T::deserialize(row).unwrap()).collect()
    }
}

impl<T: Item, const IS_BY_POSITION: bool> PersistentStateMachine for Table<T, IS_BY_POSITION> {
    type Command = T;
    type Reply = T;
    type Row = T;
    type Staging = Vec<Value>;
    type Error = Infallible;
    const ENCODING: Encoding = encoding(IS_BY_POSITION);

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.0.lock().unwrap().metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<T>) -> Result<Replies<T>, Infallible> {
        let mut tables = self.0.lock().unwrap();
        let replies = batch.try_map(|_, item| {
            tables.rows.push(serde_json::to_value(&item).unwrap());
            Ok::<_, Infallible>(item)
        })?;
        tables.store(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<T, Infallible>, Infallible> {
        Ok(Box::new(self.rows().into_iter().map(Ok)))
    }

    fn begin_install(&mut self) -> Result<Vec<Value>, Infallible> {
        Ok(Vec::new())
    }

    fn write_chunk(staging: &mut Vec<Value>, chunk: Vec<T>) -> Result<(), Infallible> {
        staging.extend(chunk.iter().map(|row| serde_json::to_value(row).unwrap()));
        Ok(())
    }

    fn finish_install(&mut self, staging: Vec<Value>, metadata: &Metadata) -> Result<(), Infallible> {
        let mut tables = self.0.lock().unwrap();
        tables.rows = staging;
        tables.store(metadata);
        Ok(())
    }
}
