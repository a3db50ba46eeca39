//! Images that no node has recorded: from the caller's own tables, or from existing state.

use quorate_machine::{Durable, Machine, Outbox, Seed, Time};
use quorate_paxos::{
    Voters,
    identity::Envelope,
    log::{
        Body, Command, Config, ConfigError, Entry, Epoch, Event, Image, Index, Log, LogId, Message, Payload,
        Record, RecordError, RecoverError, Snapshot, Vote,
    },
    synod::Ballot,
};
use quorate_subjects::paxos::log::unnamed;

use super::{
    lab::{ELECTION, Lab, both, id, voters},
    outcome,
};

const BALLOT: Ballot = Ballot { round: 7, node: id(2) };

const fn at(index: u64) -> LogId {
    LogId { ballot: BALLOT, index: Index(index) }
}

fn snapshot(last: LogId) -> Snapshot {
    let epoch = Epoch { since: Index::ZERO, voters: unnamed(voters(&[1, 2, 3])) };
    Snapshot::new(last, epoch, vec!["state".into()])
}

/// Node 1 of three, without contact with the others.
fn alone_with(image: Image) -> Lab {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |_| {});
    lab.crash(id(1));
    lab.net.replace_disk(id(1), image);
    lab.start(id(1));
    lab.pass(ELECTION);
    lab
}

#[test]
pub fn a_snapshot_counts_as_committed_regardless_of_the_stored_commit_index() {
    for committed in [0, 4, 10].map(Index) {
        let lab = alone_with(Image {
            base: at(10),
            snapshot: Some(snapshot(at(10))),
            committed,
            ..Image::default()
        });
        assert!(lab.events(id(1)).iter().any(|event| matches!(event, Event::Restore { .. })));
        assert_eq!(lab.status(id(1)).committed, Index(10));
        assert!(!lab.events(id(1)).iter().any(|event| matches!(event, Event::Voters { .. })));
    }
}

#[test]
pub fn a_node_that_has_voted_in_an_epoch_stays_in_it() {
    let entries = [Entry { ballot: BALLOT, payload: Payload::Voters(unnamed(voters(&[1, 4, 5]))) }].into();
    let vote = Vote { epoch: Index(1), ballot: BALLOT };
    let lab = alone_with(Image { promised: BALLOT, vote, entries, ..Image::default() });
    assert_eq!(*lab.log(id(1)).voters(), voters(&[1, 4, 5]));
    assert!(matches!(lab.events(id(1)), [Event::Voters { epoch }, ..] if epoch.since == Index(1)));
}

#[test]
pub fn a_snapshot_that_does_not_fit_the_log_is_rejected() {
    let other = LogId { ballot: Ballot::ZERO, index: Index(5) };
    for (base, snapshot, last) in [
        (LogId::ZERO, Some(snapshot(at(1))), 1),
        (LogId::ZERO, Some(snapshot(LogId::ZERO)), 0),
        (at(5), Some(snapshot(at(4))), 4),
        (at(5), Some(snapshot(other)), 5),
        (at(5), Some(Snapshot::new(at(5), snapshot(at(5)).epoch, Vec::new())), 5),
        (at(5), None, 0),
    ] {
        let config = Config::new(id(1), voters(&[1]));
        let image = Image { base, snapshot, ..Image::default() };
        let error = Log::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).err();
        assert_eq!(error, Some(RecoverError::Record(RecordError::Unfit { last: Index(last) })), "{base:?}");
    }
}

/// The application has the state. With its promise, the node records the initial voters in an empty snapshot.
#[test]
pub fn a_compacted_log_without_a_snapshot_begins_no_transfer() {
    let config = Config { applied: Index(5), ..Config::new(id(1), voters(&[1, 2, 3])) };
    let image = Image { base: at(5), ..Image::default() };
    let mut log =
        Log::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).expect("the log continues the state");
    let message = |body| Message {
        envelope: Envelope::ZERO,
        epoch: Index::ZERO,
        ballot: BALLOT,
        committed: Index::ZERO,
        body,
    };
    let mut out = Outbox::new();
    log.receive(Time::ZERO, id(2), message(Body::Prepare), &mut out);

    let effects = out.len();
    log.receive(Time::ZERO, id(3), message(Body::Fetch { after: Index::ZERO, held: None }), &mut out);
    assert_eq!(out.len(), effects);
}

