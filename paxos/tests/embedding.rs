//! What an embedding program relies on: progress, the message size limit, configuration files and ids as
//! text.
#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use core::{cell::Cell, time::Duration};
use std::rc::Rc;

use bytes::Bytes;
use quorate_paxos::{
    Durable, Lab, NodeId, Seed, Stepper, Time, Voters,
    log::{
        Body, Command, Config, ConfigError, Entry, Epoch, Event, Image, Index, Log, LogId, Payload, Progress,
        Role, Snapshot,
    },
    registers,
    synod::Ballot,
};
use quorate_subjects::paxos::log::{started_lab, unnamed};

const SECOND: Duration = Duration::from_secs(1);
const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn config(id: NodeId) -> Config {
    Config { log_keep_entries: 0, ..Config::new(id, Voters::majority(IDS).unwrap()) }
}

fn leader_of(lab: &Lab<Log>, ids: &[NodeId]) -> Option<NodeId> {
    ids.iter().copied().find(|id| lab.node(*id).is_some_and(|log| log.role() == Role::Leader))
}

fn progress(lab: &Lab<Log>, leader: NodeId, id: NodeId) -> Progress {
    lab.node(leader).unwrap().progress().find(|progress| progress.id == id).unwrap()
}

#[test]
fn progress_follows_a_node_from_unreachable_over_a_snapshot_to_caught_up() {
    let mut lab = started_lab([IDS[0], IDS[1]].map(config));
    let late = IDS[2];
    lab.submit(IDS[0], Command::Propose("a".into()));
    lab.run(2 * SECOND);
    let leader = leader_of(&lab, &IDS).unwrap();
    let follower = NodeId(3 - leader.0);
    let listed = |id| lab.node(id).unwrap().progress().map(|progress| progress.id).collect::<Vec<_>>();
    assert_eq!((listed(leader), listed(follower)), (vec![follower, late], vec![]));
    let seen = |lab: &Lab<Log>, id| {
        let progress = progress(lab, leader, id);
        let is_recent = progress.last_contact.map(|at| lab.now().since(at) < SECOND / 2);
        (progress.matched, is_recent, progress.is_receiving_snapshot)
    };
    assert_eq!(seen(&lab, follower), (Index(1), Some(true), false));
    assert_eq!(seen(&lab, late), (Index(0), None, false));

    lab.submit(leader, Command::Compact { upto: Index(1), state: "state".into() });
    lab.lose(|_, _, message| matches!(message.body, Body::Part(_)));
    lab.start(late, config(late)).unwrap();
    lab.run(SECOND);
    assert_eq!(seen(&lab, late), (Index(0), Some(true), true));

    // The request that follows the snapshot is lost, so only the acknowledgement shows that the transfer has
    // ended.
    lab.lose(|_, _, message| {
        matches!(
            message.body,
            Body::Fetch { after: Index(1), .. } | Body::FetchWithRanges { after: Index(1) }
        )
    });
    lab.crash(follower);
    lab.run(SECOND);
    assert_eq!(seen(&lab, late), (Index(1), Some(true), false));
    assert_eq!(seen(&lab, follower), (Index(1), Some(false), false));
}

/// The worst case for the encoding: as many voters as possible, with the longest ids.
#[test]
fn no_encoded_message_or_record_exceeds_the_limit() {
    const LIMIT: usize = 2_000;
    let ids: Vec<_> = (0..Voters::MAX as u64).map(|nth| NodeId(u64::MAX - nth)).collect();
    let voters = Voters::majority(ids.clone()).unwrap();
    let config = |id| Config { voters: voters.clone(), ..config(id) }.with_max_message_bytes(LIMIT);
    let up = &ids[..33];
    let late = ids[33];
    let mut lab = started_lab(up.iter().copied().map(config));
    let largest = Rc::new(Cell::new(0));
    let measured = largest.clone();
    lab.lose(move |_, _, message| {
        let encoded = postcard::to_vec(message).unwrap().len();
        assert!(encoded <= message.bytes_bound(), "{message:?} takes {encoded} bytes");
        measured.set(measured.get().max(encoded));
        false
    });
    lab.run(SECOND);
    lab.submit(up[0], Command::ChangeVoters(voters.clone()));
    lab.run(SECOND);
    let leader = leader_of(&lab, up).unwrap();
    assert!(lab.node(leader).unwrap().status().epoch > Index::ZERO);
    let follower = *up.iter().find(|id| **id != leader).unwrap();
    let Config { proposal_bytes_max, snapshot_part_bytes_max, .. } = config(leader);
    for id in [leader, follower] {
        for bytes in [proposal_bytes_max, proposal_bytes_max + 1].into_iter().chain([100; 30]) {
            lab.submit(id, Command::Propose(vec![0; bytes].into()));
        }
    }
    lab.run(SECOND / 5);
    let state = Bytes::from(vec![0; 3 * snapshot_part_bytes_max]);
    lab.submit(leader, Command::Compact { upto: Index(20), state });
    lab.start(late, config(late)).unwrap();
    lab.run(SECOND / 2);

    let status = lab.node(late).unwrap().status();
    assert_eq!((status.delivered, status.counters.installs), (Index(63), 1));
    assert!((proposal_bytes_max..=LIMIT).contains(&largest.get()), "{largest:?}");
    lab.node(late).unwrap().checkpoint(&mut |record| {
        assert!(postcard::to_vec(&record).unwrap().len() <= LIMIT, "{record:?}");
    });
}

