//! A log is applied only to the initial state with which its cluster began.
#![allow(clippy::disallowed_types, reason = "users store hash tables")]

use std::{
    assert_matches,
    collections::{BTreeMap, HashSet},
    time::Duration,
};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_replica::{
    Broken, Command, Config, Event, Failure, RaftConfig, Role, Seen, SnapshotReader, SnapshotWriter,
    StateMachine, Unreadable, read_state, replay,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::lab::{EntryKind, Lab, Node, config, kind_of, started_lab};

const MEMBERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const SECOND: Duration = Duration::from_secs(1);

/// A value that no command changes, and the number of commands.
struct Hall<T> {
    plan: T,
    bookings: u64,
}

const fn hall<T>(plan: T) -> Hall<T> {
    Hall { plan, bookings: 0 }
}

impl<T: Serialize + DeserializeOwned> StateMachine for Hall<T> {
    type Command = String;
    type Reply = u64;

    fn apply(&mut self, _: String) -> u64 {
        self.bookings += 1;
        self.bookings
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.plan);
        to.write(&self.bookings);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.plan = from.read()?;
        from.read_into(&mut self.bookings)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Plan {
    seats: u32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LaterPlan {
    seats: u64,
    balcony: Option<u32>,
    #[serde(default)]
    blocked: Vec<u32>,
}

/// The plan after a restart with another initial state.
fn restarted<Old, New>(config: &Config, old: Old, new: New) -> Result<New, Broken>
where
    Old: Serialize + DeserializeOwned,
    New: Clone + Serialize + DeserializeOwned,
{
    let mut node = Lab::start(config.clone(), hall(old));
    node.write("ann".into());

    let mut node = node.restart(config.clone(), hall(new));
    match node.replay() {
        Ok(hall) => {
            assert_eq!(hall.bookings, 1);
            Ok(hall.plan.clone())
        }
        Err(why) => {
            assert!(node.replica().state_with(Seen::default()).is_none());
            Err(why)
        }
    }
}

const fn later(seats: u64, balcony: Option<u32>) -> LaterPlan {
    LaterPlan { seats, balcony, blocked: Vec::new() }
}

#[test]
pub(crate) fn a_node_restarts_from_the_initial_state_in_its_log() {
    assert_eq!(restarted(&config(), Plan { seats: 100 }, Plan { seats: 50 }), Ok(Plan { seats: 100 }));
    assert_eq!(restarted(&config(), Plan { seats: 100 }, later(50, Some(20))), Ok(later(100, None)));
}

#[test]
pub(crate) fn a_node_stops_at_an_initial_state_with_a_field_that_it_would_drop() {
    let result = restarted(&config(), later(100, Some(20)), Plan { seats: 100 });
    assert_matches!(result, Err(Broken::Snapshot(_)));
}

#[test]
pub(crate) fn an_equal_initial_state_keeps_what_its_snapshot_omits() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Local {
        #[serde(skip)]
        port: u16,
    }

    assert_eq!(restarted(&config(), Local { port: 1 }, Local { port: 2 }).unwrap().port, 2);
}

#[test]
pub(crate) fn an_initial_state_that_exceeds_an_entry_is_compared_by_its_checksum() {
    let mut small = config();
    small.raft.proposal_bytes_max = 100;
    let seats = |count| (0..count).collect::<HashSet<u32>>();

    assert_eq!(restarted(&small, seats(1_000), seats(1_000)), Ok(seats(1_000)));
    assert_matches!(restarted(&small, seats(1_000), seats(999)), Err(Broken::InitialState(_)));
    assert!(restarted(&small, vec![None::<u8>; 1_000], vec![None::<u8>; 999]).is_err());
}

/// Logs have such checksums, so they must not change.
#[test]
fn the_checksum_of_an_initial_state_is_stable() {
    let mut small = config();
    small.raft.proposal_bytes_max = 50;
    let plan = (
        Plan { seats: 1 },
        -1,
        0.5,
        true,
        BTreeMap::from([(7, Bytes::from("a long name"))]),
        [None, Some('x')],
    );
    let mut node = Lab::start(small, hall(plan));
    node.write(String::new());

    let entry = node.disk().entries.back().unwrap().payload.data().unwrap();
    let (_length, form, checksum): (u8, u8, u64) = postcard::from_bytes(&entry[11..]).unwrap();
    assert_eq!((form, checksum), (1, 15_856_691_809_783_617_544));
}

#[test]
fn the_first_command_may_be_as_long_as_any_other() {
    let mut small = config();
    small.raft.proposal_bytes_max = 100;

    let is_applied = |node: &mut Lab<Hall<u8>>, length| {
        matches!(node.submit(Command::Write("x".repeat(length)))[..], [Event::Applied { .. }])
    };
    let mut used = Lab::start(small.clone(), hall(0));
    used.write(String::new());
    for length in 70..100 {
        let mut new = Lab::start(small.clone(), hall(0));
        assert_eq!(is_applied(&mut new, length), is_applied(&mut used, length), "{length}");
    }
}

#[test]
pub(crate) fn a_stopped_nodes_log_is_replayed_on_its_own_initial_state() {
    let mut node = Lab::start(config(), hall(100));
    node.write("ann".into());

    let mut rescued = hall(50);
    assert_eq!(replay(&mut rescued, node.disk()), Ok(()));
    assert_eq!((rescued.plan, rescued.bookings), (100, 1));
}

fn config_of(id: NodeId) -> Config {
    Config::new(RaftConfig::new(id, Voters::majority(MEMBERS).unwrap()))
}

fn cluster<S: StateMachine>(state: impl Fn(NodeId) -> S) -> quorate_machine::Lab<Node<S>> {
    let mut lab = started_lab(0, &MEMBERS, |id| (config_of(id), state(id)));
    lab.run(SECOND);
    lab
}

/// Each member has its id as its initial state.
fn assert_members_agree(
    config_of: fn(NodeId) -> Config,
    before: impl Fn(&mut quorate_machine::Lab<Node<Hall<u64>>>),
) {
    let mut lab = started_lab(0, &MEMBERS, |id| (config_of(id), hall(id.0)));
    lab.run(SECOND);
    before(&mut lab);
    lab.submit(NodeId(2), Command::Write("ann".into()));
    lab.run(SECOND);

    for id in MEMBERS {
        assert_eq!(lab.node(id).unwrap().state().plan, 2);
        lab.crash(id);
        lab.start(id, (config_of(id), hall(id.0))).unwrap();
    }
    lab.run(SECOND * 3);
    let states = MEMBERS.map(|id| lab.node(id).unwrap().state());
    assert_eq!(states.map(|hall| (hall.plan, hall.bookings)), [(2, 1); 3]);
}

#[test]
fn all_members_continue_from_the_initial_state_of_the_first_writer() {
    assert_members_agree(config_of, |_| {});
}

#[test]
pub(crate) fn a_requested_compaction_does_not_hide_the_initial_state() {
    assert_members_agree(config_of, |lab| {
        let tag = lab.submit(NodeId(3), Command::Compact);
        lab.run(SECOND);
        assert!(lab.take_events().contains(&(NodeId(3), Event::Done { tag })));
    });
}

#[test]
pub(crate) fn an_automatic_compaction_does_not_hide_the_initial_state() {
    fn eager(id: NodeId) -> Config {
        Config { snapshot_log_bytes_min: 1, ..config_of(id) }
    }

    // Only a node that restores its early snapshot treats it as a state with commands.
    assert_members_agree(eager, |lab| {
        lab.start(NodeId(3), (eager(NodeId(3)), hall(3))).unwrap();
        lab.run(SECOND);
    });
}

#[test]
pub(crate) fn a_state_that_the_application_has_stored_does_not_hide_the_initial_state() {
    assert_members_agree(config_of, |lab| restart_with_own_state(lab, NodeId(3)));
}

#[test]
pub(crate) fn a_later_first_command_does_not_replace_a_state_that_the_application_has_stored() {
    let mut lab = cluster(|id| hall(id.0));
    let is_leader = |id: &NodeId| lab.node(*id).unwrap().role() == Role::Leader;
    let leader = MEMBERS.into_iter().find(is_leader).unwrap();
    let [slow, other] = MEMBERS.into_iter().filter(|id| *id != leader).collect::<Vec<_>>()[..] else {
        panic!("two followers")
    };

    lab.lose(move |from, _, _| from == slow);
    lab.submit(slow, Command::Write("ann".into()));
    lab.submit(leader, Command::Write("ben".into()));
    lab.run(SECOND / 10);
    restart_with_own_state(&mut lab, other);
    lab.lose(|_, _, _| false);
    lab.run(SECOND * 3);

    let state = lab.node(other).unwrap().state();
    assert_eq!((state.plan, state.bookings), (leader.0, 2));
}

fn restart_with_own_state(lab: &mut quorate_machine::Lab<Node<Hall<u64>>>, id: NodeId) {
    let node = lab.node(id).unwrap();
    let state = Hall { plan: node.state().plan, bookings: node.state().bookings };
    let mut config = config_of(id);
    config.raft.applied = node.applied();

    lab.start(id, (config, state)).unwrap();
    lab.run(SECOND);
}

#[test]
pub(crate) fn a_log_that_is_full_of_elections_still_takes_a_first_command() {
    let mut small = config();
    small.raft.log_bytes_max = 1_000;
    small.snapshot_log_bytes_min = 500;

    let mut node = Lab::start(small.clone(), hall(100));
    for _ in 0..100 {
        node.replay().unwrap();
        node = node.restart(small.clone(), hall(100));
    }
    assert_eq!(node.write("ann".into()), 1);
}

#[test]
pub(crate) fn of_concurrent_first_commands_one_per_node_carries_the_state_and_only_the_first_counts() {
    let mut lab = cluster(|_| hall(100));
    for id in MEMBERS {
        for _ in 0..10 {
            lab.submit(id, Command::Write("ann".into()));
        }
    }
    lab.run(SECOND);

    let node = lab.node(NodeId(1)).unwrap();
    let kinds: Vec<_> = node.raft().entries().filter_map(|(_, entry)| kind_of(entry)).collect();
    assert_eq!(kinds[0], EntryKind::NamesAndInitialState);
    assert_eq!(kinds.iter().filter(|kind| **kind == EntryKind::NamesAndInitialState).count(), 3);
    assert_eq!(MEMBERS.map(|id| lab.node(id).unwrap().state().bookings), [30; 3]);
}

#[test]
fn the_next_command_carries_the_state_if_the_first_fails() {
    let mut lab = cluster(|_| hall(100));
    let too_large = lab.submit(NodeId(1), Command::Write("x".repeat(2 << 20)));
    lab.submit(NodeId(1), Command::Write("ann".into()));
    lab.run(SECOND);

    let is_rejected = |(_, event): &(_, Event<u64, u64>)| matches!(event, Event::Failed { tag, failure: Failure::TooLarge { .. } } if *tag == too_large);
    assert!(lab.take_events().iter().any(is_rejected));
    let first = lab.node(NodeId(2)).unwrap().raft().entries().find_map(|(_, entry)| kind_of(entry));
    assert_eq!(first, Some(EntryKind::NamesAndInitialState));
}

/// Writes the number of its commands in many pieces.
#[derive(Default)]
struct Slow {
    commands: u64,
    frozen: u64,
    pieces_left: u32,
}

const PIECES: u32 = 200;

impl StateMachine for Slow {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {
        self.commands += 1;
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if to.is_new() {
            self.frozen = self.commands;
            self.pieces_left = PIECES;
        }

        to.write(&self.frozen);
        self.pieces_left = self.pieces_left.saturating_sub(1);
        if self.pieces_left > 0 {
            to.to_be_continued();
        }
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        for _ in 0..PIECES {
            self.commands = from.read()?;
        }
        Ok(())
    }
}

#[test]
pub(crate) fn the_initial_state_does_not_spoil_a_snapshot_that_is_being_written() {
    let mut lab = cluster(|_| Slow::default());
    lab.submit(NodeId(1), Command::Write(()));
    lab.run(Duration::from_millis((PIECES / 2).into()));
    lab.submit(NodeId(2), Command::Snapshot);
    lab.run(SECOND);

    let snapshot = |(_, event)| if let Event::Snapshot { parts, .. } = event { Some(parts) } else { None };
    let parts = lab.take_events().into_iter().find_map(snapshot).unwrap();
    assert_eq!(read_state(&mut Slow::default(), &parts), Ok(()));
}

#[test]
fn a_snapshot_that_outlasts_the_first_write_serves_the_next() {
    let mut impatient = config();
    impatient.give_up_after = Duration::from_millis((PIECES / 2).into());
    impatient.raft.outcome_timeout = impatient.give_up_after;
    let mut node = Lab::start(impatient, Slow::default());
    node.disk();

    let events = node.submit(Command::Write(()));
    assert!(matches!(events[..], [Event::Failed { failure: Failure::Busy, .. }]), "{events:?}");
    node.disk();
    node.write(());
}

#[test]
pub(crate) fn a_first_command_that_was_never_committed_does_not_count() {
    let mut lab = cluster(|_| hall(100));
    let start = |lab: &mut quorate_machine::Lab<_>, id| lab.start(id, (config_of(id), hall(100))).unwrap();
    let leader = MEMBERS.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Leader).unwrap();
    let followers = MEMBERS.into_iter().filter(|id| *id != leader);

    for id in followers.clone() {
        lab.crash(id);
    }
    lab.submit(leader, Command::Write("ann".into()));
    lab.run(SECOND);
    lab.crash(leader);
    for id in followers {
        start(&mut lab, id);
    }
    lab.run(SECOND * 2);
    start(&mut lab, leader);
    lab.run(SECOND * 2);

    lab.submit(leader, Command::Write("ben".into()));
    lab.run(SECOND);
    let kinds: Vec<_> = lab.disk(leader).unwrap().entries.iter().filter_map(kind_of).collect();
    assert_eq!(kinds, [EntryKind::NamesAndInitialState]);
}
