//! First starts, lost disks and wrong paths: a voter is a node with one particular write-ahead log (WAL).

use core::time::Duration;

use quorate_machine::{Durable, Lab, NodeId, Seed, Time};
use quorate_paxos::{
    identity::{ClusterId, Envelope, Stage, WalId},
    registers::{
        Body, Command, Config, Event, Image, Message, RecoverError, Refusal, Registers, Request, Waiting,
    },
};

use super::{ballot, key, read, swap, voters};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const WAIT: Duration = Duration::from_secs(4);

fn config(id: NodeId) -> Config {
    Config::new(id, voters(1..=3))
}

fn start(lab: &mut Lab<Registers>, id: NodeId) {
    lab.start(id, config(id)).expect("a valid node");
}

fn started(seed: u64) -> Lab<Registers> {
    let mut lab = Lab::with_seed(seed);
    for id in IDS {
        start(&mut lab, id);
    }
    lab
}

fn created(seed: u64) -> Lab<Registers> {
    let mut lab = started(seed);
    assert!(matches!(call(&mut lab, IDS[0], Command::NewCluster), Event::Done { .. }));
    lab.run(WAIT);
    lab
}

fn call(lab: &mut Lab<Registers>, id: NodeId, command: Command) -> Event {
    lab.take_events();
    lab.submit(id, command);
    lab.next_event(WAIT).expect("an outcome").1
}

fn refusal(lab: &mut Lab<Registers>, id: NodeId, command: Command) -> Option<Refusal> {
    if let Event::Refused { refusal, .. } = call(lab, id, command) { Some(refusal) } else { None }
}

/// Restarts a node with this disk, and returns the one that it had.
fn change_disk(lab: &mut Lab<Registers>, id: NodeId, disk: Image) -> Image {
    let earlier = lab.disk(id).expect("a valid WAL").clone();
    lab.replace_disk(id, disk);
    start(lab, id);
    lab.run(WAIT);
    earlier
}

#[test]
pub(crate) fn nodes_with_empty_wals_create_no_cluster_unasked() {
    let mut lab = started(0);
    assert_eq!(refusal(&mut lab, IDS[0], swap(0, "x")), Some(Refusal::Waiting(Waiting::NewCluster)));

    lab.start(NodeId(4), Config::new(NodeId(4), voters(4..=4))).expect("a valid node");
    assert_eq!(refusal(&mut lab, NodeId(4), read()), Some(Refusal::Waiting(Waiting::NewCluster)));
}

#[test]
pub(crate) fn a_sole_voter_creates_its_cluster_after_a_restart() {
    let config = Config::new(IDS[0], voters(1..=1));
    let mut lab = Lab::new();
    lab.start(IDS[0], config.clone()).expect("a valid node");
    assert!(matches!(call(&mut lab, IDS[0], Command::NewCluster), Event::Done { .. }));

    lab.start(IDS[0], config).expect("a valid node");
    lab.run(WAIT);
    assert_eq!(lab.node(IDS[0]).expect("it runs").identity().stage, Stage::Admitted);
}

/// One node restarts after each possible step of the first start.
#[test]
pub(crate) fn a_node_with_an_empty_disk_stays_out_and_gives_no_lock_a_second_owner() {
    let [down, wiped, behind] = IDS;
    for steps in 0..60 {
        let mut lab = started(0);
        lab.submit(down, Command::NewCluster);
        for _ in 0..steps {
            lab.next_step(lab.now() + WAIT);
        }
        start(&mut lab, behind);
        lab.run(WAIT);
        lab.crash(behind);
        assert!(matches!(call(&mut lab, down, swap(0, "ann")), Event::Value { version: 1, .. }));

        lab.crash(down);
        start(&mut lab, behind);
        let earlier = change_disk(&mut lab, wiped, Image::default());
        assert_eq!(refusal(&mut lab, wiped, Command::NewCluster), Some(Refusal::ClusterExists));
        assert_eq!(refusal(&mut lab, behind, swap(0, "bob")), Some(Refusal::NoQuorum));
        assert_eq!(refusal(&mut lab, wiped, swap(0, "bob")), Some(Refusal::Waiting(Waiting::Excluded)));

        change_disk(&mut lab, wiped, earlier);
        assert!(matches!(call(&mut lab, behind, swap(0, "bob")), Event::Stale { version: 1, .. }));
    }
}

#[test]
pub(crate) fn all_nodes_report_a_lost_majority() {
    let mut lab = created(0);
    for id in &IDS[1..] {
        change_disk(&mut lab, *id, Image::default());
    }
    for id in IDS {
        assert_eq!(refusal(&mut lab, id, read()), Some(Refusal::Waiting(Waiting::LostMajority)));
    }
}

