//! The first version of the shop.

use std::collections::BTreeMap;

use quorate_service::{
    Error, Node, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine, block_on,
};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{PRICE, details};
use crate::counter::node::{answer_for_any_state, write_in_session};

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Shop {
    sold: u32,
    revenue: Decimal,
    /// The latest sale of each count.
    sales: BTreeMap<u32, Command>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "type")]
pub(crate) enum Command {
    Sell { count: u32, price: Decimal, details: Value },
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Reply {
    Sold(u32),
}

impl StateMachine for Shop {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command) -> Reply {
        let Command::Sell { count, price, .. } = command;
        self.sold += count;
        self.revenue += price * Decimal::from(count);
        self.sales.insert(count, command);
        Reply::Sold(self.sold)
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(self)
    }
}

pub(crate) fn answer(node: &Node<Sessions<Shop>>, id: u64, words: &[&str]) -> Result<i64, Error> {
    match words {
        ["add", count, "in", session, nth] => {
            let count: u32 = count.parse().unwrap();
            let sale = Command::Sell { count, price: PRICE, details: details(count.into()) };
            let Reply::Sold(sold) = write_in_session(node, session, nth, sale)?;
            Ok(sold.into())
        }
        ["sum"] => block_on(node.read(|shop| shop.state().sold.into())),
        _ => answer_for_any_state(node, id, words),
    }
}
