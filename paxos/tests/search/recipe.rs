//! The guide's recipe for a lost majority. The search tests it on random disks.

use core::time::Duration;

use quorate_paxos::log::{
    Command, Config, Durable, Event, Image, Index, Lab, Log, NodeId, Seed, Status, Time, Voters,
};
use quorate_subjects::paxos::log::started_lab;

/// Chooses the survivor whose log has the most acknowledged writes.
pub(super) fn best_survivor(survivors: &[Log]) -> Option<&Log> {
    let informed = survivors.iter().max_by_key(|log| log.status().committed)?;
    let Status { epoch, committed, .. } = informed.status();
    let has_all_committed =
        |log: &&Log| log.status().epoch == epoch && log.ballot_at(committed) == informed.ballot_at(committed);

    let candidates = survivors.iter().filter(has_all_committed);
    candidates.max_by_key(|log| (log.status().vote, log.status().last.index))
}

/// Applies the snapshot of a survivor's WAL, and all later entries. This application concatenates its proposals.
fn final_state(wal: &Image) -> Vec<u8> {
    let mut state = Vec::new();
    let mut applied = Index::ZERO;
    if let Some(snapshot) = &wal.snapshot {
        state = snapshot.parts().concat();
        applied = snapshot.last.index;
    }

    // The log can begin before the end of the snapshot. A membership change has no data.
    for (index, entry) in (wal.base.index.next().0..).map(Index).zip(&wal.entries) {
        if index > applied
            && let Some(data) = entry.payload.data()
        {
            state.extend(data);
        }
    }
    state
}

const SECOND: Duration = Duration::from_secs(1);

fn config(id: NodeId, voters: u64) -> Config {
    Config::new(id, Voters::majority((1..=voters).map(NodeId)).expect("distinct ids"))
}

/// A cluster, its leader, and one of its followers.
fn elected(voters: u64) -> (Lab<Log>, NodeId, NodeId) {
    let mut lab = started_lab((1..=voters).map(|id| config(NodeId(id), voters)));
    lab.run(5 * SECOND);
    let leader = lab.node(NodeId(1)).and_then(Log::leader).expect("a leader");
    (lab, leader, NodeId(leader.0 % voters + 1))
}

/// Returns as soon as the write is acknowledged.
fn write(lab: &mut Lab<Log>, node: NodeId, text: &'static str) {
    let write = lab.submit(node, Command::Propose(text.into()));
    while !matches!(lab.next_event(SECOND).expect("an outcome"), (_, Event::Proposed { tag, .. }) if tag == write)
    {
    }
}

/// The state with which the new cluster starts.
fn rescued(lab: &Lab<Log>, survivors: &[NodeId], voters: u64) -> Vec<u8> {
    let wal = |id| lab.disk(id).expect("a valid WAL");
    let recover = |&id| Log::recover(config(id, voters), wal(id).clone(), Seed::from_parts(0, 0), Time::ZERO);
    let survivors: Vec<Log> =
        survivors.iter().map(recover).collect::<Result<_, _>>().expect("their own WALs");
    let best = best_survivor(&survivors).expect("a survivor").status();

    let records =
        config(NodeId(1), 1).bootstrap(best.last, final_state(wal(best.id)), Seed::from_parts(99, 0));
    let mut image = Image::default();
    for record in records.expect("a valid start") {
        Log::absorb(&mut image, record).expect("records that fit");
    }
    image.snapshot.expect("the state").parts().concat()
}

#[test]
fn the_guide_has_this_recipe() {
    let source = include_str!("recipe.rs").replace("pub(super) ", "");
    let start = source.find("/// Chooses").expect("the first function");
    let end = source.find("const SECOND").expect("the tests");
    assert!(include_str!("../../docs/guide.md").contains(&source[start..end]));
}

#[test]
fn a_write_is_kept_although_the_survivor_has_not_recorded_its_commit() {
    for quiet in [Duration::ZERO, 60 * SECOND] {
        let (mut lab, leader, survivor) = elected(2);
        write(&mut lab, leader, "x");
        lab.run(quiet);

        assert_eq!(lab.disk(survivor).expect("a valid WAL").committed, Index::ZERO);
        assert_eq!(rescued(&lab, &[survivor], 2), b"x");
    }
}

#[test]
fn entries_in_the_snapshot_are_applied_once_and_a_membership_change_is_skipped() {
    let (mut lab, leader, survivor) = elected(2);
    write(&mut lab, leader, "a");
    lab.run(SECOND);
    lab.submit(survivor, Command::Compact { upto: Index(1), state: "a".into() });
    lab.submit(leader, Command::ChangeVoters(config(leader, 2).voters));
    lab.run(2 * SECOND);
    write(&mut lab, leader, "b");

    let wal = lab.disk(survivor).expect("a valid WAL");
    assert!(wal.snapshot.is_some() && wal.entries.len() == 3, "{wal:?}");
    assert_eq!(rescued(&lab, &[survivor], 2), b"ab");
}

/// The voter has the higher vote, but only the joining node has fetched the last write.
#[test]
fn a_survivor_without_a_vote_can_have_the_best_log() {
    let (mut lab, leader, voter) = elected(3);
    write(&mut lab, leader, "a");
    lab.run(SECOND);
    lab.crash(voter);
    write(&mut lab, leader, "b");

    let joining = NodeId(4);
    lab.start(joining, config(joining, 3)).expect("an empty WAL");
    lab.run(5 * SECOND);
    assert_eq!(rescued(&lab, &[voter], 3), b"a");
    assert_eq!(rescued(&lab, &[voter, joining], 3), b"ab");
}
