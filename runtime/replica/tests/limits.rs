//! A log is compacted before it is full, whatever the sizes of commands, records and states.

use core::{hash::Hasher, time::Duration};
use std::collections::VecDeque;

use quorate_machine::{Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Tag, Ticket, Time};
use quorate_quorum::Voters;
use quorate_replica::{
    Broken, Command, Config, Event, Failure,
    on_leader::{self, OnLeader},
};
use quorate_sim::depth::is_full;

use crate::lab::{TextLab, Texts};

const ID: NodeId = NodeId(1);
const STATE_BYTES: usize = 140 << 10;

fn raft() -> quorate_raft::Config {
    quorate_raft::Config::new(ID, Voters::majority([ID]).unwrap())
}

/// The state is larger than half of the log, and commands are smaller than the log's overhead per entry.
#[test]
pub(crate) fn small_commands_do_not_fill_the_log_of_a_large_state() {
    let raft = quorate_raft::Config { log_bytes_max: 256 << 10, log_keep_entries: 4, ..raft() };
    let config = Config { snapshot_log_bytes_min: 64 << 10, ..Config::new(raft) };
    for seed in 0..if is_full() { 3 } else { 1 } {
        // Nodes wait for a random part of the limit.
        let mut lab = TextLab::with_seed(seed);
        lab.start(ID, (config.clone(), Texts { count: 0, other: STATE_BYTES })).unwrap();
        for _ in 0..12_000 {
            lab.submit(ID, Command::Write(String::new()));
            lab.run(Duration::from_millis(1));
        }
        lab.run(Duration::from_secs(1));
        while let Some((_, event)) = lab.next_event(Duration::ZERO) {
            assert!(!matches!(event, Event::Failed { .. }), "{event:?}");
        }
        lab.submit(ID, Command::Write(String::new()));
        let event = lab.next_event(Duration::from_secs(60));
        assert!(matches!(event, Some((_, Event::Applied { .. }))), "{event:?}");
    }
}

/// Writes the records that it is given, and keeps the last ten.
#[derive(Clone, Debug)]
struct Tape {
    kept: VecDeque<Vec<u8>>,
    waiting: VecDeque<(Ticket, Tag)>,
}

impl Machine for Tape {
    type Message = ();
    type Command = Vec<Vec<u8>>;
    type Record = Vec<u8>;
    type Event = Tag;

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag, command } => {
                let tickets = command.into_iter().map(|record| {
                    keep(&mut self.kept, record.clone());
                    out.persist(record)
                });
                self.waiting.extend(tickets.last().map(|last| (last, tag)));
            }
            Input::Persisted(upto) => {
                let durable = self.waiting.iter().take_while(|(ticket, _)| *ticket <= upto).count();
                for (_, tag) in self.waiting.drain(..durable) {
                    out.emit(tag);
                }
            }
            Input::Receive { .. } | Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        hasher.write_usize(self.kept.len());
    }
}

impl Durable for Tape {
    type Config = ();
    type Image = VecDeque<Vec<u8>>;
    type Error = String;

    fn absorb(image: &mut Self::Image, record: Vec<u8>) -> Result<(), String> {
        keep(image, record);
        Ok(())
    }

    fn recover((): (), kept: Self::Image, _: u64, _: Time) -> Result<Self, String> {
        Ok(Self { kept, waiting: VecDeque::new() })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Vec<u8>)) {
        for bytes in &self.kept {
            record(bytes.clone());
        }
    }
}

fn keep(kept: &mut VecDeque<Vec<u8>>, record: Vec<u8>) {
    kept.push_back(record);
    if kept.len() > 10 {
        kept.pop_front();
    }
}

