//! Reads on a node that has missed writes. They must be linearizable, unless the client has asked for local reads.

#[cfg(unix)]
use std::thread;

use super::load::record_under_load;
use crate::common::{Nodes, eventually};

#[cfg(unix)]
#[test]
fn leaders_are_paused_and_killed_under_load_and_the_history_is_linearizable() {
    let rounds = if quorate_sim::depth::is_full() { 2 } else { 1 };
    super::check_under_load(&mut Nodes::start(3), |nodes, load| {
        for _ in 0..rounds {
            let leader = nodes.leader();
            let client = nodes.client(leader);
            let port = nodes.client_port(leader);
            nodes.running(leader).signal("STOP");
            load.wait_for_more_writes();

            // The old leader finds these reads when it resumes, and may not know its successor yet.
            thread::scope(|scope| {
                scope.spawn(|| load.read(client, port));
                load.wait_for_more_writes();
                nodes.running(leader).signal("CONT");
            });
            load.wait_for_writes_on_each(nodes);

            let leader = nodes.leader();
            nodes.kill(leader);
            load.wait_for_more_writes();
            nodes.restart(leader);
        }
    });
}

/// This is the control: it shows that the recorded histories can fail the check.
#[test]
fn local_reads_on_a_node_that_was_down_are_not_linearizable() {
    let mut nodes = Nodes::start(3);
    let load = record_under_load(&mut nodes, |nodes, load| {
        load.wait_for_writes_on_each(nodes);
        nodes.kill(3);
        load.wait_for_more_writes();

        // No other node is left from which node 3 could catch up.
        nodes.kill(1);
        nodes.kill(2);
        nodes.restart(3);
        eventually("local reads", || {
            let mut client = nodes.client(3);
            assert_eq!(client.call(&["READONLY"]).unwrap(), "OK");
            load.read(client, nodes.client_port(3))
        });

        // This lets the waiting commands end.
        nodes.restart(1);
        nodes.restart(2);
    });

    // The register could be linearizable by chance: a write without a result may explain its old value.
    let verdict = load.check_counter();
    assert!(verdict.is_violation(), "the counter: {verdict:?}");
}
