//! The rules of the example `discovery`, in a `Lab`.

use std::{collections::BTreeMap, time::Duration};

use quorate_gossip as gossip;
use quorate_machine::Either::{First, Second};
use quorate_machine::{Lab, NodeId, Rng};
use quorate_raft::{self as raft, Builder, Change, Index, RaftNode, Role, Term, Waiting};
use quorate_sim::{depth, harness::pick};

use crate::discovery::cluster::ClusterName;
use crate::discovery::map::{Map, Operation};
use crate::discovery::recipe::{Command, Discovery, Event, Node};

const IDS: [NodeId; 5] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)];
const FIRST_NODE: NodeId = IDS[0];
const CLUSTER: ClusterName = ClusterName { first_node: FIRST_NODE, random: 1 };
pub(crate) const TICK: Duration = Duration::from_millis(250);

/// What the example's driver keeps in memory.
pub(crate) struct Process {
    pub(crate) discovery: Discovery,
    pub(crate) map: Map,
}

impl Process {
    pub(crate) fn new(id: NodeId, address: &str) -> Self {
        Self { discovery: Discovery::new(id, address.to_owned().into()), map: Map::default() }
    }

    pub(crate) fn observe(&mut self, event: &Event) -> Option<Command> {
        self.discovery.observe(event);
        let Second(event) = event else { return None };
        self.map.observe(event).unwrap().map(Second)
    }

    pub(crate) fn tick(&self) -> Vec<Command> {
        self.discovery.next_commands(&self.map.removed)
    }
}

pub(crate) fn join() -> Command {
    First(gossip::Command::Join(vec!["n1".into(), "n2".into(), "n3".into()]))
}

/// Here, an address is an id, such as `n1` or `1`.
pub(crate) fn resolve(event: &Event) -> Option<(NodeId, NodeId)> {
    let First(gossip::Event::Contact { id, address }) = event else { return None };
    let node = String::from_utf8_lossy(address).parse().ok()?;
    Some((*id, node))
}

struct Cluster {
    lab: Lab<Node>,
    processes: BTreeMap<NodeId, Process>,
    events: Vec<(NodeId, Event)>,
}

impl Cluster {
    fn bootstrap(seed: u64, ids: &[NodeId]) -> Self {
        let mut lab = Lab::with_seed(seed);
        lab.resolve(resolve);
        let mut cluster = Self { lab, processes: BTreeMap::new(), events: Vec::new() };
        cluster.start_with(FIRST_NODE, "n1", true);
        for id in &ids[1..] {
            cluster.start(*id);
        }
        cluster
    }

    fn with_voters(ids: &[NodeId]) -> Self {
        let mut cluster = Self::bootstrap(0, ids);
        cluster.run(10);
        cluster.assert_voters(ids);
        cluster
    }

    fn start(&mut self, id: NodeId) {
        self.start_with(id, &id.to_string(), false);
    }

    fn start_with(&mut self, id: NodeId, address: &str, bootstraps: bool) {
        let raft = Builder::new(id, [(FIRST_NODE, "")]).unwrap();
        self.lab.start(id, (gossip::Config::new(id, address.to_owned()), raft)).unwrap();
        if bootstraps {
            self.lab.submit(id, Second(raft::Command::NewCluster));
        }
        self.lab.submit(id, join());
        self.processes.insert(id, Process::new(id, address));
    }

    fn crash(&mut self, id: NodeId) {
        self.lab.crash(id);
        self.processes.remove(&id);
    }

    fn crash_while_joining(&mut self, id: NodeId) {
        self.lab.lose(move |_, to, message| to == id && matches!(message, Second(_)));
        self.start(id);
        self.run(3);
        assert!(self.raft(FIRST_NODE).members().joining().any(|joining| joining == id));
        self.crash(id);
    }

    fn lose_disk(&mut self, id: NodeId) {
        self.crash(id);
        self.lab.replace_disk(id, Default::default());
        self.run(1);
    }

    fn run(&mut self, seconds: u32) {
        for _ in 0..4 * seconds {
            self.lab.run(TICK);
            for (id, event) in self.lab.take_events() {
                if let Some(command) = self.processes.get_mut(&id).unwrap().observe(&event) {
                    self.lab.submit(id, command);
                }
                self.events.push((id, event));
            }
            for (id, process) in &self.processes {
                for command in process.tick() {
                    self.lab.submit(*id, command);
                }
            }
        }
    }

