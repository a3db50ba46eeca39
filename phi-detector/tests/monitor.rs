//! The monitor, by itself and in simulated clusters under every fault of the fault model.

pub(crate) mod cluster;
mod extra;
mod invariants;
mod one_node;
mod own_clock;
mod poller;
mod rounds;
mod rules;
mod script;
mod stalls;
mod timer_queue_model;

use cluster::Cluster;
use quorate_sim::{depth, replay_corpus, sweep};

quorate_sim::machine_laws!(@scaled monitor, Cluster::default());

/// Fault schedules that once found a bug.
#[test]
fn the_corpus_passes() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/corpus");
    let tally = replay_corpus(&Cluster::default(), folder).unwrap_or_else(|error| panic!("{error}"));
    assert!(tally.plans > 0, "the corpus is there");
    println!("{tally}");
}

#[test]
fn clusters_watch_each_other() {
    let tally = sweep(&Cluster::default(), 0..depth::scaled(400), cluster::plan)
        .unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    depth::assert_marks(&tally);
}

#[test]
fn healthy_clusters_have_no_suspicions() {
    let cluster = Cluster::well();
    let tally =
        sweep(&cluster, 0..depth::scaled(60), cluster::well).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
}

#[test]
fn debug_shows_no_samples() {
    use core::time::Duration;

    use quorate_machine::{Lab, NodeId};
    use quorate_phi_detector::{
        Detector, Threshold,
        memory::Window,
        model::Normal,
        monitor::{Command, Config, Duty, Monitor},
    };

    let ms = Duration::from_millis;
    let node = NodeId(0);
    let model = Normal::new(Window::new(1_000, ms(10_000)).unwrap(), ms(50), ms(1_000)).unwrap();
    let mut lab: Lab<Monitor<_>> = Lab::new();
    lab.start(node, Config::new(node, model, vec![Threshold::new(8.0).unwrap()])).unwrap();
    for peer in (1..=100).map(NodeId) {
        lab.submit(node, Command::Watch { peer, duty: Duty::Both });
    }
    lab.run(ms(1));
    for text in [format!("{:?}", lab.node(node).unwrap()), format!("{:?}", Detector::new(model, lab.now()))] {
        assert!(text.len() < 1_500, "{} bytes: {text:.300}", text.len());
    }
}
