//! First starts, lost disks and wrong paths: a voter is a node with one particular write-ahead log (WAL).
#![allow(clippy::disallowed_types, reason = "a filter of messages reports what it has seen")]

use std::{cell::RefCell, collections::BTreeSet, rc::Rc};

use quorate_machine::{Durable, Effect, NodeId, Seed, Stepper, Time};
use quorate_paxos::{
    identity::{Envelope, Stage, WalId},
    log::{
        Body, Command, Config, Event, Image, Index, Log, LogId, Message, RecoverError, Refusal, Status,
        Waiting,
    },
};

use super::{
    lab::{ELECTION, Lab, id, others, voters},
    outcome,
};

/// Submits a command, and returns its outcome.
fn call(lab: &mut Lab, node: NodeId, command: Command) -> Event {
    let tag = lab.net.submit(node, command);
    for _ in 0..25 {
        lab.pass(ELECTION);
        if let Some(event) = lab.events(node).iter().find(|event| event.tag() == Some(tag)) {
            return event.clone();
        }
    }
    panic!("the command has no outcome")
}

fn refusal(lab: &mut Lab, node: NodeId, command: Command) -> Option<Refusal> {
    if let Event::Refused { refusal, .. } = call(lab, node, command) { Some(refusal) } else { None }
}

fn writes(lab: &mut Lab, node: NodeId, text: &'static str) -> bool {
    lab.pass(5 * ELECTION);
    matches!(call(lab, node, Command::Propose(text.into())), Event::Proposed { .. })
}

fn changes(lab: &mut Lab, node: NodeId, ids: &[u64]) -> bool {
    lab.pass(5 * ELECTION);
    matches!(call(lab, node, Command::ChangeVoters(voters(ids))), Event::Proposed { .. })
}

/// Nodes with empty WALs that list each other.
fn started(ids: &[u64]) -> Lab {
    let mut lab = Lab::empty();
    lab.start_all(ids, ids, |_| {});
    lab
}

fn created(ids: &[u64]) -> Lab {
    let mut lab = started(ids);
    assert!(matches!(call(&mut lab, id(ids[0]), Command::NewCluster), Event::Done { .. }));
    assert!(writes(&mut lab, id(ids[0]), "first"));
    lab
}

/// Restarts a node with this disk, and returns the one that it had.
fn change_disk(lab: &mut Lab, node: NodeId, disk: Image) -> Image {
    lab.crash(node);
    let earlier = lab.net.disk(node).expect("a valid WAL").clone();
    lab.net.replace_disk(node, disk);
    lab.start(node);
    earlier
}

#[test]
pub fn nodes_with_empty_wals_create_no_cluster_unasked() {
    for ids in [&[1][..], &[1, 2, 3]] {
        let mut lab = started(ids);
        for command in [Command::Read, Command::Propose("x".into()), Command::ChangeVoters(voters(&[1]))] {
            assert_eq!(refusal(&mut lab, id(1), command), Some(Refusal::Waiting(Waiting::NewCluster)));
        }
    }
}

#[test]
pub fn a_request_for_a_new_cluster_survives_a_restart_and_waits_for_all_initial_voters() {
    let mut lab = Lab::empty();
    lab.start_all(&[1, 2], &[1, 2, 3], |_| {});
    assert!(matches!(call(&mut lab, id(1), Command::NewCluster), Event::Done { .. }));
    lab.restart(id(1));
    assert!(!writes(&mut lab, id(1), "x"));
    assert!(matches!(lab.log(id(1)).waiting(), Some(Waiting::InitialMember { node: NodeId(3), .. })));

    lab.start_all(&[3], &[1, 2, 3], |_| {});
    assert!(writes(&mut lab, id(3), "x"));
    assert_eq!(refusal(&mut lab, id(2), Command::NewCluster), Some(Refusal::ClusterExists));
}