/// The log begins after index 5, and has one entry.
fn compacted(snapshot: Option<Snapshot>) -> Image {
    let entries = [Entry { ballot: BALLOT, payload: Payload::Data("kept".into()) }].into();
    let vote = Vote { epoch: Index::ZERO, ballot: BALLOT };
    Image { promised: BALLOT, vote, base: at(5), entries, snapshot, ..Image::default() }
}

#[test]
pub fn a_record_that_does_not_follow_from_the_earlier_ones_is_rejected() {
    let append =
        |first| Record::Append { first: Index(first), entries: Vec::new().into(), committed: Index(0) };
    let gap = |first| RecordError::Gap { first: Index(first), base: Index(5), last: Index(6) };
    let epoch = snapshot(at(5)).epoch;
    let compact = |last, base| Record::Snapshot {
        last: at(last),
        epoch: epoch.clone(),
        parts: 0,
        base: at(base),
        keep: true,
    };
    let fell = RecordError::BallotFell { before: BALLOT, found: Ballot::ZERO };
    let second_chunk = Record::Part { part: 1, bytes: "a".into() };

    for (case, record, error) in [
        ("a lower promise", Record::Promise(Ballot::ZERO), fell),
        ("an append at the base", append(5), gap(5)),
        ("an append after a gap", append(8), gap(8)),
        ("a chunk without the first", second_chunk, RecordError::PartOutOfOrder { part: 1, before: 0 }),
        ("a base after the snapshot", compact(5, 6), RecordError::Unfit { last: Index(5) }),
        ("a base after the kept log", compact(7, 7), RecordError::Unfit { last: Index(7) }),
        ("a snapshot at the last index", compact(u64::MAX, 6), RecordError::Unfit { last: Index::END }),
    ] {
        assert_eq!(Log::absorb(&mut compacted(None), record), Err(error.into()), "{case}");
    }
    assert!(Log::absorb(&mut Image::default(), append(0)).is_err(), "no entry has index 0");
}

/// Nodes 1 and 2 have elected a leader from compacted logs without a snapshot. Node 3 is down, and has no entries.
fn two_without_snapshots() -> Lab {
    let mut lab = Lab::new(3);
    for node in [1, 2, 3].map(id) {
        lab.crash(node);
    }
    for node in [1, 2].map(id) {
        lab.net.replace_disk(node, compacted(None));
        lab.adjust(node, |config| config.applied = Index(5));
    }

    lab.elect();
    lab.pass(ELECTION);
    lab
}

#[test]
pub fn a_compacted_log_without_a_snapshot_keeps_its_indices_after_a_restart() {
    let mut lab = two_without_snapshots();
    lab.propose_and_pass(id(1), "new", ELECTION);

    for node in [1, 2].map(id) {
        lab.crash(node);
        assert_eq!(lab.net.disk(node).expect("records that fit").base, at(5));
        lab.start(node);
    }

    lab.elect();
    lab.pass(ELECTION);
    for node in [1, 2].map(id) {
        assert_eq!(lab.applied(node), ["kept", "new"], "at {node}");
    }
}

/// The entry at the base can be from a voter, from a former one, or from imported state.
#[test]
pub fn a_compacted_log_without_a_snapshot_records_its_initial_voters() {
    for ballot in [BALLOT, Ballot { round: 7, node: id(9) }, Ballot::ZERO] {
        let mut lab = Lab::new(3);
        for node in [1, 2, 3].map(id) {
            let base = LogId { ballot, index: Index(5) };
            lab.crash(node);
            lab.net.replace_disk(node, Image { promised: ballot, base, ..Image::default() });
            lab.adjust(node, |config| config.applied = Index(5));
        }
        lab.elect();
        lab.pass(ELECTION);

        lab.adjust(id(1), |config| config.voters = voters(&[1]));
        assert_eq!(*lab.log(id(1)).voters(), voters(&[1, 2, 3]), "with a base of {ballot:?}");
    }
}

/// What the releases wrote in postcard, as node 1 of three, after a start from [`imported`] and a promise to node 2.
const RELEASED: [(&str, &str); 4] = [
    ("0.1.11 records", "0001 050000000003010203000000000001 010802"),
    ("0.1.11 checkpoint", "0001 010802 050000000003010203000007090500 020601070900046b65707400 0300070906"),
    ("0.1.12 records", "0001 050709050003010203000007090501 010802"),
    ("0.1.12 checkpoint", "0001 010802 050709050003010203000007090500 020601070900046b65707400 0300070906"),
];

