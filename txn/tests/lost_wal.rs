//! Nodes of two-phase commit that start with an empty WAL, or with a new one under their old id.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::{Lab, NodeId};
use quorate_subjects::txn::commit::{WAL, new_disk, started_lab};
use quorate_txn::commit::{
    Body, Command, Commit, Config, Event, Image, Message, Outcome, RecoverError, Refusal, Txn, WalId,
};

use crate::cluster::{begin_with, checkpoint, comply, forgetful};

const COORDINATOR: NodeId = NodeId(1);
const DEBIT: NodeId = NodeId(2);
const CREDIT: NodeId = NodeId(3);
const SPARE: NodeId = NodeId(4);
const MOMENT: Duration = Duration::from_millis(20);
const LONG: Duration = Duration::from_secs(20);

/// Four nodes that have created their WALs.
fn cluster() -> Lab<Commit> {
    let mut lab = Lab::new();
    for id in [COORDINATOR, DEBIT, CREDIT, SPARE] {
        create(&mut lab, id);
    }
    serve(&mut lab, MOMENT);
    lab
}

fn start_from(lab: &mut Lab<Commit>, id: NodeId, disk: Image) {
    lab.replace_disk(id, disk);
    lab.start(id, Config::new(id)).expect("its own WAL");
}

/// Starts a node with an empty disk, and creates a WAL, even if the node has had one.
fn create(lab: &mut Lab<Commit>, id: NodeId) {
    start_from(lab, id, Image::default());
    lab.submit(id, Command::CreateWal);
}

fn disk(lab: &Lab<Commit>, id: NodeId) -> Image {
    lab.disk(id).expect("its own records").clone()
}

/// Complies until nothing has happened for this long. Returns the events.
fn serve(lab: &mut Lab<Commit>, quiet: Duration) -> Vec<(NodeId, Event)> {
    let mut events = Vec::new();
    while let Some((id, event)) = lab.next_event(quiet) {
        comply(lab, id, &event);
        events.push((id, event));
    }
    events
}

/// The outcomes that the participants were told to apply.
fn outcomes(events: &[(NodeId, Event)]) -> BTreeMap<NodeId, Outcome> {
    let mut outcomes = BTreeMap::new();
    for (id, event) in events {
        if let Event::Finish { outcome, .. } = event {
            outcomes.insert(*id, *outcome);
        }
    }
    outcomes
}

/// Commits a transfer whose outcome does not reach [`CREDIT`].
fn commit_only_the_debit(lab: &mut Lab<Commit>) {
    lab.lose(|_, to, message| to == CREDIT && matches!(message.body, Body::Finish(_)));
    lab.submit(COORDINATOR, begin_with(&[DEBIT, CREDIT]));
    assert_eq!(outcomes(&serve(lab, MOMENT)), [(DEBIT, Outcome::Commit)].into());
}

#[test]
fn a_node_creates_its_wal_once_and_confirms_that_when_it_is_durable() {
    let mut lab = Lab::<Commit>::new();
    start_from(&mut lab, DEBIT, Image::default());
    lab.delay_disk(DEBIT, 2 * MOMENT);
    let tag = lab.submit(DEBIT, Command::CreateWal);
    lab.run(MOMENT);
    let recovered = Event::Recovered { promised: Vec::new() };
    assert_eq!(lab.take_events(), [(DEBIT, Event::EmptyWal), (DEBIT, recovered.clone())]);
    assert_eq!(lab.next_event(LONG), Some((DEBIT, Event::Noted { tag })));

    let wal = lab.node(DEBIT).expect("it runs").wal();
    lab.start(DEBIT, Config::new(DEBIT)).expect("its own WAL");
    let tag = lab.submit(DEBIT, Command::CreateWal);
    let refused = Event::Refused { tag, command: Command::CreateWal, refusal: Refusal::WalExists };
    assert_eq!(serve(&mut lab, LONG), [(DEBIT, recovered), (DEBIT, refused)]);
    assert_eq!(lab.node(DEBIT).expect("it runs").wal(), wal);
}

#[test]
pub(crate) fn a_participant_with_a_wrong_path_rolls_back_nothing() {
    let mut lab = cluster();
    commit_only_the_debit(&mut lab);
    let right_path = disk(&lab, CREDIT);

    start_from(&mut lab, CREDIT, Image::default());
    lab.lose(|_, _, _| false);
    assert_eq!(serve(&mut lab, LONG), [(CREDIT, Event::EmptyWal)]);
    assert_eq!(disk(&lab, CREDIT), Image::default());

    start_from(&mut lab, CREDIT, right_path);
    assert_eq!(outcomes(&serve(&mut lab, LONG)), [(CREDIT, Outcome::Commit)].into());
}

