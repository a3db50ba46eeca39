//! Failure detectors: a monitor in a cluster, and the floating-point results of each model, bit for bit.

use core::time::Duration;

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_phi_detector::{
    Detector, Threshold,
    memory::{Decay, Window},
    model::{Chen, Exponential, Model, Normal, Tail},
    monitor::{Command, Config, Duty, Monitor},
    trace::{Trace, TraceConfig},
};

use crate::{
    cluster::{self, Application, IDS, Image},
    digest::Digest,
};

pub(crate) fn monitor(digest: &mut Digest) {
    let tally = cluster::run::<Watcher>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(2, "Reached");
    tally.assert_at_least(2, "Trusted");
}

#[derive(Default)]
struct Watcher;

impl Application for Watcher {
    type Machine = Monitor<Normal>;
    const PACE: Duration = Duration::from_millis(500);

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Self::Machine {
        let config = Config::for_interval(id, Duration::from_secs(1)).unwrap();
        Monitor::recover(config, image, seed, now).unwrap()
    }

    /// A node rejects the command that names itself.
    fn command(number: u64) -> Command {
        Command::Watch { peer: IDS[usize::try_from(number % 3).unwrap()], duty: Duty::Both }
    }
}

pub(crate) fn models(digest: &mut Digest) {
    let interval = Duration::from_millis(100);
    let window = Window::new(200, interval * 100).unwrap();
    let decay = Decay::new(100, interval * 100).unwrap();

    detect(digest, Normal::for_interval(interval).unwrap());
    detect(digest, Normal::new(decay, interval / 100, interval).unwrap());
    detect(digest, Exponential::new(window, interval).unwrap());
    detect(digest, Tail::new(window, interval / 100, interval).unwrap());
    detect(digest, Chen::new(100, interval, interval / 2).unwrap().two_windows());
}

fn detect<M: Model>(digest: &mut Digest, model: M) {
    let mut detector = Detector::new(model, Time::ZERO);
    let threshold = Threshold::new(8.0).unwrap();
    for arrival in Trace::new(TraceConfig::wan(), 7).unwrap().take(300) {
        digest.debug(&detector.stamped(arrival.at, arrival.stamp));
        digest.debug(&detector.deadline(&threshold).map(Time::as_nanos));
        for silence in [99, 120, 400, 4_000, 1 << 33] {
            let phi = detector.phi(arrival.at + Duration::from_millis(silence));
            digest.bytes(&phi.to_bits().to_le_bytes());
        }
    }
    digest.debug(detector.stats());
}
