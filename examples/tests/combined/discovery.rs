//! The recipe of `machine/docs/combining.md`: Raft with members found by gossip.

use std::time::Duration;

use quorate_machine::{Lab, Rng};
use quorate_sim::depth;

include!("discovery/recipe.rs");

const IDS: [NodeId; 5] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)];

struct Cluster {
    lab: Lab<Node>,
    discoveries: BTreeMap<NodeId, Discovery>,
    stamps: u64,
    events: Vec<(NodeId, Event)>,
}

impl Cluster {
    fn bootstrap(seed: u64) -> Self {
        let mut lab = Lab::with_seed(seed);
        lab.resolve(resolve);
        let mut cluster = Self { lab, discoveries: BTreeMap::new(), stamps: 0, events: Vec::new() };
        cluster.start_with(FIRST_NODE, None);
        for id in &IDS[1..] {
            cluster.start(*id);
        }
        cluster
    }

    fn with_five_voters(seed: u64) -> Self {
        let mut cluster = Self::bootstrap(seed);
        cluster.run(10);
        cluster.assert_voters(&IDS);
        cluster
    }

    fn start(&mut self, id: NodeId) {
        self.stamps += 1;
        self.start_with(id, Some(self.stamps));
    }

    fn start_with(&mut self, id: NodeId, rejoin: Option<u64>) {
        self.lab.start(id, config(id, rejoin)).unwrap();
        self.lab.submit(id, join());
        self.discoveries.insert(id, Discovery::default());
    }

    fn crash(&mut self, id: NodeId) {
        self.lab.crash(id);
        self.discoveries.remove(&id);
    }

    fn crash_while_joining(&mut self, id: NodeId) {
        self.lab.lose(move |_, to, message| to == id && matches!(message, Second(_)));
        self.run(3);
        assert!(self.raft(FIRST_NODE).members().joining().any(|joining| joining == id));
        self.crash(id);
    }

    fn leave(&mut self, id: NodeId) {
        let leave = self.discoveries.get_mut(&id).unwrap().leave(id);
        self.lab.submit(id, leave);
    }

    fn lose_disk(&mut self, id: NodeId) {
        self.crash(id);
        self.lab.replace_disk(id, Default::default());
        self.run(1);
    }

    fn run(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.lab.run(Duration::from_secs(1));
            for (id, event) in self.lab.take_events() {
                self.discoveries.get_mut(&id).unwrap().observe(&event);
                self.events.push((id, event));
            }
            for (id, discovery) in &self.discoveries {
                if let Some(command) = discovery.next_change() {
                    self.lab.submit(*id, command);
                }
            }
        }
    }

    fn raft(&self, id: NodeId) -> &RaftNode {
        self.lab.node(id).unwrap().second()
    }

    /// Whether the write is acknowledged.
    fn write(&mut self, id: NodeId, text: &'static str) -> bool {
        let tag = self.lab.submit(id, Second(raft::Command::Propose(text.into())));
        self.run(3);
        let has_tag = |event: &Event| event.tag(gossip::Event::tag, raft::Event::tag) == Some(tag);
        self.events
            .iter()
            .any(|(_, event)| has_tag(event) && matches!(event, Second(raft::Event::Proposed { .. })))
    }

    fn isolate(&mut self, id: NodeId) {
        self.lab.lose(move |from, to, _| from == id || to == id);
    }

    #[track_caller]
    fn assert_voters(&self, voters: &[NodeId]) {
        for id in voters {
            let members = self.raft(*id).members();
            assert!(members.target() == voters && !members.are_changing(), "{id} has {members:?}");
            assert!(self.raft(*id).leader().is_some(), "{id} has no leader");
        }
    }
}

#[test]
fn the_page_has_the_recipe() {
    let page = include_str!("../../../machine/docs/combining.md").replace('\r', "");
    assert!(page.contains(&include_str!("discovery/recipe.rs").replace('\r', "")));
}

#[test]
fn all_members_become_voters_despite_crashes() {
    for seed in depth::seeds(20) {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::bootstrap(seed);
        for _ in 0..10 {
            cluster.run(1);
            cluster.start(quorate_sim::harness::pick(&mut rng, &IDS));
        }

        cluster.run(30);
        cluster.assert_voters(&IDS);
    }
}

#[test]
fn without_rejoin_a_lost_disk_of_the_first_node_founds_a_second_cluster() {
    let mut cluster = Cluster::with_five_voters(0);
    cluster.isolate(FIRST_NODE);
    cluster.lose_disk(FIRST_NODE);
    cluster.start_with(FIRST_NODE, None);
    cluster.run(3);

    assert!(cluster.write(FIRST_NODE, "in the second cluster"));
    assert!(cluster.write(NodeId(2), "in the first cluster"));
    assert_eq!(cluster.raft(FIRST_NODE).members().target(), [FIRST_NODE]);
    assert_eq!(cluster.raft(NodeId(2)).members().target(), IDS);
}

