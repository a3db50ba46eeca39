//! Quorum reads while a state of a peer's lost disk waits in the reader's inbox.
//!
//! No message outlives the process that sent it.

use core::time::Duration;

use quorate_machine::Tag;
use quorate_replication::store::Copies;

use crate::lab::{Envelope, Lab, get, got, has_keys, nobody, put};

const READER: u64 = 1;
const WRITER: u64 = 2;
const THIRD: u64 = 3;

fn deliver_link(lab: &mut Lab, from: u64, to: u64) {
    lab.deliver(|envelope| envelope.from == from && envelope.to == to);
}

const fn avoids(envelope: &Envelope, node: u64) -> bool {
    envelope.from != node && envelope.to != node
}

/// The link from the third node to the reader is slow, so the writer's push arrives before its base state.
fn with_an_early_push() -> Lab {
    let mut lab = Lab::new(3);
    lab.put(THIRD, "other", "value", &nobody());
    lab.deliver(|envelope| avoids(envelope, READER));
    lab.submit(WRITER, put("key", Some("early"), Copies::Majority, &nobody()));
    deliver_link(&mut lab, WRITER, READER);
    lab
}

/// The writer recovers from both others. Neither has its write on disk.
fn replace_the_writers_disk(lab: &mut Lab) {
    lab.flight.retain(|envelope| avoids(envelope, WRITER));
    lab.wipe(WRITER);
    for _ in 0..2 {
        lab.work(Duration::from_millis(100));
        lab.deliver(|envelope| avoids(envelope, READER));
    }

    deliver_link(lab, WRITER, READER);
    deliver_link(lab, READER, WRITER);
    assert!(lab.status(WRITER).vouches);
}

/// Starts a read on the reader, to which only the writer responds. The reader fetches no write meanwhile.
fn start_read(lab: &mut Lab) -> Tag {
    let read = lab.submit(READER, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| avoids(envelope, THIRD) && !has_keys(envelope));
    read
}

fn read_without_the_reader(lab: &mut Lab) -> Vec<String> {
    let read = lab.submit(THIRD, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| avoids(envelope, READER));
    got(lab.outcome(read).expect("a majority has responded")).0
}

/// Delivers all messages, and returns the values of the read.
fn finish(lab: &mut Lab, read: Tag) -> Vec<String> {
    lab.meet(&[READER, WRITER, THIRD]);
    got(lab.outcome(read).expect("all messages have arrived")).0
}

/// Once the reader has applied the early push, it is the only node with that write.
fn assert_waits_for_a_second_replica(lab: &mut Lab, read: Tag) {
    deliver_link(lab, THIRD, READER);
    assert_eq!(lab.values(READER, "key"), ["early"]);
    assert_eq!(read_without_the_reader(lab), [""; 0]);
    assert_eq!(lab.outcome(read), None, "a later read has missed the value");
    assert_eq!(finish(lab, read), ["early"]);
}

#[test]
fn a_read_does_not_count_a_buffered_state_of_a_lost_disk() {
    let mut lab = with_an_early_push();
    replace_the_writers_disk(&mut lab);
    let read = start_read(&mut lab);
    assert_waits_for_a_second_replica(&mut lab, read);
}

#[test]
pub(crate) fn a_read_does_not_count_a_buffered_response_of_a_lost_disk() {
    let mut lab = with_an_early_push();
    let read = start_read(&mut lab);
    replace_the_writers_disk(&mut lab);
    assert_waits_for_a_second_replica(&mut lab, read);
}

/// The writer gets its lost write back, but only after another one. So its new disk never has that value alone.
#[test]
pub(crate) fn a_buffered_state_of_a_lost_disk_does_not_replace_a_later_response() {
    let mut lab = with_an_early_push();
    replace_the_writers_disk(&mut lab);
    let read = start_read(&mut lab);
    deliver_link(&mut lab, THIRD, READER);

    lab.put(THIRD, "key", "late", &nobody());
    assert_eq!(read_without_the_reader(&mut lab), ["late"]);

    for _ in 0..3 {
        lab.deliver(|envelope| avoids(envelope, THIRD) && (envelope.from == READER || !has_keys(envelope)));
        lab.work(Duration::from_millis(100));
    }
    assert_eq!(lab.values(WRITER, "key").len(), 2);

    let mut values = finish(&mut lab, read);
    values.sort();
    assert_eq!(values, ["early", "late"], "each read has missed the value of the other");
}