#[test]
pub(crate) fn the_wal_of_another_cluster_takes_no_part() {
    let mut staging = created(1_000);
    call(&mut staging, IDS[2], swap(0, "staging"));

    let mut lab = created(0);
    change_disk(&mut lab, IDS[2], staging.disk(IDS[2]).expect("a valid WAL").clone());
    let rejected = refusal(&mut lab, IDS[2], read());
    assert!(matches!(rejected, Some(Refusal::Waiting(Waiting::OtherCluster { .. }))), "{rejected:?}");
    assert!(matches!(call(&mut lab, IDS[0], read()), Event::Value { version: 0, .. }));
    assert_eq!(lab.node(IDS[0]).expect("it runs").waiting(), None);
}

fn prepare(envelope: Envelope) -> Message {
    let body = Body::Request(Request::Prepare { ballot: ballot(9, 2) });
    Message { envelope, voters: config(IDS[0]).voters_hash(), key: key(), body }
}

#[test]
pub(crate) fn another_wal_of_a_voter_gets_no_promise() {
    let mut lab = created(0);
    let identity = lab.node(IDS[0]).expect("it runs").identity().clone();
    let envelope = Envelope { cluster: identity.cluster, from: WalId(7), to: identity.own.wal };
    lab.send(IDS[1], IDS[0], prepare(envelope));
    lab.run(WAIT);
    assert_eq!(lab.node(IDS[0]).expect("it runs").status().registers, 0);
}

#[test]
pub(crate) fn no_message_admits_a_wal_that_has_not_pledged() {
    let mut lab = started(0);
    let to = lab.node(IDS[0]).expect("it runs").identity().own.wal;
    lab.send(IDS[1], IDS[0], prepare(Envelope { cluster: ClusterId::ZERO, from: WalId::ZERO, to }));
    lab.run(WAIT);

    let node = lab.node(IDS[0]).expect("it runs");
    assert_eq!((node.identity().stage, node.status().registers), (Stage::Empty, 0));
}

#[test]
pub(crate) fn a_wrong_list_can_be_corrected_until_the_cluster_is_created() {
    let mut lab = started(0);
    lab.replace_disk(IDS[2], Image::default());
    lab.start(IDS[2], Config::new(IDS[2], voters(2..=3))).expect("a valid node");
    lab.submit(IDS[0], Command::NewCluster);
    lab.run(WAIT);
    assert!(matches!(
        lab.node(IDS[0]).expect("it runs").waiting(),
        Some(Waiting::OtherList { node: NodeId(3), .. })
    ));

    start(&mut lab, IDS[2]);
    assert!(matches!(call(&mut lab, IDS[2], swap(0, "x")), Event::Value { .. }));
    assert_eq!(lab.start(IDS[2], Config::new(IDS[2], voters(2..=3))), Err(RecoverError::OtherVoters));
}

#[test]
pub(crate) fn the_wal_of_another_node_is_rejected() {
    let image = created(0).disk(IDS[1]).expect("a valid WAL").clone();
    let error = Registers::recover(config(IDS[0]), image, Seed::from_parts(1, 0), Time::ZERO).err();
    assert!(matches!(error, Some(RecoverError::OtherNode { found: NodeId(2), .. })), "{error:?}");
}

#[test]
pub(crate) fn a_cluster_with_the_id_zero_records_its_owners_and_shuts_out_an_empty_wal() {
    let mut lab = Lab::<Registers>::new();
    for id in IDS {
        lab.replace_disk(id, Image { incarnation: 1, voters: config(id).voters_hash(), ..Image::default() });
        start(&mut lab, id);
    }
    lab.lose(|_, _, message| {
        assert!(message.envelope == Envelope::ZERO && !matches!(message.body, Body::Hello(_)), "{message:?}");
        false
    });
    assert!(matches!(call(&mut lab, IDS[0], swap(0, "x")), Event::Value { .. }));

    let mut checkpoint = Image::default();
    let node = lab.node(IDS[0]).expect("it runs");
    node.checkpoint(&mut |record| Registers::absorb(&mut checkpoint, record).expect("records that fit"));
    for copy in [lab.disk(IDS[0]).expect("a valid WAL").clone(), checkpoint] {
        let error = Registers::recover(config(IDS[1]), copy, Seed::from_parts(1, 0), Time::ZERO).err();
        assert!(matches!(error, Some(RecoverError::OtherNode { found: NodeId(1), .. })), "{error:?}");
    }

    start(&mut lab, IDS[0]);
    assert!(matches!(call(&mut lab, IDS[0], read()), Event::Value { version: 1, .. }));

    lab.lose(|_, _, _| false);
    change_disk(&mut lab, IDS[1], Image::default());
    assert_eq!(refusal(&mut lab, IDS[1], read()), Some(Refusal::Waiting(Waiting::Excluded)));
}