/// Writes records of this length in one step after the other. Returns how many steps were answered.
fn write(raft: quorate_raft::Config, steps: usize, records: usize, bytes: usize) -> usize {
    let config =
        on_leader::Config::<Tape> { raft, machine: (), tag_of: |tag| Some(*tag), records_max: 1_000 };
    let mut lab: Lab<OnLeader<Tape>> = Lab::new();
    lab.start(ID, config).unwrap();
    lab.run(Duration::from_secs(3));

    let mut answered = 0;
    for _ in 0..steps {
        while lab.next_event(Duration::ZERO).is_some() {}
        let tag = lab.submit(ID, vec![vec![7; bytes]; records]);
        let event = lab.next_event(Duration::from_secs(1));
        if matches!(event, Some((_, on_leader::Event::Machine(answered_tag))) if answered_tag == tag) {
            answered += 1;
        }
    }

    answered
}

#[test]
pub(crate) fn a_step_may_write_more_than_a_message_holds() {
    assert_eq!(write(raft(), 3, 1_100, 1_000), 3);
}

#[test]
pub(crate) fn few_long_records_do_not_fill_the_log() {
    assert_eq!(write(quorate_raft::Config { log_bytes_max: 100_000, ..raft() }, 300, 1, 1_000), 300);
}

/// One record is longer than a snapshot chunk.
#[test]
pub(crate) fn a_machine_may_have_records_of_any_length() {
    let divisor = if is_full() { 1 } else { 64 };
    for snapshot_part_bytes_max in [(256 << 10) / divisor, 1_000 / divisor, 1] {
        let raft =
            quorate_raft::Config { log_bytes_max: (1 << 20) / divisor, snapshot_part_bytes_max, ..raft() };
        assert_eq!(write(raft, 20, 1, 300_000 / divisor), 20, "parts of {snapshot_part_bytes_max} bytes");
    }
}

/// The records of one step fill the log several times, or more often than Raft takes commands at a time.
#[test]
pub(crate) fn records_wait_while_the_log_is_full() {
    let short = quorate_raft::Config { log_bytes_max: 50_000, ..raft() };
    assert_eq!(write(short, 10, 300, 1_000), 10);
    let few = quorate_raft::Config { outstanding_max: 1, batch_bytes_max: 3_000, ..raft() };
    let few = quorate_raft::Config { proposal_bytes_max: 1_500, snapshot_part_bytes_max: 1_500, ..few };
    assert_eq!(write(few, 10, 30, 1_000), 10);
}

/// Writes a text on the first node, again and again while that is busy. Returns whether it was applied.
fn write_text(lab: &mut TextLab, bytes: usize) -> bool {
    (0..20).any(|attempt| {
        lab.run(Duration::from_millis(20 * attempt));
        while lab.next_event(Duration::ZERO).is_some() {}
        let tag = lab.submit(ID, Command::Write("x".repeat(bytes)));
        loop {
            match lab.next_event(Duration::from_secs(1)) {
                Some((_, Event::Applied { tag: of, .. })) if of == tag => return true,
                Some((_, Event::Failed { failure: Failure::Busy, .. })) | None => return false,
                Some((_, Event::Failed { failure, .. })) => panic!("{failure}"),
                Some(_) => {}
            }
        }
    })
}

/// Whatever the limits and sizes are, a full log recovers by itself.
#[test]
pub(crate) fn a_full_log_is_always_compacted() {
    const LOG_BYTES_MAX: usize = 10_000;
    let sizes: [&[usize]; 6] =
        [&[50], &[40, 5_600], &[2_000, 7_900], &[2_500], &[2_300, 2_300, 6_000], &[9_900]];
    let mut stuck = Vec::new();
    let mut combinations = 0;
    for log_keep_entries in [0, 1, 2, 16, 4096] {
        for (snapshot_part_bytes_max, snapshot_parts_max) in [(1, 1), (16, 2), (1_000, 65_536)] {
            let cases = [0, 3_000].into_iter().flat_map(|other| sizes.map(|sizes| (other, sizes)));
            for (other, sizes) in cases {
                // The quick tier tries every eleventh combination.
                let is_chosen = is_full() || combinations % 11 == 0;
                combinations += 1;
                if !is_chosen {
                    continue;
                }

                let limits = quorate_raft::Config {
                    log_bytes_max: LOG_BYTES_MAX,
                    log_keep_entries,
                    snapshot_part_bytes_max,
                    snapshot_parts_max,
                    ..raft()
                };

                let config =
                    Config { snapshot_log_bytes_min: LOG_BYTES_MAX as u64 / 2, ..Config::new(limits) };
                let mut lab = TextLab::with_seed(7);
                lab.start(ID, (config.clone(), Texts { count: 0, other })).unwrap();
                lab.run(Duration::from_secs(1));

                let count = LOG_BYTES_MAX * 3 / (sizes[0] + 50);
                let mut lengths = sizes.iter().cycle().take(count);
                if !lengths.all(|bytes| write_text(&mut lab, *bytes)) {
                    let parts = (snapshot_part_bytes_max, snapshot_parts_max);
                    stuck.push(format!(
                        "{log_keep_entries} kept, parts {parts:?}, state {other}, commands {sizes:?}"
                    ));
                }
            }
        }
    }

    assert!(stuck.is_empty(), "{} stuck:\n{}", stuck.len(), stuck.join("\n"));
}

