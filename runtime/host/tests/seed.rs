//! The seed that a host gives its state machine.

use std::{collections::BTreeSet, convert::Infallible, hash::Hasher};

use quorate_host::{Application, Commands, Durable, Host, InputOf, Machine, OutboxOf, Postcard, Seed, Time};
use quorate_sim::harness::copy_directory;

use crate::common::Cluster;

/// A state machine that only keeps its seed.
struct Seeded(u64);

impl Machine for Seeded {
    type Message = ();
    type Command = ();
    type Record = ();
    type Event = ();

    fn step(&mut self, _: Time, _: InputOf<Self>, _: &mut OutboxOf<Self>) {}

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Seeded {
    type Config = ();
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover((): (), (): (), seed: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self(seed.number()))
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

struct Idle;

impl Application for Idle {
    type Machine = Seeded;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, (): (), _: &mut Commands<()>) {}
}

/// Starts a node with this directory, stops it, and returns its seed.
async fn seed_of_a_start(cluster: &mut Cluster, directory: &str) -> u64 {
    let mut config = cluster.config(1);
    config.data = cluster.folder.path().join(directory);
    let host = Host::open(config, cluster.listener(1), (), Idle).unwrap();
    let seed = host.machine().0;

    host.handle().stop();
    host.run().await.unwrap();
    seed
}

#[tokio::test]
pub(crate) async fn the_seed_does_not_repeat_after_a_wipe_or_a_restore() {
    let mut cluster = Cluster::new(1);
    let first = seed_of_a_start(&mut cluster, "original").await;

    let copy = cluster.folder.path().join("copy");
    copy_directory(&cluster.folder.path().join("original"), &copy);

    let restarted = seed_of_a_start(&mut cluster, "original").await;
    let restored = seed_of_a_start(&mut cluster, "copy").await;
    let wiped = seed_of_a_start(&mut cluster, "empty").await;
    assert_eq!(BTreeSet::from([first, restarted, restored, wiped]).len(), 4);
}
