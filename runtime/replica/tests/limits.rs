//! A log is compacted before it is full, whatever the sizes of commands, records and states.

use core::{hash::Hasher, time::Duration};
use std::collections::VecDeque;

use quorate_machine::{Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Seed, Tag, Ticket, Time};
use quorate_quorum::Voters;
use quorate_replica::{
    Broken, Command, Config, Event, Failure,
    on_leader::{self, OnLeader},
};
use quorate_sim::depth::is_full;

use crate::lab::{TextLab, Texts, started_lab};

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
        let mut lab: TextLab =
            started_lab(seed, &[ID], |_| (config.clone(), Texts { count: 0, padding: STATE_BYTES }));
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
                let mut last_ticket = None;
                for record in command {
                    keep(&mut self.kept, record.clone());
                    last_ticket = Some(out.persist(record));
                }
                if let Some(ticket) = last_ticket {
                    self.waiting.push_back((ticket, tag));
                }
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

    fn recover((): (), kept: Self::Image, _: Seed, _: Time) -> Result<Self, String> {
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

/// What a test writes to a [`Tape`].
#[derive(Clone, Copy)]
struct Load {
    steps: usize,
    records_per_step: usize,
    record_bytes: usize,
}

/// Submits one step after the other, and asserts that each is answered.
#[track_caller]
fn assert_all_written(raft: quorate_raft::Config, load: Load) {
    let config =
        on_leader::Config::<Tape> { raft, machine: (), tag_of: |tag| Some(*tag), records_max: 1_000 };
    let mut lab: Lab<OnLeader<Tape>> = started_lab(0, &[ID], |_| config.clone());
    lab.run(Duration::from_secs(3));

    for step in 0..load.steps {
        lab.run(Duration::ZERO);
        lab.take_events();
        let tag = lab
            .submit(ID, on_leader::Command::Machine(vec![vec![7; load.record_bytes]; load.records_per_step]));
        let event = lab.next_event(Duration::from_secs(1));
        assert_eq!(event, Some((ID, on_leader::Event::Machine(tag))), "step {step}");
    }
}

#[test]
pub(crate) fn a_step_may_write_more_than_a_message_holds() {
    assert_all_written(raft(), Load { steps: 3, records_per_step: 1_100, record_bytes: 1_000 });
}

#[test]
pub(crate) fn few_long_records_do_not_fill_the_log() {
    let raft = quorate_raft::Config { log_bytes_max: 100_000, ..raft() };
    assert_all_written(raft, Load { steps: 300, records_per_step: 1, record_bytes: 1_000 });
}

/// One record is longer than a snapshot chunk.
#[test]
pub(crate) fn a_machine_may_have_records_of_any_length() {
    let divisor = if is_full() { 1 } else { 64 };
    for snapshot_part_bytes_max in [(256 << 10) / divisor, 1_000 / divisor, 1] {
        let raft =
            quorate_raft::Config { log_bytes_max: (1 << 20) / divisor, snapshot_part_bytes_max, ..raft() };
        println!("chunks of {snapshot_part_bytes_max} bytes");
        assert_all_written(raft, Load { steps: 20, records_per_step: 1, record_bytes: 300_000 / divisor });
    }
}

/// The records of one step fill the log several times, or need more commands than Raft accepts at a time.
#[test]
pub(crate) fn records_wait_while_the_log_is_full() {
    let short_log = quorate_raft::Config { log_bytes_max: 50_000, ..raft() };
    assert_all_written(short_log, Load { steps: 10, records_per_step: 300, record_bytes: 1_000 });

    let one_command = quorate_raft::Config {
        outstanding_max: 1,
        batch_bytes_max: 3_000,
        proposal_bytes_max: 1_500,
        snapshot_part_bytes_max: 1_500,
        ..raft()
    };
    assert_all_written(one_command, Load { steps: 10, records_per_step: 30, record_bytes: 1_000 });
}

/// Writes a text on the first node, and retries while that node is busy. Returns whether it was applied.
fn write_text(lab: &mut TextLab, bytes: usize) -> bool {
    (0..20).any(|attempt| {
        lab.run(Duration::from_millis(20 * attempt));
        lab.take_events();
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

/// The limits of a node with a short log, and the sizes of its state and commands.
#[derive(Debug)]
struct Sizes {
    log_keep_entries: u64,
    snapshot_part_bytes_max: usize,
    snapshot_parts_max: u32,
    padding: usize,
    /// The lengths that the commands take in turn.
    command_bytes: &'static [usize],
}

impl Sizes {
    const LOG_BYTES_MAX: usize = 10_000;

    fn all() -> Vec<Self> {
        let commands: [&[usize]; 6] =
            [&[50], &[40, 5_600], &[2_000, 7_900], &[2_500], &[2_300, 2_300, 6_000], &[9_900]];

        let mut all = Vec::new();
        for log_keep_entries in [0, 1, 2, 16, 4096] {
            for (snapshot_part_bytes_max, snapshot_parts_max) in [(1, 1), (16, 2), (1_000, 65_536)] {
                for padding in [0, 3_000] {
                    for command_bytes in commands {
                        all.push(Self {
                            log_keep_entries,
                            snapshot_part_bytes_max,
                            snapshot_parts_max,
                            padding,
                            command_bytes,
                        });
                    }
                }
            }
        }
        all
    }

    /// Whether the node applies enough commands to fill its log about three times or more.
    fn keeps_writing(&self) -> bool {
        let limits = quorate_raft::Config {
            log_bytes_max: Self::LOG_BYTES_MAX,
            log_keep_entries: self.log_keep_entries,
            snapshot_part_bytes_max: self.snapshot_part_bytes_max,
            snapshot_parts_max: self.snapshot_parts_max,
            ..raft()
        };
        let config = Config { snapshot_log_bytes_min: Self::LOG_BYTES_MAX as u64 / 2, ..Config::new(limits) };

        let mut lab = started_lab(7, &[ID], |_| (config.clone(), Texts { count: 0, padding: self.padding }));
        lab.run(Duration::from_secs(1));

        let entry_overhead = 50;
        let count = Self::LOG_BYTES_MAX * 3 / (self.command_bytes[0] + entry_overhead);
        self.command_bytes.iter().cycle().take(count).all(|bytes| write_text(&mut lab, *bytes))
    }
}

/// A full log is compacted without outside help, for every combination of limits and command sizes.
#[test]
pub(crate) fn a_full_log_is_always_compacted() {
    let stride = if is_full() { 1 } else { 11 };
    let stuck: Vec<_> =
        Sizes::all().into_iter().step_by(stride).filter(|sizes| !sizes.keeps_writing()).collect();
    assert!(stuck.is_empty(), "{stuck:#?}");
}

/// A command that is larger than the whole log can never be written, and is rejected.
#[test]
pub(crate) fn a_command_larger_than_the_log_is_rejected_as_too_large() {
    let raft = quorate_raft::Config { log_bytes_max: 10_000, ..raft() };
    let config = Config { snapshot_log_bytes_min: 5_000, ..Config::new(raft) };
    let mut lab: TextLab = started_lab(0, &[ID], |_| (config.clone(), Texts::default()));
    lab.run(Duration::from_secs(1));
    lab.take_events();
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
        (config, Texts { count: 0, padding: 30_000 })
    };

    let mut lab: TextLab = started_lab(0, &ids, |id| config(id, 16));
    lab.run(Duration::from_secs(2));
    lab.crash(NodeId(3));
    lab.run(Duration::from_secs(3)); // long enough for an election, if it was the leader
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
                (config, Texts { count: 0, padding: 300 })
            };

            let mut lab: TextLab = started_lab(0, &ids, config);
            lab.run(Duration::from_secs(2));
            lab.crash(NodeId(3));
            lab.run(Duration::from_secs(3)); // long enough for an election, if it was the leader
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
    // The node wants twice its snapshot, which has 17 bytes besides the padding.
    for (padding, wanted) in [(4_000, None), (6_000, Some(2 * (6_000 + 17)))] {
        let raft = quorate_raft::Config { log_bytes_max: 10_000, ..raft() };
        let config = Config { snapshot_log_bytes_min: 2_000, ..Config::new(raft) };
        let mut lab: TextLab = started_lab(0, &[ID], |_| (config.clone(), Texts { count: 0, padding }));
        lab.run(Duration::from_secs(1));
        assert!((0..10).all(|_| write_text(&mut lab, 1_000)));

        lab.run(Duration::from_secs(1));
        assert_eq!(lab.node(ID).unwrap().log_bytes_wanted(), wanted);

        lab.start(ID, (config, Texts { count: 0, padding })).unwrap();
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

    let mut lab: TextLab = started_lab(0, &ids, |id| settings(id, 1_000_000));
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
