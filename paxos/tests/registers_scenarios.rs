//! Registers in situations that have broken other implementations of Paxos.
#![allow(clippy::panic, reason = "the message says why the test failed")]
#![allow(clippy::wildcard_enum_match_arm, reason = "tests ignore what they are not about")]

#[path = "registers_scenarios/limits.rs"]
pub(crate) mod limits;
#[path = "registers_scenarios/wals.rs"]
pub(crate) mod wals;

use core::time::Duration;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_machine::{Durable, Machine, NodeId, Seed, Tag, Time};
use quorate_paxos::{
    identity::Envelope,
    registers::{
        Answer, Body, Cell, Command, Config, ConfigError, Event, Image, Message, Record, RecoverError,
        Refusal, Registers, Request, Status,
    },
    synod::{Ballot, Vote},
};
use quorate_quorum::{QuorumError, Voters};
use quorate_sim::harness;
use quorate_subjects::paxos::identities;

/// The disk of a node in a cluster that has just been created.
fn founded(config: &Config) -> Image {
    Image { identity: identities::founded(config.id, config.voters.ids()), ..Image::default() }
}

/// A cluster whose messages arrive only when a test says so.
struct Lab {
    net: quorate_machine::Lab<Registers>,
    configs: BTreeMap<u64, Config>,
    /// Sender, receiver, message.
    in_flight: Vec<(u64, u64, Message)>,
    events: Vec<Event>,
}

impl Lab {
    fn new(nodes: u64) -> Self {
        Self::with(nodes, |_| {})
    }

    fn with(nodes: u64, change: fn(&mut Config)) -> Self {
        let net = quorate_machine::Lab::new();
        let configs = BTreeMap::new();
        let mut lab = Self { net, configs, in_flight: vec![], events: vec![] };
        lab.net.lose(|_, _, _| true);
        for id in 1..=nodes {
            let mut config = Config::new(NodeId(id), voters(1..=nodes));
            change(&mut config);
            lab.net.replace_disk(config.id, founded(&config));
            lab.configs.insert(id, config);
            lab.restart(id);
        }
        lab
    }

    fn status(&self, id: u64) -> Status {
        self.net.node(NodeId(id)).expect("a running node").status()
    }

    /// The envelope of a message between two of the initial voters.
    fn envelope(&self, from: u64, to: u64) -> Envelope {
        let identity = self.net.node(NodeId(to)).expect("a running node").identity();
        let sender = identity.initial.iter().find(|member| member.node == NodeId(from));
        Envelope {
            cluster: identity.cluster,
            from: sender.unwrap_or(&identity.own).wal,
            to: identity.own.wal,
        }
    }

    fn image(&self, id: u64) -> Image {
        self.net.disk(NodeId(id)).expect("its own records").clone()
    }

    /// From now on, nothing that the node writes reaches its disk.
    fn stop_disk(&mut self, id: u64) {
        self.net.delay_disk(NodeId(id), Duration::MAX);
    }

    fn receive(&mut self, from: u64, to: u64, message: Message) {
        self.net.send(NodeId(from), NodeId(to), message);
        self.work(Duration::ZERO);
    }

    /// Lets the nodes work for this time. Their messages wait in `in_flight`.
    fn work(&mut self, duration: Duration) {
        self.net.run(duration);
        while let Some((_, event)) = self.net.next_event(Duration::ZERO) {
            self.events.push(event);
        }
        self.in_flight.extend(self.net.lost().into_iter().map(|(from, to, message)| (from.0, to.0, message)));
    }

    fn submit(&mut self, id: u64, command: Command) -> Tag {
        let tag = self.net.submit(NodeId(id), command);
        self.work(Duration::ZERO);
        tag
    }

    fn send(&mut self, from: u64, to: u64, body: Body) {
        let message =
            Message { envelope: self.envelope(from, to), voters: self.status(to).voters, key: key(), body };
        self.receive(from, to, message);
    }

    /// Delivers messages, and those that follow from them, as long as there are any that this allows.
    fn deliver(&mut self, allows: impl Fn(u64, u64, &Body) -> bool) {
        while let Some(at) =
            self.in_flight.iter().position(|(from, to, message)| allows(*from, *to, &message.body))
        {
            let (from, to, message) = self.in_flight.remove(at);
            self.receive(from, to, message);
        }
    }

