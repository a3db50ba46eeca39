//! Scripts for the targets that run a cluster: commands and faults, with time to react to each.

use quorate_fuzz::{
    cluster::{Edit, Turn},
    gossip, paxos,
    replication::{self, Operation},
    txn,
};
use quorate_gossip::{
    Message,
    message::{Body, BroadcastId, Entry, Incarnation, Status, Update},
};
use quorate_machine::{NodeId, Rng};
use quorate_replication::store::Copies;
use quorate_txn::commit::Vote;
use serde::Serialize;

use crate::encoded;

/// The number of scripts of each kind.
const SCRIPTS: u64 = 200;

pub(crate) fn gossip() -> Vec<Vec<u8>> {
    use gossip::Action;

    let action = |rng: &mut Rng| match rng.below(24) {
        0..8 => Action::Set { key: below(rng, 6), length: below(rng, 10) },
        8..12 => Action::Set { key: below(rng, 6), length: below(rng, 255) },
        12..17 => Action::Delete(below(rng, 6)),
        17..22 => Action::Tell(below(rng, 4)),
        22 => Action::Join(1 + below(rng, 5)),
        _ => Action::Leave,
    };
    let plain = |rng: &mut Rng| turn(rng, action);
    let forged = |rng: &mut Rng| if rng.below(3) == 0 { forge_gossip(rng) } else { plain(rng) };

    let mut first: Vec<_> = (1..5).map(|node| Turn::Submit { node, action: Action::Join(1) }).collect();
    let mut inputs = scripts(&first, plain);
    inputs.extend(scripts(&first, forged));

    // After a stall, the origin holds broadcasts back from a member that lacks more than 64.
    let mut burst = first.clone();
    burst.extend([Turn::Run(60), Turn::Cut { from: 0, to: 2 }]);
    for _ in 0..2 {
        burst.extend(vec![Turn::Submit { node: 0, action: Action::Tell(0) }; 35]);
        burst.push(Turn::Wait(2_000));
    }
    burst.extend([Turn::Run(1), Turn::Cut { from: 0, to: 0 }, Turn::Run(255)]);
    inputs.push(encoded(0, &burst));

    // Only a large group relays broadcasts through a tree.
    let updates = (7..80).map(update).collect();
    let message = Message { sender: update(6), sum: 0, body: Body::News, updates };
    first.push(Turn::Forge { node: 0, from: 6, message });
    inputs.extend(scripts(&first, forged).into_iter().take(20));
    inputs
}

/// A message with random updates. Mutations rarely produce one, because it has many fields and names its sender.
fn forge_gossip(rng: &mut Rng) -> Turn<Message, gossip::Action> {
    let from = 1 + below(rng, 7);
    let node = NodeId(from.into());
    let body = match rng.below(4) {
        0 => Body::Ping(1),
        1 => Body::Synced { more: rng.below(2) == 0 },
        2 => {
            let broadcast_id =
                BroadcastId { origin: node, life: 1, number: rng.below(70), first: 0, last: u64::MAX };
            Body::Tell { broadcast_id, message: "m".into() }
        }
        _ => {
            let at = 1 + rng.below(4);
            let value = Some(vec![b'v'; below(rng, 90).into()].into());
            let entries = vec![Entry { at, key: vec![below(rng, 6)].into(), value }];
            Body::Keys { node, life: 1, after: rng.below(at), upto: at, entries }
        }
    };

    let sender = Update { keys: rng.below(5), ..update(from) };
    let mut other = update(1 + below(rng, 7));
    other.version.number = rng.draw() >> rng.below(64);
    other.status = [Status::Up, Status::Suspect, Status::Down, Status::Left][usize::from(below(rng, 4))];
    Turn::Forge { node: below(rng, 2), from, message: Message { sender, sum: 0, body, updates: vec![other] } }
}

fn update(id: u8) -> Update {
    let version = Incarnation { number: 1, life: 1 };
    let address = vec![id].into();
    Update { node: NodeId(id.into()), version, status: Status::Up, by: NodeId(0), keys: 0, address }
}

pub(crate) fn paxos() -> Vec<Vec<u8>> {
    use paxos::Action;

    plain_scripts(|rng| match rng.below(12) {
        0..3 => Action::Propose(below(rng, 70)),
        3..6 => Action::ProposeAll(below(rng, 8)),
        6 => Action::Read,
        7..10 => Action::Compact { behind: below(rng, 2), chunks: 1 + below(rng, 8) },
        10 => Action::ChangeVoters(below(rng, 32)),
        _ => Action::JoinVoters(below(rng, 8)),
    })
}

pub(crate) fn commit() -> Vec<Vec<u8>> {
    use txn::Action;

    plain_scripts(|rng| match rng.below(8) {
        0 => Action::Vote(below(rng, 2), Vote::Yes),
        1 => Action::Done(below(rng, 2)),
        _ => {
            let ids = 1 + below(rng, 2)..=2 + below(rng, 3);
            Action::Begin(ids.map(|id| (id, below(rng, 8))).collect())
        }
    })
}

pub(crate) fn store() -> Vec<Vec<u8>> {
    plain_scripts(|rng| {
        let operation = match rng.below(6) {
            0..2 => Operation::Get,
            2 => Operation::Delete,
            _ => Operation::Put(below(rng, 10)),
        };
        let copies = [Copies::One, Copies::Majority, Copies::All][usize::from(below(rng, 3))];
        replication::Action { operation, key: below(rng, 4), copies, has_token: rng.below(4) > 0 }
    })
}

/// Scripts without [`Turn::Forge`], so the type of the messages does not matter.
fn plain_scripts<A: Clone + Serialize>(action: fn(&mut Rng) -> A) -> Vec<Vec<u8>> {
    scripts::<(), A>(&[], |rng| turn(rng, action))
}

/// Random scripts that begin with `first`.
fn scripts<M: Clone + Serialize, A: Clone + Serialize>(
    first: &[Turn<M, A>],
    next: impl Fn(&mut Rng) -> Turn<M, A>,
) -> Vec<Vec<u8>> {
    let script = |seed| {
        let mut rng = Rng::new(seed);
        let mut turns = first.to_vec();
        turns.push(Turn::Run(60));
        for _ in 0..5 + rng.below(40) {
            turns.push(next(&mut rng));
            turns.push(Turn::Run(below(&mut rng, 24)));
        }
        encoded(rng.draw().to_le_bytes()[0], &turns)
    };
    (0..SCRIPTS).map(script).collect()
}

fn turn<M, A>(rng: &mut Rng, action: impl Fn(&mut Rng) -> A) -> Turn<M, A> {
    let node = below(rng, 5);
    match rng.below(28) {
        0 => Turn::Cut { from: 1 << node, to: 1 << node },
        1 => Turn::Cut { from: 0, to: 0 },
        2 => Turn::StallDisks(below(rng, 2) << node),
        3 => Turn::Crash { node, lost: below(rng, 3) },
        4 => Turn::Wipe { node },
        5 => Turn::Lose,
        6 => Turn::Replay { age: below(rng, 30) },
        7..12 => {
            let number = i64::from(below(rng, 6)) - 2;
            let edit = if rng.below(2) == 0 { Edit::Add(number) } else { Edit::Set(number) };
            Turn::Alter { age: below(rng, 4), position: below(rng, 32), edit }
        }
        _ => Turn::Submit { node, action: action(rng) },
    }
}

fn below(rng: &mut Rng, end: u8) -> u8 {
    rng.below(end.into()).try_into().expect("the number is below a byte")
}