    fn raft(&self, id: NodeId) -> &RaftNode {
        self.lab.node(id).unwrap().second()
    }

    fn may_exit(&self, id: NodeId) -> bool {
        self.processes[&id].discovery.may_exit
    }

    fn succeeds(&mut self, id: NodeId, command: raft::Command) -> bool {
        let own_tag = self.lab.submit(id, Second(command));
        self.run(4);
        self.events.iter().any(|(_, event)| match event {
            Second(raft::Event::Proposed { tag, .. } | raft::Event::Readable { tag, .. }) => *tag == own_tag,
            First(_) | Second(_) => false,
        })
    }

    fn put(&mut self, id: NodeId, key: &str) -> bool {
        self.succeeds(id, Operation::Put { key: key.into(), value: "value".into() }.propose().unwrap())
    }

    fn remove(&mut self, on: NodeId, id: NodeId) {
        assert!(self.succeeds(on, Operation::Remove { id }.propose().unwrap()));
    }

    fn replace(&mut self, on: NodeId, id: NodeId) {
        assert!(self.succeeds(on, raft::Command::ChangeMembership(vec![Change::Remove { id }])));
    }

    /// Returns the snapshot.
    fn compact(&mut self, id: NodeId) -> raft::Bytes {
        let request = Second(raft::Event::SnapshotNeeded { upto: self.raft(id).status().committed });
        let command = self.processes.get_mut(&id).unwrap().observe(&request).unwrap();
        self.lab.submit(id, command.clone());
        self.run(1);
        assert!(self.raft(id).status().snapshot.index > Index::ZERO);

        let Second(raft::Command::Compact { state, .. }) = command else { panic!("{command:?}") };
        state
    }

    #[track_caller]
    fn assert_voters(&self, voters: &[NodeId]) {
        for id in voters {
            let members = self.raft(*id).members();
            assert!(members.target() == voters && !members.are_changing(), "{id} has {members:?}");
            assert!(self.raft(*id).leader().is_some(), "{id} has no leader");
            assert!(!self.may_exit(*id), "{id} may exit");
        }
    }

    /// Checks that the voters are right, and that no membership entry is appended for a while.
    #[track_caller]
    fn assert_voters_stay(&mut self, voters: &[NodeId]) {
        self.assert_voters(voters);
        let before = self.raft(voters[0]).members().clone();
        self.run(30);
        assert_eq!(*self.raft(voters[0]).members(), before);
    }
}

#[test]
fn the_page_has_the_recipe() {
    let recipe = include_str!("../../discovery/recipe.rs").replace('\r', "");
    let (_, code) = recipe.split_once("\n\n").unwrap();
    let page = include_str!("../../../machine/docs/combining.md").replace('\r', "");
    assert!(page.contains(&format!("```rust\n{code}```\n")), "copy recipe.rs into machine/docs/combining.md");
}

#[test]
fn all_members_become_voters_despite_crashes() {
    for seed in depth::seeds(20) {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::bootstrap(seed, &IDS);
        for _ in 0..10 {
            cluster.run(1);
            cluster.start(pick(&mut rng, &IDS));
        }

        cluster.run(30);
        cluster.assert_voters(&IDS);
    }
}

#[test]
fn a_node_of_an_earlier_bootstrap_is_not_added_and_serves_no_read() {
    let [one, two, three, ..] = IDS;
    let mut cluster = Cluster::with_voters(&[one, two]);
    assert!(cluster.put(one, "old"));

    // Two voters do not survive a lost disk, so the operator bootstraps again. Node 2 is down meanwhile.
    cluster.crash(two);
    cluster.lose_disk(one);
    let cluster_of = move |id| if id == two { CLUSTER } else { ClusterName { random: 2, ..CLUSTER } };
    cluster.lab.lose(move |from, to, _| cluster_of(to).admit(from, cluster_of(from)).is_err());
    cluster.start_with(one, "n1", true);
    cluster.start(three);
    cluster.run(5);
    for key in ["a", "b", "c", "d"] {
        assert!(cluster.put(one, key));
    }

    cluster.start(two);
    cluster.run(10);
    assert!(!cluster.succeeds(two, raft::Command::Read), "{:?}", cluster.processes[&two].map.values);
    cluster.assert_voters_stay(&[one, three]);
}