/// Node 1 restarts as the sole voter as soon as its request is durable, even if its list was longer before.
#[test]
pub fn a_sole_voter_creates_its_cluster_after_a_restart() {
    for list in [&[1][..], &[1, 2, 3]] {
        let mut lab = Lab::empty();
        lab.start_all(&[1], list, |_| {});
        lab.net.submit(id(1), Command::NewCluster);
        while !matches!(lab.net.next_event(ELECTION).expect("an outcome").1, Event::Done { .. }) {}

        lab.start_with(Config::new(id(1), voters(&[1])));
        assert!(writes(&mut lab, id(1), "x"), "{list:?}");
    }
}

#[test]
pub fn a_joining_node_fetches_the_snapshot_from_one_contact() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 0);
    assert!(writes(&mut lab, id(1), "x"));
    for node in [1, 2, 3].map(id) {
        lab.compact(node, "state");
    }
    lab.pass(ELECTION);

    let senders = Rc::new(RefCell::new(BTreeSet::new()));
    let seen = Rc::clone(&senders);
    lab.allow(move |from, _, body| {
        if matches!(body, Body::Part(_)) {
            seen.borrow_mut().insert(from);
        }
        true
    });
    lab.join(id(4), &[1, 2, 3]);
    lab.pass(5 * ELECTION);
    assert_eq!(lab.state(id(4)), "state");
    assert_eq!(senders.borrow().len(), 1);
}

#[test]
pub fn a_joining_node_that_has_the_log_waits_for_its_addition() {
    let mut lab = created(&[1, 2, 3]);
    lab.join(id(4), &[1, 2, 3]);
    lab.pass(5 * ELECTION);
    assert_eq!(lab.applied(id(4)), ["first"]);
    assert_eq!(lab.log(id(4)).waiting(), Some(Waiting::Addition));

    assert!(changes(&mut lab, id(1), &[1, 2, 3, 4]));
    assert_eq!(lab.log(id(4)).waiting(), None);
    assert!(changes(&mut lab, id(1), &[1, 2, 3]));
    lab.pass(5 * ELECTION);
    assert_eq!(lab.log(id(4)).waiting(), None, "a removed node waits for nothing");
}

#[test]
pub fn an_addition_to_an_upgraded_cluster_is_no_replacement() {
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |_| {});
    lab.start_all(&[4], &[1, 2, 3], |_| {});
    lab.pass(5 * ELECTION);

    lab.change_voters(id(1), &[1, 2, 3, 4]);
    let end = lab.net.now() + 10 * ELECTION;
    while lab.net.next_step(end).is_some() {
        assert_ne!(lab.log(id(4)).waiting(), Some(Waiting::Replacement));
    }
    assert!(lab.log(id(4)).voters().contains(id(4)));
}

/// Node 1 stands for a peer of 0.2.0, which addresses a node that it adds, or a contact, under the id zero.
#[test]
pub fn a_wrong_guess_of_the_id_zero_gets_the_identity_and_is_no_replacement() {
    for body in [Body::Probe { target: Index::ZERO }, Body::Fetch { after: Index::ZERO, held: None }] {
        let mut lab = Lab::empty();
        lab.start_all(&[2], &[1, 2], |_| {});
        lab.allow(|_, _, _| false);
        lab.pass(ELECTION);

        let Status { epoch, ballot, committed, .. } = lab.status(id(2));
        lab.net.send(id(1), id(2), Message { envelope: Envelope::ZERO, epoch, ballot, committed, body });
        lab.intercept(2, 1, |body| matches!(body, Body::Hello(hello) if !hello.is_request));
        assert_eq!(lab.log(id(2)).waiting(), Some(Waiting::Addition));
    }
}

#[test]
pub fn a_joining_node_with_the_id_zero_fetches_from_a_contact_that_has_an_id() {
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |_| {});
    lab.start_all(&[4], &[1], |_| {});
    assert!(changes(&mut lab, id(1), &[1, 2, 3, 4]));
    assert!(writes(&mut lab, id(1), "x"));

    lab.join(id(5), &[4]);
    lab.pass(10 * ELECTION);
    assert_eq!(lab.log(id(5)).identity().own.wal, WalId::ZERO);
    assert_eq!(lab.applied(id(5)), ["x"]);
}

