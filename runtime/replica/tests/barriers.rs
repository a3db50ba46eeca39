//! A read barrier on a node that restores a snapshot in several steps.

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;
use quorate_raft::{Body, Message, Role};
use quorate_replica::{Command, Config, Event, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine};

use crate::lab::{Node, started_lab};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const MILLISECOND: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Restores one number per step.
#[derive(Default)]
struct List(Vec<usize>);

impl StateMachine for List {
    type Command = usize;
    type Reply = ();

    fn apply(&mut self, number: usize) {
        self.0.push(number);
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        for number in &self.0 {
            to.write(&Some(*number));
        }
        to.write(&None::<usize>);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        if from.is_new() {
            self.0.clear();
        }
        if let Some(number) = from.read()? {
            self.0.push(number);
            from.to_be_continued();
        }
        Ok(())
    }
}

fn is_read_response(message: &Message) -> bool {
    matches!(message.body, Body::AnsweredRead { .. })
}

#[test]
pub(crate) fn a_barrier_waits_for_the_end_of_a_restore() {
    const WRITES: usize = 50;

    let mut lab: Lab<Node<List>> = started_lab(0, &IDS, |id| {
        let mut raft = quorate_raft::Config::new(id, Voters::majority(IDS).unwrap());
        raft.log_keep_entries = 0;
        (Config::new(raft), List::default())
    });
    lab.run(2 * SECOND);
    let leader = IDS.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Leader).unwrap();
    let reader = IDS.into_iter().find(|id| *id != leader).unwrap();
    let length = |lab: &Lab<Node<List>>| lab.node(reader).unwrap().state().0.len();

    for number in 0..WRITES {
        lab.submit(leader, Command::Write(number));
    }
    lab.run(100 * MILLISECOND);
    assert_eq!(length(&lab), WRITES);

    // The follower asks for a read index, and the response is late. Meanwhile it misses a write and a compaction.
    lab.lose(move |_, to, _| to == reader);
    let barrier = lab.submit(reader, Command::ReadBarrier);
    lab.run(10 * MILLISECOND);
    lab.submit(leader, Command::Write(WRITES));
    lab.run(100 * MILLISECOND);
    lab.node_mut(leader).unwrap().request_compaction();
    lab.run(10 * MILLISECOND);
    let (_, _, response) = lab.lost().into_iter().find(|(_, _, message)| is_read_response(message)).unwrap();

    lab.lose(|_, _, message| is_read_response(message));
    let end = lab.now() + SECOND;
    while length(&lab) >= WRITES {
        assert!(lab.next_step(end).is_some(), "the follower restores no snapshot");
    }
    lab.take_events();
    lab.send(leader, reader, response);

    let (_, event) = lab.next_event(SECOND).unwrap();
    assert!(matches!(event, Event::Readable { tag, .. } if tag == barrier));
    assert_eq!(length(&lab), WRITES + 1);
}
