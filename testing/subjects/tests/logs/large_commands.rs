//! Commands that take several election timeouts to cross a link.
//!
//! The tests of Raft and of Paxos both include this file. Their module `protocol` supplies what differs.

use core::time::Duration;

use quorate_machine::{Lab, NodeId, Tag};
use quorate_sim::harness::NarrowLinks;

use crate::protocol::{Command, Event, Message, Node, Role, config};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const HEARTBEAT: Duration = Duration::from_millis(50);
const ELECTION_TIMEOUT: Duration = Duration::from_millis(300);
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(3);
/// A large command takes a second.
const BYTES_PER_SECOND: usize = 1_000_000;
/// It takes more than an hour.
const TRICKLE: usize = 200;

struct Cluster {
    lab: Lab<Node>,
    links: NarrowLinks<Message>,
    /// The first leader, and its followers.
    leader: NodeId,
    followers: [NodeId; 2],
}

impl Cluster {
    fn start() -> Self {
        let mut lab = Lab::new();
        for id in IDS {
            lab.start(id, config(id, IDS)).expect("a valid configuration");
        }
        lab.submit(IDS[0], Command::NewCluster);

        let links = NarrowLinks::new(BYTES_PER_SECOND, Message::bytes_bound);
        let mut cluster = Self { lab, links, leader: IDS[0], followers: [IDS[1], IDS[2]] };
        cluster.run(10 * ELECTION_TIMEOUT);

        let mut ids = IDS;
        ids.sort_by_key(|id| !cluster.leads(*id));
        assert!(cluster.leads(ids[0]));
        cluster.leader = ids[0];
        cluster.followers = [ids[1], ids[2]];
        cluster.lab.take_events();
        cluster
    }

    fn run(&mut self, duration: Duration) {
        self.links.run(&mut self.lab, duration);
    }

    /// Meanwhile, `to` keeps receiving bytes of a message from `from` that never ends.
    fn run_with_bytes(&mut self, from: NodeId, to: NodeId, duration: Duration) {
        let end = self.lab.now() + duration;
        while self.lab.now() < end {
            self.lab.send_partial(from, to);
            self.run(HEARTBEAT / 5);
        }
    }

    fn leads(&self, id: NodeId) -> bool {
        self.lab.node(id).is_some_and(|node| node.status().role == Role::Leader)
    }

    fn has_new_leader(&self) -> bool {
        self.followers.iter().any(|id| self.leads(*id))
    }

    fn propose_large(&mut self, id: NodeId) -> Tag {
        self.lab.submit(id, Command::Propose(vec![0; BYTES_PER_SECOND].into()))
    }

    /// The command succeeds, and none of these nodes changes its role or its leader.
    #[track_caller]
    fn assert_succeeds(&mut self, proposal: Tag, undisturbed: &[NodeId]) {
        self.run(OUTCOME_TIMEOUT);

        let mut is_proposed = false;
        for (id, event) in self.lab.take_events() {
            let is_disturbed = undisturbed.contains(&id) && matches!(event, Event::Role { .. });
            assert!(!is_disturbed, "{id}: {event:?}");
            is_proposed |= matches!(event, Event::Proposed { tag, .. } if tag == proposal);
        }
        assert!(is_proposed);
    }
}

#[test]
pub(crate) fn a_large_command_keeps_its_leader() {
    let mut cluster = Cluster::start();
    let proposal = cluster.propose_large(cluster.leader);
    cluster.assert_succeeds(proposal, &IDS);
}

#[test]
pub(crate) fn the_only_responsive_follower_can_forward_a_large_command() {
    let mut cluster = Cluster::start();
    let [up, down] = cluster.followers;
    cluster.lab.crash(down);

    let proposal = cluster.propose_large(up);
    cluster.assert_succeeds(proposal, &IDS);
}

#[test]
pub(crate) fn a_follower_that_receives_a_large_command_supports_no_candidate() {
    let mut cluster = Cluster::start();
    let [receiving, cut_off] = cluster.followers;
    cluster.links.set_rate(cluster.leader, cut_off, 0);

    let proposal = cluster.propose_large(cluster.leader);
    cluster.assert_succeeds(proposal, &[cluster.leader, receiving]);
}

#[test]
pub(crate) fn a_leader_whose_bytes_only_trickle_is_replaced() {
    let mut cluster = Cluster::start();
    cluster.propose_large(cluster.leader);
    for follower in cluster.followers {
        cluster.links.set_rate(cluster.leader, follower, TRICKLE);
    }

    cluster.run(OUTCOME_TIMEOUT + 5 * ELECTION_TIMEOUT);
    assert!(cluster.has_new_leader());
}

#[test]
pub(crate) fn a_leader_that_receives_only_a_trickle_steps_down() {
    let mut cluster = Cluster::start();
    let [up, down] = cluster.followers;
    cluster.lab.crash(down);
    cluster.propose_large(up);
    cluster.links.set_rate(up, cluster.leader, TRICKLE);

    // An acknowledgement that was already queued trickles in first, and counts as contact.
    cluster.run(OUTCOME_TIMEOUT + 5 * ELECTION_TIMEOUT);
    assert!(!cluster.leads(cluster.leader));
}

#[test]
pub(crate) fn bytes_of_another_follower_postpone_no_election() {
    let mut cluster = Cluster::start();
    let [sender, receiver] = cluster.followers;
    cluster.lab.crash(cluster.leader);

    cluster.run_with_bytes(sender, receiver, 5 * ELECTION_TIMEOUT);
    assert!(cluster.has_new_leader());
}

/// The bytes may have been sent before the other two nodes elected a new leader.
#[test]
pub(crate) fn bytes_renew_no_lease_and_confirm_no_read() {
    let mut cluster = Cluster::start();
    let leader = cluster.leader;
    for follower in cluster.followers {
        cluster.links.set_rate(leader, follower, 0);
        cluster.links.set_rate(follower, leader, 0);
    }
    let sender = cluster.followers[0];
    cluster.run_with_bytes(sender, leader, 5 * ELECTION_TIMEOUT);
    assert!(cluster.leads(leader));
    assert!(cluster.has_new_leader());

    cluster.lab.submit(leader, Command::Read);
    cluster.run_with_bytes(sender, leader, 2 * ELECTION_TIMEOUT);
    for (_, event) in cluster.lab.take_events() {
        assert!(!matches!(event, Event::Readable { .. }), "{event:?}");
    }
}

#[test]
pub(crate) fn a_node_sends_one_keepalive_per_heartbeat() {
    let mut cluster = Cluster::start();
    let follower = cluster.followers[0];
    cluster.lab.run(2 * HEARTBEAT);
    cluster.lab.lost();

    for _ in 0..10 {
        cluster.lab.send_partial(cluster.leader, follower);
        cluster.lab.send_partial(follower, cluster.leader);
    }
    let senders: Vec<NodeId> = cluster.lab.lost().into_iter().map(|(from, _, _)| from).collect();
    assert_eq!(senders, [follower, cluster.leader]);
}
