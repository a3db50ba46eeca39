//! A shopping cart on three nodes. Items are added on both sides of a partition, and none is lost.
//!
//! ```text
//! cargo run -p quorate-replication --example cart
//! ```
#![allow(clippy::print_stdout, reason = "an example prints what happens")]

use std::{collections::BTreeSet, time::Duration};

use quorate_replication::{
    Bytes, Lab, NodeId, Seen,
    store::{Command, Config, Copies, Event, RecoverError, Store},
};

/// Adds an item to the cart, or only reads the cart if `article` is `None`. This works during a partition
/// too.
fn shop(lab: &mut Lab<Store>, node: u64, article: Option<&str>) {
    let (key, copies) = (Bytes::from("cart"), Copies::One);
    let Some(Event::Got { values, seen, .. }) =
        call(lab, node, Command::Get { key: key.clone(), copies, seen: Seen::default() })
    else {
        return println!("node {node} does not respond");
    };
    let mut carts = BTreeSet::new();
    for cart in &values {
        println!("node {node} has the cart [{}]", String::from_utf8_lossy(cart));
        carts.extend(cart.split(|byte| *byte == b' ').map(<[u8]>::to_vec)); // merge the siblings by union
    }
    carts.extend(article.map(|article| article.as_bytes().to_vec()));
    let merged = Bytes::from(carts.into_iter().collect::<Vec<_>>().join(&b' '));
    if article.is_some() || values.len() > 1 {
        println!("node {node} stores   [{}]", String::from_utf8_lossy(&merged));
        call(lab, node, Command::Put { key, value: Some(merged), copies, seen }); // replaces the carts that were read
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
    (1..=3).for_each(|node| shop(&mut lab, node, None));
    Ok(())
}
