//! The state of a service, written by `runtime/service/examples/counter.rs`.

use std::path::Path;

use quorate_service::{Config, Node, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};

use crate::running::{addresses, copy, soon};

struct Counter(i64);

impl StateMachine for Counter {
    type Command = i64;
    type Reply = i64;

    fn apply(&mut self, number: i64) -> i64 {
        self.0 += number;
        self.0
    }
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }
    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

fn nodes(data: &Path) -> [Node<Counter>; 3] {
    let addresses = addresses([1, 2, 3]);
    [1, 2, 3].map(|id| {
        let nodes = addresses.iter().map(|(id, address)| (*id, address.as_str()));
        Node::start(Config::new("counter", id, data.join(id.to_string()), nodes).unwrap(), Counter(0))
            .unwrap()
    })
}

async fn stop(nodes: &[Node<Counter>]) {
    for node in nodes {
        soon(node.stop()).await.unwrap();
    }
}

#[tokio::test]
async fn a_counter_goes_on_from_its_sum() {
    assert_counter_continues("d58f5e6/counter").await;
    assert_counter_continues("117ec2b6/counter").await;
}

async fn assert_counter_continues(stored: &str) {
    let data = copy(stored);
    let running = nodes(data.path());
    for node in &running {
        assert_eq!(soon(node.read(|counter| counter.0)).await, Ok(42));
    }

    assert_eq!(soon(running[2].write(8)).await, Ok(50));
    stop(&running).await;

    let running = nodes(data.path());
    assert_eq!(soon(running[0].read(|counter| counter.0)).await, Ok(50));

    stop(&running).await;
}
