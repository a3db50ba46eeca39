//! Log shipping to two backups, one of which starts late. `node.rs` shows when a backup sends its requests.
//! A `Lab` simulates the network and the disks, so this example has no driver.
#![expect(clippy::print_stdout, reason = "it is an example")]

mod node;

use std::{error::Error, time::Duration};

use quorate_replication::Lab;

use self::node::{BACKUPS, Event, Node, PRIMARY};

fn main() -> Result<(), Box<dyn Error>> {
    let [early, late] = BACKUPS;
    let mut lab: Lab<Node> = Lab::new();
    lab.start(PRIMARY, PRIMARY)?;
    lab.start(early, early)?;

    for entry in ["a", "b", "c"] {
        let tag = lab.submit(PRIMARY, entry.into());
        assert_eq!(lab.next_event(Duration::from_secs(1)), Some((PRIMARY, Event::Replicated(tag))));
    }

    lab.start(late, late)?;
    lab.run(Duration::from_secs(1));
    for id in BACKUPS {
        let backup = lab.node(id).ok_or("the backup is down")?;
        let data: Vec<_> = backup.entries().iter().map(|entry| &entry.data).collect();
        println!("{id} has {data:?}");
    }
    Ok(())
}