#[test]
fn a_message_limit_keeps_the_snapshot_capacity_or_is_rejected() {
    let capacity =
        |config: &Config| config.snapshot_part_bytes_max as u64 * u64::from(config.snapshot_parts_max);
    let limited = |bytes| config(IDS[0]).with_max_message_bytes(bytes);
    assert!(capacity(&limited(2_000)) >= capacity(&config(IDS[0])));
    assert_eq!([1_493, usize::MAX].map(|bytes| limited(bytes).validate()), [Ok(()), Ok(())]);
    assert_eq!(limited(1_492).validate(), Err(ConfigError::Zero { field: "snapshot_part_bytes_max" }));
    assert_eq!(limited(0).validate(), Err(ConfigError::Zero { field: "proposal_bytes_max" }));
}

#[test]
fn an_election_timeout_raises_the_other_timeouts_and_suits_a_long_link() {
    let short = config(IDS[0]).with_election_timeout(Duration::from_millis(60));
    assert_eq!(short.heartbeat, Duration::from_millis(10));
    assert_eq!((short.disk_timeout, short.outcome_timeout), (SECOND, 3 * SECOND));
    assert_eq!(config(IDS[0]).with_election_timeout(Duration::MAX).validate(), Ok(()));
    assert!(config(IDS[0]).with_election_timeout(Duration::ZERO).validate().is_err());

    // With the default timeouts for the disk and for commands, this write would fail.
    let mut lab = started_lab(IDS.map(|id| config(id).with_election_timeout(20 * SECOND)));
    lab.delay(|_, _, _| SECOND);
    for id in IDS {
        lab.delay_disk(id, 2 * SECOND);
    }
    let write = lab.submit(IDS[0], Command::Propose("a".into()));
    lab.run(200 * SECOND);
    let outcome = lab.take_events().into_iter().find(|(_, event)| event.tag() == Some(write));
    assert!(matches!(outcome, Some((_, Event::Proposed { .. }))), "{outcome:?}");
}

#[test]
fn a_configuration_file_needs_only_the_id_and_the_voters() {
    let text = |more| format!(r#"{{ "id": 1, "voters": {{ "incoming": [1, 2, 3] }}, {more} }}"#);
    let read: Config = serde_json::from_str(&text(r#""log_keep_entries": 0"#)).unwrap();
    assert_eq!(read, config(IDS[0]));
    assert_eq!(postcard::from_bytes(&postcard::to_vec(&read).unwrap()), Ok(read.clone()));

    let expected = registers::Config { key_bytes_max: 9, ..registers::Config::new(read.id, read.voters) };
    assert_eq!(serde_json::from_str(&text(r#""key_bytes_max": 9"#)).ok(), Some(expected.clone()));
    assert_eq!(postcard::from_bytes(&postcard::to_vec(&expected).unwrap()), Ok(expected));

    let error = |text: &str| serde_json::from_str::<Config>(text).unwrap_err().to_string();
    assert!(error(&text(r#""hartbeat": 1"#)).starts_with("unknown field `hartbeat`"));
    assert!(error(r#"{ "id": 1 }"#).starts_with("missing field `voters`"));
}

#[test]
fn indices_and_ballots_round_trip_through_text() {
    let ballot = Ballot { round: 7, node: NodeId(2) };
    assert_eq!((ballot.to_string().parse(), Index(5).to_string().parse()), (Ok(ballot), Ok(Index(5))));
    for text in ["", "7", "7.", ".2", "7.2.1", "-7.2"] {
        assert!(text.parse::<Ballot>().is_err(), "{text}");
    }
}

#[test]
fn polling_at_the_last_instant_ends() {
    let mut node = Stepper::new(
        Log::recover(config(IDS[0]), Image::default(), Seed::from_parts(7, 0), Time::ZERO).unwrap(),
    );
    node.submit(Time::ZERO, Command::Read);
    let effects = core::iter::from_fn(|| node.poll(Time::MAX));
    assert!((1..100).contains(&effects.take(100).count()));
}

#[test]
fn joint_voters_with_the_largest_ids_fit_the_size_bound_of_their_entry() {
    for count in [1, 5, Voters::MAX as u64] {
        let ids: Vec<_> = (0..count).map(|nth| NodeId(u64::MAX - nth)).collect();
        let voters = Voters::joint(ids.clone(), ids).unwrap();
        let ballot = Ballot { round: u64::MAX, node: NodeId(u64::MAX) };
        let entry = Entry { ballot, payload: Payload::Voters(unnamed(voters)) };

        let encoded = postcard::to_vec(&entry).unwrap().len();
        assert!(encoded <= entry.bytes_bound(), "{count} voters take {encoded} bytes");
        assert!(postcard::to_vec(&entry.payload).unwrap().len() <= entry.payload.len());
    }
}

#[test]
fn a_payload_is_empty_only_without_bytes() {
    assert!(Payload::Data(Bytes::new()).is_empty());
    assert!(!Payload::Data("a".into()).is_empty());
}

#[test]
fn debug_output_has_the_position_and_the_size_of_large_data_but_not_all_its_bytes() {
    let ballot = Ballot { round: 7, node: NodeId(2) };
    let data = Bytes::from(vec![b'x'; 1_000]);
    let epoch = Epoch { since: Index::ZERO, voters: unnamed(Voters::majority(IDS).unwrap()) };
    let snapshot =
        format!("{:?}", Snapshot::new(LogId { ballot, index: Index(45) }, epoch, vec![data.clone()]));
    let entry = format!("{:?}", Entry { ballot, payload: Payload::Data(data) });

    assert!(snapshot.contains("45"), "{snapshot}");
    assert!(format!("{:?}", Payload::Data("short".into())).contains("short"));
    for text in [snapshot, entry] {
        assert!(text.contains("7.2") && text.contains("1000") && text.len() < 100, "{text}");
    }
}
