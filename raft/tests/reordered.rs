//! Networks that reorder messages.

use core::{cell::Cell, time::Duration};
use std::rc::Rc;

use quorate_machine::{NodeId, Rng};
use quorate_quorum::Voters;
use quorate_raft::{Body, Command, Config, Index, Role};
use quorate_subjects::raft::started_lab;

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const CHUNKS: u32 = 200;

fn config(id: NodeId) -> Config {
    let voters = Voters::majority(IDS).expect("distinct ids");
    Config { log_keep_entries: 0, ..Config::new(id, voters) }
}

#[test]
pub(crate) fn an_overtaken_commit_is_not_forgotten() {
    let mut lab = started_lab(0, &IDS, |id| config(id).into());
    lab.run(Duration::from_secs(2));
    let leads = |id: &NodeId| lab.node(*id).is_some_and(|node| node.status().role == Role::Leader);
    let leader = IDS.into_iter().find(leads).expect("a leader");
    let slow = IDS.into_iter().find(|id| *id != leader).expect("a follower");
    let before = lab.node(slow).map(|node| node.status().delivered);

    let heartbeat = config(leader).heartbeat;
    let on_time = Duration::from_millis(1);
    lab.delay(move |_, to, message| {
        let has_entries = matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty());
        if has_entries && to == slow { heartbeat + 2 * on_time } else { on_time }
    });
    lab.submit(leader, Command::Propose("hello".into()));
    lab.run(heartbeat + 4 * on_time);
    assert!(lab.node(slow).map(|node| node.status().delivered) > before);
}

#[test]
pub(crate) fn overtaken_chunks_are_sent_about_once() {
    let mut lab = started_lab(0, &IDS, |id| config(id).into());
    lab.crash(IDS[2]);
    lab.submit(IDS[0], Command::Propose("hello".into()));
    lab.run(Duration::from_secs(2));
    for id in [IDS[0], IDS[1]] {
        let upto = lab.node(id).map_or(Index::ZERO, |node| node.status().delivered);
        lab.submit(id, Command::CompactChunks { upto, chunks: vec!["part".into(); CHUNKS as usize] });
    }
    lab.run(Duration::from_secs(1));

    let sent = Rc::new(Cell::new(0));
    let count = Rc::clone(&sent);
    let mut rng = Rng::new(1);
    lab.lose(move |_, _, message| {
        count.set(count.get() + u32::from(matches!(message.body, Body::Snapshot { .. })));
        count.get() > 10 * CHUNKS // stops a leader that retransmits too much
    });
    lab.delay(move |_, _, _| Duration::from_micros(1_000 + rng.below(100)));
    lab.start(IDS[2], config(IDS[2]).into()).expect("a valid configuration");
    lab.run(Duration::from_secs(1));
    assert!(lab.node(IDS[2]).is_some_and(|node| node.status().delivered > Index::ZERO));
    assert!(sent.get() < 2 * CHUNKS);
}