    /// Delivers everything among these nodes, and loses all other messages.
    fn deliver_among(&mut self, ids: &[u64]) {
        self.deliver(|from, to, _| ids.contains(&from) && ids.contains(&to));
        self.in_flight.clear();
    }

    /// Lets time pass until the next deadline of a node.
    fn pass(&mut self) {
        let nodes = self.configs.keys().filter_map(|id| self.net.node(NodeId(*id)));
        let due = nodes.filter_map(Machine::deadline).min();
        self.work(due.map_or(Duration::ZERO, |due| due.since(self.net.now())));
    }

    /// Lets node 1 make an attempt, in which these nodes promise, those vote, and node 5 has promised a
    /// higher ballot.
    fn attempt(&mut self, promise: &[u64], vote: &[u64]) {
        let ballot = prepared(self)[0];
        let is_with = |among: &[u64], from, to| among.contains(&from) || among.contains(&to);
        self.deliver(|from, to, body| !is_accept(body) && is_with(promise, from, to));
        self.deliver(|from, to, _| is_with(vote, from, to));
        let promised = Ballot { round: ballot.round + 1, ..ballot };
        self.send(5, 1, Body::Answer(Answer::Outdated { ballot, promised }));
        self.in_flight.clear();

        let backoff = self.configs[&1].backoff * (1 << (self.status(1).counters.defeats - 1));
        let latest = self.net.now() + backoff;
        self.pass();
        assert!(self.net.now() <= latest, "the backoff at most doubles with each conflict");
    }

    /// Crashes a node, and restarts it from its disk.
    fn restart(&mut self, id: u64) {
        self.net.delay_disk(NodeId(id), Duration::ZERO);
        self.net.start(NodeId(id), self.configs[&id].clone()).expect("a valid configuration");
        self.work(Duration::ZERO);
    }

    /// The outcome of a command, if it has one.
    fn outcome(&self, of: Tag) -> Option<Event> {
        let mut events = self.events.iter().filter(|event| match event {
            Event::Value { tag, .. }
            | Event::Stale { tag, .. }
            | Event::Unknown { tag }
            | Event::Refused { tag, .. } => *tag == of,
            _ => false,
        });
        let outcome = events.next().cloned();
        assert_eq!(events.next(), None, "a command has one outcome");
        outcome
    }

    /// Runs a command among these nodes to its outcome.
    fn run(&mut self, id: u64, command: Command, among: &[u64]) -> Event {
        let tag = self.submit(id, command);
        loop {
            self.deliver_among(among);
            match self.outcome(tag) {
                Some(event) => return event,
                None => self.pass(),
            }
        }
    }

    /// What a read among these nodes finds.
    fn read(&mut self, id: u64, among: &[u64]) -> (u64, Option<Bytes>) {
        match self.run(id, read(), among) {
            Event::Value { version, value, .. } => (version, value),
            other => panic!("a read ends with {other:?}"),
        }
    }
}

fn voters(ids: impl IntoIterator<Item = u64>) -> Voters {
    Voters::majority(ids.into_iter().map(NodeId)).expect("distinct ids")
}

fn key() -> Bytes {
    Bytes::from_static(b"key")
}

fn text(value: &'static str) -> Bytes {
    Bytes::from_static(value.as_bytes())
}

fn read() -> Command {
    Command::Read { key: key() }
}

fn swap(version: u64, value: &'static str) -> Command {
    Command::Swap { key: key(), version, value: Some(text(value)) }
}

const fn ballot(round: u64, node: u64) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

const fn is_accept(body: &Body) -> bool {
    matches!(body, Body::Request(Request::Accept { .. }))
}

/// The ballots in which a node has asked for promises, as far as these messages are in flight.
fn prepared(lab: &Lab) -> Vec<Ballot> {
    let ballots = lab.in_flight.iter().filter_map(|(_, _, message)| match message.body {
        Body::Request(Request::Prepare { ballot }) => Some(ballot),
        _ => None,
    });
    ballots.collect()
}

