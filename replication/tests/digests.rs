//! A model checker skips a state whose digest it has seen.

use core::time::Duration;

use quorate_replication::store::{Copies, Message};
use quorate_sim::harness::digest;

use crate::lab::{KEYS, Lab, TRANSFER, ask, clock, get, nobody, put};

/// The digest of node 1 after it has written ten keys, and after these steps.
fn digest_after(steps: impl Fn(&mut Lab)) -> u64 {
    let mut lab = Lab::with(2, |config| config.message_bytes_max = 100);
    lab.put_unsent(1, "value");
    steps(&mut lab);
    digest(lab.store(1))
}

/// Node 1 begins a sync that never ends, and then gets an acknowledgement for each of these numbers of writes.
fn acknowledge_during_sync(lab: &mut Lab, counts: &[u64]) {
    let origin = lab.origin(1);
    lab.delay_disk(1, Duration::MAX);
    lab.submit(1, put("key", Some("value"), Copies::One, &nobody()));
    for count in counts {
        lab.receive(2, 1, Message::Have { seen: clock(origin, *count) });
    }
}

/// Asserts that the digest differs after these steps with the variants 1 and 2.
fn assert_digest_includes(part: &str, steps: impl Fn(&mut Lab, u8)) {
    assert_ne!(digest_after(|lab| steps(lab, 1)), digest_after(|lab| steps(lab, 2)), "{part}");
}

#[test]
fn states_that_differ_in_one_part_have_different_digests() {
    let text = |variant| KEYS[usize::from(variant)];

    assert_digest_includes("a stored value", |lab, variant| {
        lab.put(1, "stored", text(variant), &nobody());
        lab.restart(1);
    });
    assert_digest_includes("an open read", |lab, variant| {
        lab.submit(1, get(text(variant), Copies::All, &nobody()));
    });
    assert_digest_includes("a peer's earlier clock that waits for its writes", |lab, variant| {
        lab.receive(2, 1, Message::Have { seen: clock(lab.origin(2), variant.into()) });
        lab.receive(2, 1, Message::Have { seen: clock(lab.origin(2), 3) });
    });
    assert_digest_includes("a peer's earlier clock that waits for the disk", |lab, variant| {
        acknowledge_during_sync(lab, &[variant.into()]);
        acknowledge_during_sync(lab, &[3]);
    });
    assert_digest_includes("the round of a transfer to a peer", |lab, variant| {
        lab.receive(2, 1, ask(TRANSFER | u64::from(variant)));
    });
    assert_digest_includes("a chunk that waits for an earlier one", |lab, variant| {
        lab.put_unsent(2, text(variant));
        lab.begin_transfer(1);
        let early_chunk = lab.flight.iter().rfind(|envelope| envelope.to == 1).expect("a chunk");
        lab.receive(2, 1, early_chunk.message.clone());
    });
}

/// Otherwise its memory would grow with each message.
#[test]
fn a_node_keeps_only_the_last_new_acknowledgement_for_each_unsynced_record() {
    // One write is acknowledged and durable. Then acknowledgements arrive after each of two unsynced records.
    let digest = |after_first: &[u64], after_second: &[u64]| {
        digest_after(|lab| {
            acknowledge_during_sync(lab, &[1]);
            lab.delay_disk(1, Duration::ZERO);
            acknowledge_during_sync(lab, after_first);
            acknowledge_during_sync(lab, after_second);
        })
    };
    assert_eq!(digest(&[2, 3], &[]), digest(&[3], &[]), "a later one replaces an earlier one");
    assert_eq!(digest(&[2, 1], &[]), digest(&[3, 1], &[]), "so does one that was overtaken");
    assert_eq!(digest(&[1], &[]), digest(&[], &[]), "the duplicate of one that counts is dropped");
    assert_eq!(digest(&[2], &[2]), digest(&[2], &[]), "the duplicate of one that waits is dropped");
}