#[test]
fn with_rejoin_the_first_node_waits_for_its_cluster() {
    let mut cluster = Cluster::with_five_voters(0);
    cluster.isolate(FIRST_NODE);
    cluster.lose_disk(FIRST_NODE);
    cluster.start(FIRST_NODE);
    cluster.run(3);
    assert!(!cluster.write(FIRST_NODE, "alone"));
    assert!(cluster.write(NodeId(2), "in the first cluster"));

    cluster.lab.lose(|_, _, _| false);
    cluster.run(20);
    cluster.assert_voters(&IDS);
    assert!(cluster.write(FIRST_NODE, "together"));
}

#[test]
fn a_silent_voter_stays_until_an_operator_removes_it() {
    let mut cluster = Cluster::with_five_voters(0);
    cluster.crash(IDS[4]);
    cluster.run(60);
    assert_eq!(cluster.lab.node(FIRST_NODE).unwrap().first().member(IDS[4]), None);
    assert_eq!(cluster.raft(FIRST_NODE).members().target(), IDS);

    cluster.lab.submit(IDS[1], Second(raft::Command::ChangeMembership(vec![Change::Remove { id: IDS[4] }])));
    cluster.run(5);
    cluster.assert_voters(&IDS[..4]);
}

#[test]
fn an_operator_need_not_wait_until_gossip_has_noticed_the_stop() {
    let mut cluster = Cluster::with_five_voters(0);
    cluster.crash(IDS[4]);
    cluster.lab.submit(IDS[1], Second(raft::Command::ChangeMembership(vec![Change::Remove { id: IDS[4] }])));
    cluster.run(60);
    cluster.assert_voters(&IDS[..4]);
}

/// A leader that restarts never sees the dead node, so it gets no `Gone` for it.
#[test]
fn a_node_that_dies_while_it_joins_does_not_hold_up_the_others() {
    for restarts_leader in [false, true] {
        let mut cluster = Cluster::bootstrap(0);
        cluster.crash_while_joining(IDS[4]);
        if restarts_leader {
            cluster.crash(FIRST_NODE);
            cluster.run(10);
            cluster.start(FIRST_NODE);
        }

        cluster.run(60);
        cluster.assert_voters(&IDS[..4]);
    }
}

#[test]
fn a_leader_that_leaves_lets_its_successor_remove_a_dead_joining_node() {
    let mut cluster = Cluster::with_five_voters(0);
    cluster.start(NodeId(6));
    cluster.crash_while_joining(NodeId(6));

    cluster.leave(FIRST_NODE);
    cluster.lab.submit(FIRST_NODE, Second(raft::Command::TransferLeadership(None)));
    cluster.run(60);
    cluster.assert_voters(&IDS[1..]);
}

/// A repeated change would be a new entry each time, which the slow node would have to sync too.
#[test]
fn a_leave_completes_although_a_new_node_syncs_slower_than_the_retries() {
    let mut cluster = Cluster::with_five_voters(0);
    cluster.lab.delay_disk(NodeId(6), Duration::from_millis(1_100));
    cluster.start(NodeId(6));
    cluster.run(1);

    cluster.leave(IDS[4]);
    cluster.run(60);
    cluster.assert_voters(&[1, 2, 3, 4, 6].map(NodeId));
}

#[test]
fn raft_learns_the_new_address_of_a_voter() {
    let mut cluster = Cluster::with_five_voters(0);
    let (_, raft) = config(IDS[2], Some(100));
    cluster.lab.start(IDS[2], (gossip::Config::new(IDS[2], "3"), raft)).unwrap();
    cluster.lab.submit(IDS[2], join());
    cluster.discoveries.insert(IDS[2], Discovery::default());

    cluster.run(30);
    cluster.assert_voters(&IDS);
    assert_eq!(cluster.raft(IDS[4]).address(IDS[2]).unwrap(), "3");
}

#[test]
fn a_follower_and_then_the_leader_leave() {
    let mut cluster = Cluster::with_five_voters(0);
    assert_eq!(cluster.raft(FIRST_NODE).leader(), Some(FIRST_NODE));

    for (id, remaining) in [(IDS[4], &IDS[..4]), (FIRST_NODE, &IDS[1..4])] {
        cluster.leave(id);
        cluster.run(10);
        assert!(cluster.events.contains(&(id, Second(raft::Event::Removed))));
        cluster.crash(id);
        cluster.assert_voters(remaining);
    }

    // A node that starts now lists only a node that is no member any more.
    cluster.lose_disk(IDS[4]);
    cluster.start(IDS[4]);
    cluster.run(10);
    for _ in 0..5 {
        cluster.run(1);
        cluster.assert_voters(&IDS[1..]);
    }
}