#[test]
pub(crate) fn a_vote_of_a_minority_is_not_read_and_then_lost() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    // Node 1 votes for its value, but no other node receives it.
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    // Node 2 finds the vote: it must get the value chosen before it returns it, or node 3 could miss it.
    assert_eq!(lab.read(2, &[1, 2]), (1, Some(text("x"))));
    assert_eq!(lab.read(3, &[2, 3]), (1, Some(text("x"))));
    lab.deliver_among(&[1, 2, 3]);
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.deliver_among(&[1, 2, 3]);
    }
    assert_eq!(lab.outcome(tag), Some(Event::Value { tag, version: 1, value: Some(text("x")) }));
}

#[test]
pub(crate) fn a_swap_that_found_another_version_leaves_nothing_undecided() {
    let mut lab = Lab::new(3);
    lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    let stale = lab.run(2, swap(0, "y"), &[1, 2]);
    assert!(matches!(stale, Event::Stale { version: 1, .. }), "{stale:?}");
    assert_eq!(lab.read(3, &[2, 3]), (1, Some(text("x"))));
}

#[test]
pub(crate) fn an_overtaken_swap_has_no_effect() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    // Nodes 2 and 3 know nothing of the vote of node 1.
    assert!(matches!(lab.run(3, swap(0, "y"), &[2, 3]), Event::Value { version: 1, .. }));
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.deliver_among(&[1, 2, 3]);
    }
    assert_eq!(lab.outcome(tag), Some(Event::Stale { tag, version: 1, value: Some(text("y")) }));
}

/// Two versions later, it is unknown which swap wrote the first one.
#[test]
pub(crate) fn a_swap_that_was_overtaken_twice_is_unknown() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    for version in 0..2 {
        assert!(matches!(lab.run(3, swap(version, "y"), &[2, 3]), Event::Value { .. }));
    }
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.deliver_among(&[1, 2, 3]);
    }
    assert_eq!(lab.outcome(tag), Some(Event::Unknown { tag }));
}

/// The first attempt leaves a vote, which the second one doesn't find, but the third one does.
#[test]
pub(crate) fn a_swap_recognises_its_first_attempt() {
    let mut lab = Lab::new(5);
    lab.stop_disk(1); // so that its own vote does not count
    let tag = lab.submit(1, swap(0, "x"));
    lab.attempt(&[3, 4, 5], &[2]);
    lab.attempt(&[3, 4, 5], &[]);
    lab.attempt(&[2, 3, 4], &[2, 3, 4]);
    assert_eq!(lab.outcome(tag), Some(Event::Value { tag, version: 1, value: Some(text("x")) }));
}

/// The first attempt follows a value that is not chosen after all. The second one finds an empty register,
/// but the vote of the first one could still be found and win, unless a later ballot rules it out.
#[test]
pub(crate) fn an_earlier_attempt_does_not_win_after_the_outcome() {
    let mut lab = Lab::new(5);
    let cell = Cell { version: 1, value: Some(text("z")), origin: ballot(1, 3) };
    lab.send(3, 2, Body::Request(Request::Accept { ballot: ballot(1, 3), cell }));
    lab.send(3, 1, Body::Request(Request::Prepare { ballot: ballot(1, 3) }));
    lab.in_flight.clear();
    lab.stop_disk(1);
    let tag = lab.submit(1, swap(1, "x"));
    lab.attempt(&[2, 3, 4], &[2]);
    lab.attempt(&[3, 4, 5], &[3, 4, 5]);
    assert_eq!(lab.outcome(tag), Some(Event::Stale { tag, version: 0, value: None }));
    assert_eq!(lab.read(2, &[2, 3, 4]), (0, None));
}

#[test]
pub(crate) fn a_swap_without_a_quorum_is_rejected_before_it_votes_and_unknown_after() {
    let mut lab = Lab::new(3);
    let refused = lab.run(1, swap(0, "x"), &[1]);
    assert!(matches!(refused, Event::Refused { refusal: Refusal::NoQuorum, .. }), "{refused:?}");
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    while lab.outcome(tag).is_none() {
        lab.in_flight.clear();
        lab.pass();
    }
    assert_eq!(lab.outcome(tag), Some(Event::Unknown { tag }));
}

