//! Each benchmark runs a batch of operations on a fresh state, and checks the result. Criterion reports the
//! time of a batch and the operations per second.
//!
//! State machines run in a `Lab`: one thread, virtual time, and a network and disks in memory. Their times are
//! sums over all nodes, and include the lab's own work.

mod gossip;
mod hashring;
mod paxos;
mod phi_detector;
mod raft;
mod replication;
mod txn;
mod vclock;

use std::time::Duration;

use criterion::{BatchSize, BenchmarkGroup, Criterion, SamplingMode, Throughput, measurement::WallTime};
use quorate_machine::{Durable, Lab, NodeId};

/// The operations of a batch.
const OPERATIONS: usize = 1_024;
const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const PAYLOAD: &[u8] = &[7; 256];
const SECOND: Duration = Duration::from_secs(1);

pub(crate) fn run() {
    let mut criterion = Criterion::default()
        .sample_size(30)
        .nresamples(10_000)
        .warm_up_time(SECOND / 2)
        .measurement_time(SECOND * 2)
        .configure_from_args();
    for (name, measure) in [
        ("raft", raft::measure as fn(&mut Group<'_>)),
        ("paxos", paxos::measure),
        ("vclock", vclock::measure),
        ("hashring", hashring::measure),
        ("phi-detector", phi_detector::measure),
        ("gossip", gossip::measure),
        ("txn", txn::measure),
        ("replication", replication::measure),
    ] {
        let mut group = criterion.benchmark_group(name);
        group.sampling_mode(SamplingMode::Flat);
        measure(&mut Group(group));
    }
    criterion.final_summary();
}

/// The benchmarks of one crate.
struct Group<'a>(BenchmarkGroup<'a, WallTime>);

impl Group<'_> {
    /// Times `batch`, but not `setup` or dropping the state.
    fn bench<S>(&mut self, name: &str, operations: usize, setup: impl Fn() -> S, batch: impl Fn(&mut S)) {
        self.0.throughput(Throughput::Elements(operations as u64)).bench_function(name, |bencher| {
            bencher.iter_batched_ref(&setup, &batch, BatchSize::PerIteration);
        });
    }
}

/// Three nodes after five seconds.
fn cluster<M: Durable>(config: impl Fn(NodeId) -> M::Config) -> Lab<M> {
    let mut lab = Lab::new();
    for id in NODES {
        assert!(lab.start(id, config(id)).is_ok(), "the configuration is invalid");
    }
    lab.run(SECOND * 5);
    lab
}

/// A replicated log five seconds after its creation, which is enough to elect a leader.
fn new_log<M: Durable>(config: impl Fn(NodeId) -> M::Config, new_cluster: M::Command) -> Lab<M> {
    let mut lab = cluster(config);
    lab.submit(NODES[0], new_cluster);
    lab.run(SECOND * 5);
    lab
}

/// Submits [`OPERATIONS`] commands to a node, one per client at a time. `succeeded` sees every event, may
/// respond to it, and says whether it ends a command successfully.
fn drive<M: Durable>(
    lab: &mut Lab<M>,
    node: NodeId,
    clients: usize,
    mut command: impl FnMut(usize) -> M::Command,
    mut succeeded: impl FnMut(&mut Lab<M>, NodeId, M::Event) -> bool,
) {
    for first in (0..OPERATIONS).step_by(clients) {
        for number in first..first + clients {
            lab.submit(node, command(number));
        }
        let mut waiting = clients;
        while waiting > 0 {
            let (source, event) = lab.next_event(SECOND).expect("every command succeeds");
            waiting -= usize::from(succeeded(lab, source, event));
        }
    }
}
