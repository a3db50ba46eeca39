//! The state in memory: a `BTreeMap`.

use std::collections::BTreeMap;

use quorate_service::{Node, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};
use serde::{Deserialize, Serialize};

use crate::{
    NodeOptions, Problem,
    service::{self, Store},
};

#[derive(Default, Serialize, Deserialize)]
struct Map {
    values: BTreeMap<u64, String>,
    writes: u64,
}

pub(crate) fn run(options: &NodeOptions) -> Result<(), Problem> {
    service::run(options, Node::start(service::config(options)?, Map::default())?)
}

impl Store for Map {
    fn writes(map: &Self) -> Result<u64, Problem> {
        Ok(map.writes)
    }

    fn value(map: &Self, key: u64) -> Result<Option<String>, Problem> {
        Ok(map.values.get(&key).cloned())
    }
}

impl StateMachine for Map {
    type Command = (u64, String);
    type Reply = u64;

    fn apply(&mut self, (key, value): (u64, String)) -> u64 {
        self.values.insert(key, value);
        self.writes += 1;
        key
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(self)
    }
}
