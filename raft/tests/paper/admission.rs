//! Each rule of the first start, on one node whose peers the test plays. The paper does not cover this.

use quorate_raft::{
    Body, ClusterId, Command, Event, Hello, IgnoreReason, Image, LogId, Peer, Record, Refusal, Stage,
    Standing, Term, Voters, Waiting, WalId,
};

use crate::{
    lab::{ELECTION, Lab, id},
    restored::append,
};

const OTHER_CLUSTER: ClusterId = ClusterId(77);

/// n1 has an empty WAL, and lists the nodes 1 to 3.
struct Waiter {
    lab: Lab,
    /// The hash of that list.
    list: u64,
}

impl Waiter {
    fn new() -> Self {
        let mut lab = Lab::new(3);
        lab.wipe(id(1));
        lab.flush(id(1));
        let list = sent_hellos(&mut lab)[0].list;
        Self { lab, list }
    }

    fn requested() -> Self {
        let mut waiter = Self::new();
        waiter.lab.submit(id(1), Command::NewCluster);
        waiter.lab.sync(id(1));
        waiter
    }

    fn pledged() -> Self {
        let mut waiter = Self::requested();
        waiter.hear_both(Stage::Empty, ClusterId::ZERO);
        assert_eq!(waiter.stage(), Stage::Pledged);
        waiter
    }

    /// The cluster of the three current WALs.
    fn cluster(&self) -> ClusterId {
        ClusterId::of(&[1, 2, 3].map(|node| Peer { node: id(node), wal: self.lab.wal(id(node)) }))
    }

    fn stage(&self) -> Stage {
        self.lab.raft(id(1)).identity().stage
    }

    fn hello(&self, from: u64, stage: Stage, cluster: ClusterId) -> Hello {
        let wal = self.lab.wal(id(from));
        Hello {
            wal,
            stage,
            cluster,
            list: self.list,
            is_request: true,
            standing: Standing::Unknown,
            is_upgraded: false,
        }
    }

    fn receive(&mut self, from: u64, hello: Hello) {
        self.lab.inject(id(from), id(1), Term(0), Body::Hello(hello));
        while self.lab.sync(id(1)) {}
    }

    fn hear(&mut self, from: u64, stage: Stage, cluster: ClusterId) {
        self.receive(from, self.hello(from, stage, cluster));
    }

    fn hear_both(&mut self, stage: Stage, cluster: ClusterId) {
        self.hear(2, stage, cluster);
        self.hear(3, stage, cluster);
    }

    /// Receives a message of n2 in this cluster, for this WAL of n1.
    fn receive_addressed(&mut self, cluster: ClusterId, to: WalId) {
        let mut packet = self.lab.packet(id(2), id(1), Term(1), append(LogId::ZERO, &[], 0));
        packet.message.envelope.cluster = cluster;
        packet.message.envelope.to = to;
        self.lab.deliver(packet);
    }
}

fn sent_hellos(lab: &mut Lab) -> Vec<Hello> {
    let bodies = lab.wire.drain(..).map(|packet| packet.message.body);
    bodies.filter_map(|body| if let Body::Hello(hello) = body { Some(hello) } else { None }).collect()
}

/// Any other first record would make it a WAL with the id zero, which counts as a member.
#[test]
pub(crate) fn an_empty_wal_begins_with_its_identity() {
    let mut lab = Lab::new(3);
    lab.restart_from(id(1), Image::default());
    lab.flush(id(1));
    assert!(matches!(lab.unsynced(id(1))[..], [Record::Identity(_), Record::Incarnation(1)]));
}

#[test]
pub(crate) fn a_node_reports_only_what_is_on_its_disk() {
    let mut waiter = Waiter::requested();
    waiter.hear(2, Stage::Empty, ClusterId::ZERO);
    waiter.lab.wire.clear();

    let hello = waiter.hello(3, Stage::Empty, ClusterId::ZERO);
    waiter.lab.inject(id(3), id(1), Term(0), Body::Hello(hello));
    waiter.lab.wait(id(1), ELECTION);
    assert_eq!(waiter.stage(), Stage::Pledged);
    assert_eq!(sent_hellos(&mut waiter.lab), []);

    waiter.lab.sync(id(1));
    waiter.lab.flush(id(1));
    let stages: Vec<Stage> = sent_hellos(&mut waiter.lab).iter().map(|hello| hello.stage).collect();
    assert_eq!(stages, [Stage::Pledged; 2]);
}

