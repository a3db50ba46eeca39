use std::collections::{BTreeMap, BTreeSet};

use quorate_gossip::{self as gossip, Gossip, Why};
use quorate_machine::Either::{self, First, Second};
use quorate_machine::{Durable, NodeId, Pair};
use quorate_raft::node::{self as raft, Bytes, Change, RaftNode, Role};

type Node = Pair<Gossip, RaftNode>;
type Command = Either<gossip::Command, raft::Command>;
type Event = Either<gossip::Event, raft::Event>;

const FIRST_NODE: NodeId = NodeId(1);

/// `rejoin` is a new stamp at every start, except at the very first start of the first node.
fn config(id: NodeId, rejoin: Option<u64>) -> <Node as Durable>::Config {
    let mut raft = raft::Builder::new(id, [(FIRST_NODE, "n1")]).expect("one valid member");
    if let Some(stamp) = rejoin {
        raft = raft.rejoin(stamp);
    }
    (gossip::Config::new(id, id.to_string()), raft)
}

/// Submit this after every start. One of the seed addresses must belong to a member that still runs.
fn join() -> Command {
    First(gossip::Command::Join(vec!["n1".into(), "n2".into()]))
}

/// Makes the voters follow the members of gossip. Each process has one, and passes all its events to it.
#[derive(Default)]
struct Discovery {
    /// The addresses of the members that gossip considers alive.
    alive: BTreeMap<NodeId, Bytes>,
    /// Every node notes who has left, because any node may be the next leader.
    left: BTreeSet<NodeId>,
    /// The addresses of Raft's members.
    added: BTreeMap<NodeId, Bytes>,
    /// The voters after the change in progress. Those that are `joining` still catch up, and do not vote yet.
    target: Vec<NodeId>,
    joining: Vec<NodeId>,
    is_leader: bool,
}

impl Discovery {
    fn observe(&mut self, event: &Event) {
        match event {
            First(gossip::Event::Up(member)) => {
                self.alive.insert(member.id, member.address.clone());
                self.left.remove(&member.id);
            }
            First(gossip::Event::Gone { id, why }) => {
                self.alive.remove(id);
                if *why == Why::Left {
                    self.left.insert(*id);
                }
            }
            Second(raft::Event::Membership(members)) => {
                self.added = members.addresses().clone();
                self.target = members.target();
                self.joining = members.joining().collect();
            }
            Second(raft::Event::Role { role, .. }) => self.is_leader = *role == Role::Leader,
            First(_) | Second(_) => {}
        }
    }

    /// Call this about once a second, and submit the result. That also retries a change that has failed.
    fn next_change(&self) -> Option<Command> {
        let mut changes = Vec::new();
        for (id, address) in &self.alive {
            // The node is new, or has a new address.
            if self.added.get(id) != Some(address) {
                changes.push(Change::AddVoter { id: *id, address: address.clone() });
            }
        }
        for id in &self.target {
            // A silent voter stays. But a node that dies while it joins would hold up all later changes.
            let cannot_join = self.joining.contains(id) && !self.alive.contains_key(id);
            if self.left.contains(id) || cannot_join {
                changes.push(Change::Remove { id: *id });
            }
        }

        if !self.is_leader || changes.is_empty() {
            return None;
        }
        Some(Second(raft::Command::ChangeMembership(changes)))
    }

    /// Takes this node out of the cluster permanently. It gets no `Gone` for itself, but may be the leader.
    /// If it is, also submit `TransferLeadership(None)`, because its gossip reports no more changes.
    fn leave(&mut self, own_id: NodeId) -> Command {
        self.left.insert(own_id);
        First(gossip::Command::Leave)
    }
}

/// Gossip sends to addresses, but a `Lab` and the simulator deliver by id. There, an address is an id, such as `n1`.
fn resolve(event: &Event) -> Option<(NodeId, NodeId)> {
    let First(gossip::Event::Contact { id, address }) = event else { return None };
    let node = String::from_utf8_lossy(address).parse().ok()?;
    Some((*id, node))
}
