//! Which votes and responses count for a quorum, and what happens if they are lost.

use core::time::Duration;

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_paxos::{
    registers::{
        Answer, Body, Cell, Config, ConfigError, Event, Image, Message, RecoverError, Registers, Request,
    },
    synod::{Ballot, Vote},
};
use quorate_quorum::{QuorumError, Voters};

use super::{Lab, ballot, is_accept, key, prepared, read, swap, text, voters};

#[test]
pub(crate) fn a_response_to_an_earlier_ballot_does_not_count() {
    let mut lab = Lab::new(3);
    lab.submit(1, swap(0, "x"));
    let first = prepared(&lab)[0];
    lab.send(2, 1, Body::Answer(Answer::Outdated { ballot: first, promised: ballot(first.round, 2) }));
    lab.in_flight.clear();
    lab.pass();
    let second = prepared(&lab)[0];
    assert!(second > first, "{second} follows {first}");
    for from in [2, 3] {
        lab.send(from, 1, Body::Answer(Answer::Promised { ballot: first, vote: None }));
    }
    assert!(!lab.in_flight.iter().any(|(_, _, message)| is_accept(&message.body)), "{:?}", lab.in_flight);
    lab.send(2, 1, Body::Answer(Answer::Promised { ballot: second, vote: None }));
    let counters = lab.status(1).counters;
    assert_eq!((counters.ballots, counters.defeats, counters.late), (2, 1, 2));
    assert!(lab.in_flight.iter().any(|(_, _, message)| is_accept(&message.body)), "{:?}", lab.in_flight);
}

#[test]
pub(crate) fn an_acceptor_votes_without_a_promise_and_then_for_no_lower_ballot() {
    let mut lab = Lab::new(3);
    let cell = |value| Cell { version: 1, value: Some(text(value)), origin: Ballot::ZERO };
    lab.send(2, 1, Body::Request(Request::Accept { ballot: ballot(5, 2), cell: cell("x") }));
    lab.send(3, 1, Body::Request(Request::Prepare { ballot: ballot(4, 3) }));
    lab.send(3, 1, Body::Request(Request::Accept { ballot: ballot(4, 3), cell: cell("y") }));
    let answers: Vec<_> = lab.in_flight.iter().map(|(_, _, message)| message.body.clone()).collect();
    let outdated = Body::Answer(Answer::Outdated { ballot: ballot(4, 3), promised: ballot(5, 2) });
    let accepted = Body::Answer(Answer::Accepted { ballot: ballot(5, 2) });
    assert_eq!(answers, [accepted, outdated.clone(), outdated]);
    let vote = lab.image(1).registers[&key()].vote.clone();
    assert_eq!(vote, Some(Vote { ballot: ballot(5, 2), value: cell("x") }));
}

#[test]
pub(crate) fn a_node_that_answers_twice_counts_once() {
    let mut lab = Lab::new(5);
    lab.submit(1, swap(0, "x"));
    let ballot = prepared(&lab)[0];
    lab.in_flight.clear();
    for _ in 0..3 {
        lab.send(2, 1, Body::Answer(Answer::Promised { ballot, vote: None }));
    }
    assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);
}

/// Nodes 1 to 3 and 3 to 5 have no majority in common.
#[test]
pub(crate) fn non_members_and_nodes_with_other_voters_do_not_count() {
    let mut lab = Lab::new(3);
    let before = lab.status(1);
    let request = Body::Request(Request::Prepare { ballot: ballot(9, 3) });
    let other = Config::new(NodeId(3), voters(3..=5)).voters_hash();
    let message = Message { envelope: lab.envelope(3, 1), voters: other, key: key(), body: request };
    lab.receive(3, 1, message);
    lab.send(4, 1, Body::Request(Request::Prepare { ballot: ballot(9, 4) }));
    let after = lab.status(1);
    assert_eq!((after.counters.strangers, after.registers), (2, before.registers));
    assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);
}

#[test]
pub(crate) fn a_lost_message_is_retransmitted() {
    let kinds: [fn(&Body) -> bool; 6] = [
        |body| matches!(body, Body::Request(Request::Read { .. })),
        |body| matches!(body, Body::Answer(Answer::Held { .. })),
        |body| matches!(body, Body::Request(Request::Prepare { .. })),
        |body| matches!(body, Body::Answer(Answer::Promised { .. })),
        |body| matches!(body, Body::Request(Request::Accept { .. })),
        |body| matches!(body, Body::Answer(Answer::Accepted { .. })),
    ];
    for (nth, is_lost) in kinds.into_iter().enumerate() {
        let mut lab = Lab::new(3);
        let tag = lab.submit(1, if nth < 2 { read() } else { swap(0, "x") });
        lab.deliver(|_, _, body| !is_lost(body));
        lab.in_flight.clear();
        assert_eq!(lab.outcome(tag), None);
        lab.pass();
        lab.deliver_among(&[1, 2, 3]);
        assert!(matches!(lab.outcome(tag), Some(Event::Value { .. })), "kind {nth}: {:?}", lab.outcome(tag));
    }
}

#[test]
pub(crate) fn the_voters_are_checked() {
    let twice = Voters::majority([1, 2, 2].map(NodeId));
    assert_eq!(twice, Err(QuorumError::Duplicate { node: NodeId(2) }));
    let recover = |id, ids, image| {
        Registers::recover(Config::new(NodeId(id), voters(ids)), image, Seed::from_parts(1, 0), Time::ZERO)
            .map(drop)
    };
    let not_a_voter = RecoverError::Config(ConfigError::NotAVoter { id: NodeId(4) });
    assert_eq!(recover(4, 1..=3, Image::default()), Err(not_a_voter));

    // The value is on nodes 1 and 2. Of voters 1, 3 and 4, a majority would know nothing of it.
    let mut lab = Lab::new(3);
    lab.run(1, swap(0, "x"), &[1, 2]);
    let image = lab.image(1);
    assert_eq!(recover(1, 1..=4, image.clone()), Err(RecoverError::OtherVoters));
    assert_eq!(recover(1, 1..=3, image), Ok(()));
}

#[test]
pub(crate) fn a_command_ends_in_time() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, read());
    while lab.outcome(tag).is_none() {
        lab.in_flight.clear();
        lab.pass();
    }
    assert_eq!(lab.net.now().since(Time::ZERO), Duration::from_secs(3));
}

#[test]
pub(crate) fn any_majority_swaps_and_reads() {
    let mut lab = Lab::new(3);
    for (version, majority) in (0..).zip([[1, 2], [3, 1], [2, 3]]) {
        let [writer, reader] = majority;
        let outcome = lab.run(writer, swap(version, "x"), &majority);
        assert!(matches!(outcome, Event::Value { .. }), "{outcome:?}");
        assert_eq!(lab.read(reader, &majority), (version + 1, Some("x".into())));
    }
}
