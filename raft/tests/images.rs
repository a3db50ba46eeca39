//! Images that do not come from a node's own records: from the caller's tables, and from
//! `Builder::bootstrap`.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use quorate_raft::{
    Builder, Chunk, Command, Durable, Effect, Entries, Entry, Event, Image, Index, Lab, LogId, Payload,
    RaftNode, Record, RecordError, RecoverError, Seed, Snapshot, Stepper, Term, Time,
};

use crate::node::{A, B, C, SECOND, add, builder, cluster, node, outcome};

const fn id(term: u64, index: u64) -> LogId {
    LogId { term: Term(term), index: Index(index) }
}

/// The log holds the entries 6 to 10 of term 2. No record has raised the commit index.
fn image(snapshot: Option<LogId>) -> Image {
    Image {
        term: Term(3),
        base: id(2, 5),
        entries: vec![Entry { term: Term(2), payload: Payload::Noop }; 5].into(),
        snapshot: snapshot.map(|last| Snapshot::new(last, vec![Chunk::from_stored("state".into())])),
        ..Image::default()
    }
}

#[test]
pub(crate) fn a_snapshot_counts_as_committed() {
    for last in [id(2, 5), id(2, 7), id(2, 10)] {
        let started = builder(A).start(image(Some(last)), Seed::from_parts(1, 0), Time::ZERO).unwrap();
        assert_eq!(started.status().committed, last.index);

        let mut node = Stepper::new(started);
        let mut effects = std::iter::from_fn(|| node.poll(Time::ZERO));
        assert!(effects.any(|effect| matches!(effect, Effect::Emit(Event::Restore { .. }))));
    }
}

#[test]
pub(crate) fn a_snapshot_that_does_not_fit_the_log_is_rejected() {
    let start = |image| builder(A).start(image, Seed::from_parts(1, 0), Time::ZERO);
    let mut at_zero = image(Some(LogId::ZERO));
    at_zero.base = LogId::ZERO;
    let mismatched = [id(2, 4), id(2, 11), id(1, 5), id(3, 7)].map(|last| image(Some(last)));
    let empty = Image { snapshot: Some(Snapshot::new(id(2, 5), Vec::new())), ..image(None) };

    for image in mismatched.into_iter().chain([at_zero]) {
        assert!(matches!(start(image), Err(RecoverError::SnapshotMismatch { .. })));
    }
    for image in [image(None), empty] {
        assert!(matches!(start(image), Err(RecoverError::SnapshotMissing { .. })));
    }
}

#[test]
fn an_application_that_has_applied_the_base_needs_no_snapshot() {
    let builder = builder(A).configure(|config| config.applied = Index(5));
    assert_eq!(
        builder.start(image(None), Seed::from_parts(1, 0), Time::ZERO).unwrap().status().delivered,
        Index(5)
    );
}

#[test]
pub(crate) fn the_checkpoint_of_a_compacted_log_without_a_snapshot_keeps_its_base() {
    let applied = builder(A).configure(|config| config.applied = Index(5));
    for entries in [0, 5] {
        let mut image = Image { committed: Index(5), ..image(None) };
        image.entries.truncate(entries);
        let started = applied.clone().start(image.clone(), Seed::from_parts(1, 0), Time::ZERO).unwrap();

        let mut replayed = Image::default();
        started.checkpoint(&mut |record| RaftNode::absorb(&mut replayed, record).unwrap());
        assert_eq!(replayed, image, "with {entries} entries");
    }
}

/// Anywhere else, the record would discard entries or a snapshot without a state that replaces them.
#[test]
pub(crate) fn a_snapshot_without_chunks_can_only_begin_a_log() {
    let last = id(2, 20);
    let record = |base, keep| Record::Snapshot { last, parts: 0, base, keep };
    let only_base = |base| Record::Snapshot { last: base, parts: 0, base, keep: false };
    let with_entries = Image { base: LogId::ZERO, ..image(None) };
    let mut with_snapshot = image(Some(id(2, 5)));
    with_snapshot.entries.clear();

    for (case, mut image, record) in [
        ("after entries", with_entries, only_base(last)),
        ("after a snapshot", with_snapshot, only_base(last)),
        ("it keeps entries", Image::default(), record(last, true)),
        ("its base is before its end", Image::default(), record(id(2, 19), false)),
        ("at index 0", Image::default(), only_base(id(2, 0))),
        ("at the last index", Image::default(), only_base(id(2, u64::MAX))),
    ] {
        assert!(RaftNode::absorb(&mut image, record).is_err(), "{case}: {image:?}");
    }
}

/// Replays two records after a log that holds the entries 1 to 5 of term 2.
fn replay(first: Record, second: Record) -> Result<(), RecoverError> {
    let mut image = Image { base: LogId::ZERO, ..image(None) };
    RaftNode::absorb(&mut image, first).unwrap();
    RaftNode::absorb(&mut image, second)
}

#[test]
fn a_second_vote_in_a_term_and_an_entry_at_index_0_are_rejected() {
    let vote = |vote| Record::Vote { term: Term(3), vote };
    let second_vote = Err(RecoverError::Record(RecordError::SecondVote { term: Term(3) }));
    assert_eq!(replay(vote(Some(A)), vote(Some(A))), Ok(()), "the same vote");
    assert_eq!(replay(vote(Some(A)), vote(Some(B))), second_vote, "another vote");
    assert_eq!(replay(vote(Some(A)), vote(None)), second_vote, "a withdrawn vote");

    let append = Record::Append { first: Index::ZERO, entries: Entries::new(), committed: Index::ZERO };
    let gap = RecordError::Gap { first: Index::ZERO, base: Index::ZERO, last: Index(5) };
    assert_eq!(replay(vote(None), append), Err(RecoverError::Record(gap)));
}