/// A compacted log without a snapshot, whose entries node 9 has written.
fn imported() -> Image {
    let ballot = Ballot { round: 7, node: id(9) };
    let entries = [Entry { ballot, payload: Payload::Data("kept".into()) }].into();
    let vote = Vote { epoch: Index::ZERO, ballot };
    Image { promised: ballot, vote, base: LogId { ballot, index: Index(5) }, entries, ..Image::default() }
}

fn decode(hex: &str) -> Record {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hexadecimal digits");
    let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
    postcard::from_bytes(&bytes).expect("a record")
}

/// The voters that node 1 uses, if it has the state up to index 5.
fn recovered_voters(image: &Image, configured: &[u64]) -> Voters {
    let config = Config { applied: Index(5), ..Config::new(id(1), voters(configured)) };
    let log = Log::recover(config, image.clone(), Seed::from_parts(1, 0), Time::ZERO).expect("a valid image");
    log.voters().clone()
}

fn checkpoint_of(image: Image, config: Config) -> Image {
    let config = Config { applied: Index(5), ..config };
    let log = Log::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).expect("a valid image");

    let mut replayed = Image::default();
    log.checkpoint(&mut |record| Log::absorb(&mut replayed, record).expect("records that fit"));
    replayed
}

#[test]
pub fn a_compacted_log_without_a_snapshot_opens_as_each_release_wrote_it() {
    for (name, records) in RELEASED {
        let mut image = if name.ends_with("checkpoint") { Image::default() } else { imported() };
        for record in records.split(' ').map(decode) {
            assert_eq!(Log::absorb(&mut image, record), Ok(()), "{name}");
        }

        let config = Config::new(id(1), voters(&[1, 2, 3]));
        let replayed = checkpoint_of(image.clone(), config.clone());
        // The record of 0.1.12 looks like a snapshot with contacts, until a start with the same list confirms it.
        for (image, is_in_doubt) in [(image, name.starts_with("0.1.12")), (replayed, false)] {
            assert_eq!(image.base, imported().base, "{name}");
            assert_eq!(image.entries, imported().entries, "{name}");
            assert_eq!(recovered_voters(&image, &[1, 2, 3]), voters(&[1, 2, 3]), "{name}");
            for configured in [&[1][..], &[1, 2, 9], &[1, 4, 5, 9], &[1, 2, 3, 4, 5]] {
                let expected = if is_in_doubt { both(&[1, 2, 3], configured) } else { voters(&[1, 2, 3]) };
                assert_eq!(recovered_voters(&image, configured), expected, "{name}, {configured:?}");
            }

            let without_state = Log::recover(config.clone(), image, Seed::from_parts(1, 0), Time::ZERO);
            assert!(without_state.is_err(), "{name}");
        }
    }
}

/// The record has only one reading, so even a list that would explain the base's entry does not replace it.
#[test]
pub fn recorded_initial_voters_are_never_treated_as_contacts() {
    for recorded in [&[1][..], &[1, 2, 3]] {
        let image = checkpoint_of(imported(), Config::new(id(1), voters(recorded)));
        assert_eq!(recovered_voters(&image, &[1, 2, 3, 4, 9]), voters(recorded));
    }
}

/// The node's own snapshot ends at an entry of node 9, which none of these lists explains.
#[test]
pub fn a_snapshot_of_imported_entries_keeps_its_voters() {
    let last = LogId { index: Index(6), ..imported().base };
    for (chunks, configured) in
        [(0, &[1][..]), (0, &[1, 4, 5]), (0, &[1, 2, 3, 4, 5]), (1, &[1]), (1, &[1, 4, 5])]
    {
        let own = Snapshot::new(last, snapshot(last).epoch, vec!["state".into(); chunks]);
        let image = Image { snapshot: Some(own), ..imported() };
        let config = Config { applied: last.index, ..Config::new(id(1), voters(configured)) };

        let log = Log::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).expect("a valid image");
        assert_eq!(*log.voters(), both(&[1, 2, 3], configured), "{chunks} chunks, {configured:?}");
    }
}