#[test]
pub fn a_node_that_does_not_list_itself_creates_no_cluster() {
    let mut lab = Lab::empty();
    lab.join(id(4), &[1]);
    assert_eq!(refusal(&mut lab, id(4), Command::NewCluster), Some(Refusal::NotAVoter { node: id(4) }));
    assert_eq!(lab.log(id(4)).waiting(), Some(Waiting::Addition));
}

#[test]
pub fn joining_nodes_that_list_themselves_form_no_second_cluster() {
    let mut lab = created(&[1]);
    lab.start_all(&[2, 3], &[1, 2, 3], |_| {});
    lab.pass(ELECTION);
    assert_eq!(refusal(&mut lab, id(2), Command::NewCluster), Some(Refusal::ClusterExists));
    assert_eq!(
        refusal(&mut lab, id(2), Command::Propose("x".into())),
        Some(Refusal::Waiting(Waiting::Addition))
    );
    assert_eq!(lab.log(id(2)).identity().stage, Stage::Empty);

    assert!(changes(&mut lab, id(1), &[1, 2, 3]));
    assert!(writes(&mut lab, id(2), "second"));
    assert_eq!(lab.applied(id(2)), ["first", "second"]);
}

/// Only node 1, which is down, still has the write. Node 3 starts with each list that an operator might give it.
#[test]
pub fn a_voter_with_an_empty_disk_hides_no_write() {
    for has_joined in [false, true] {
        for list in [&[1, 2, 3][..], &[1, 2], &[2, 3], &[3]] {
            let mut lab = created(if has_joined { &[1, 2] } else { &[1, 2, 3] });
            if has_joined {
                lab.join(id(3), &[1, 2]);
                assert!(changes(&mut lab, id(1), &[1, 2, 3]));
            }
            lab.crash(id(2));
            assert!(writes(&mut lab, id(1), "x"));

            lab.crash(id(1));
            change_disk(&mut lab, id(3), Image::default());
            lab.join(id(3), list);
            lab.start(id(2));
            assert!(refusal(&mut lab, id(2), Command::Read).is_some(), "{list:?}");
            assert!(!writes(&mut lab, id(2), "y"), "{list:?}");
            assert!(refusal(&mut lab, id(3), Command::Read).is_some(), "{list:?}");
        }
    }
}

#[test]
pub fn a_wrong_path_stays_empty_and_correcting_it_is_the_whole_repair() {
    for list in [&[1, 2, 3][..], &[1, 2]] {
        let mut lab = created(&[1, 2, 3]);
        let right = change_disk(&mut lab, id(3), Image::default());
        lab.join(id(3), list);
        assert!(writes(&mut lab, id(1), "x"));
        assert_eq!(lab.log(id(3)).waiting(), Some(Waiting::Replacement));
        assert_eq!(lab.log(id(3)).identity().stage, Stage::Empty);

        let leader = lab.elect();
        let strangers = lab.log(leader).progress().filter(|follower| follower.has_other_wal);
        assert!(strangers.map(|follower| follower.id).eq([id(3)]));

        change_disk(&mut lab, id(3), right);
        lab.crash(id(2));
        assert!(writes(&mut lab, id(3), "y"));
    }
}

#[test]
pub fn all_nodes_report_a_lost_majority() {
    let mut lab = created(&[1, 2, 3]);
    for node in [2, 3].map(id) {
        change_disk(&mut lab, node, Image::default());
    }
    lab.pass(5 * ELECTION);
    for node in [1, 2, 3].map(id) {
        assert_eq!(refusal(&mut lab, node, Command::Read), Some(Refusal::Waiting(Waiting::LostMajority)));
    }
}