#[test]
fn an_unresponsive_voter_stays_until_an_operator_removes_it() {
    let mut cluster = Cluster::with_voters(&IDS);
    cluster.crash(IDS[4]);
    cluster.run(60);
    assert_eq!(cluster.lab.node(FIRST_NODE).unwrap().first().member(IDS[4]), None);
    assert_eq!(cluster.raft(FIRST_NODE).members().target(), IDS);

    cluster.remove(IDS[1], IDS[4]);
    cluster.assert_voters(&IDS[..4]);
}

#[test]
fn a_lost_wal_is_replaced_only_on_request() {
    let [one, two, three, ..] = IDS;
    let mut cluster = Cluster::with_voters(&[one, two, three]);
    let lost = cluster.raft(one).members().wal(three);
    cluster.lose_disk(three);
    cluster.start_with(three, "3", false);
    cluster.run(60);
    assert_eq!(cluster.raft(three).waiting(), Some(Waiting::Replacement));
    assert_eq!(cluster.raft(one).members().wal(three), lost);

    cluster.replace(two, three);
    cluster.run(10);
    cluster.assert_voters_stay(&[one, two, three]);
    assert_eq!(cluster.raft(one).members().wal(three), Some(cluster.raft(three).identity().own.wal));
}

#[test]
fn a_new_address_does_not_cancel_a_replacement() {
    let [one, two, three, four, five] = IDS;
    let mut cluster = Cluster::with_voters(&IDS);

    // The remaining voters are no quorum of the new membership, so the removal waits.
    cluster.crash(two);
    cluster.crash(three);
    cluster.run(2);
    cluster.replace(one, five);
    cluster.start_with(five, "5", false);
    cluster.run(10);
    assert_eq!(cluster.raft(one).members().target(), [one, two, three, four]);

    cluster.start(two);
    cluster.start(three);
    cluster.run(20);
    cluster.assert_voters(&IDS);
}

#[test]
fn a_removed_node_is_not_added_again() {
    let removed = IDS[3];
    let mut cluster = Cluster::with_voters(&IDS[..4]);
    cluster.remove(IDS[1], removed);
    assert!(cluster.may_exit(removed));
    cluster.assert_voters_stay(&IDS[..3]);

    // The others now have the removal only in their snapshots, and the node has forgotten it.
    for id in &IDS[..3] {
        cluster.compact(*id);
    }
    cluster.lose_disk(removed);
    for id in &IDS[..4] {
        cluster.start(*id);
    }
    cluster.run(10);
    assert!(cluster.may_exit(removed));
    cluster.assert_voters_stay(&IDS[..3]);
}

#[test]
fn a_leader_adds_no_node_while_it_replays_its_log() {
    let mut cluster = Cluster::with_voters(&IDS[..3]);
    cluster.remove(FIRST_NODE, IDS[2]);
    let history = cluster.events.iter().filter(|(id, _)| *id == FIRST_NODE).map(|(_, event)| event);
    let log = history
        .filter(|event| matches!(event, Second(raft::Event::Committed { .. } | raft::Event::Membership(_))));

    let mut process = Process::new(FIRST_NODE, "n1");
    process.observe(&First(gossip::Event::Up(gossip::Member { id: IDS[2], address: "n3".into(), life: 1 })));
    process.observe(&Second(raft::Event::Role {
        role: Role::Leader,
        term: Term(9),
        leader: Some(FIRST_NODE),
    }));
    for event in log {
        process.observe(event);
        assert_eq!(process.tick(), [], "after {event:?}");
    }
}

#[test]
fn a_node_that_leaves_stays_while_the_quorum_needs_it() {
    let [one, two, three, ..] = IDS;
    let mut cluster = Cluster::with_voters(&[one, two, three]);
    cluster.crash(three);
    cluster.remove(two, two);
    cluster.run(120);
    assert!(!cluster.may_exit(two));

    // No node forgets the leave in a restart.
    cluster.start(one);
    cluster.start(two);
    cluster.run(10);
    assert!(cluster.put(one, "before"));
    assert!(!cluster.may_exit(two));

    cluster.start(three);
    cluster.run(20);
    assert!(cluster.may_exit(two));
    cluster.crash(two);
    assert!(cluster.put(one, "after"));
    cluster.assert_voters(&[one, three]);
}

