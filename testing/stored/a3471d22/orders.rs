//! The state machines of the data with names. `write_service.rs` and the tests both include this file.

use std::{collections::BTreeMap, convert::Infallible};

use quorate_service::{
    Batch, Metadata, PersistentStateMachine, Replies, Request, Rows, Sessions, SnapshotError, SnapshotReader,
    SnapshotWriter, StateMachine,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Order {
    item: String,
    change: i32,
    delivery: Delivery,
    note: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Delivery {
    Locker { number: u64, is_cooled: bool },
}

/// The new number of orders.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Receipt {
    pub(crate) orders: usize,
}

pub(crate) fn order(item: &str) -> Order {
    let delivery = Delivery::Locker { number: 300, is_cooled: true };
    Order { item: item.into(), change: -2, delivery, note: None }
}

/// The first write of the session that the first command has opened.
pub(crate) fn first_in_session(item: &str) -> Request<Order> {
    Request::Once { session: 1, number: 1, command: order(item) }
}

/// A list of orders in memory.
pub(crate) struct Orders(pub(crate) Vec<Order>);

pub(crate) fn initial_state(item: &str) -> Sessions<Orders> {
    Sessions::new(Orders(vec![order(item)]))
}

impl StateMachine for Orders {
    type Command = Order;
    type Reply = Receipt;

    fn apply(&mut self, order: Order) -> Receipt {
        self.0.push(order);
        Receipt { orders: self.0.len() }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

/// The same list in a database, which is stored as this value in JSON.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct OrderTable {
    pub(crate) orders: Vec<Order>,
    metadata: BTreeMap<u32, Vec<u8>>,
}

impl OrderTable {
    fn store(&mut self, metadata: &Metadata) {
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }
}

impl PersistentStateMachine for OrderTable {
    type Command = Order;
    type Reply = Receipt;
    type Row = Order;
    type Staging = Vec<Order>;
    type Error = Infallible;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<Order>) -> Result<Replies<Receipt>, Infallible> {
        let replies = batch.try_map(|_, order| {
            self.orders.push(order);
            Ok::<_, Infallible>(Receipt { orders: self.orders.len() })
        })?;
        self.store(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<Order, Infallible>, Infallible> {
        Ok(Box::new(self.orders.clone().into_iter().map(Ok)))
    }

    fn begin_install(&mut self) -> Result<Vec<Order>, Infallible> {
        Ok(Vec::new())
    }

    fn write_chunk(staging: &mut Vec<Order>, chunk: Vec<Order>) -> Result<(), Infallible> {
        staging.extend(chunk);
        Ok(())
    }

    fn finish_install(&mut self, staging: Vec<Order>, metadata: &Metadata) -> Result<(), Infallible> {
        self.orders = staging;
        self.store(metadata);
        Ok(())
    }
}