#[test]
pub(crate) fn a_deleted_value_does_not_reappear() {
    let mut lab = Lab::new(3);
    lab.run(1, swap(0, "x"), &[1, 2, 3]);
    // Node 3 misses the deletion.
    lab.run(1, Command::Swap { key: key(), version: 1, value: None }, &[1, 2]);
    for id in 1..=3 {
        lab.restart(id);
    }
    assert_eq!(lab.read(3, &[2, 3]), (2, None));
    let stale = lab.run(3, swap(0, "y"), &[1, 3]);
    assert!(matches!(stale, Event::Stale { version: 2, value: None, .. }), "{stale:?}");
}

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

/// A response to a read of an earlier incarnation may miss what was written since.
#[test]
pub(crate) fn a_response_to_an_earlier_incarnation_does_not_count() {
    let mut lab = Lab::new(3);
    lab.submit(1, read());
    lab.deliver(|_, to, _| to != 1);
    let late = core::mem::take(&mut lab.in_flight);
    lab.run(2, swap(0, "x"), &[2, 3]);
    lab.restart(1);
    let tag = lab.submit(1, read());
    lab.in_flight = late;
    lab.deliver(|_, _, _| true);
    assert_eq!(lab.outcome(tag), None);
}

/// A crash loses what is not on disk, including that a ballot was used. The next incarnation must not reuse
/// it.
#[test]
pub(crate) fn a_restarted_node_uses_new_ballots() {
    let mut lab = Lab::new(3);
    lab.stop_disk(1);
    lab.submit(1, swap(0, "x"));
    let before = prepared(&lab)[0];
    lab.in_flight.clear();
    lab.restart(1);
    lab.submit(1, swap(0, "y"));
    let after = prepared(&lab)[0];
    assert!(after > before, "{after} follows {before}");
}

#[test]
pub(crate) fn a_node_with_a_hung_disk_sends_no_requests() {
    let mut lab = Lab::new(3);
    lab.net.replace_disk(NodeId(1), founded(&lab.configs[&1]));
    lab.stop_disk(1);
    lab.net.start(NodeId(1), lab.configs[&1].clone()).expect("a valid configuration");
    let tags = [read(), swap(0, "x")].map(|command| lab.submit(1, command));
    while tags.iter().any(|tag| lab.outcome(*tag).is_none()) {
        assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);
        lab.pass();
    }
    for tag in tags {
        assert!(matches!(lab.outcome(tag), Some(Event::Refused { refusal: Refusal::NoQuorum, .. })));
    }
}

#[test]
pub(crate) fn a_node_uses_no_round_before_it_is_reserved() {
    let mut lab = Lab::new(3);
    lab.send(2, 1, Body::Request(Request::Prepare { ballot: ballot(1 << 30, 2) }));
    lab.in_flight.clear();
    lab.stop_disk(1);
    lab.submit(1, swap(0, "x"));
    assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);
}

#[test]
pub(crate) fn an_acceptor_responds_only_after_its_record_is_durable() {
    let mut lab = Lab::new(3);
    lab.stop_disk(2);
    lab.send(1, 2, Body::Request(Request::Prepare { ballot: ballot(1, 1) }));
    lab.send(1, 2, Body::Request(Request::Accept { ballot: ballot(1, 1), cell: Cell::default() }));
    lab.send(3, 2, Body::Request(Request::Read { incarnation: 1, sequence: 1 }));
    assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);

    lab.net.delay_disk(NodeId(2), Duration::ZERO);
    lab.work(Duration::ZERO);
    let receivers: Vec<_> = lab.in_flight.iter().map(|(_, to, _)| *to).collect();
    assert_eq!(receivers, [1, 1, 3], "each request has its response");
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

/// Each ballot preempts the other one, unless their backoffs differ.
#[test]
pub(crate) fn duelling_proposers_do_not_livelock() {
    let mut lab = Lab::new(3);
    let tags = [1, 2].map(|id| lab.submit(id, swap(0, "x")));
    while tags.iter().any(|tag| lab.outcome(*tag).is_none()) {
        // Deliver promises first, so that each proposer is preempted before it can use them.
        lab.deliver(|_, _, body| !is_accept(body));
        lab.deliver(|_, _, _| true);
        lab.pass();
    }
    let outcomes = tags.map(|tag| lab.outcome(tag));
    let done = outcomes.iter().filter(|outcome| matches!(outcome, Some(Event::Value { .. })));
    let stale = outcomes.iter().filter(|outcome| matches!(outcome, Some(Event::Stale { .. })));
    assert_eq!((done.count(), stale.count()), (1, 1), "{outcomes:?}");
}