#[test]
fn the_last_voter_leaves_once_another_node_has_joined() {
    let mut cluster = Cluster::with_voters(&[FIRST_NODE]);
    cluster.remove(FIRST_NODE, FIRST_NODE);
    cluster.assert_voters_stay(&[FIRST_NODE]);

    cluster.start(IDS[1]);
    cluster.run(10);
    assert!(cluster.may_exit(FIRST_NODE));
    cluster.assert_voters(&[IDS[1]]);
}

#[test]
fn a_follower_and_then_the_leader_leave() {
    let mut cluster = Cluster::with_voters(&IDS);
    assert_eq!(cluster.raft(FIRST_NODE).leader(), Some(FIRST_NODE));

    for (id, remaining) in [(IDS[4], &IDS[..4]), (FIRST_NODE, &IDS[1..4])] {
        cluster.remove(id, id);
        assert!(cluster.may_exit(id));
        cluster.crash(id);
        cluster.assert_voters(remaining);
    }

    // The initial member of a node that starts now is no member any more.
    cluster.start(NodeId(6));
    cluster.run(10);
    cluster.assert_voters_stay(&[2, 3, 4, 6].map(NodeId));
}

/// A leader that restarts never sees the dead node, so it gets no `Gone` for it.
#[test]
fn a_node_that_dies_while_it_joins_does_not_block_the_others() {
    for restarts_leader in [false, true] {
        let mut cluster = Cluster::with_voters(&IDS[..4]);
        cluster.crash_while_joining(IDS[4]);
        if restarts_leader {
            cluster.crash(FIRST_NODE);
            cluster.run(10);
            cluster.start(FIRST_NODE);
        }
        cluster.run(60);
        cluster.assert_voters(&IDS[..4]);

        // Its id is still usable.
        cluster.lab.lose(|_, _, _| false);
        cluster.start(IDS[4]);
        cluster.run(10);
        cluster.assert_voters(&IDS);
    }
}

#[test]
fn a_leader_leaves_although_a_joining_node_has_died() {
    let mut cluster = Cluster::with_voters(&IDS);
    cluster.crash_while_joining(NodeId(6));

    cluster.remove(FIRST_NODE, FIRST_NODE);
    cluster.run(60);
    cluster.assert_voters(&IDS[1..]);
}

/// A repeated change would be a new entry each time, which the slow node would have to sync too.
#[test]
fn a_leave_completes_although_a_new_node_syncs_slower_than_the_retries() {
    let mut cluster = Cluster::with_voters(&IDS);
    cluster.lab.delay_disk(NodeId(6), Duration::from_millis(1_100));
    cluster.start(NodeId(6));
    cluster.run(1);

    cluster.remove(IDS[4], IDS[4]);
    cluster.run(60);
    cluster.assert_voters(&[1, 2, 3, 4, 6].map(NodeId));
}

#[test]
fn the_log_gets_the_new_addresses_of_all_voters() {
    let mut cluster = Cluster::with_voters(&IDS);
    for id in IDS {
        cluster.start_with(id, &id.0.to_string(), false);
    }

    cluster.run(30);
    cluster.assert_voters_stay(&IDS);
    for id in IDS {
        assert_eq!(*cluster.raft(IDS[4]).address(id).unwrap(), id.0.to_string());
    }
}

#[test]
fn the_cluster_name_and_the_snapshot_keep_their_formats() {
    assert_eq!(CLUSTER.to_string(), "discovery-n1-0000000000000001");
    assert!(ClusterName::parse("discovery-n1-0000000000000001") == Some(CLUSTER));

    let mut cluster = Cluster::with_voters(&IDS[..3]);
    assert!(cluster.put(FIRST_NODE, "key"));
    cluster.remove(FIRST_NODE, IDS[2]);
    assert_eq!(cluster.compact(FIRST_NODE), b"\x02\x00\x03key\x05value\x01\x03"[..]);

    cluster.start(IDS[3]);
    cluster.run(10);
    assert_eq!(cluster.processes[&IDS[3]].map.values["key"], "value");
}
