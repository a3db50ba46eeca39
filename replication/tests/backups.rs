//! Random clusters in which nodes lose their disks or restore old backups, while messages are delayed, lost
//! and duplicated.
//!
//! The search omits the loss of a writer's disk, and does not check linearizability.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::Rng;
use quorate_replication::{
    Seen,
    store::{Command, Copies},
};
use quorate_sim::depth;

use crate::lab::{Envelope, Lab};

/// These nodes accept writes, and keep their disks.
const WRITERS: u64 = 2;
const NODES: u64 = 4;
const KEYS: [&str; 3] = ["a", "b", "c"];

/// What must be left of each key in the end.
type Expected = BTreeMap<&'static str, BTreeSet<String>>;

fn pick(rng: &mut Rng, bound: usize) -> usize {
    usize::try_from(rng.below(bound as u64)).unwrap_or(0)
}

/// A client writes or deletes a key. Usually it has read it before.
fn write(lab: &mut Lab, rng: &mut Rng, number: usize, expected: &mut Expected) {
    let id = 1 + rng.below(WRITERS);
    let key = KEYS[pick(rng, KEYS.len())];
    let (read, seen) = if rng.below(4) > 0 { lab.get(id, key) } else { (vec![], Seen::default()) };
    let left = expected.entry(key).or_default();
    left.retain(|value| !read.contains(value));
    let value = (read.is_empty() || rng.below(2) == 0).then(|| format!("{number}"));
    left.extend(value.clone());
    lab.write(id, Command::Put { key: key.into(), value: value.map(Into::into), copies: Copies::One, seen });
}

/// Delivers a random message. Some are lost, and some are duplicated much later.
fn deliver(lab: &mut Lab, rng: &mut Rng, late: &mut Vec<Envelope>) {
    if lab.flight.is_empty() {
        return lab.pass();
    }
    let envelope = lab.flight.swap_remove(pick(rng, lab.flight.len()));
    if rng.below(4) == 0 {
        late.push(envelope.clone());
    }
    if rng.below(8) > 0 {
        lab.receive(envelope.from, envelope.to, envelope.message);
    }
}

fn run(seed: u64) {
    let mut rng = Rng::new(seed);
    let message_bytes_max = [1, 30, 1_000_000][pick(&mut rng, 3)];
    let mut lab = Lab::with(NODES, |config| {
        config.message_bytes_max = message_bytes_max;
        config.siblings_max = 1_000;
    });
    let mut copies = Vec::new();
    let mut late = Vec::<Envelope>::new();
    let mut expected = Expected::new();
    for number in 0..200 {
        let other = WRITERS + 1 + rng.below(NODES - WRITERS);
        match rng.below(40) {
            0..6 => write(&mut lab, &mut rng, number, &mut expected),
            6..9 => lab.pass(),
            9 => {
                let any = 1 + rng.below(NODES);
                lab.restart(any);
            }
            10 | 11 => copies.push((other, lab.image(other))),
            12 if !copies.is_empty() => {
                let (id, copy) = copies[pick(&mut rng, copies.len())].clone();
                lab.start_from(id, copy);
            }
            13 => lab.wipe(other),
            14 | 15 => {
                let some: Vec<_> = (1..=NODES).filter(|_| rng.below(6) > 0).collect();
                lab.meet(&some);
            }
            16 | 17 if !late.is_empty() => {
                let envelope = late.swap_remove(pick(&mut rng, late.len()));
                lab.receive(envelope.from, envelope.to, envelope.message);
            }
            _ => deliver(&mut lab, &mut rng, &mut late),
        }
    }
    lab.meet_repeatedly(&[1, 2, 3, 4], 10);
    for (id, key) in (1..=NODES).flat_map(|id| KEYS.map(|key| (id, key))) {
        let values: BTreeSet<_> = lab.values(id, key).into_iter().collect();
        let expected = expected.get(key).cloned().unwrap_or_default();
        assert_eq!(values, expected, "seed {seed}: key {key} on node {id}");
    }
    lab.assert_all_serve(&[1, 2, 3, 4], seed);
}

#[test]
fn deleted_values_stay_deleted_and_no_write_is_lost() {
    for seed in depth::seeds(1_000) {
        run(seed);
    }
}