#[test]
pub(crate) fn a_coordinator_works_again_once_its_path_is_corrected() {
    let mut lab = cluster();
    let right_path = disk(&lab, COORDINATOR);

    start_from(&mut lab, COORDINATOR, Image::default());
    let command = begin_with(&[CREDIT, SPARE]);
    let tag = lab.submit(COORDINATOR, command.clone());
    let refused = Event::Refused { tag, command: command.clone(), refusal: Refusal::EmptyWal };
    assert_eq!(serve(&mut lab, LONG), [(COORDINATOR, Event::EmptyWal), (COORDINATOR, refused)]);

    start_from(&mut lab, COORDINATOR, right_path);
    lab.submit(COORDINATOR, command);
    assert_eq!(
        outcomes(&serve(&mut lab, LONG)),
        [(CREDIT, Outcome::Commit), (SPARE, Outcome::Commit)].into()
    );
}

#[test]
pub(crate) fn a_node_does_not_start_from_the_wal_of_another_one() {
    let mut lab = cluster();
    lab.replace_disk(CREDIT, disk(&lab, DEBIT));
    assert_eq!(lab.start(CREDIT, Config::new(CREDIT)), Err(RecoverError::OtherNode { node: DEBIT }));
}

#[test]
pub(crate) fn a_wal_with_the_id_zero_records_its_owner_at_its_next_start() {
    let mut lab = cluster();
    start_from(&mut lab, COORDINATOR, Image { starts: 3, ..Image::default() });
    serve(&mut lab, MOMENT);

    for copy in [disk(&lab, COORDINATOR), checkpoint(&lab, COORDINATOR)] {
        lab.replace_disk(SPARE, copy.clone());
        assert_eq!(lab.start(SPARE, Config::new(SPARE)), Err(RecoverError::OtherNode { node: COORDINATOR }));

        start_from(&mut lab, COORDINATOR, copy);
        serve(&mut lab, MOMENT);
        assert_eq!(lab.node(COORDINATOR).expect("it runs").wal(), Some(WalId::ZERO));
    }

    lab.submit(COORDINATOR, begin_with(&[DEBIT, CREDIT]));
    assert_eq!(
        outcomes(&serve(&mut lab, LONG)),
        [(DEBIT, Outcome::Commit), (CREDIT, Outcome::Commit)].into()
    );
}

#[test]
pub(crate) fn the_wal_of_a_shard_records_no_owner() {
    let mut lab = Lab::<Commit>::new();
    lab.replace_disk(DEBIT, Image { starts: 1, ..Image::default() });
    lab.start_with(DEBIT, |image, _, now| Commit::recover_without_wal_id(Config::new(DEBIT), image, now))
        .expect("its own WAL");
    lab.run(MOMENT);
    assert_eq!(disk(&lab, DEBIT), Image { starts: 2, ..Image::default() });
}

#[test]
pub(crate) fn a_new_wal_aborts_no_transaction_that_the_lost_one_has_committed() {
    let mut lab = cluster();
    commit_only_the_debit(&mut lab);

    // After a restart, the new WAL has passed the number of that transaction.
    lab.crash(DEBIT);
    create(&mut lab, COORDINATOR);
    serve(&mut lab, MOMENT);
    lab.start(COORDINATOR, Config::new(COORDINATOR)).expect("its own WAL");
    lab.lose(|_, _, _| false);
    assert_eq!(outcomes(&serve(&mut lab, LONG)), [].into());
    assert!(lab.node(COORDINATOR).expect("it runs").counters().other_wals > 0);

    // The participants still resolve it among themselves.
    lab.start(DEBIT, Config::new(DEBIT)).expect("its own WAL");
    assert_eq!(outcomes(&serve(&mut lab, LONG)), [(CREDIT, Outcome::Commit)].into());
}

#[test]
pub(crate) fn a_new_wal_commits_no_branch_of_the_lost_one() {
    let mut lab = cluster();
    lab.lose(|_, to, _| to == CREDIT);
    lab.submit(COORDINATOR, begin_with(&[DEBIT, CREDIT]));
    serve(&mut lab, MOMENT);

    // The next transaction has the same number, and the debit has already voted yes for that.
    create(&mut lab, COORDINATOR);
    lab.lose(|_, _, _| false);
    lab.submit(COORDINATOR, begin_with(&[DEBIT, CREDIT]));
    assert_eq!(outcomes(&serve(&mut lab, LONG)), [(CREDIT, Outcome::Abort)].into());
    assert_eq!(lab.node(DEBIT).expect("it runs").in_doubt().count(), 1);
}

