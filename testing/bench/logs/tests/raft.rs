//! Checks that every engine does all of the work that is measured.

use core::{mem, ops::Range};

use quorate_bench_logs::{Applied, Cluster, Engine, Framing, NODES, Operation, Served, Workload};

#[test]
fn every_engine_applies_everything_on_all_nodes() {
    for engine in Engine::ALL {
        for batch in [1, 64] {
            let mut cluster = engine.cluster(batch, 16);
            let workload = Workload { operation: Operation::Writes, batch, count: 20_000 };
            let proposed = workload.run(&mut *cluster);
            assert!(proposed >= 20_000, "{engine} ran only {proposed}");
            let counts = cluster.applied().map(|applied| applied.count);
            assert_eq!(counts, [proposed; 3], "{engine} in batches of {batch}");
            assert!(cluster.messages() > 0, "{engine} sent nothing");
        }
    }
}

#[test]
fn payloads_reach_every_application() {
    for engine in Engine::ALL.into_iter().filter(|engine| engine.carries_payloads()) {
        let mut cluster = engine.cluster(2, 100);
        Workload { operation: Operation::Writes, batch: 2, count: 10 }.run(&mut *cluster);
        for applied in cluster.applied() {
            assert_eq!(applied.sum, 10 * (7 + 100), "{engine}");
        }
    }
}

#[test]
fn an_encoded_payload_is_sent_twice_and_stored_three_times() {
    for engine in [Engine::QuorateNode, Engine::QuoratePair, Engine::QuoratePaxos, Engine::RaftRsTuned] {
        for framing in [Framing::Plain, Framing::Checksums] {
            let mut cluster = engine.encoding_cluster(10_000, framing).expect("the driver encodes");
            Workload { operation: Operation::Writes, batch: 2, count: 10 }.run(&mut *cluster);

            assert_eq!(cluster.applied()[0].sum, 10 * (7 + 10_000), "{engine}");
            assert_eq!(cluster.encoded_bytes() / (10 * 10_000), 5, "{engine}");
        }
    }
}

#[test]
fn every_engine_with_reads_serves_them_after_a_round_trip() {
    for engine in Engine::ALL.into_iter().filter(|engine| engine.supports(Operation::Reads)) {
        for batch in [1, 64] {
            let mut cluster = engine.cluster(batch, 16);
            let served = Workload { operation: Operation::Reads, batch, count: 640 }.run(&mut *cluster);
            assert_eq!(served, 640, "{engine} in batches of {batch}");

            cluster.read(0..1);
            assert_eq!(cluster.take_served().count, 0, "{engine} has not asked a quorum");
        }
    }
}

#[test]
fn engines_are_found_by_their_names() {
    for engine in Engine::ALL {
        assert_eq!(engine.name().parse(), Ok(engine));
    }
    assert!("another".parse::<Engine>().is_err());
}

/// Applies proposals on its first `nodes` nodes only.
struct Partial {
    nodes: usize,
    applied: [Applied; NODES],
}

impl Cluster for Partial {
    fn propose(&mut self, count: usize) {
        for applied in &mut self.applied[..self.nodes] {
            applied.apply_indices(count as u64);
        }
    }

    fn deliver_all(&mut self) {}

    fn compact(&mut self) {}

    fn applied(&self) -> [Applied; NODES] {
        self.applied
    }

    fn messages(&self) -> u64 {
        0
    }
}

#[test]
#[should_panic(expected = "not everything was applied")]
fn an_engine_that_drops_proposals_is_rejected() {
    Workload { operation: Operation::Writes, batch: 2, count: 10 }
        .run(&mut Partial { nodes: 0, applied: Default::default() });
}

#[test]
#[should_panic(expected = "the nodes differ")]
fn an_engine_that_leaves_out_a_follower_is_rejected() {
    Workload { operation: Operation::Writes, batch: 2, count: 10 }
        .run(&mut Partial { nodes: 2, applied: Default::default() });
}

/// Serves each read with `serve`, and sends `messages_per_batch` messages.
struct Reader {
    serve: fn(&mut Served, u64),
    messages_per_batch: u64,
    served: Served,
    messages: u64,
}

impl Cluster for Reader {
    fn propose(&mut self, _: usize) {}

    fn read(&mut self, ids: Range<u64>) {
        self.messages += self.messages_per_batch;
        for id in ids {
            (self.serve)(&mut self.served, id);
        }
    }

    fn deliver_all(&mut self) {}

    fn compact(&mut self) {}

    fn applied(&self) -> [Applied; NODES] {
        Default::default()
    }

    fn take_served(&mut self) -> Served {
        mem::take(&mut self.served)
    }

    fn messages(&self) -> u64 {
        self.messages
    }
}

fn read_with(messages_per_batch: u64, serve: fn(&mut Served, u64)) {
    let mut reader = Reader { serve, messages_per_batch, served: Served::default(), messages: 0 };
    Workload { operation: Operation::Reads, batch: 2, count: 10 }.run(&mut reader);
}

#[test]
#[should_panic(expected = "not every read was served")]
fn an_engine_that_drops_reads_is_rejected() {
    read_with(4, |_, _| {});
}

#[test]
#[should_panic(expected = "a read was served twice")]
fn an_engine_that_confuses_reads_is_rejected() {
    read_with(4, |served, _| served.serve(0..1, 7, 7));
}

#[test]
#[should_panic(expected = "a read index was wrong")]
fn an_engine_with_stale_reads_is_rejected() {
    read_with(4, |served, id| served.serve(id..id + 1, 6, 7));
}

#[test]
#[should_panic(expected = "a batch had no round trip")]
fn an_engine_that_reads_without_a_quorum_is_rejected() {
    read_with(0, |served, id| served.serve(id..id + 1, 7, 7));
}
