//! A shopping cart on three nodes. Items are added on both sides of a partition, and none is lost.
//!
//! ```text
//! cargo run --example cart
//! ```
//!
//! It prints:
//!
//! ```text
//! node 1 stores   [milk]
//!
//! node 1 is partitioned from the others
//! node 1 has the cart [milk]
//! node 1 stores   [bread milk]
//! node 3 has the cart [milk]
//! node 3 stores   [eggs milk]
//!
//! the network works again
//! node 2 has the cart [bread milk]
//! node 2 has the cart [eggs milk]
//! node 2 stores   [bread eggs milk]
//!
//! node 1 has the cart [bread eggs milk]
//! node 2 has the cart [bread eggs milk]
//! node 3 has the cart [bread eggs milk]
//! ```
#![allow(clippy::print_stdout, reason = "an example prints what happens")]

use std::{collections::BTreeSet, time::Duration};

use quorate_replication::{
    Bytes, Lab, NodeId, Seen,
    store::{Command, Config, Copies, Event, RecoverError, Store},
};

/// Adds an item to the cart, or only reads the cart if `item` is `None`. This works during a partition too.
fn shop(lab: &mut Lab<Store>, node: u64, item: Option<&str>) {
    let get = Command::Get { key: "cart".into(), copies: Copies::One, seen: Seen::default() };
    let Some(Event::Got { values, seen, .. }) = call(lab, node, get) else {
        println!("node {node} does not respond");
        return;
    };

    // Merge the siblings by union.
    let mut items = BTreeSet::new();
    for value in &values {
        let cart = String::from_utf8_lossy(value);
        println!("node {node} has the cart [{cart}]");
        items.extend(cart.split(' ').map(str::to_owned));
    }
    if let Some(item) = item {
        items.insert(item.to_owned());
    }

    if item.is_some() || values.len() > 1 {
        let merged = Vec::from_iter(items).join(" ");
        println!("node {node} stores   [{merged}]");
        // With `seen`, the write replaces the carts that were read.
        let value = Some(Bytes::from(merged));
        call(lab, node, Command::Put { key: "cart".into(), value, copies: Copies::One, seen });
    }
}

/// Submits a command, and runs the cluster until it completes.
fn call(lab: &mut Lab<Store>, node: u64, command: Command) -> Option<Event> {
    lab.submit(NodeId(node), command);
    lab.next_event(Duration::from_secs(5)).map(|(_, event)| event)
}

fn main() -> Result<(), RecoverError> {
    let ids = [1, 2, 3].map(NodeId);
    let mut lab = Lab::new();
    for id in ids {
        lab.start(id, Config::new(id, ids))?;
    }

    shop(&mut lab, 1, Some("milk"));
    lab.run(Duration::from_secs(1));

    println!("\nnode 1 is partitioned from the others");
    lab.lose(|from, to, _| from == NodeId(1) || to == NodeId(1));
    shop(&mut lab, 1, Some("bread"));
    shop(&mut lab, 3, Some("eggs"));
    lab.run(Duration::from_secs(1));

    println!("\nthe network works again");
    lab.lose(|_, _, _| false);
    lab.run(Duration::from_secs(1));
    shop(&mut lab, 2, None);
    lab.run(Duration::from_secs(1));

    println!();
    for node in 1..=3 {
        shop(&mut lab, node, None);
    }
    Ok(())
}
