//! A node that restarts: with a state that the application has kept, or with a long log to replay.

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;
use quorate_raft::Role;
use quorate_replica::{
    Command, Config, Event,
    detached::{self, Applier, Detached},
};

use crate::lab::{ReadNumber, TextLab, Texts, config, started_lab};

const ID: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

/// Writes commands of 1,000 bytes, one after the other.
fn write(lab: &mut TextLab, id: NodeId, commands: usize) {
    for _ in 0..commands {
        lab.submit(id, Command::Write("x".repeat(1_000)));
        lab.run(Duration::from_millis(10));
    }
}

/// Restarts a node with its state, and with the index up to which that state is applied.
fn restart_with_state(lab: &mut TextLab, mut config: Config) {
    let node = lab.node(config.raft.id).unwrap();
    config.raft.applied = node.applied();
    let state = Texts { count: node.state().count, padding: 0 };
    lab.start(config.raft.id, (config, state)).unwrap();
}

/// Starts three nodes, and writes this number of commands. Also returns the configuration of a follower.
fn cluster(commands: usize, adjust: fn(&mut Config)) -> (TextLab, Config) {
    let ids = [1, 2, 3].map(NodeId);
    let config = |id| {
        let mut config = Config::new(quorate_raft::Config::new(id, Voters::majority(ids).unwrap()));
        adjust(&mut config);
        config
    };

    let mut lab: TextLab = started_lab(0, &ids, |id| (config(id), Texts::default()));
    lab.run(SECOND);
    write(&mut lab, ID, commands);
    lab.run(SECOND);
    lab.take_events();

    let follower = ids.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Follower).unwrap();
    (lab, config(follower))
}

#[test]
pub(crate) fn a_state_that_the_application_has_kept_continues_at_its_index() {
    let (mut lab, config) = cluster(3, |_| {});
    let id = config.raft.id;
    let applied = lab.node(id).unwrap().applied();
    let seen = lab.node(id).unwrap().seen();
    restart_with_state(&mut lab, config);

    let node = lab.node(id).unwrap();
    assert_eq!(node.applied(), applied);
    assert_eq!(node.seen(), seen);
    assert_eq!(node.state_with(seen).map(|state| state.count), Some(3));

    let tag = lab.submit(id, Command::Snapshot);
    lab.run(SECOND);
    let snapshot_index = lab.take_events().into_iter().find_map(|(_, event)| match event {
        Event::Snapshot { tag: answered, upto, .. } if answered == tag => Some(upto),
        _ => None,
    });
    assert_eq!(snapshot_index, Some(applied));

    write(&mut lab, id, 1);
    assert_eq!(lab.node(id).unwrap().state().count, 4);
}

/// No single run applies enough for a snapshot.
#[test]
pub(crate) fn the_log_before_a_kept_state_counts_towards_the_next_snapshot() {
    let config = Config { snapshot_log_bytes_min: 20_000, ..config() };
    let mut lab: TextLab = started_lab(0, &[ID], |_| (config.clone(), Texts::default()));

    for _ in 0..20 {
        lab.run(SECOND);
        write(&mut lab, ID, 5);
        restart_with_state(&mut lab, config.clone());
    }

    lab.run(SECOND);
    let node = lab.node(ID).unwrap();
    let entries_after_snapshot = node.applied().distance_from(node.raft().status().snapshot.index);
    assert_eq!(node.state().count, 100, "{node:?}");
    assert!(entries_after_snapshot < 30, "{node:?}");
}

/// The node restarts with a limit that its log exceeds. Its state keeps up with the replay, and its clients
/// keep writing.
#[test]
pub(crate) fn a_full_log_is_not_compacted_after_each_batch_of_its_replay() {
    let (cluster, mut config) = cluster(600, |config| config.raft.batch_entries_max = 1);
    config.raft.log_bytes_max = 400_000;
    config.snapshot_log_bytes_min = 200_000;
    let id = config.raft.id;
    let mut state = Applier::new(Texts::default(), &config);
    let mut lab: Lab<Detached<Texts, ReadNumber<Texts>>> = Lab::new();
    lab.replace_disk(id, cluster.disk(id).unwrap().clone());
    lab.start(id, config).unwrap();

    for _ in 0..700 {
        lab.submit(id, detached::Command::Ask(Command::Write("x".repeat(1_000))));
        lab.run(Duration::ZERO);
        for (_, event) in lab.take_events() {
            if let detached::Event::Work(job) = event {
                state.push(job);
            }
        }

        while let Some(done) = state.work(lab.now()) {
            lab.submit(id, detached::Command::Done(done));
        }

        // Each step of the replay takes a millisecond.
        lab.pause(id);
        lab.run(Duration::from_millis(1));
        lab.resume(id);
    }

    // A snapshot is due after 100 to 200 of these commands.
    let compactions = lab.node(id).unwrap().counters().compactions;
    assert!(state.state().count > 590, "{compactions} snapshots of {:?}", state.state());
    assert!((1..=7).contains(&compactions), "{compactions} snapshots of {:?}", state.state());
}
