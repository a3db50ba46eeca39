//! Quorum reads while a state of a peer's lost disk waits in the reader's inbox.
//!
//! No message outlives the process that sent it.

use core::time::Duration;

use quorate_machine::{NodeId, Tag};
use quorate_replication::{
    Clock,
    store::{Config, Copies, Event, Message, Refusal, Store},
};

use crate::lab::{Envelope, Lab, ONE_CHUNK, ask, get, got, has_keys, nobody, put, refusal};

const READER: u64 = 1;
const WRITER: u64 = 2;
const THIRD: u64 = 3;

fn deliver_link(lab: &mut Lab, from: u64, to: u64) {
    lab.deliver(|envelope| envelope.from == from && envelope.to == to);
}

/// Nodes that do not mark a new disk. Otherwise a reader would discard the responses that these tests are about.
fn without_marks(nodes: u64) -> Lab {
    let mut lab = Lab::new(nodes);
    lab.strips_marks = true;
    lab
}

/// The link from the third node to the reader is slow, so the writer's push arrives before its base state.
fn with_an_early_push() -> Lab {
    let mut lab = without_marks(3);
    lab.put(THIRD, "other", "value", &nobody());
    lab.deliver(|envelope| !envelope.involves(READER));
    lab.submit(WRITER, put("key", Some("early"), Copies::Majority, &nobody()));
    deliver_link(&mut lab, WRITER, READER);
    lab
}

/// The writer recovers from both others. Neither has its write on disk.
fn replace_the_writers_disk(lab: &mut Lab) {
    lab.flight.retain(|envelope| !envelope.involves(WRITER));
    lab.wipe(WRITER);
    lab.deliver_for(2, |envelope| !envelope.involves(READER));

    deliver_link(lab, WRITER, READER);
    deliver_link(lab, READER, WRITER);
    assert!(lab.status(WRITER).vouches);
}

/// Starts a read on the reader, to which only the writer responds. The reader fetches no write meanwhile.
fn start_read(lab: &mut Lab) -> Tag {
    let read = lab.submit(READER, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| !envelope.involves(THIRD) && !has_keys(envelope));
    read
}

fn read_without_the_reader(lab: &mut Lab) -> Vec<String> {
    let read = lab.submit(THIRD, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| !envelope.involves(READER));
    got(lab.outcome(read).expect("a majority has responded")).0
}

/// Delivers all messages, and returns the sorted values of the read.
fn finish(lab: &mut Lab, read: Tag) -> Vec<String> {
    lab.meet(&[READER, WRITER, THIRD]);
    let (mut values, _) = got(lab.outcome(read).expect("all messages have arrived"));
    values.sort();
    values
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
        lab.deliver(|envelope| !envelope.involves(THIRD) && (envelope.from == READER || !has_keys(envelope)));
        lab.work(Duration::from_millis(100));
    }
    assert_eq!(lab.values(WRITER, "key").len(), 2);

    assert_eq!(finish(&mut lab, read), ["early", "late"], "each read has missed the value of the other");
}

const fn is_response(envelope: &Envelope) -> bool {
    matches!(envelope.message, Message::Answer { .. })
}

/// The same, but the old disk has responded to the read, and no response of the new one arrives.
#[test]
fn a_lost_write_that_the_peer_gets_back_does_not_count_for_its_old_response() {
    let mut lab = with_an_early_push();
    let read = start_read(&mut lab);
    replace_the_writers_disk(&mut lab);
    lab.flight.retain(|envelope| envelope.from != WRITER || !is_response(envelope));
    deliver_link(&mut lab, THIRD, READER);

    lab.put(THIRD, "key", "late", &nobody());
    assert_eq!(read_without_the_reader(&mut lab), ["late"]);

    let is_clock = |envelope: &Envelope| !has_keys(envelope) && !is_response(envelope);
    for _ in 0..3 {
        lab.deliver(|envelope| !envelope.involves(THIRD) && (envelope.from == READER || is_clock(envelope)));
        lab.flight.retain(|envelope| envelope.from != WRITER || envelope.to != READER);
        lab.work(Duration::from_millis(100));
    }

    assert_eq!(finish(&mut lab, read), ["early", "late"], "each read has missed the value of the other");
}

#[test]
pub(crate) fn a_read_does_not_count_a_state_that_was_lost_during_a_sync() {
    let mut lab = without_marks(3);
    lab.delay_disk(READER, Duration::from_secs(1));
    lab.submit(WRITER, put("key", Some("early"), Copies::Majority, &nobody()));
    deliver_link(&mut lab, WRITER, READER);
    let read = start_read(&mut lab);

    // The states of the new disk wait for the sync of this write.
    lab.work(Duration::from_millis(500));
    lab.submit(READER, put("other", Some("value"), Copies::One, &nobody()));
    replace_the_writers_disk(&mut lab);

    lab.work(Duration::from_millis(400));
    assert_eq!(lab.values(READER, "key"), ["early"]);
    assert_eq!(read_without_the_reader(&mut lab), [""; 0]);
    assert_eq!(lab.outcome(read), None, "a later read has missed the value");
}

