//! A model checker skips a state whose digest it has seen.

use core::time::Duration;

use quorate_replication::{
    Clock,
    store::{Copies, Message},
};
use quorate_sim::harness::digest;

use crate::lab::{KEYS, Lab, clock, get, has_keys, nobody, put};

/// The digest of node 1 after it has written ten keys, and after these steps.
fn digest_after(steps: impl Fn(&mut Lab)) -> u64 {
    let mut lab = Lab::with(2, |config| config.message_bytes_max = 100);
    lab.put_unsent(1, "value");
    steps(&mut lab);
    digest(lab.store(1))
}

/// Node 1 begins a sync that never ends, and then gets an acknowledgement for each of these numbers of writes.
fn acknowledge_during_sync(lab: &mut Lab, counts: &[u64]) {
    let origin = lab.status(1).origin.expect("it has written");
    lab.delay_disk(1, Duration::MAX);
    lab.submit(1, put("key", Some("value"), Copies::One, &nobody()));
    for count in counts {
        lab.receive(2, 1, Message::Have { seen: clock(origin, *count) });
    }
}

#[test]
fn states_that_differ_in_one_part_have_different_digests() {
    let parts: [fn(&mut Lab, u8); 6] = [
        |lab, variant| {
            lab.put(1, "stored", KEYS[usize::from(variant)], &nobody());
            lab.restart(1);
        },
        |lab, variant| {
            lab.submit(1, get(KEYS[usize::from(variant)], Copies::All, &nobody()));
        },
        |lab, variant| {
            let origin = lab.status(2).origin.expect("it has started");
            lab.receive(2, 1, Message::Have { seen: clock(origin, variant.into()) });
            lab.receive(2, 1, Message::Have { seen: clock(origin, 3) });
        },
        |lab, variant| {
            acknowledge_during_sync(lab, &[variant.into()]);
            acknowledge_during_sync(lab, &[3]);
        },
        |lab, variant| {
            let round = (0b110 << 61) | u64::from(variant);
            lab.receive(2, 1, Message::Ask { seen: Clock::default(), after: None, round });
        },
        |lab, variant| {
            lab.put_unsent(2, KEYS[usize::from(variant)]);
            lab.restart(1);
            lab.deliver(|envelope| !has_keys(envelope));
            let early_chunk = lab.flight.iter().rfind(|envelope| envelope.to == 1).expect("a chunk");
            lab.receive(2, 1, early_chunk.message.clone());
        },
    ];
    for (nth, part) in parts.into_iter().enumerate() {
        assert_ne!(digest_after(|lab| part(lab, 1)), digest_after(|lab| part(lab, 2)), "part {nth}");
    }
}

/// Otherwise its memory would grow with each message.
#[test]
fn a_node_keeps_only_the_last_new_acknowledgement_for_each_unsynced_record() {
    let digest = |first: &[u64], second: &[u64], third: &[u64]| {
        digest_after(|lab| {
            acknowledge_during_sync(lab, first);
            lab.delay_disk(1, Duration::ZERO);
            acknowledge_during_sync(lab, second);
            acknowledge_during_sync(lab, third);
        })
    };
    assert_eq!(digest(&[1], &[2, 3], &[]), digest(&[1], &[3], &[]));
    assert_eq!(digest(&[1], &[1], &[]), digest(&[1], &[], &[]));
    assert_eq!(digest(&[1], &[2], &[2]), digest(&[1], &[2], &[]));
    assert_eq!(digest(&[1], &[2, 1], &[]), digest(&[1], &[3, 1], &[]));
}