/// A command that is larger than the whole log can never be written, and is rejected.
#[test]
pub(crate) fn a_command_larger_than_the_log_is_rejected_as_too_large() {
    let raft = quorate_raft::Config { log_bytes_max: 10_000, ..raft() };
    let mut lab = TextLab::new();
    let config = Config { snapshot_log_bytes_min: 5_000, ..Config::new(raft) };
    lab.start(ID, (config, Texts { count: 0, other: 0 })).unwrap();
    lab.run(Duration::from_secs(1));
    while lab.next_event(Duration::ZERO).is_some() {}
    lab.submit(ID, Command::Write("x".repeat(11_000)));

    let event = lab.next_event(Duration::from_secs(10));
    assert!(
        matches!(event, Some((_, Event::Failed { failure: Failure::TooLarge { max: 10_000, .. }, .. }))),
        "{event:?}"
    );
}

/// A node that was down needs the leader's snapshot, which is larger than its limits allow. It reports that,
/// and catches up with higher limits.
#[test]
pub(crate) fn a_node_reports_a_snapshot_that_exceeds_its_limits() {
    let ids = [1, 2, 3].map(NodeId);
    let config = |id, snapshot_parts_max| {
        let raft = quorate_raft::Config {
            log_bytes_max: 10_000,
            log_keep_entries: 0,
            snapshot_part_bytes_max: 1_000,
            snapshot_parts_max,
            ..quorate_raft::Config::new(id, Voters::majority(ids).unwrap())
        };
        let config = Config { snapshot_log_bytes_min: 5_000, ..Config::new(raft) };
        (config, Texts { count: 0, other: 30_000 })
    };

    let mut lab = TextLab::new();
    for id in ids {
        lab.start(id, config(id, 16)).unwrap();
    }

    lab.run(Duration::from_secs(2));
    lab.crash(NodeId(3));
    lab.run(Duration::from_secs(3)); // it may have led
    assert!((0..40).all(|_| write_text(&mut lab, 1_000)), "the others go on");

    lab.start(NodeId(3), config(NodeId(3), 16)).unwrap();
    let mut events = core::iter::from_fn(|| lab.next_event(Duration::from_secs(5))).take(1_000);
    let broken =
        events.find_map(|(id, event)| if let Event::Broken(why) = event { Some((id, why)) } else { None });
    let Some((NodeId(3), why @ Broken::SnapshotTooLarge { .. })) = broken else { panic!("{broken:?}") };
    assert!(why.to_string().contains("snapshot_parts_max"), "{why}");

    lab.crash(NodeId(3));
    lab.start(NodeId(3), config(NodeId(3), 64)).unwrap();
    lab.run(Duration::from_secs(5));
    assert_eq!(lab.node(NodeId(3)).unwrap().state().count, 40);
}