/// The reader has the response of the writer's old disk, which has since helped another read return only "b". Then a message
/// of the new disk shows "a". Returns the outcome of the first read.
fn read_across_a_lost_disk(shows_the_value: fn(&mut Lab)) -> Option<Event> {
    let mut lab = Lab::new(3);
    lab.put(READER, "key", "a", &nobody());
    let push = take_message(&mut lab, |envelope| envelope.to == WRITER);
    let read = start_read(&mut lab);
    lab.flight.clear();

    lab.put(THIRD, "key", "b", &nobody());
    assert_eq!(read_without_the_reader(&mut lab), ["b"]);

    lab.wipe(WRITER);
    lab.receive(push.from, push.to, push.message);
    assert_eq!(lab.values(WRITER, "key"), ["a"]);
    shows_the_value(&mut lab);
    lab.outcome(read)
}

#[test]
pub(crate) fn two_reads_agree_if_a_node_returns_at_once_with_an_empty_disk() {
    let acknowledgement: fn(&mut Lab) = |lab| {
        let latest = lab.flight.pop().expect("it acknowledges the push");
        lab.receive_all([latest]);
    };
    let push = |lab: &mut Lab| {
        lab.flight.clear();
        lab.put(WRITER, "other", "value", &nobody());
        deliver_link(lab, WRITER, READER);
    };
    let request = |lab: &mut Lab| {
        lab.flight.clear();
        lab.restart(WRITER);
        deliver_link(lab, WRITER, READER);
    };
    let response = |lab: &mut Lab| {
        lab.flight.clear();
        lab.receive(READER, WRITER, ask(ONE_CHUNK | 1));
        deliver_link(lab, WRITER, READER);
    };

    for (nth, message) in [acknowledgement, push, request, response].into_iter().enumerate() {
        assert_eq!(
            read_across_a_lost_disk(message),
            None,
            "each read has missed the other's value in case {nth}"
        );
    }
}

/// The response of the old disk waits for the reader's own disk while the new one sends its first message.
#[test]
pub(crate) fn a_response_of_a_lost_disk_does_not_count_once_it_is_synced() {
    let mut lab = Lab::new(3);
    lab.delay_disk(READER, Duration::from_secs(1));
    lab.submit(READER, put("other", Some("value"), Copies::One, &nobody()));
    let read = start_read(&mut lab);

    lab.wipe(WRITER);
    deliver_link(&mut lab, WRITER, READER);
    lab.work(Duration::from_secs(2));
    assert_eq!(lab.outcome(read), None);
}

/// The first write is submitted before the second node has started, and the third one never does.
#[test]
fn the_nodes_of_a_new_cluster_acknowledge_writes_immediately() {
    let ids = [1, 2, 3].map(NodeId);
    let moment = Duration::from_millis(20);
    let mut lab = quorate_machine::Lab::<Store>::new();
    lab.start(ids[0], Config::new(ids[0], ids)).expect("the defaults are valid");
    lab.submit(ids[0], put("key", Some("value"), Copies::Majority, &nobody()));
    lab.run(moment);

    lab.start(ids[1], Config::new(ids[1], ids)).expect("the defaults are valid");
    assert!(matches!(lab.next_event(moment), Some((_, Event::Stored { .. }))));
}

fn take_message(lab: &mut Lab, is_wanted: impl Fn(&Envelope) -> bool) -> Envelope {
    let at = lab.flight.iter().position(is_wanted).expect("the message is in flight");
    lab.flight.remove(at)
}

/// No disk is lost. A request of the writer arrives after its acknowledgement of a read repair.
#[test]
pub(crate) fn an_overtaken_message_does_not_delay_a_read() {
    let mut lab = Lab::new(3);
    lab.submit(WRITER, get("unrelated", Copies::Majority, &nobody()));
    let overtaken = take_message(&mut lab, |envelope| envelope.from == WRITER && envelope.to == READER);

    lab.put(READER, "key", "value", &nobody());
    let push = take_message(&mut lab, |envelope| envelope.to == WRITER && has_keys(envelope));
    let read = lab.submit(READER, get("key", Copies::Majority, &nobody()));
    deliver_link(&mut lab, READER, WRITER);
    deliver_link(&mut lab, WRITER, READER); // the response lacks the value, so read repair begins

    lab.put(THIRD, "other", "value", &nobody());
    deliver_link(&mut lab, THIRD, WRITER);
    lab.receive(push.from, push.to, push.message);
    deliver_link(&mut lab, READER, WRITER);
    deliver_link(&mut lab, WRITER, READER); // the acknowledgement waits for the third node's write

    lab.receive(overtaken.from, overtaken.to, overtaken.message);
    deliver_link(&mut lab, THIRD, READER);
    assert_eq!(got(lab.outcome(read).expect("a majority has the value")).0, ["value"]);
}

