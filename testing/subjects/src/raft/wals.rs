//! A Raft cluster from its first start, with lost disks, wrong paths, and an operator who replaces them.

#[path = "../cluster/wals.rs"]
mod common;

use quorate_machine::{Durable as _, Effect, EffectOf, NodeId, Rng, Seed};
use quorate_quorum::Voters;
use quorate_raft::{
    Body, Builder as Setup, Change, Chunk, Command, Config, Event, Identity, Image, Index, LogId, Message,
    Peer, RaftNode as Log, Record, Role, Stage, Term, Waiting, WalId,
};
use quorate_sim::{Invariant, Marks, Plan};

pub use self::common::{Cluster, plan};
use super::members::{self, Service, adapt_plan};
use crate::raft_spec::{self, Report, Settings};

/// The subject whose clients only write and read.
const fn fixed() -> super::Cluster {
    super::Cluster
}

/// The subject whose settings allow membership changes.
const fn changing() -> members::Cluster {
    members::Cluster
}

fn setup(id: NodeId, list: &[NodeId], plan: &Plan, applied: Index) -> Setup {
    let voters = Voters::majority(list.iter().copied()).expect("distinct ids");
    Config { voters, ..members::config(id, plan, applied) }.into()
}

fn image_with_id_zero() -> Image {
    Image { incarnation: 1, ..Image::default() }
}

const RESTORED_IMAGE: Option<common::RestoredImage> = Some(restored_image);

/// The disk of a node that is restored from a backup. The register has its initial value only in backup 1.
pub fn restored_image(id: NodeId, initial: &[NodeId], backup: u64, seed: &Seed) -> Image {
    let last = LogId { term: Term(1), index: Index(1) };
    let state = [(backup - 1) << 32, last.index.0, 0];

    let mut records = vec![Record::Identity(Identity::restored(id, initial, backup, seed))];
    records.push(Record::Vote { term: last.term, vote: None });
    for (part, field) in (0..).zip(state) {
        records.push(Record::Part {
            last,
            part,
            bytes: Chunk::from_stored(field.to_be_bytes().to_vec().into()),
        });
    }
    records.push(Record::Snapshot { last, parts: 3, base: last, keep: false });

    let mut image = Image::default();
    for record in records {
        Log::absorb(&mut image, record).expect("the records fit");
    }
    image
}

fn invariants() -> Vec<Box<dyn Invariant<Cluster>>> {
    let settings = |plan: &Plan| Settings { voters: u64::from(plan.nodes / 2 - 1) };
    vec![raft_spec::invariant::<Cluster>(settings, |raft| raft, |event| Report::of(event))]
}

/// The next step of the operator on this leader: remove a member that runs with another WAL, or else add a missing one.
/// The fourth node is a learner.
fn repair(leader: &Log, mut ids: impl Iterator<Item = NodeId>) -> Option<Command> {
    let members = leader.members();
    let target = members.target();
    let remains = |id: NodeId| target.contains(&id) || members.learners().contains(&id);
    if let Some(lost) =
        leader.progress().find(|peer| peer.has_other_wal && !peer.is_responsive && remains(peer.id))
    {
        return Some(Command::ChangeMembership(vec![Change::Remove { id: lost.id }]));
    }

    // A removal that would leave no quorum does not end, until the operator takes it back or the quorum returns.
    let is_lost = |id: NodeId| leader.progress().any(|peer| peer.id == id && !peer.is_responsive);
    let id = ids.find(|id| !remains(*id) && !is_lost(*id))?;
    let address = "".into();
    let change =
        if id == NodeId(4) { Change::AddLearner { id, address } } else { Change::AddVoter { id, address } };
    Some(Command::ChangeMembership(vec![change]))
}

/// The operator removes a healthy node, or transfers the leadership.
fn mistake(id: NodeId, rng: &mut Rng) -> Command {
    if rng.below(2) == 0 {
        Command::ChangeMembership(vec![Change::Remove { id }])
    } else {
        Command::TransferLeadership(None)
    }
}

/// Whether these WALs are a quorum of the node's voters. `None` if it knows only its contacts.
fn has_quorum(log: &Log, is_in: impl Fn(Peer) -> bool) -> Option<bool> {
    let members = log.members();
    let is_informed = members.voters().ids().iter().all(|voter| members.wal(*voter).is_some());
    let counts = |node| members.wal(node).is_some_and(|wal| is_in(Peer { node, wal }));
    (is_informed && log.identity().stage == Stage::Admitted).then(|| members.voters().has_quorum(counts))
}

fn is_settled_member(leader: &Log, peer: Peer) -> bool {
    leader.are_members_settled() && leader.members().wal(peer.node) == Some(peer.wal)
}

/// Whether the message is rare, and binds its sender.
const fn is_vote(message: &Message) -> bool {
    match message.body {
        Body::Vote { .. } | Body::Voted { granted: true } => true,
        Body::Hello(hello) => !hello.is_request && matches!(hello.stage, Stage::Empty),
        _ => false,
    }
}

/// The cluster has the ids up to `count`.
fn mark(log: &Log, effects: &[EffectOf<Log>], count: u64, marks: &mut Marks) {
    let members = log.members();
    for effect in effects {
        match effect {
            Effect::Send { to, message } if matches!(message.body, Body::Removed { .. }) => {
                let is_replaced = members.wal(*to).is_some_and(|wal| wal != message.envelope.to);
                if is_replaced {
                    marks.hit("a replaced WAL returns");
                }
            }
            Effect::Emit(Event::Role { role: Role::Leader, .. }) => {
                let lacks_member = (1..count).any(|id| !members.addresses().contains_key(&NodeId(id)));
                if lacks_member {
                    marks.hit("a leader is elected between a removal and its addition");
                }
            }
            _ => {}
        }
    }

    if log.progress().any(|peer| peer.has_other_wal && members.joining().any(|id| id == peer.id)) {
        marks.hit("a change names a WAL that is lost meanwhile");
    }
}

fn describe(leader: &Log) -> String {
    format!("{:?}, {:?}", leader.members(), leader.progress().collect::<Vec<_>>())
}