#[test]
pub(crate) fn reads_that_wait_share_a_response() {
    let mut lab = Lab::new(3);
    lab.run(1, swap(0, "x"), &[1, 2, 3]);
    let reads: Vec<Tag> = (0..100).map(|_| lab.submit(1, read())).collect();
    lab.deliver_among(&[1, 2, 3]);
    let is_read = |tag| matches!(lab.outcome(tag), Some(Event::Value { version: 1, .. }));
    assert!(reads.into_iter().all(is_read));
    assert_eq!(lab.status(1).counters.agreed_reads, 2, "the first one, and all others at once");
    assert_eq!(lab.status(1).outstanding, 0);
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

/// A sync outlasts many retransmissions.
#[test]
pub(crate) fn the_only_voter_swaps_with_a_slow_disk() {
    let mut lab = Lab::new(1);
    lab.net.delay_disk(NodeId(1), Duration::from_millis(1_200));
    lab.work(Duration::from_secs(2));
    lab.submit(1, Command::Swap { key: key(), version: 0, value: Some("a".into()) });
    lab.work(Duration::from_secs(3));
    assert!(matches!(lab.events[..], [Event::Value { version: 1, .. }]), "{:?}", lab.events);
}

/// The image comes from the caller's own tables, in which a vote has not raised the promise.
#[test]
pub(crate) fn a_stored_vote_is_a_promise() {
    let mut lab = Lab::new(3);
    let [lower, higher] = [5, 6].map(|round| Ballot { round, node: NodeId(2) });
    lab.send(2, 1, Body::Request(Request::Accept { ballot: higher, cell: Cell::default() }));
    let mut image = lab.image(1);
    for acceptor in image.registers.values_mut() {
        acceptor.promised = Ballot::ZERO;
    }
    lab.net.crash(NodeId(1));
    lab.net.replace_disk(NodeId(1), image);
    lab.restart(1);
    lab.in_flight.clear();
    lab.send(2, 1, Body::Request(Request::Accept { ballot: lower, cell: Cell::default() }));
    assert!(matches!(lab.in_flight[0].2.body, Body::Answer(Answer::Outdated { .. })), "{:?}", lab.in_flight);
}

/// The responses to the first read are older than a swap that has ended before the second read begins.
#[test]
pub(crate) fn a_read_uses_no_response_that_was_sent_before_it() {
    let mut lab = Lab::new(3);
    let first = lab.submit(1, read());
    lab.deliver(|_, to, _| to != 1);
    let late = core::mem::take(&mut lab.in_flight);
    lab.run(2, swap(0, "x"), &[2, 3]);
    let second = lab.submit(1, read());
    lab.in_flight = [late.clone(), late].concat();
    lab.deliver(|_, to, _| to == 1);
    assert!(lab.outcome(first).is_some());
    assert_eq!(lab.outcome(second), None);
}

/// Neither vote is chosen, and that of the higher node is the later one.
#[test]
pub(crate) fn votes_of_one_round_differ_by_their_node() {
    let mut lab = Lab::new(3);
    for (from, to, value) in [(2, 1, "x"), (3, 2, "y")] {
        let ballot = ballot(5, from);
        let cell = Cell { version: 1, value: Some(value.into()), origin: ballot };
        lab.send(from, to, Body::Request(Request::Accept { ballot, cell }));
    }
    let tag = lab.submit(1, read());
    lab.deliver(|from, to, body| from != 3 && to != 3 && !is_accept(body));
    assert_eq!(lab.outcome(tag), None);
    lab.deliver_among(&[1, 2]);
    assert_eq!(lab.outcome(tag), Some(Event::Value { tag, version: 1, value: Some("y".into()) }));
}

/// A second reservation is issued while the first one is being synced.
#[test]
pub(crate) fn a_durable_reservation_does_not_cover_the_next_one() {
    let mut lab = Lab::new(3);
    lab.net.delay_disk(NodeId(1), Duration::from_millis(10));
    for step in 1..=40 {
        if [1, 6, 12].contains(&step) {
            let promised = ballot(step << 20, 2);
            lab.send(2, 1, Body::Answer(Answer::Outdated { ballot: Ballot::ZERO, promised }));
            lab.submit(1, Command::Swap { key: step.to_string().into(), version: 0, value: None });
        }
        lab.work(Duration::from_millis(1));
        assert!(prepared(&lab).iter().all(|ballot| ballot.round <= lab.image(1).rounds), "after {step} ms");
    }
    assert!(!prepared(&lab).is_empty());
}

/// Only node 1 has voted for the swap. The retry finds that vote, and so completes the first attempt.
#[test]
pub(crate) fn an_unknown_swap_can_take_effect_after_a_read_has_missed_it() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.in_flight.clear();
    }
    assert_eq!(lab.outcome(tag), Some(Event::Unknown { tag }));
    assert_eq!(lab.read(2, &[2, 3]), (0, None));

    let retry = lab.run(2, swap(0, "x"), &[1, 2]);
    assert!(matches!(retry, Event::Stale { version: 1, .. }), "{retry:?}");
    assert_eq!(lab.read(3, &[2, 3]), (1, Some("x".into())));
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

