//! What the steps return.

use core::fmt::Debug;

use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// A result that both crates can store.
pub(crate) trait Value:
    Clone + Debug + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

impl<T: Clone + Debug + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static> Value for T {}

/// A result as an application might have it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Order {
    id: u64,
    customer: String,
    state: State,
    items: Vec<Item>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum State {
    Open,
    Paid { receipt: String },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Item {
    article: String,
    count: u32,
    cents: u64,
}

/// A paid order of three items.
pub(crate) fn order() -> Order {
    let item = |nth| Item { article: format!("article-{nth}"), count: 2, cents: 1_999 };
    let state = State::Paid { receipt: "ch_0123456789abcdef".into() };
    Order { id: 123_456, customer: "ann@example.com".into(), state, items: (0..3).map(item).collect() }
}