/// Writes on one node, and returns its push with the clock in it.
fn put_and_intercept(lab: &mut Lab, node: u64, key: &'static str) -> (Message, Clock) {
    lab.flight.clear();
    lab.put(node, key, "value", &nobody());
    let push = take_message(lab, has_keys).message;
    let Message::Tell(changes) = &push else { panic!("{push:?} is no push") };
    let clock = changes.seen.clone();
    (push, clock)
}

/// The test sends the clocks of three disks of the writer. The second has the key's values, and the others do not.
#[test]
pub(crate) fn a_lost_state_does_not_count_if_that_of_an_earlier_disk_waits_behind_it() {
    let mut lab = Lab::new(3);
    let (_, mut second_disk) = put_and_intercept(&mut lab, READER, "key");
    let (push, thirds) = put_and_intercept(&mut lab, THIRD, "key");
    second_disk.merge(&thirds);

    let read = lab.submit(READER, get("key", Copies::Majority, &nobody()));
    let request = take_message(&mut lab, |envelope| envelope.from == READER && envelope.to == WRITER);
    lab.receive(READER, WRITER, request.message);
    deliver_link(&mut lab, WRITER, READER);

    let (_, first_disk) = put_and_intercept(&mut lab, WRITER, "other");
    lab.receive(WRITER, READER, Message::Have { seen: first_disk.clone() });
    lab.receive(WRITER, READER, Message::Have { seen: second_disk });
    lab.receive(WRITER, READER, Message::Ask { seen: first_disk, after: None, round: 1 });

    lab.receive(THIRD, READER, push);
    assert_eq!(lab.values(READER, "key").len(), 2);
    assert_eq!(lab.outcome(read), None, "no other node has both values");
}

/// Returns the outcome of a read, during which another read returns "b" and a disk is lost. The node of that disk is silent
/// for twice `give_up_after`, which protects the read even without the mark of a new disk.
fn read_while_a_disk_is_replaced(is_reader_stalled: bool) -> Event {
    let [reader, neighbor, wiped, fourth, fifth] = [1, 2, 3, 4, 5];
    let mut lab = without_marks(5);

    // Two nodes have "a". A third one responds to the read, but lacks that value.
    lab.put(reader, "key", "a", &nobody());
    lab.deliver_among(&[reader, neighbor]);
    let read = lab.submit(reader, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| envelope.from == reader && [neighbor, wiped].contains(&envelope.to));
    lab.deliver(|envelope| envelope.to == reader);
    lab.flight.clear();
    if is_reader_stalled {
        lab.pause(reader);
    }

    lab.put(fourth, "key", "b", &nobody());
    let other_read = lab.run(fourth, get("key", Copies::Majority, &nobody()), &[wiped, fourth, fifth]);
    assert_eq!(got(other_read).0, ["b"]);

    lab.work(Duration::from_secs(6));
    lab.flight.clear();
    lab.wipe(wiped);
    for _ in 0..5 {
        lab.work(Duration::from_millis(100));
        lab.deliver_among(&[reader, neighbor, wiped]);
    }

    lab.resume(reader);
    lab.outcome(read).expect("the read is overdue")
}

#[test]
pub(crate) fn the_wait_after_a_lost_disk_protects_even_a_stalled_reader() {
    for is_reader_stalled in [false, true] {
        let outcome = read_while_a_disk_is_replaced(is_reader_stalled);
        assert_eq!(refusal(&outcome), Some(Refusal::NoAnswer), "{outcome:?}");
    }
}

/// States wait for the disk in the order of their arrival, so the newest one need not include the others.
#[test]
pub(crate) fn a_read_does_not_count_a_lost_state_behind_an_overtaken_one() {
    let mut lab = Lab::new(3);
    lab.delay_disk(READER, Duration::from_secs(1));
    lab.put(WRITER, "key", "early", &nobody());
    deliver_link(&mut lab, WRITER, READER);
    let read = start_read(&mut lab);

    // An old clock waits for a later sync. Then the writer sends a request from an empty disk.
    lab.work(Duration::from_millis(500));
    lab.submit(READER, put("other", Some("value"), Copies::One, &nobody()));
    lab.receive(WRITER, READER, Message::Have { seen: Clock::default() });
    lab.receive(WRITER, READER, ask(ONE_CHUNK | 1));

    lab.work(Duration::from_millis(600));
    assert_eq!(lab.values(READER, "key"), ["early"]);
    assert_eq!(lab.outcome(read), None, "no other node has the value");
}
