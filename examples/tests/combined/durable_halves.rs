//! Raft and the leaderless store in one pair: both write records, and wait for tickets.

use std::{collections::BTreeMap, error::Error, time::Duration};

use quickcheck::Gen;
use quorate_machine::{
    Durable, Effect,
    Either::{self, First, Second},
    Lab, NodeId, Pair, Rng, Seed, Tag, Time,
};
use quorate_raft::{self as raft, RaftNode};
use quorate_replication::{
    Seen, Store,
    store::{self, Copies},
};
use quorate_sim::{
    CommandOf, ConfigOf, EffectOf, EventOf, MessageOf, Plan, Subject, depth,
    harness::pick,
    laws::{Scripted, below},
};
use quorate_subjects::{raft::node::Cluster as RaftCluster, replication::store::Cluster as StoreCluster};

type Node = Pair<RaftNode, Store>;

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const STORE: StoreCluster = StoreCluster { copies: Copies::Majority };

/// Draws the inputs of each half as that protocol's own properties do.
struct Both;

impl Subject for Both {
    type Machine = Node;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> ConfigOf<Self> {
        (
            RaftCluster.config(id, plan, &RaftCluster.app(id, plan)),
            STORE.config(id, plan, &STORE.app(id, plan)),
        )
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> quorate_sim::ImageOf<Self> {
        (RaftCluster.first_image(id, plan), STORE.first_image(id, plan))
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, k: u64, rng: &mut Rng) -> CommandOf<Self> {
        if rng.below(2) == 0 { First(RaftCluster.command(k, rng)) } else { Second(STORE.command(k, rng)) }
    }

    fn tag_of(&self, event: &EventOf<Self>) -> Option<Tag> {
        event.tag(raft::Event::tag, store::Event::tag)
    }
}

impl Scripted for Both {
    fn message(&self, g: &mut Gen, near: &Node) -> MessageOf<Self> {
        if below(g, 2) == 0 {
            return First(RaftCluster.message(g, near.first()));
        }
        Second(STORE.message(g, near.second()))
    }

    fn plausible_command(&self, g: &mut Gen, near: &Node) -> CommandOf<Self> {
        if below(g, 2) == 0 {
            return First(RaftCluster.plausible_command(g, near.first()));
        }
        Second(STORE.plausible_command(g, near.second()))
    }

    fn effects_max(&self) -> usize {
        RaftCluster.effects_max() + STORE.effects_max()
    }

    fn bad_configs(&self, id: NodeId) -> Vec<ConfigOf<Self>> {
        let raft = raft::Builder::new(id, [(id, "")]).unwrap();
        let store = store::Config::new(id, [id]);
        vec![(RaftCluster.bad_configs(id).remove(0), store), (raft, STORE.bad_configs(id).remove(0))]
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, plan: &Plan) -> Option<ConfigOf<Self>> {
        RaftCluster.some_config(g, id, plan).zip(STORE.some_config(g, id, plan))
    }

    fn depends_on_disk(&self, effect: &EffectOf<Self>) -> Option<bool> {
        match effect.clone() {
            Effect::Send { to, message: First(message) } => {
                RaftCluster.depends_on_disk(&Effect::Send { to, message })
            }
            Effect::Send { to, message: Second(message) } => {
                STORE.depends_on_disk(&Effect::Send { to, message })
            }
            Effect::Emit(First(event)) => RaftCluster.depends_on_disk(&Effect::Emit(event)),
            Effect::Emit(Second(event)) => STORE.depends_on_disk(&Effect::Emit(event)),
            Effect::Persist { .. } => None,
        }
    }
}

quorate_sim::machine_laws!(@scaled laws, Both);

fn config(id: NodeId) -> ConfigOf<Both> {
    (raft::Builder::new(id, IDS.map(|id| (id, ""))).unwrap(), store::Config::new(id, IDS))
}

fn restart_all(lab: &mut Lab<Node>) {
    for id in IDS {
        lab.start(id, config(id)).unwrap();
    }
    lab.run(Duration::from_secs(3));
}

#[test]
fn a_power_failure_loses_no_acknowledged_write_of_either_half() {
    for seed in depth::seeds(20) {
        let mut rng = Rng::new(seed);
        let mut lab = Lab::with_seed(seed);
        for id in IDS {
            lab.delay_disk(id, Duration::from_millis(1 + rng.below(30)));
        }
        restart_all(&mut lab);
        lab.submit(IDS[0], First(raft::Command::NewCluster));
        lab.run(Duration::from_secs(1));

        let mut keys = BTreeMap::new();
        let mut proposed = Vec::new();
        let mut stored = Vec::new();
        for number in 0..120 {
            if number % 40 == 0 {
                restart_all(&mut lab);
            }

            let id = pick(&mut rng, &IDS);
            let key = raft::Bytes::from(number.to_string());
            let value = Some(key.clone());
            let put = store::Command::Put {
                key: key.clone(),
                value,
                copies: Copies::Majority,
                seen: Seen::default(),
            };
            keys.insert(lab.submit(id, First(raft::Command::Propose(key.clone()))), key.clone());
            keys.insert(lab.submit(id, Second(put)), key);
            lab.run(Duration::from_millis(rng.below(40)));

            for (_, event) in lab.take_events() {
                match event {
                    First(raft::Event::Proposed { tag, .. }) => proposed.push(keys[&tag].clone()),
                    Second(store::Event::Stored { tag, .. }) => stored.push(keys[&tag].clone()),
                    First(_) | Second(_) => {}
                }
            }
        }
        assert!(proposed.len() > 60 && stored.len() > 60, "seed {seed}: too few writes were acknowledged");

        restart_all(&mut lab);
        lab.run(Duration::from_secs(10));
        for (_, event) in lab.take_events() {
            if let First(raft::Event::Committed { entries, .. }) = event {
                proposed.retain(|key| !entries.data().any(|data| data == key));
            }
        }
        stored.retain(|key| lab.node(IDS[0]).unwrap().second().versions(key).is_empty());
        assert!(
            proposed.is_empty() && stored.is_empty(),
            "seed {seed}: {proposed:?} and {stored:?} are lost"
        );
    }
}

#[test]
fn an_error_of_a_half_works_with_the_question_mark() {
    fn start(id: NodeId) -> Result<Node, Box<dyn Error + Send + Sync>> {
        Ok(Node::recover(config(id), Default::default(), Seed::from_parts(7, 0), Time::ZERO)?)
    }

    let stranger = NodeId(4);
    let alone =
        Store::recover(config(stranger).1, store::Image::default(), Seed::from_parts(7, 0), Time::ZERO)
            .unwrap_err();
    assert_eq!(start(stranger).unwrap_err().to_string(), alone.to_string());
}

/// Messages and WALs contain this encoding, so it must never change.
#[test]
fn the_encoding_is_the_half_and_then_its_value() {
    let values: [Either<u8, u8>; 2] = [First(7), Second(7)];
    assert_eq!(postcard::to_vec(&values).unwrap(), [0, 7, 1, 7]);
    assert_eq!(serde_json::to_string(&values).unwrap(), r#"[{"First":7},{"Second":7}]"#);
    assert_eq!(postcard::from_bytes(&[0, 7, 1, 7]), Ok(values));
}