#[test]
pub fn a_lost_wal_is_replaced_by_a_removal_and_an_addition() {
    for is_upgraded in [false, true] {
        let mut lab =
            if is_upgraded { Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |_| {}) } else { created(&[1, 2, 3]) };
        let earlier = change_disk(&mut lab, id(3), Image::default());
        let named = lab.log(id(1)).members().wal(id(3));
        assert!(changes(&mut lab, id(1), &[1, 2, 3]));
        assert_eq!(lab.log(id(1)).members().wal(id(3)), named, "a voter that stays keeps its WAL");

        assert!(changes(&mut lab, id(1), &[1, 2]));
        assert!(changes(&mut lab, id(2), &[1, 2, 3]));
        lab.crash(id(2));
        assert!(writes(&mut lab, id(3), "x"));

        // The earlier WAL returns, and only node 2 could complete its quorum.
        lab.crash(id(1));
        lab.start(id(2));
        change_disk(&mut lab, id(3), earlier);
        lab.pass(10 * ELECTION);
        assert_eq!(refusal(&mut lab, id(3), Command::Read), Some(Refusal::NotAMember));
        assert_eq!(lab.log(id(3)).waiting(), Some(Waiting::Replacement));
        assert!(!writes(&mut lab, id(2), "y"));
    }
}

/// Node 2 has missed the replacement of node 3, and asks the lost WAL for its vote.
#[test]
pub fn an_outdated_peer_does_not_make_a_voter_report_its_replacement() {
    let mut lab = created(&[1, 2, 3, 4, 5]);
    lab.crash(id(2));
    change_disk(&mut lab, id(3), Image::default());
    assert!(changes(&mut lab, id(1), &[1, 2, 4, 5]));
    assert!(changes(&mut lab, id(1), &[1, 2, 3, 4, 5]));

    lab.pass(5 * ELECTION);
    for node in [1, 4, 5].map(id) {
        lab.crash(node);
    }
    lab.allow(|_, _, body| !matches!(body, Body::Fetched { .. }));
    lab.start(id(2));
    lab.pass(10 * ELECTION);
    assert_eq!([2, 3].map(|node| lab.log(id(node)).waiting()), [None; 2]);
}

/// The log that the new WAL of node 3 fetches has an epoch that names the lost one.
#[test]
pub fn a_new_wal_reports_no_replacement_while_it_catches_up() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.batch_entries_max = 1);
    assert!(changes(&mut lab, id(1), &[1, 2, 3]));
    lab.propose_many(id(1), "x", 100);
    lab.pass(5 * ELECTION);
    change_disk(&mut lab, id(3), Image::default());
    assert!(changes(&mut lab, id(1), &[1, 2]));
    lab.pass(10 * ELECTION);

    lab.change_voters(id(1), &[1, 2, 3]);
    let end = lab.net.now() + 10 * ELECTION;
    while lab.net.next_step(end).is_some() {
        assert_ne!(lab.log(id(3)).waiting(), Some(Waiting::Replacement));
    }
    assert_eq!(lab.log(id(1)).members().wal(id(3)), Some(lab.log(id(3)).identity().own.wal));
}

/// The new WAL of node 3 has joined under its id while the contact did not know of the earlier one.
fn with_a_second_wal_that_has_the_log() -> Lab {
    let mut lab = created(&[1, 2, 3, 4, 5]);
    lab.join(id(6), &[1]);
    lab.pass(5 * ELECTION);
    change_disk(&mut lab, id(3), Image::default());
    lab.join(id(3), &[6]);
    assert!(writes(&mut lab, id(1), "x"));
    lab.pass(10 * ELECTION);
    assert_eq!(lab.applied(id(3)), ["first", "x"]);
    lab
}

/// A report of the second WAL that it has the log, in this epoch.
fn report_of_second_wal(lab: &mut Lab, epoch: u64) {
    let status = lab.status(id(1));
    let message = Message {
        envelope: lab.envelope(id(3), id(1)),
        epoch: Index(epoch),
        ballot: status.ballot,
        committed: status.committed,
        body: Body::Fetched { prev: status.last, entries: [].into_iter().collect() },
    };
    lab.net.send(id(3), id(1), message);
    lab.pass(ELECTION / 10);
}

#[test]
pub fn a_change_does_not_count_another_wal_of_a_voter_as_ready() {
    let mut lab = with_a_second_wal_that_has_the_log();
    lab.crash(id(2));
    assert!(writes(&mut lab, id(1), "y"));

    let change = lab.change_voters(id(1), &[1, 2, 3]);
    lab.pass(ELECTION / 2);
    report_of_second_wal(&mut lab, 0);
    lab.pass(11 * ELECTION);
    assert_eq!(outcome(&lab, id(1), change), Some("refused"));
    assert!(writes(&mut lab, id(1), "z"), "the change has halted the cluster");
}