#[test]
pub(crate) fn a_request_for_a_new_cluster_is_done_once_it_is_on_disk() {
    let Waiter { mut lab, .. } = Waiter::new();
    let requests = [0; 2].map(|_| lab.submit(id(1), Command::NewCluster));
    assert_eq!(requests.map(|tag| lab.outcome(tag)), [None; 2]);

    lab.sync(id(1));
    for tag in requests {
        assert_eq!(lab.outcome(tag), Some(&Event::Done { tag }));
    }
    assert_eq!(lab.disk(id(1)).identity.as_ref().map(|identity| identity.stage), Some(Stage::Requested));
}

#[test]
pub(crate) fn a_node_pledges_only_on_request_or_after_a_peer() {
    let mut waiter = Waiter::new();
    waiter.hear_both(Stage::Empty, ClusterId::ZERO);
    assert_eq!(waiter.stage(), Stage::Empty);

    waiter.hear(2, Stage::Pledged, waiter.cluster());
    assert_eq!(waiter.stage(), Stage::Pledged);
}

#[test]
pub(crate) fn a_pledge_needs_recent_reports_of_all_initial_members() {
    let mut waiter = Waiter::new();
    waiter.hear_both(Stage::Empty, ClusterId::ZERO);
    waiter.lab.wait(id(1), 10 * ELECTION);
    waiter.lab.submit(id(1), Command::NewCluster);
    assert_eq!(waiter.stage(), Stage::Requested);

    waiter.hear(2, Stage::Empty, ClusterId::ZERO);
    assert_eq!(waiter.stage(), Stage::Requested, "a majority has sufficed");

    waiter.hear(3, Stage::Empty, ClusterId::ZERO);
    assert_eq!(waiter.stage(), Stage::Pledged);
}

#[test]
pub(crate) fn a_pledge_needs_equal_lists() {
    let mut waiter = Waiter::requested();
    waiter.hear(2, Stage::Empty, ClusterId::ZERO);
    waiter.receive(3, Hello { list: !waiter.list, ..waiter.hello(3, Stage::Empty, ClusterId::ZERO) });
    assert_eq!(waiter.stage(), Stage::Requested);
}

#[test]
pub(crate) fn a_member_or_another_pledge_prevents_a_pledge() {
    for (from, stage) in [(2, Stage::Pledged), (2, Stage::Admitted), (9, Stage::Admitted)] {
        let mut waiter = Waiter::requested();
        if from != 2 {
            waiter.hear(2, Stage::Empty, ClusterId::ZERO);
        }
        waiter.hear(from, stage, OTHER_CLUSTER);
        waiter.hear(3, Stage::Empty, ClusterId::ZERO);
        assert!(waiter.stage() < Stage::Pledged, "node {from} is {stage:?}");
    }
}

#[test]
pub(crate) fn a_wal_pledges_once() {
    let mut waiter = Waiter::pledged();
    let pledge = waiter.lab.raft(id(1)).identity().clone();

    waiter.lab.wipe(id(2));
    assert_ne!(waiter.cluster(), pledge.cluster);
    waiter.lab.submit(id(1), Command::NewCluster);
    waiter.hear_both(Stage::Pledged, waiter.cluster());
    assert_eq!(*waiter.lab.raft(id(1)).identity(), pledge);
}

#[test]
pub(crate) fn admission_needs_the_pledges_of_all_initial_members() {
    let mut waiter = Waiter::pledged();
    waiter.hear(2, Stage::Pledged, waiter.cluster());
    assert_eq!(waiter.stage(), Stage::Pledged);

    waiter.hear(3, Stage::Pledged, waiter.cluster());
    assert_eq!(waiter.stage(), Stage::Admitted);
}

#[test]
pub(crate) fn a_pledge_outlasts_a_checkpoint_and_a_shorter_list() {
    let mut waiter = Waiter::pledged();
    waiter.lab.restart_from_checkpoint(id(1));
    waiter
        .lab
        .restart_with(id(1), |config| config.voters = Voters::majority([id(1), id(2)]).expect("two ids"));

    waiter.hear(2, Stage::Pledged, waiter.cluster());
    assert_eq!(waiter.stage(), Stage::Pledged);
    assert_eq!(waiter.lab.voters(id(1)), [1, 2, 3]);
}