/// One limit after the other is 1, 2 or 16. A node that was down catches up all the same.
#[test]
pub(crate) fn a_node_catches_up_whichever_limit_is_small() {
    let ids = [1, 2, 3].map(NodeId);
    let adjust: [fn(&mut Config, usize); 9] = [
        |config, limit| config.raft.batch_entries_max = limit,
        |config, limit| config.raft.inflight_messages_max = limit,
        |config, limit| config.raft.inflight_bytes_max = limit,
        |config, limit| config.raft.outstanding_max = limit,
        |config, limit| config.raft.snapshot_part_bytes_max = limit,
        |config, limit| config.raft.log_keep_entries = limit as u64,
        |config, limit| config.commands_max = limit,
        |config, limit| config.snapshot_piece_bytes = limit,
        |config, limit| config.snapshot_log_bytes_min = limit as u64,
    ];

    for (nth, adjust) in adjust.into_iter().enumerate() {
        for limit in [1, 2, 16] {
            let config = |id| {
                let voters = Voters::majority(ids).unwrap();
                let raft =
                    quorate_raft::Config { log_bytes_max: 10_000, ..quorate_raft::Config::new(id, voters) };
                let mut config = Config { snapshot_log_bytes_min: 5_000, ..Config::new(raft) };
                adjust(&mut config, limit);
                (config, Texts { count: 0, other: 300 })
            };

            let mut lab = TextLab::new();
            for id in ids {
                lab.start(id, config(id)).unwrap();
            }

            lab.run(Duration::from_secs(2));
            lab.crash(NodeId(3));
            lab.run(Duration::from_secs(3)); // it may have led
            assert!((0..30).all(|_| write_text(&mut lab, 1_000)), "limit {nth} is {limit}");

            lab.start(NodeId(3), config(NodeId(3))).unwrap();
            lab.run(Duration::from_secs(5));
            let counts = ids.map(|id| lab.node(id).unwrap().state().count);
            assert_eq!(counts, [30; 3], "limit {nth} is {limit}");
        }
    }
}

/// The limit of the log caps the distance between snapshots. The node reports that from its first snapshot
/// on, even after a restart.
#[test]
pub(crate) fn a_state_that_outgrows_the_log_names_the_limit_that_it_needs() {
    for (other, wanted) in [(4_000, None), (6_000, Some(2 * (6_000 + 9)))] {
        let raft = quorate_raft::Config { log_bytes_max: 10_000, ..raft() };
        let config = Config { snapshot_log_bytes_min: 2_000, ..Config::new(raft) };
        let mut lab = TextLab::new();
        lab.start(ID, (config.clone(), Texts { count: 0, other })).unwrap();
        lab.run(Duration::from_secs(1));
        assert!((0..10).all(|_| write_text(&mut lab, 1_000)));

        lab.run(Duration::from_secs(1));
        assert_eq!(lab.node(ID).unwrap().log_bytes_wanted(), wanted);

        lab.start(ID, (config, Texts { count: 0, other })).unwrap();
        assert_eq!(lab.node(ID).unwrap().log_bytes_wanted(), wanted);
    }
}

/// The follower must compact all that is committed before Raft lets it exceed its limit.
#[test]
fn a_new_leader_commits_a_tail_that_exceeds_its_followers_limit() {
    let ids = [1, 2, 3].map(NodeId);
    let settings = |id, log_bytes_max| {
        let defaults = quorate_raft::Config::new(id, Voters::majority(ids).unwrap());
        let raft = quorate_raft::Config { log_bytes_max, batch_entries_max: 4, ..defaults };
        (Config { snapshot_log_bytes_min: 5_000, ..Config::new(raft) }, Texts::default())
    };

    let mut lab = TextLab::new();
    for id in ids {
        lab.start(id, settings(id, 1_000_000)).unwrap();
    }

    lab.run(Duration::from_secs(2));

    let leader = lab.node(ID).unwrap().raft().leader().unwrap();
    let followers: Vec<_> = ids.into_iter().filter(|id| *id != leader).collect();
    for id in &followers {
        lab.crash(*id);
    }

    for _ in 0..100 {
        lab.submit(leader, Command::Write("x".repeat(1_000)));
    }

    lab.run(Duration::from_secs(2));

    lab.start(followers[0], settings(followers[0], 10_000)).unwrap();
    lab.run(Duration::from_secs(5));
    assert_eq!(lab.node(followers[0]).unwrap().state().count, 100);
}