#[test]
pub fn another_wal_of_a_voter_does_not_confirm_a_change() {
    let mut lab = with_a_second_wal_that_has_the_log();
    lab.allow(|_, to, body| to != 2 || !matches!(body, Body::Fetch { .. }));
    let change = lab.change_voters(id(1), &[1, 2, 3]);
    lab.pass(3 * ELECTION);

    let epoch = lab.status(id(1)).epoch.0;
    assert!(epoch > 0);
    report_of_second_wal(&mut lab, epoch);
    assert_eq!(outcome(&lab, id(1), change), None);
}

/// Node 3 runs with the WAL that it has in the staging cluster.
#[test]
pub fn the_wal_of_another_cluster_serves_no_read_and_mixes_no_entries() {
    let mut staging = Lab::empty();
    staging.net = quorate_machine::Lab::with_seed(1_000);
    staging.start_all(&[1, 2, 3], &[1, 2, 3], |_| {});
    staging.net.submit(id(1), Command::NewCluster);
    assert!(writes(&mut staging, id(3), "staging"));

    let mut lab = created(&[1, 2, 3]);
    change_disk(&mut lab, id(3), staging.net.disk(id(3)).expect("a valid WAL").clone());
    assert!(writes(&mut lab, id(1), "second"));
    let rejected = refusal(&mut lab, id(3), Command::Read);
    assert!(matches!(rejected, Some(Refusal::Waiting(Waiting::OtherCluster { .. }))), "{rejected:?}");

    assert!(changes(&mut lab, id(1), &[1, 2]));
    assert!(!changes(&mut lab, id(1), &[1, 2, 3]));
    assert!(lab.applied(id(3)).iter().all(|entry| entry == "staging"));
}

#[test]
pub fn a_bootstrap_shuts_out_the_nodes_of_the_earlier_cluster() {
    let mut lab = created(&[1, 2, 3]);
    let [rescued, old] = others(lab.elect());
    let config = Config::new(rescued, voters(&[rescued.0]));
    let mut disk = Image::default();
    for record in config.bootstrap(LogId::ZERO, "state", Seed::from_parts(77, 0)).expect("a valid start") {
        Log::absorb(&mut disk, record).expect("records that fit");
    }
    change_disk(&mut lab, rescued, disk);
    lab.start_with(config);

    assert!(writes(&mut lab, old, "old"));
    assert!(writes(&mut lab, rescued, "new"));
    assert_eq!(lab.state(rescued), "statenew");
    assert_eq!(lab.state(old), "firstold");
}

#[test]
pub fn the_wal_of_another_node_is_rejected() {
    let lab = created(&[1, 2, 3]);
    let image = lab.net.disk(id(2)).expect("a valid WAL").clone();
    let error =
        Log::recover(Config::new(id(1), voters(&[1, 2, 3])), image, Seed::from_parts(1, 0), Time::ZERO).err();
    assert!(matches!(error, Some(RecoverError::OtherNode { found: NodeId(2), .. })), "{error:?}");
}

/// Without its identity, the node would run as a WAL with the id zero, which no epoch names.
#[test]
pub fn tables_that_omit_the_identity_are_rejected() {
    for compacts in [false, true] {
        let mut lab = created(&[1, 2, 3]);
        if compacts {
            lab.compact(id(1), "state");
        } else {
            assert!(changes(&mut lab, id(1), &[1, 2]));
        }
        assert!(writes(&mut lab, id(1), "x"));

        let image = Image { identity: None, ..lab.net.disk(id(1)).expect("a valid WAL").clone() };
        let config = Config::new(id(1), voters(&[1, 2, 3]));
        let error = Log::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).err();
        assert_eq!(error, Some(RecoverError::IdentityMissing), "compacts: {compacts}");
    }
}