/// Node 2 has written the last entry, and the second list no longer has it.
#[test]
pub fn stored_contacts_do_not_decide_alone() {
    for configured in [&[1, 2, 3][..], &[1, 3, 4, 5, 6]] {
        let epoch = Epoch { since: Index::ZERO, voters: unnamed(voters(&[1, 3, 4])) };
        let image = compacted(Some(Snapshot::new(at(5), epoch, vec!["state".into()])));
        assert_eq!(recovered_voters(&image, configured), both(&[1, 3, 4], configured));
    }
}

#[test]
pub fn the_contacts_in_a_checkpoint_do_not_exclude_a_node_that_has_voted() {
    let as_joining = Config::new(id(1), voters(&[2]));
    let image = checkpoint_of(imported(), as_joining);
    assert_eq!(recovered_voters(&image, &[1, 2, 3]), voters(&[1, 2, 3]));
}

/// Releases up to 0.1.0 stored a fetched snapshot with the contacts of its sender. Node 2 has written the last entry.
#[test]
pub fn stored_contacts_do_not_decide_alone_even_without_chunks() {
    for (contacts, configured, base) in [
        (&[1][..], &[1, 2, 3][..], 5),
        (&[1], &[1, 3, 4], 5),
        (&[1, 3], &[1, 2, 3], 5),
        (&[1, 3, 6], &[1, 2, 3, 4, 5], 5),
        (&[1, 4, 5], &[1, 2, 3], 4),
    ] {
        let epoch = Epoch { since: Index::ZERO, voters: unnamed(voters(contacts)) };
        let snapshot = Snapshot::new(at(5), epoch, Vec::new());
        let image = Image { base: at(base), ..compacted(Some(snapshot)) };
        assert_eq!(recovered_voters(&image, configured), both(contacts, configured), "{contacts:?}");
    }
}

#[test]
pub fn a_record_of_initial_voters_does_not_replace_a_snapshot() {
    let epoch = snapshot(at(5)).epoch;
    for base in [LogId::ZERO, at(5)] {
        let record = Record::Snapshot { last: LogId::ZERO, epoch: epoch.clone(), parts: 0, base, keep: true };
        let result = Log::absorb(&mut compacted(Some(snapshot(at(5)))), record);
        assert_eq!(result, Err(RecordError::Unfit { last: Index::ZERO }.into()));
    }
}

/// Compacts the log of node 1, and restarts it with an image that has its snapshot but no chunks.
fn restart_without_chunks(log_keep_entries: u64) -> Lab {
    let mut lab = Lab::upgraded(&[1], &[1], |config| config.log_keep_entries = log_keep_entries);
    lab.elect();
    lab.propose_many(id(1), "old", 6);
    lab.pass(ELECTION);
    lab.compact(id(1), "old state");
    lab.pass(ELECTION);

    lab.crash(id(1));
    let mut image = lab.net.disk(id(1)).expect("records that fit").clone();
    let Snapshot { last, epoch, .. } = image.snapshot.take().expect("a snapshot");
    image.snapshot = Some(Snapshot::new(last, epoch, Vec::new()));
    lab.net.replace_disk(id(1), image);
    lab.adjust(id(1), |config| config.applied = last.index);
    lab
}

/// A peer that has some chunks of the first snapshot would install a mix of the two.
#[test]
pub fn a_node_without_chunks_takes_no_second_snapshot_at_the_same_index() {
    let mut lab = restart_without_chunks(0);
    let upto = lab.status(id(1)).delivered;
    let tag = lab.net.submit(id(1), Command::Compact { upto, state: "encoded anew".into() });
    lab.pass(ELECTION);
    assert_eq!(outcome(&lab, id(1), tag), Some("refused"));
}

#[test]
pub fn a_node_without_chunks_serves_its_next_snapshot() {
    for log_keep_entries in [0, 2] {
        let mut lab = restart_without_chunks(log_keep_entries);
        lab.elect();
        lab.join(id(2), &[1]);
        lab.pass(10 * ELECTION);

        lab.propose_many(id(1), "new", 6);
        lab.pass(ELECTION);
        lab.compact(id(1), "new state");
        lab.pass(20 * ELECTION);
        assert_eq!(lab.state(id(2)), "new state", "with {log_keep_entries} kept entries");
    }
}