#[test]
pub(crate) fn an_incarnation_record_that_goes_back_is_rejected() {
    for (case, number, rounds) in [("a lower incarnation", 1, 9), ("fewer reserved rounds", 3, 7)] {
        let mut image = Image { incarnation: 2, rounds: 8, ..Image::default() };
        let record = Record::Incarnation { number, rounds, voters: 0 };
        assert!(Registers::absorb(&mut image, record).is_err(), "{case}");
    }
}

/// The second and the third read share an attempt, which outlasts the second one.
#[test]
pub(crate) fn a_read_that_times_out_passes_its_attempt_only_to_reads() {
    let mut lab = Lab::new(3);
    let tags = [read(), read(), read(), swap(0, "x")].map(|command| {
        lab.work(Duration::from_millis(500));
        lab.submit(1, command)
    });
    while lab.outcome(tags[1]).is_none() {
        lab.pass();
    }

    lab.deliver_among(&[1, 2, 3]);
    assert_eq!(lab.outcome(tags[2]), Some(Event::Value { tag: tags[2], version: 0, value: None }));
    assert_eq!(lab.outcome(tags[3]), Some(Event::Value { tag: tags[3], version: 1, value: Some(text("x")) }));
    assert_eq!(lab.status(1).outstanding, 0);
}

/// The swap is defeated by a ballot beyond the rounds that its node has reserved.
#[test]
pub(crate) fn new_rounds_wake_only_the_commands_that_wait_for_them() {
    let mut lab = Lab::new(3);
    lab.submit(1, Command::Read { key: text("other") });
    lab.submit(1, swap(0, "x"));
    let promised = ballot(lab.image(1).rounds + 1, 2);
    lab.send(2, 1, Body::Answer(Answer::Outdated { ballot: prepared(&lab)[0], promised }));

    lab.in_flight.clear();
    lab.pass();
    assert_eq!(prepared(&lab), [ballot(promised.round + 1, 1); 2]);
    assert_eq!(lab.status(1).counters.repeats, 0);
}

/// The exhaustive search skips a state whose digest it has seen.
#[test]
pub(crate) fn the_digest_covers_running_commands_and_owed_responses() {
    let digest = |value, asker| {
        let mut lab = Lab::new(3);
        lab.stop_disk(1);
        lab.submit(1, swap(0, value));
        lab.send(2, 1, Body::Request(Request::Prepare { ballot: ballot(5, 2) }));
        lab.send(asker, 1, Body::Request(Request::Read { incarnation: 1, sequence: 1 }));

        harness::digest(lab.net.node(NodeId(1)).expect("a running node"))
    };
    assert_ne!(digest("x", 2), digest("y", 2), "the value of a running swap");
    assert_ne!(digest("x", 2), digest("x", 3), "the receiver of an owed response");
}
