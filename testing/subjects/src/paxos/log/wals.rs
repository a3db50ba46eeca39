//! A Paxos log from its first start, with lost disks, wrong paths, and an operator who replaces them.

#[path = "../../cluster/wals.rs"]
mod common;

use quorate_machine::{Effect, EffectOf, NodeId, Rng};
use quorate_paxos::{
    identity::{Identity, Peer, Stage, WalId},
    log::{Body, Command, Config as Setup, Event, Image, Index, Log, Message, Role, Waiting},
};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Marks, Plan};

pub use self::common::{Cluster, plan};
use super::{Service, cluster::Protocol as _, image_with_id_zero, next_voters, spec::Refinement};

/// The subject whose clients only write and read.
const fn fixed() -> super::Cluster {
    super::Cluster { changes_voters: false }
}

/// The subject whose settings allow membership changes.
const fn changing() -> super::Cluster {
    super::Cluster { changes_voters: true }
}

/// A Paxos log is restored only on a sole voter.
const RESTORED_IMAGE: Option<common::RestoredImage> = None;

const fn adapt_plan(_: &mut Plan) {}

fn setup(id: NodeId, list: &[NodeId], plan: &Plan, applied: Index) -> Setup {
    let voters = Voters::majority(list.iter().copied()).expect("distinct ids");
    Setup { voters, ..changing().configure(id, plan, applied) }
}

fn invariants() -> Vec<Box<dyn Invariant<Cluster>>> {
    let initial =
        |plan: &Plan| Voters::majority((1..u64::from(plan.nodes / 2)).map(NodeId)).expect("distinct ids");
    vec![Box::new(Refinement::new(|log| log, initial))]
}

/// The next step of the operator on this leader: remove a voter that runs with another WAL, or else add a missing one.
fn repair(leader: &Log, mut ids: impl Iterator<Item = NodeId>) -> Option<Command> {
    if leader.status().outstanding > 0 {
        return None;
    }

    let voters = leader.voters();
    let changed = match leader.progress().find(|peer| peer.has_other_wal) {
        Some(lost) => Voters::majority(voters.incoming().filter(|id| *id != lost.id)),
        None => Voters::majority(voters.incoming().chain([ids.find(|id| !voters.contains(*id))?])),
    };
    Some(Command::ChangeVoters(changed.expect("distinct ids")))
}

/// The operator removes a healthy node, and perhaps adds others with the same change.
fn mistake(id: NodeId, _: &mut Rng) -> Command {
    let others = (1..=3).map(NodeId).filter(|other| *other != id);
    Command::ChangeVoters(Voters::majority(others).expect("distinct ids"))
}

/// Whether these WALs are a quorum of the node's voters, and of those that it may get. `None` if it knows only its
/// contacts.
fn has_quorum(log: &Log, is_in: impl Fn(Peer) -> bool) -> Option<bool> {
    let own = log.identity().own;
    let is_informed = log.status().epoch > Index::ZERO || log.members().wal(own.node) == Some(own.wal);
    let changes = super::uncommitted(log).filter_map(super::voters_in);
    let mut all = changes.chain([log.members()]);
    let has_quorums = all.all(|members| {
        members.has_quorum(|node| members.wal(node).is_some_and(|wal| is_in(Peer { node, wal })))
    });
    is_informed.then_some(has_quorums)
}

fn is_settled_member(leader: &Log, peer: Peer) -> bool {
    next_voters(leader).is_none() && leader.members().wal(peer.node) == Some(peer.wal)
}

/// Whether the message is rare, and binds its sender.
const fn is_vote(message: &Message) -> bool {
    match &message.body {
        Body::Prepare | Body::Promised { .. } => true,
        Body::Hello(hello) => !hello.is_request && matches!(hello.stage, Stage::Empty),
        _ => false,
    }
}

/// The cluster has the ids up to `count`.
fn mark(log: &Log, effects: &[EffectOf<Log>], count: u64, marks: &mut Marks) {
    if log.waiting() == Some(Waiting::Replacement) && log.status().vote.ballot.round > 0 {
        marks.hit("a replaced WAL returns");
    }

    let is_elected =
        effects.iter().any(|effect| matches!(effect, Effect::Emit(Event::Role { role: Role::Leader, .. })));
    if is_elected && (1..count).any(|id| !log.voters().contains(NodeId(id))) {
        marks.hit("a leader is elected between a removal and its addition");
    }

    let is_lost =
        log.progress().any(|peer| peer.has_other_wal && peer.last_contact.is_none() && peer.id.0 == count);
    if is_lost {
        marks.hit("a change names a WAL that is lost meanwhile");
    }
}

fn describe(leader: &Log) -> String {
    format!("{:?}, {:?}, {:?}", leader.members(), leader.status(), leader.progress().collect::<Vec<_>>())
}
