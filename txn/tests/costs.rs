//! The messages and forced records of a transaction, compared with the literature on presumed abort.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Time};
use quorate_subjects::txn::commit::new_disk;
use quorate_txn::commit::{Command, Commit, Config, Event, Outcome, Vote};

#[derive(Debug, Default, PartialEq, Eq)]
struct Cost {
    messages: usize,
    /// The forced records of the coordinator, and of each participant.
    forced: Vec<usize>,
}

/// Node 0 coordinates, and the others give these votes.
fn run(votes: &[Vote]) -> (Cost, Outcome) {
    let ids = (0..=votes.len() as u64).map(NodeId);
    let recover = |id| {
        Commit::recover(Config::new(id), new_disk(id), Seed::from_parts(1, 0), Time::ZERO)
            .expect("a good configuration")
    };
    let mut nodes: BTreeMap<_, _> =
        ids.clone().map(|id| (id, (recover(id), OutboxOf::<Commit>::new()))).collect();
    let mut inputs: VecDeque<(NodeId, InputOf<Commit>)> = ids.clone().map(|id| (id, Input::Wake)).collect();
    let shares: Vec<_> = ids.skip(1).map(|id| (id, Bytes::new())).collect();
    let mut cost = Cost { messages: 0, forced: vec![0; votes.len() + 1] };
    let mut outcome = None;
    let mut is_begun = false;
    loop {
        let Some((id, input)) = inputs.pop_front() else {
            if core::mem::replace(&mut is_begun, true) {
                return (cost, outcome.expect("it is decided"));
            }
            // All have started, which also takes a record.
            cost.forced.fill(0);
            inputs.push_back((
                NodeId(0),
                Input::Submit { tag: Tag(0), command: Command::Begin { shares: shares.clone() } },
            ));
            continue;
        };
        let (node, out) = nodes.get_mut(&id).expect("one of them");
        node.step(Time::ZERO, input, out);
        let place = usize::try_from(id.0).expect("a small id");
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    cost.messages += 1;
                    inputs.push_back((to, Input::Receive { from: id, message }));
                }
                Effect::Persist { ticket, .. } => {
                    cost.forced[place] += usize::from(ticket.is_some());
                    inputs.extend(ticket.map(|ticket| (id, Input::Persisted(ticket))));
                }
                Effect::Emit(Event::Prepare { txn, .. }) => {
                    let command = Command::Vote { txn, vote: votes[place - 1] };
                    inputs.push_back((id, Input::Submit { tag: Tag(1), command }));
                }
                Effect::Emit(Event::Finish { txn, .. }) => {
                    inputs.push_back((id, Input::Submit { tag: Tag(2), command: Command::Done { txn } }));
                }
                Effect::Emit(Event::Decided { outcome: decided, .. }) => outcome = Some(decided),
                Effect::Emit(_) => {}
            }
        }
    }
}

#[test]
fn transactions_have_the_textbook_costs() {
    use Vote::{No, ReadOnly, Yes};
    for n in 2..6 {
        let mut forced = vec![2; n + 1];
        forced[0] = 1;
        assert_eq!(run(&vec![Yes; n]), (Cost { messages: 4 * n, forced }, Outcome::Commit));
        // An abort is neither forced nor acknowledged. A participant that has voted no need not be notified.
        let mut votes = vec![Yes; n];
        votes[n - 1] = No;
        let mut forced = vec![1; n + 1];
        forced[0] = 0;
        forced[n] = 0;
        assert_eq!(run(&votes), (Cost { messages: 3 * n - 1, forced }, Outcome::Abort));
        // Unlike in textbooks, a read-only vote is forced.
        let mut forced = vec![1; n + 1];
        forced[0] = 0;
        let read_only = Cost { messages: 2 * n, forced };
        assert_eq!(run(&vec![ReadOnly; n]), (read_only, Outcome::Commit));
    }
    // A single participant decides alone, and no other node records that.
    assert_eq!(run(&[Yes]), (Cost { messages: 2, forced: vec![0, 1] }, Outcome::Commit));
    assert_eq!(run(&[No]), (Cost { messages: 2, forced: vec![0, 1] }, Outcome::Abort));
    let mixed = Cost { messages: 4 + 2, forced: vec![1, 2, 1] };
    assert_eq!(run(&[Yes, ReadOnly]), (mixed, Outcome::Commit));
}
