//! `examples/two_phase.rs` under crashes, and messages that are lost, late and repeated, and under the shared
//! properties.

use std::time::Duration;

use quickcheck::{Arbitrary, Gen};
use quorate_machine::{Chance, Effect, EffectOf, Lab, NodeId, Rng, Tag};
use quorate_sim::{
    Bounds, Invariant, NodeSet, Plan, Subject, View, depth, generate, invariant,
    laws::{Scripted, below, some_node},
    sweep,
};

#[path = "../examples/two_phase.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is a program")]
mod example;

use example::{Log, Message, Node};

#[test]
fn all_participants_reach_the_same_outcome() {
    let mut committed = 0;
    for seed in depth::seeds(20_000) {
        let mut rng = Rng::new(seed);
        let coordinator = NodeId(1);
        let subordinates: Vec<_> = (2..=2 + rng.below(3)).map(NodeId).collect();
        let refuses = |id: NodeId| seed % 4 == 0 && id == subordinates[0];
        let mut lab: Lab<Node> = Lab::with_seed(seed);
        let start = |lab: &mut Lab<Node>, id| {
            let Ok(()) = lab.start(id, (id, !refuses(id)));
        };
        start(&mut lab, coordinator);
        for id in &subordinates {
            start(&mut lab, *id);
        }
        let mut losses = rng.fork(1);
        let mut delays = rng.fork(2);
        let loss = Chance::ppm(u32::try_from(rng.below(300_000)).unwrap());
        lab.lose(move |_, _, _| losses.chance(loss));
        lab.delay(move |_, _, _| delays.span(Duration::from_millis(1)..Duration::from_millis(60)));

        let mut ends = Vec::new();
        lab.submit(coordinator, subordinates.clone());
        for _ in 0..rng.below(5) {
            lab.run(rng.span(Duration::ZERO..Duration::from_millis(100)));
            ends.extend(lab.take_events());
            let id = NodeId(1 + rng.below(1 + subordinates.len() as u64));
            start(&mut lab, id); // what was not on its disk is lost
            for (from, to, message) in lab.lost() {
                lab.send(from, to, message.clone()); // late, and twice
                lab.send(from, to, message);
            }
        }
        lab.lose(|_, _, _| false);
        lab.run(Duration::from_secs(2));
        ends.extend(lab.take_events());

        let commits = ends.iter().any(|(_, (commit, _))| *commit);
        assert!(ends.iter().all(|(_, (commit, _))| *commit == commits), "seed {seed}: {ends:?}");
        assert!(!commits || seed % 4 != 0, "seed {seed}: one has refused, and others commit");
        for id in &subordinates {
            let expected = if commits { Log::Committed } else { Log::Nothing };
            assert_eq!(lab.disk(*id), Some(&expected), "seed {seed}: the disk of {id}");
        }
        if commits {
            committed += 1;
        }
    }
    let has_both_outcomes = (2_000..18_000).contains(&committed);
    assert!(!depth::requires_coverage() || has_both_outcomes, "{committed} transactions committed");
}

/// One transaction among four nodes, any of which may coordinate it.
struct Cluster;

impl Subject for Cluster {
    type Machine = Node;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> (NodeId, bool) {
        let votes_yes = plan.seed % 16 != id.0;
        (id, votes_yes)
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, _: u64, _: &mut Rng) -> Vec<NodeId> {
        (1..=4).map(NodeId).collect()
    }

    fn tag_of(&self, (_, client): &(bool, Option<Tag>)) -> Option<Tag> {
        *client
    }

    /// All nodes are healed, because the protocol blocks without its coordinator.
    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let logs: Vec<_> = view.nodes().iter().map(|node| *node.image()).collect();
        if logs == [Log::Committed; 4] || logs == [Log::Nothing; 4] {
            Ok(())
        } else {
            Err(format!("the logs are {logs:?}"))
        }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut first_outcome = None;
        vec![invariant::<Self>("atomicity", move |_, step| {
            for effect in step.effects {
                let commit = match effect {
                    Effect::Emit((commit, _)) => *commit,
                    Effect::Send { message: Message::Vote { yes: false }, .. } => false,
                    Effect::Send { .. } | Effect::Persist { .. } => continue,
                };
                if *first_outcome.get_or_insert(commit) != commit {
                    return Err(format!("{effect:?} of {} contradicts an earlier outcome", step.node));
                }
            }
            Ok(())
        })]
    }
}

impl Scripted for Cluster {
    fn message(&self, g: &mut Gen, _: &Node) -> Message {
        match below(g, 4) {
            0 => Message::Prepare,
            1 => Message::Vote { yes: bool::arbitrary(g) },
            2 => Message::Inquiry,
            _ => Message::Outcome { commit: bool::arbitrary(g) },
        }
    }

    fn plausible_command(&self, g: &mut Gen, _: &Node) -> Vec<NodeId> {
        (0..below(g, 5)).map(|_| some_node(g, 5)).collect()
    }

    /// The outcome for four subordinates and the client.
    fn effects_max(&self) -> usize {
        5
    }

    fn depends_on_disk(&self, effect: &EffectOf<Node>) -> Option<bool> {
        Some(matches!(effect, Effect::Send { message: Message::Vote { yes: true }, .. }))
    }
}

quorate_sim::machine_laws!(@scaled laws, Cluster);

#[test]
fn the_transaction_is_atomic_in_the_simulator() {
    // The faults are close together, so that they hit the one transaction.
    let bounds = Bounds {
        nodes: 4..=4,
        safety: Duration::from_millis(300),
        outage_max: Duration::from_millis(200),
        latency_max: Duration::from_millis(30),
        disks_lost_max: 0,
        ..Bounds::default()
    };
    let plan = |seed| {
        let mut plan = generate::mix(seed, &bounds);
        plan.commands.truncate(1);
        plan
    };
    let tally = sweep(&Cluster, 0..depth::scaled(6_000), plan);
    println!("{}", tally.unwrap_or_else(|failure| panic!("{failure}")));
}