#[test]
pub(crate) fn one_member_of_the_pledged_cluster_admits_a_node() {
    let mut waiter = Waiter::pledged();
    waiter.hear(2, Stage::Admitted, OTHER_CLUSTER);
    assert_eq!(waiter.stage(), Stage::Pledged);

    waiter.hear(3, Stage::Admitted, waiter.cluster());
    assert_eq!(waiter.stage(), Stage::Admitted);
}

/// Its messages would show the cluster to the others, although a crash could still erase its pledge.
#[test]
pub(crate) fn admission_waits_until_the_own_pledge_is_on_disk() {
    let mut waiter = Waiter::new();
    for from in [2, 3, 3] {
        let hello = waiter.hello(from, Stage::Pledged, waiter.cluster());
        waiter.lab.inject(id(from), id(1), Term(0), Body::Hello(hello));
    }
    assert_eq!(waiter.stage(), Stage::Pledged);

    waiter.lab.sync(id(1));
    assert_eq!(waiter.stage(), Stage::Admitted);
}

#[test]
pub(crate) fn only_a_message_for_its_wal_admits_an_empty_node() {
    let mut waiter = Waiter::new();
    for other in [WalId::ZERO, WalId(101)] {
        waiter.receive_addressed(ClusterId::ZERO, other);
        assert_eq!((waiter.stage(), waiter.lab.status(id(1)).term), (Stage::Empty, Term(0)));
    }

    // An empty WAL has the cluster id zero, as a cluster of 0.1.13 does.
    waiter.receive_addressed(ClusterId::ZERO, waiter.lab.wal(id(1)));
    assert_eq!((waiter.stage(), waiter.lab.status(id(1)).term), (Stage::Admitted, Term(1)));
    assert!(matches!(waiter.lab.unsynced(id(1))[..], [Record::Identity(_), Record::Vote { .. }]));
}

#[test]
pub(crate) fn a_message_of_another_cluster_does_not_override_a_pledge() {
    let mut waiter = Waiter::pledged();
    waiter.receive_addressed(OTHER_CLUSTER, waiter.lab.wal(id(1)));
    assert_eq!(waiter.stage(), Stage::Pledged);
    assert_eq!(waiter.lab.raft(id(1)).last_ignored().map(|it| it.reason), Some(IgnoreReason::OtherCluster));
}

#[test]
pub(crate) fn a_node_names_the_lowest_sender_of_another_cluster() {
    let mut waiter = Waiter::pledged();
    let own = waiter.cluster();
    waiter.hear_both(Stage::Admitted, own);
    assert_eq!(waiter.stage(), Stage::Admitted);

    for (from, cluster, named) in
        [(3, OTHER_CLUSTER, 3), (2, OTHER_CLUSTER, 2), (3, OTHER_CLUSTER, 2), (2, own, 3)]
    {
        waiter.hear(from, Stage::Admitted, cluster);
        let waiting = waiter.lab.raft(id(1)).waiting();
        assert!(
            matches!(waiting, Some(Waiting::OtherCluster { node, .. }) if node == id(named)),
            "{waiting:?}"
        );
    }
}

#[test]
pub(crate) fn a_node_that_knows_of_a_cluster_rejects_a_new_one() {
    let mut waiter = Waiter::new();
    waiter.hear(2, Stage::Admitted, OTHER_CLUSTER);

    for mut lab in [waiter.lab, Lab::new(3), Lab::new(3).with_id_zero()] {
        let request = lab.submit(id(1), Command::NewCluster);
        assert_eq!(lab.refusal(request), Some(Refusal::ClusterExists));
    }
}

#[test]
pub(crate) fn a_node_that_does_not_list_itself_creates_no_cluster() {
    let mut waiter = Waiter::new();
    waiter.lab.restart_with(id(1), |config| config.voters = Voters::majority([id(2)]).expect("one id"));
    let request = waiter.lab.submit(id(1), Command::NewCluster);
    assert_eq!(waiter.lab.refusal(request), Some(Refusal::NotAVoter { node: id(1) }));
}