/// Node 1 is a voter, and node 4 joins.
#[test]
pub fn the_checkpoint_of_a_compacted_log_without_chunks_keeps_its_base() {
    let only_voters = |last| Some(Snapshot::new(last, snapshot(last).epoch, Vec::new()));
    for node in [1, 4].map(id) {
        for stored in [None, only_voters(LogId::ZERO), only_voters(at(5))] {
            let image = compacted(stored);
            let empty = Config::new(node, voters(&[1, 2, 3]));
            let config = Config { applied: Index(5), ..empty.clone() };
            let log = Log::recover(config.clone(), image.clone(), Seed::from_parts(1, 0), Time::ZERO)
                .expect("a valid image");

            let mut replayed = Image::default();
            log.checkpoint(&mut |record| Log::absorb(&mut replayed, record).expect("records that fit"));
            assert_eq!(replayed.base, image.base);
            assert_eq!(replayed.entries, image.entries);

            let restarted = Log::recover(config, replayed.clone(), Seed::from_parts(1, 0), Time::ZERO)
                .expect("a valid image");
            assert_eq!(restarted.status().delivered, log.status().delivered);
            assert_eq!(restarted.voters(), log.voters());
            assert!(
                Log::recover(empty, replayed, Seed::from_parts(1, 0), Time::ZERO).is_err(),
                "it starts without the state"
            );
        }
    }
}

/// Node 3 knows only node 2, and the last entry is of a ballot of node 2 in an earlier cluster.
#[test]
pub fn a_new_cluster_starts_from_existing_state() {
    for (state, chunks) in [("", 1), ("four", 1), ("more state", 3)] {
        let config = Config { snapshot_part_bytes_max: 4, ..Config::new(id(1), voters(&[1])) };
        let mut image = Image::default();
        for record in config.bootstrap(at(10), state, Seed::from_parts(1, 0)).expect("a valid start") {
            Log::absorb(&mut image, record).expect("records that fit");
        }
        let mut lab = Lab::new(1);
        lab.crash(id(1));
        lab.net.replace_disk(id(1), image);
        lab.start(id(1));
        lab.join(id(2), &[1]);
        lab.join(id(3), &[2]);
        lab.pass(5 * ELECTION);
        assert_eq!(*lab.log(id(3)).voters(), voters(&[1]));
        assert!(lab.status(id(1)).ballot > BALLOT);
        let change = lab.change_voters(id(1), &[1, 2, 3]);
        lab.pass(3 * ELECTION);
        assert_eq!(outcome(&lab, id(1), change), Some("proposed"));
        lab.propose_and_pass(id(3), "a", ELECTION);
        for node in [1, 2, 3].map(id) {
            let restored = lab.events(node).iter().find_map(|event| match event {
                Event::Restore { snapshot } => {
                    Some((snapshot.last, snapshot.parts().len(), snapshot.parts().concat()))
                }
                _ => None,
            });
            assert_eq!(restored, Some((at(10), chunks, state.into())), "at {node}");
            assert_eq!(lab.applied(node), ["a"], "at {node}");
        }
    }
}

#[test]
pub fn a_start_that_could_lose_the_state_is_rejected() {
    let alone = Config::new(id(1), voters(&[1]));
    let error = |config: &Config, last| config.bootstrap(last, "state", Seed::from_parts(1, 0)).err();
    for ids in [&[1, 2, 3][..], &[2]] {
        let config = Config::new(id(1), voters(ids));
        assert_eq!(error(&config, at(1)), Some(RecoverError::NotSoleMember { id: id(1) }));
    }
    for last in [at(u64::MAX), LogId { ballot: Ballot { round: 1 << 32, ..BALLOT }, ..at(1) }] {
        assert_eq!(error(&alone, last), Some(RecoverError::InvalidStart { last }));
    }
    let field = "snapshot_part_bytes_max";
    assert_eq!(
        error(&Config { snapshot_part_bytes_max: 0, ..alone }, at(1)),
        Some(ConfigError::Zero { field }.into())
    );
}

/// Otherwise the node would lead a cluster without the state.
#[test]
pub fn a_node_does_not_start_from_an_interrupted_bootstrap() {
    let config = Config { snapshot_part_bytes_max: 4, ..Config::new(id(1), voters(&[1])) };
    let mut image = Image::default();
    let mut starts = Vec::new();
    for record in config.bootstrap(at(10), "more state", Seed::from_parts(1, 0)).expect("a valid start") {
        Log::absorb(&mut image, record).expect("records that fit");
        starts.push(Log::recover(config.clone(), image.clone(), Seed::from_parts(1, 0), Time::ZERO).is_ok());
    }
    assert_eq!(starts.pop(), Some(true));
    assert!(!starts.contains(&true), "{starts:?}");
}
