//! The requests of our store, and the traffic of its anti-entropy.

use bytes::Bytes;
use quorate_machine::{Durable, Seed, Tag, Time};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Image, Store},
};

use crate::{
    BATCHES, KEYS,
    cluster::{Cluster, IDS, Replica, Writer},
};

#[derive(Clone, Copy)]
pub(crate) enum Request {
    Write(Copies),
    Read(Copies),
}

impl Replica for Store {
    type Request = Request;
    type Token = Seen;

    fn command(request: Request, key: Bytes, value: &Bytes, seen: Seen) -> Command {
        match request {
            Request::Write(copies) => Command::Put { key, value: Some(value.clone()), copies, seen },
            Request::Read(copies) => Command::Get { key, copies, seen },
        }
    }

    fn response(event: Event) -> Option<(Tag, Seen)> {
        let (Event::Got { tag, seen, .. } | Event::Stored { tag, seen }) = event else { return None };
        Some((tag, seen))
    }

    fn values(&self, key: &[u8]) -> Vec<Bytes> {
        self.versions(key).iter().filter_map(|version| version.value.clone()).collect()
    }
}

fn cluster(keys: u64) -> Cluster<Store> {
    Cluster::new(keys, |id| {
        Store::recover(Config::new(id, IDS), Image::default(), Seed::from_parts(id.0, 0), Time::ZERO)
            .expect("it is valid")
    })
}

pub(crate) fn one_origin() -> Cluster<Store> {
    cluster(KEYS)
}

pub(crate) fn three_origins() -> Cluster<Store> {
    cluster(KEYS).with_three_origins(Request::Write(Copies::All))
}

pub(crate) fn encoded() -> Cluster<Store> {
    three_origins().with_encoding()
}

/// All kinds of writes with all batch sizes.
pub(crate) fn writers() -> Vec<Writer<Store>> {
    let mut writers = Vec::new();
    for batch in BATCHES {
        writers.push(Writer { cluster: one_origin(), request: Request::Write(Copies::One), batch });
        for cluster in [one_origin(), three_origins(), encoded()] {
            writers.push(Writer { cluster, request: Request::Write(Copies::Majority), batch });
        }
    }
    writers
}

/// The bytes that three nodes with this many keys send until they converge, after two of them have missed some
/// writes.
pub(crate) fn repair(keys: u64, differing: u64) -> usize {
    let mut cluster = cluster(keys);
    cluster.run(Request::Write(Copies::One), keys, 100);
    for _ in 0..3 {
        cluster.wake();
        cluster.deliver_all();
    }

    for _ in 0..differing {
        write_without_replication(&mut cluster);
    }

    let mut bytes = 0;
    for _ in 0..3 {
        cluster.wake();
        while let Some((to, from, message)) = cluster.network.pop_front() {
            bytes += postcard::to_vec(&message).expect("it has an encoding").len();
            cluster.nodes[to].receive(cluster.now, from, message);
            cluster.poll(to);
        }
    }

    check_converged(&cluster);
    bytes
}

/// Writes the next key on the first node, and drops the messages that would replicate the write.
fn write_without_replication(cluster: &mut Cluster<Store>) {
    cluster.value = Bytes::from_static(b"other");
    cluster.submit(Request::Write(Copies::One));
    cluster.poll(0);
    cluster.network.clear();
}

/// Panics unless all nodes have the same versions of each key.
fn check_converged(cluster: &Cluster<Store>) {
    for (key, _) in &cluster.keys {
        let [first, second, third] = [0, 1, 2].map(|node| cluster.nodes[node].machine().versions(key));
        assert!(first == second && first == third, "the replicas have not converged on {key:?}");
    }
}

#[cfg(test)]
mod tests {
    use super::{Copies, KEYS, Request, check_converged, cluster, repair, write_without_replication};

    #[test]
    fn anti_entropy_passes_the_check() {
        assert!(repair(KEYS, 10) > 0);
    }

    #[test]
    #[should_panic(expected = "the replicas have not converged")]
    fn anti_entropy_that_repairs_nothing_is_rejected() {
        let mut cluster = cluster(10);
        cluster.run(Request::Write(Copies::One), 10, 1);
        write_without_replication(&mut cluster);
        check_converged(&cluster);
    }
}