#[test]
pub(crate) fn a_rejected_coordinator_reports_that_once_and_aborts_what_it_may() {
    let mut lab = cluster();
    lab.submit(COORDINATOR, begin_with(&[DEBIT, CREDIT]));
    serve(&mut lab, LONG);
    create(&mut lab, COORDINATOR);
    serve(&mut lab, MOMENT);

    lab.submit(COORDINATOR, begin_with(&[DEBIT]));
    assert_eq!(serve(&mut lab, LONG), [(COORDINATOR, Event::WalRejected { by: DEBIT })]);

    lab.submit(COORDINATOR, begin_with(&[DEBIT, CREDIT]));
    let events = serve(&mut lab, MOMENT);
    assert!(
        matches!(events[..], [(COORDINATOR, Event::Decided { outcome: Outcome::Abort, .. })]),
        "{events:?}"
    );
}

const fn txn(number: u64) -> Txn {
    Txn { node: COORDINATOR, number }
}

fn prepare(wal: WalId, number: u64) -> Message {
    let body = Body::Prepare { share: "".into(), others: vec![CREDIT] };
    Message { oldest: 0, txn: txn(number), wal, body }
}

/// A participant whose messages are lost.
fn lone_participant() -> Lab<Commit> {
    let mut lab = started_lab([forgetful(DEBIT)]);
    lab.lose(|_, _, _| true);
    lab.run(MOMENT);
    lab
}

fn deliver(lab: &mut Lab<Commit>, from: NodeId, message: Message) -> Vec<Message> {
    lab.send(from, DEBIT, message);
    lab.run(MOMENT);
    lab.lost().into_iter().map(|(_, _, message)| message).collect()
}

/// That id has no record.
#[test]
pub(crate) fn any_trace_of_a_wal_with_the_id_zero_excludes_others() {
    let old = |oldest, body| Message { oldest, txn: txn(1), wal: WalId::ZERO, body };
    let abort = Body::Finish(Outcome::Abort);
    let traces = [
        ("a branch", vec![prepare(WalId::ZERO, 1)]),
        ("an end", vec![old(0, Body::Withdraw)]),
        ("a watermark", vec![old(0, abort), old(2, Body::Ask)]),
        ("an outcome", vec![old(0, Body::Finish(Outcome::Commit))]),
    ];

    for (trace, messages) in traces {
        let mut lab = lone_participant();
        for message in messages {
            deliver(&mut lab, COORDINATOR, message);
        }

        let rejection = Message { oldest: 0, txn: txn(5), wal: WAL, body: Body::OtherWal };
        assert_eq!(deliver(&mut lab, COORDINATOR, prepare(WAL, 5)), [rejection], "after {trace}");
        assert_eq!(disk(&lab, DEBIT).coordinators, [].into());
    }
}

/// A node sends messages about the transactions of others too, and those do not name its own WAL.
#[test]
pub(crate) fn a_watermark_counts_only_beside_the_id_of_its_wal() {
    let mut lab = lone_participant();
    let replies = deliver(&mut lab, COORDINATOR, Message { body: Body::Withdraw, ..prepare(WAL, 1) });
    assert!(matches!(replies[..], [Message { oldest: 0, .. }]), "{replies:?}");

    let of_another = Txn { node: SPARE, number: 1 };
    deliver(&mut lab, COORDINATOR, Message { oldest: 9, txn: of_another, wal: WAL, body: Body::Ask });
    deliver(&mut lab, COORDINATOR, Message { oldest: 9, ..prepare(WalId(1), 9) });
    let is_forgotten = |lab: &Lab<Commit>| !checkpoint(lab, DEBIT).forgotten.is_empty();
    assert!(!is_forgotten(&lab));

    deliver(&mut lab, COORDINATOR, Message { oldest: 9, ..prepare(WAL, 9) });
    assert!(is_forgotten(&lab));
}

#[test]
fn an_inquiry_about_an_unknown_coordinator_is_passed_on_and_leaves_no_record() {
    let mut lab = lone_participant();
    let inquiry = Message { oldest: 0, txn: txn(1), wal: WalId(1), body: Body::Ask };
    assert_eq!(deliver(&mut lab, CREDIT, inquiry.clone()), [inquiry]);
    assert_eq!(checkpoint(&lab, DEBIT), Image { starts: 1, ..new_disk(DEBIT) });
}