/// It has the id zero too, but has never voted as the WAL that its log names.
#[test]
pub fn a_replaced_wal_with_the_id_zero_starts_again() {
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |_| {});
    assert!(writes(&mut lab, id(3), "x"));
    let earlier = change_disk(&mut lab, id(3), Image::default());
    assert!(changes(&mut lab, id(1), &[1, 2]));
    assert!(changes(&mut lab, id(1), &[1, 2, 3]));
    change_disk(&mut lab, id(3), earlier);
    lab.pass(10 * ELECTION);

    for node in [1, 3].map(id) {
        lab.restart(node);
    }
    assert_eq!(lab.log(id(3)).waiting(), Some(Waiting::Replacement));
}

/// A WAL with any other record, but without an identity, would pass for one with the id zero.
#[test]
pub fn no_prefix_of_a_new_wal_has_the_id_zero() {
    let recover =
        |image| Log::recover(Config::new(id(1), voters(&[1])), image, Seed::from_parts(1, 0), Time::ZERO);
    let mut node = Stepper::new(recover(Image::default()).expect("an empty WAL"));
    let mut image = Image::default();
    while let Some(Effect::Persist { record, .. }) = node.poll(Time::ZERO) {
        Log::absorb(&mut image, record).expect("records that fit");
        assert_ne!(recover(image.clone()).expect("a valid WAL").identity().own.wal, WalId::ZERO);
    }

    let mut checkpoint = Image::default();
    node.machine().checkpoint(&mut |record| Log::absorb(&mut checkpoint, record).expect("records that fit"));
    assert_eq!(checkpoint.identity.as_ref(), Some(node.machine().identity()));
}

/// Three processes run as node 4, and each gets all messages for that id. Nodes 5 and 6 stand for the second and the third.
#[test]
pub fn several_processes_with_one_id_cause_no_storm_of_probes() {
    let mut lab = created(&[1, 2, 3]);
    let processes = [4, 5, 6].map(id);
    for process in processes {
        lab.net.start(process, Config::new(id(4), voters(&[1, 2, 3, 4]))).expect("an empty WAL");
    }
    lab.allow(|from, to, _| from < 4 && to < 4);
    lab.change_voters(id(1), &[1, 2, 3, 4]);

    let mut probes = 0;
    for _ in 0..300 {
        lab.pass(ELECTION / 100);
        for (from, to, message) in lab.net.lost() {
            if to != id(4) {
                lab.net.send(from.min(id(4)), to, message);
                continue;
            }
            // The change keeps probing, because no process gets the log.
            if matches!(message.body, Body::Fetched { .. }) {
                continue;
            }

            probes += u32::from(matches!(message.body, Body::Probe { .. }));
            for process in processes {
                lab.net.send(from, process, message.clone());
            }
        }
        assert!(probes <= 100, "each heartbeat allows one probe for each process");
    }
    assert!(probes >= 3, "only {probes} probes");
}

#[test]
pub fn a_wal_with_the_id_zero_records_its_owner_at_its_next_start() {
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |_| {});
    assert!(writes(&mut lab, id(1), "x"));

    // 0.2.0 has continued such a WAL without an owner.
    let continued = Image { identity: None, ..lab.net.disk(id(3)).expect("a valid WAL").clone() };
    change_disk(&mut lab, id(3), continued);
    assert!(writes(&mut lab, id(3), "y"));

    for owner in [1, 3].map(id) {
        let mut checkpoint = Image::default();
        lab.log(owner)
            .checkpoint(&mut |record| Log::absorb(&mut checkpoint, record).expect("records that fit"));

        for copy in [lab.net.disk(owner).expect("a valid WAL").clone(), checkpoint] {
            let config = Config::new(id(2), voters(&[1, 2, 3]));
            let error = Log::recover(config, copy, Seed::from_parts(1, 0), Time::ZERO).err();
            assert!(
                matches!(error, Some(RecoverError::OtherNode { found, .. }) if found == owner),
                "{error:?}"
            );
        }

        lab.restart(owner);
        assert!(writes(&mut lab, owner, "z"));
        assert_eq!(lab.envelope(owner, id(2)), Envelope::ZERO);
    }
}