#[test]
fn a_snapshot_that_does_not_follow_from_the_earlier_records_is_rejected() {
    let chunk = |last, part| Record::Part { last, part, bytes: Chunk::from_stored("chunk".into()) };
    let snapshot = |last, parts, base| Record::Snapshot { last, parts, base, keep: true };
    let out_of_order = |part| Err(RecordError::PartOutOfOrder { part, before: 1 });
    let unfit = |last: LogId| Err(RecordError::Unfit { last: last.index });
    let [early, base, last, other, end] = [4, 5, 7, 8, u64::MAX].map(|index| id(2, index));

    for (case, begun, record, expected) in [
        ("a complete snapshot", last, snapshot(last, 1, base), Ok(())),
        ("a skipped chunk", last, chunk(last, 2), out_of_order(2)),
        ("a chunk of another snapshot", last, chunk(other, 1), out_of_order(1)),
        ("a missing last chunk", last, snapshot(last, 2, base), out_of_order(2)),
        ("the end of another snapshot", last, snapshot(other, 1, base), out_of_order(1)),
        ("a base of another term", last, snapshot(last, 1, id(1, 5)), unfit(last)),
        ("a base after the snapshot", early, snapshot(early, 1, base), unfit(early)),
        ("a snapshot at the last index", end, snapshot(end, 1, base), unfit(end)),
    ] {
        assert_eq!(replay(chunk(begun, 0), record), expected.map_err(RecoverError::Record), "{case}");
    }
}

#[test]
fn only_a_higher_term_discards_an_incomplete_snapshot() {
    for (term, is_kept) in [(Term(3), true), (Term(4), false)] {
        let mut image =
            Image { partial: Some((id(2, 20), vec![Chunk::from_stored("chunk".into())])), ..image(None) };
        RaftNode::absorb(&mut image, Record::Vote { term, vote: Some(B) }).unwrap();
        assert_eq!(image.partial.is_some(), is_kept, "a vote in term {term}");
    }
}

#[test]
pub(crate) fn tables_that_omit_the_identity_are_rejected() {
    let lab = cluster(|builder| builder);
    let image = Image { identity: None, ..lab.disk(B).unwrap().clone() };
    let started = builder(B).start(image, Seed::from_parts(1, 0), Time::ZERO);
    assert_eq!(started.err(), Some(RecoverError::IdentityMissing));
}

/// The first node is then started with the wrong list, which the membership in its snapshot overrides.
#[test]
fn joining_nodes_receive_the_bootstrapped_state() {
    let small = |id| Builder::new(id, [(A, "a")]).unwrap().max_message_bytes(500);
    for (last, state) in [(LogId::ZERO, vec![]), (LogId::ZERO, vec![7; 2_000]), (id(9, 900), vec![7; 3])] {
        let mut image = Image::default();
        for record in small(A).bootstrap(last, state.clone(), Seed::from_parts(1, 0)).unwrap() {
            RaftNode::absorb(&mut image, record).unwrap();
        }
        let mut lab = Lab::new();
        lab.start_with(A, |_, seed, now| builder(A).max_message_bytes(500).start(image, seed, now)).unwrap();
        for id in [B, C] {
            lab.start(id, small(id)).unwrap();
        }
        lab.run(SECOND);
        lab.submit(A, Command::ChangeMembership(vec![add(B), add(C)]));
        lab.run(SECOND);
        let is_restored = |(_, event): &(_, Event)| matches!(event, Event::Restore { snapshot } if snapshot.parts().concat() == state);
        assert!(lab.take_events().into_iter().filter(is_restored).map(|(id, _)| id).eq([A, B, C]));
        assert!(node(&lab, C).members().addresses().values().eq(["a", "new", "new"]));
        let proposed = outcome(&mut lab, C, Command::Propose("x".into()));
        assert!(matches!(proposed, Event::Proposed { at, .. } if at.index > last.index));
    }
}

#[test]
fn a_bootstrap_that_could_lose_the_state_is_rejected() {
    let sole = Builder::new(A, [(A, "a")]).unwrap();
    for builder in [builder(A), Builder::new(A, [(B, "b")]).unwrap()] {
        assert_eq!(
            builder.bootstrap(LogId::ZERO, "s", Seed::from_parts(1, 0)),
            Err(RecoverError::NotSoleMember { id: A })
        );
    }
    for last in [id(u64::MAX, 1), id(1, u64::MAX - 1)] {
        assert_eq!(
            sole.bootstrap(last, "s", Seed::from_parts(1, 0)),
            Err(RecoverError::InvalidStart { last })
        );
    }
    let invalid = sole.configure(|config| config.snapshot_part_bytes_max = 0);
    assert!(matches!(
        invalid.bootstrap(LogId::ZERO, "s", Seed::from_parts(1, 0)),
        Err(RecoverError::Config(_))
    ));
}

/// Otherwise the node would lead a cluster without the state.
#[test]
fn a_node_does_not_start_from_an_interrupted_bootstrap() {
    let sole = Builder::new(A, [(A, "a")]).unwrap().max_message_bytes(500);
    let mut image = Image::default();
    let mut starts = Vec::new();
    for record in sole.bootstrap(LogId::ZERO, vec![7; 1_000], Seed::from_parts(1, 0)).unwrap() {
        RaftNode::absorb(&mut image, record).unwrap();
        starts.push(sole.clone().start(image.clone(), Seed::from_parts(1, 0), Time::ZERO).is_ok());
    }
    assert_eq!(starts.pop(), Some(true));
    assert!(!starts.contains(&true), "{starts:?}");
}
