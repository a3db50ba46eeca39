//! Checks that every engine does all of the work that is measured.

use quorate_bench_logs::{Applied, Cluster, Engine, NODES, Workload};

#[test]
fn every_engine_applies_everything_on_all_nodes() {
    for engine in Engine::ALL {
        for batch in [1, 64] {
            let mut cluster = engine.cluster(batch, 16);
            let workload = Workload { batch, proposals: 20_000 };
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
        Workload { batch: 2, proposals: 10 }.run(&mut *cluster);
        for applied in cluster.applied() {
            assert_eq!(applied.sum, 10 * (7 + 100), "{engine}");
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
    Workload { batch: 2, proposals: 10 }.run(&mut Partial { nodes: 0, applied: Default::default() });
}

#[test]
#[should_panic(expected = "the nodes differ")]
fn an_engine_that_leaves_out_a_follower_is_rejected() {
    Workload { batch: 2, proposals: 10 }.run(&mut Partial { nodes: 2, applied: Default::default() });
}
