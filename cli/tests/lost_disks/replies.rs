//! A node that has forgotten a run applies that run's commands again, while new clients wait for their replies.
//! The log is never compacted here, since a snapshot would replace those commands.

use std::{fs, thread};

use quorate_sim::depth::is_full;

use super::load::{Load, check_under_load};
use crate::common::{Nodes, content};

/// Commands wait this long for a leader, which leaves time to restart the other nodes on a busy host.
const PATIENCE: &str = "--outcome-timeout=10s";
const WAITING_CLIENTS: usize = 10;

/// Restarts all nodes, this one first, so that new clients send it commands before it can catch up. If its
/// directory is empty, it is replaced meanwhile.
fn restart_with_waiting_clients(nodes: &mut Nodes, id: u16, load: &Load) {
    let others: Vec<u16> = nodes.ids().filter(|other| *other != id).collect();
    for other in &others {
        nodes.kill(*other);
    }
    nodes.restart(id);

    let port = nodes.client_port(id);
    thread::scope(|scope| {
        for _ in 0..WAITING_CLIENTS {
            // This round trip separates the clients' writes, which the node would otherwise combine into one
            // command. The more commands wait, the more of them have the number of an old write.
            let mut client = nodes.client(id);
            client.call(&["INFO"]).unwrap();
            scope.spawn(move || load.visit(client, port));
        }

        for other in others {
            nodes.restart(other);
        }
        nodes.replace_disk(id);
    });
}

#[test]
fn clients_that_wait_for_a_wiped_node_get_their_own_replies() {
    check_under_load(&mut Nodes::start_with(3, &[PATIENCE]), |nodes, load| {
        load.wait_for_writes_on_each(nodes);
        for id in nodes.ids().filter(|id| is_full() || *id == 1) {
            nodes.wipe(id);
            restart_with_waiting_clients(nodes, id, load);
            load.wait_for_writes_on_each(nodes);
        }
    });
}

/// An old copy can lose writes. This one cannot, because both other nodes have all that it has forgotten.
#[test]
fn clients_that_wait_for_a_node_with_an_old_copy_get_their_own_replies() {
    check_under_load(&mut Nodes::start_with(3, &[PATIENCE]), |nodes, load| {
        nodes.kill(3);
        let copy = content(&nodes.data(3));
        nodes.restart(3);
        load.wait_for_writes_on_each(nodes);

        nodes.wipe(3);
        load.wait_for_more_writes();
        fs::create_dir(nodes.data(3)).unwrap();
        for (path, bytes) in copy {
            fs::write(path, bytes).unwrap();
        }

        // The peers would stop a copy that they notice.
        for id in [1, 2] {
            nodes.kill(id);
            fs::remove_file(nodes.data(id).join("MARKS")).unwrap();
        }

        restart_with_waiting_clients(nodes, 3, load);
        load.wait_for_writes_on_each(nodes);
    });
}
