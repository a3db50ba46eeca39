//! Requests to the leaderless store, with three replicas and a key per request.

use quorate_replication::{
    Bytes, Command, Event, Lab, Seen, Store,
    store::{Config, Copies},
};

use super::{Group, NODES, OPERATIONS, PAYLOAD, SECOND, cluster, drive};

pub(super) fn measure(group: &mut Group<'_>) {
    for clients in [1, 64] {
        group.bench(&format!("quorum write, {clients} in flight"), OPERATIONS, empty, |lab| {
            write(lab, clients);
        });
    }
    for (name, copies) in [("quorum read", Copies::Majority), ("local read", Copies::One)] {
        group.bench(name, OPERATIONS, filled, |lab| {
            let get = |number| Command::Get { key: key(number), copies, seen: Seen::default() };
            drive(
                lab,
                NODES[1],
                1,
                get,
                |_, _, event| matches!(event, Event::Got { values, .. } if values[..] == [PAYLOAD]),
            );
        });
    }
}

fn empty() -> Lab<Store> {
    cluster(|id| Config::new(id, NODES))
}

fn filled() -> Lab<Store> {
    let mut lab = empty();
    write(&mut lab, 64);
    lab.run(SECOND);
    lab.take_events();
    lab
}

fn write(lab: &mut Lab<Store>, clients: usize) {
    let put = |number| Command::Put {
        key: key(number),
        value: Some(PAYLOAD.into()),
        copies: Copies::Majority,
        seen: Seen::default(),
    };
    drive(lab, NODES[0], clients, put, |_, _, event| matches!(event, Event::Stored { .. }));
}

fn key(number: usize) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}
