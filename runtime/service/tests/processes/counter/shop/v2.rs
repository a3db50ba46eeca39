//! The second version of the shop. It adds the field `coupon`, inserts a first variant into both enums, and has `u64` in
//! place of `u32`.

use std::collections::BTreeMap;

use quorate_service::{
    Error, Node, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine, block_on,
};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{PRICE, cents, details};
use crate::counter::node::{answer_for_any_state, write_in_session};

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Shop {
    sold: u64,
    revenue: Decimal,
    /// The latest sale of each count.
    sales: BTreeMap<u64, Command>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
pub(crate) enum Command {
    Discount { amount: Decimal },
    Sell { coupon: Option<String>, count: u64, price: Decimal, details: Value },
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Reply {
    Discounted,
    Sold(u64),
}

impl StateMachine for Shop {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command) -> Reply {
        match command {
            Command::Discount { amount } => {
                self.revenue -= amount;
                Reply::Discounted
            }
            Command::Sell { count, price, .. } => {
                self.sold += count;
                self.revenue += price * Decimal::from(count);
                self.sales.insert(count, command);
                Reply::Sold(self.sold)
            }
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(self)
    }
}

fn sale(count: u64, coupon: Option<String>) -> Command {
    Command::Sell { coupon, count, price: PRICE, details: details(count) }
}

impl Shop {
    /// How many of the stored sales are exactly as a client without a coupon has sent them.
    fn intact_sales(&self) -> i64 {
        let intact = self.sales.iter().filter(|(count, stored)| **stored == sale(**count, None));
        intact.count().try_into().unwrap()
    }
}

pub(crate) fn answer(node: &Node<Sessions<Shop>>, id: u64, words: &[&str]) -> Result<i64, Error> {
    let reply = match words {
        ["add", count, "in", session, nth] => {
            write_in_session(node, session, nth, sale(count.parse().unwrap(), None))?
        }
        ["discount", "in", session, nth] => {
            write_in_session(node, session, nth, Command::Discount { amount: PRICE })?
        }
        // It sells nothing, so it may be retried.
        ["coupon"] => block_on(node.write_plain(sale(0, Some("SPRING".into()))))?,
        ["sum"] => return block_on(node.read(|shop| shop.state().sold.try_into().unwrap())),
        ["cents"] => return block_on(node.read(|shop| cents(shop.state().revenue))),
        ["intact", "sales"] => return block_on(node.read(|shop| shop.state().intact_sales())),
        _ => return answer_for_any_state(node, id, words),
    };

    match reply {
        Reply::Discounted => Ok(0),
        Reply::Sold(sold) => Ok(sold.try_into().unwrap()),
    }
}
