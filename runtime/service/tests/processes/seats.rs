//! Three processes of the example `seats`, and clients that book and free seats while nodes are killed:
//! nothing that was acknowledged is lost, and a retried request acts once.

mod client;
mod process;

use std::{collections::BTreeMap, sync::mpsc, thread};

use quorate_sim::{depth::is_full, ports::free_addresses};

pub(crate) use self::process::run_if_asked;
use self::{client::Client, process::Process};

const NODES: usize = 3;
const CLIENTS: usize = 6;

/// Clients book and free seats of their own while one node after the other is killed and restarted.
pub(crate) fn bookings_survive_killed_nodes() {
    // So many changes are acknowledged before a node is killed, and again before it is restarted.
    let (kills, count) = if is_full() { (6, 150) } else { (3, 15) };
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<{ 2 * NODES }>();
    let (nodes, http) = addresses.split_at(NODES);
    let start = |id: usize| Process::start(id + 1, folder.path(), &http[id], nodes);
    let mut processes: Vec<Process> = (0..NODES).map(start).collect();

    let (changed_in, changed) = mpsc::channel();
    let clients: Vec<_> = (0..CLIENTS)
        .map(|nth| {
            let (client, changed) = (Client::new(http, nth % NODES), changed_in.clone());
            thread::spawn(move || book_and_free(client, nth, &changed))
        })
        .collect();
    drop(changed_in);
    for kill in 0..kills {
        (0..count).for_each(|_| changed.recv().expect("the clients go on"));
        processes[kill % NODES].kill();
        (0..count).for_each(|_| changed.recv().expect("two nodes are enough"));
        processes[kill % NODES] = start(kill % NODES);
    }
    drop(changed);
    let mut booked = BTreeMap::new();
    for client in clients {
        booked.extend(client.join().unwrap());
    }

    let expected = serde_json::to_string(&booked).unwrap();
    for first in 0..NODES {
        assert_eq!(Client::new(http, first).insist("GET", "/seats", ""), (200, expected.clone()));
    }
    println!("{kills} nodes killed, {} seats booked at the end, as acknowledged", booked.len());
    #[cfg(unix)]
    processes.into_iter().for_each(Process::stop);
}

/// Changes the client's seats until the receiver is gone. Returns those that are booked then.
///
/// No other client touches them, so every change succeeds: a request that was executed twice would get a
/// conflict.
fn book_and_free(mut client: Client, nth: usize, changed: &mpsc::Sender<()>) -> BTreeMap<usize, String> {
    let seats = 1 + nth * 50..51 + nth * 50;
    let mut booked = BTreeMap::new();
    for turn in 0.. {
        for seat in seats.clone() {
            if booked.remove(&seat).is_some() {
                assert_eq!(client.change("DELETE", seat, ""), 204, "seat {seat} in turn {turn}");
                assert_eq!(client.look(seat).0, 404, "seat {seat} in turn {turn}");
            } else {
                let name = format!("guest {turn}");
                let body = format!("{{\"name\":\"{name}\"}}");
                assert_eq!(client.change("PUT", seat, &body), 204, "seat {seat} in turn {turn}");
                assert_eq!(client.look(seat), (200, body), "seat {seat} in turn {turn}");
                booked.insert(seat, name);
            }
            if changed.send(()).is_err() {
                return booked;
            }
        }
    }
    booked
}
