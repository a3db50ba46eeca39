//! Every reachable state of three acceptors and two proposers with a ballot and a value each.
#![expect(clippy::disallowed_types, reason = "nothing depends on the order of the states")]

use std::collections::{BTreeSet, HashSet, VecDeque};

use quorate_machine::NodeId;
use quorate_paxos::synod::{Acceptor, Ballot, Proposer, Vote};
use quorate_quorum::Voters;
use quorate_sim::depth;

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// What has been sent. It may arrive at any time, any number of times, or never.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Message {
    Prepare(Ballot),
    Promised(NodeId, Ballot, Option<(Ballot, &'static str)>),
    Accept(Ballot, &'static str),
    Accepted(NodeId, Ballot, &'static str),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    acceptors: [Acceptor<&'static str>; 3],
    proposers: [Proposer<&'static str>; 2],
    sent: BTreeSet<Message>,
}

impl World {
    fn new() -> Self {
        let ballots = [Ballot::ZERO.next(IDS[0]), Ballot::ZERO.next(IDS[2])];
        Self {
            acceptors: Default::default(),
            proposers: ballots.map(Proposer::new),
            sent: ballots.map(Message::Prepare).into(),
        }
    }

    /// The states in which a message has arrived at one more node.
    fn after(&self, voters: &Voters, message: &Message) -> Vec<Self> {
        let mut next = vec![];
        match message {
            Message::Prepare(ballot) => next.extend((0..3).filter_map(|at| {
                let mut world = self.clone();
                let vote = world.acceptors[at].prepare(*ballot).ok()?;
                let vote = vote.map(|vote| (vote.ballot, vote.value));
                world.sent.insert(Message::Promised(IDS[at], *ballot, vote));
                Some(world)
            })),
            Message::Accept(ballot, value) => next.extend((0..3).filter_map(|at| {
                let mut world = self.clone();
                world.acceptors[at].accept(*ballot, *value).ok()?;
                world.sent.insert(Message::Accepted(IDS[at], *ballot, value));
                Some(world)
            })),
            Message::Promised(from, ballot, vote) => {
                let mut world = self.clone();
                let own = ["red", "blue"];
                for (proposer, own) in world.proposers.iter_mut().zip(own) {
                    if proposer.ballot() == *ballot {
                        let vote = vote.map(|(ballot, value)| Vote { ballot, value });
                        proposer.on_promise(voters, *from, vote);
                        let value = proposer.propose(voters, own).copied();
                        world.sent.extend(value.map(|value| Message::Accept(*ballot, value)));
                    }
                }
                next.push(world);
            }
            // Changes nothing that is proposed: `chosen` looks at these.
            Message::Accepted(..) => {}
        }
        next
    }

    /// The values that a majority has voted for in one ballot, and those that a proposer considers chosen.
    fn chosen(&self, voters: &Voters) -> BTreeSet<&'static str> {
        let mut chosen = BTreeSet::new();
        for proposer in &self.proposers {
            let ballot = proposer.ballot();
            let has_voted = |id, value| self.sent.contains(&Message::Accepted(id, ballot, value));
            chosen.extend(
                ["red", "blue"].iter().filter(|value| voters.has_quorum(|id| has_voted(id, **value))),
            );
            let mut proposer = proposer.clone();
            for id in IDS.into_iter().filter(|id| has_voted(*id, "red") || has_voted(*id, "blue")) {
                if proposer.on_accepted(voters, id) {
                    chosen.extend(proposer.propose(voters, "nothing"));
                }
            }
        }
        chosen
    }
}

#[test]
pub(crate) fn at_most_one_value_is_chosen() {
    let voters = Voters::majority(IDS).expect("distinct ids");
    let mut seen = HashSet::from([World::new()]);
    let mut open = VecDeque::from([World::new()]);
    let mut outcomes = BTreeSet::new();
    // The quick tier stops after the states that are nearest to the start.
    let states_max = if depth::is_full() { usize::MAX } else { 2_000 };
    while let Some(world) = open.pop_front() {
        if seen.len() >= states_max {
            break;
        }
        let chosen = world.chosen(&voters);
        assert!(chosen.len() <= 1, "{chosen:?} are chosen: {world:?}");
        outcomes.extend(chosen);
        for next in world.sent.iter().flat_map(|message| world.after(&voters, message)) {
            if seen.insert(next.clone()) {
                open.push_back(next);
            }
        }
    }
    println!("{} states", seen.len());
    assert!(!outcomes.is_empty(), "no value is ever chosen");
    assert!(!depth::is_full() || outcomes == ["blue", "red"].into(), "only {outcomes:?} are ever chosen");
}

#[test]
pub(crate) fn a_proposer_has_no_value_before_its_quorum_and_only_one_after_it() {
    let voters = Voters::majority(IDS).expect("distinct ids");
    let mut proposer = Proposer::new(Ballot::ZERO.next(IDS[0]));
    for (id, own, proposed) in [(1, "red", None), (2, "blue", Some(&"blue")), (3, "green", Some(&"blue"))] {
        proposer.on_promise(&voters, NodeId(id), None);
        assert_eq!(proposer.propose(&voters, own), proposed, "after the promise of node {id}");
    }
}
