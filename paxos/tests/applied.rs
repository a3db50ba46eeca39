//! Log compaction with `Log::compact_command`.
#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use core::time::Duration;

use quorate_paxos::{
    Lab, NodeId, Voters,
    log::{Applied, Command, Config, Event, Index, Log, Refusal},
};

const SECOND: Duration = Duration::from_secs(1);
const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const NODE: NodeId = IDS[0];
const CHUNK_BYTES: usize = 4;

fn config(id: NodeId) -> Config {
    let defaults = Config::new(id, Voters::majority(IDS).unwrap());
    Config { log_keep_entries: 0, snapshot_part_bytes_max: CHUNK_BYTES, ..defaults }
}

/// Two of the three nodes, which have committed two entries. Their events are unread.
fn lab() -> Lab<Log> {
    let mut lab = Lab::new();
    for id in &IDS[..2] {
        lab.start(*id, config(*id)).unwrap();
    }
    lab.submit(NODE, Command::ProposeAll(vec!["a".into(), "b".into()]));
    lab.run(2 * SECOND);
    lab
}

/// Handles the unread events of a node, and returns the state of the snapshot among them.
fn handle(lab: &mut Lab<Log>, id: NodeId, applied: &mut Applied) -> Option<Vec<u8>> {
    let mut restored = None;
    for (_, event) in lab.take_events().into_iter().filter(|(node, _)| *node == id) {
        if let Event::Restore { snapshot } = &event {
            restored = Some(snapshot.parts().concat());
        }
        applied.advance(event);
    }
    restored
}

/// The index at which the node would compact, or the index that it takes the application to have reached.
fn upto(lab: &Lab<Log>, id: NodeId, applied: &Applied) -> Result<Index, Index> {
    match lab.node(id).unwrap().compact_command(applied, "state") {
        Ok(Command::Compact { upto, .. }) => Ok(upto),
        Err(Refusal::NotApplied { applied, .. }) => Err(applied),
        other => unreachable!("{other:?}"),
    }
}

#[test]
fn a_state_of_any_size_reaches_a_restarted_node_and_a_late_one() {
    for length in [0, 1, CHUNK_BYTES, CHUNK_BYTES + 1, 10 * CHUNK_BYTES] {
        let state: Vec<u8> = (0..).take(length).collect();
        let mut lab = lab();
        let mut applied = Applied::new(lab.node(NODE).unwrap());
        handle(&mut lab, NODE, &mut applied);

        let command = lab.node(NODE).unwrap().compact_command(&applied, state.clone()).unwrap();
        lab.submit(NODE, command);
        lab.run(SECOND);
        lab.crash(IDS[1]);

        for id in [NODE, IDS[2]] {
            lab.start(id, config(id)).unwrap();
            let mut applied = Applied::new(lab.node(id).unwrap());
            lab.run(3 * SECOND);
            assert_eq!(handle(&mut lab, id, &mut applied).as_ref(), Some(&state), "{id}");
            assert_eq!(upto(&lab, id, &applied), Ok(Index(2)));
        }
    }
}

#[test]
fn a_state_is_rejected_while_entries_wait_for_the_application() {
    let mut lab = lab();
    let mut applied = Applied::new(lab.node(NODE).unwrap());
    assert_eq!(upto(&lab, NODE, &applied), Err(Index::ZERO));
    handle(&mut lab, NODE, &mut applied);
    assert_eq!(upto(&lab, NODE, &applied), Ok(Index(2)));

    lab.submit(NODE, Command::Propose("c".into()));
    lab.run(SECOND);
    assert_eq!(upto(&lab, NODE, &applied), Err(Index(2)));
    handle(&mut lab, NODE, &mut applied);
    assert_eq!(upto(&lab, NODE, &applied), Ok(Index(3)));
}

/// The application has emptied its state, and the replayed entries still wait for it.
#[test]
pub(crate) fn an_applied_of_an_earlier_start_is_rejected() {
    let mut lab = lab();
    let mut applied = Applied::new(lab.node(NODE).unwrap());
    handle(&mut lab, NODE, &mut applied);
    assert_eq!(upto(&lab, NODE, &applied), Ok(Index(2)));

    lab.start(NODE, config(NODE)).unwrap();
    lab.run(3 * SECOND);
    assert_eq!(lab.node(NODE).unwrap().status().delivered, Index(2));
    assert_eq!(upto(&lab, NODE, &applied), Err(Index::ZERO));
}

#[test]
pub(crate) fn a_state_that_has_missed_an_event_is_rejected() {
    let mut lab = lab();
    let mut applied = Applied::new(lab.node(NODE).unwrap());
    lab.take_events();

    lab.submit(NODE, Command::Propose("c".into()));
    lab.run(SECOND);
    handle(&mut lab, NODE, &mut applied);
    assert_eq!(upto(&lab, NODE, &applied), Err(Index::ZERO));
}

#[test]
fn a_stored_state_is_compacted_without_a_delivery_since_the_start() {
    let mut lab = lab();
    lab.start(NODE, Config { applied: Index(2), ..config(NODE) }).unwrap();
    lab.run(SECOND);

    let mut applied = Applied::new(lab.node(NODE).unwrap());
    handle(&mut lab, NODE, &mut applied);
    assert_eq!(applied, Applied::new(lab.node(NODE).unwrap()));
    assert_eq!(upto(&lab, NODE, &applied), Ok(Index(2)));
}
