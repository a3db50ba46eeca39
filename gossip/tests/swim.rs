//! `examples/swim.rs` under crashes, restarts, partitions, and messages that are lost, late and repeated,
//! and under the shared properties.

use std::{convert::Infallible, hash::Hasher, time::Duration};

use quickcheck::Gen;
use quorate_machine::{
    Chance, Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Time,
};
use quorate_sim::{
    Bounds, NodeSet, Plan, Subject, View, depth, generate,
    laws::{Scripted, below, near, some_node},
    sweep,
};

#[path = "../examples/swim.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is a program")]
mod example;

use example::{Claim, Member, Message, Probe, State};

const CHAOS: Duration = Duration::from_secs(60);

#[test]
fn swim_converges_to_exactly_the_live_members() {
    for seed in depth::seeds(300) {
        let mut rng = Rng::new(seed);
        let all: Vec<_> = (1..=2 + rng.below(6)).map(NodeId).collect();
        let mut lab: Lab<Member> = Lab::with_seed(seed);
        let start = |lab: &mut Lab<Member>, id| {
            let Ok(()) = lab.start(id, (id, all.clone()));
        };
        for id in &all {
            start(&mut lab, *id);
        }
        let mut losses = rng.fork(1);
        let mut delays = rng.fork(2);
        let loss = Chance::ppm(u32::try_from(rng.below(600_000)).unwrap_or(0));
        lab.lose(move |_, _, _| losses.chance(loss));
        lab.delay(move |_, _, _| delays.span(Duration::from_millis(1)..Duration::from_millis(400)));

        let mut live = all.clone();
        while lab.now() < Time::ZERO + CHAOS {
            lab.run(rng.span(Duration::ZERO..Duration::from_secs(8)));
            let id = all[usize::try_from(rng.below(all.len() as u64)).unwrap_or(0)];
            if live.contains(&id) {
                lab.crash(id);
                live.retain(|other| *other != id);
            } else {
                start(&mut lab, id);
                live.push(id);
            }
            for (from, to, message) in lab.lost().into_iter().step_by(3) {
                lab.send(from, to, message.clone()); // late, and twice
                lab.send(from, to, message);
            }
        }

        lab.lose(|_, _, _| false);
        lab.delay(|_, _, _| Duration::from_millis(1));
        lab.run(Duration::from_secs(60));
        for id in &live {
            for other in &all {
                let expected = if live.contains(other) { State::Alive } else { State::Dead };
                let state = lab.node(*id).map(|node| node.members[other].claim.state);
                assert_eq!(state, Some(expected), "seed {seed}: what {id} believes of {other}");
            }
        }
    }
}

/// A member has no commands, but a `Subject` must be able to create some. This wrapper ignores them.
#[derive(Clone)]
struct Node(Member);

impl Machine for Node {
    type Message = Message;
    type Command = ();
    type Record = Infallible;
    type Event = (NodeId, State);

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Persisted(ticket) => Input::Persisted(ticket),
            Input::Wake => Input::Wake,
            Input::Submit { .. } => return,
        };
        self.0.step(now, input, out);
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.0.digest(hasher);
    }
}

impl Durable for Node {
    type Config = (NodeId, Vec<NodeId>);
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), record: Infallible) -> Result<(), Infallible> {
        match record {}
    }

    fn recover(config: Self::Config, (): (), seed: Seed, now: Time) -> Result<Self, Infallible> {
        Member::recover(config, (), seed, now).map(Self)
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Infallible)) {
        self.0.checkpoint(record);
    }
}

struct Group;

impl Subject for Group {
    type Machine = Node;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> (NodeId, Vec<NodeId>) {
        (id, (1..=u64::from(plan.nodes)).map(NodeId).collect())
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, _: u64, _: &mut Rng) {}

    fn tag_of(&self, _: &(NodeId, State)) -> Option<Tag> {
        None
    }

    /// All nodes are healed, except those that were destroyed.
    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        for node in view.nodes().iter().filter(|node| view.core().contains(node.id())) {
            let Node(member) = node.machine().ok_or("a member is down")?;
            for other in view.nodes() {
                let expected = if other.machine().is_some() { State::Alive } else { State::Dead };
                let state = member.members[&other.id()].claim.state;
                if state != expected {
                    return Err(format!("{} considers {} {state:?}", node.id(), other.id()));
                }
            }
        }
        Ok(())
    }
}

impl Scripted for Group {
    fn message(&self, g: &mut Gen, Node(member): &Node) -> Message {
        let probe = match below(g, 3) {
            0 => Probe::Ping { origin: some_node(g, 5) },
            1 => Probe::PingReq { target: some_node(g, 5) },
            _ => Probe::Ack { origin: some_node(g, 5) },
        };

        let mut updates = Vec::new();
        for state in [State::Alive, State::Suspect, State::Dead] {
            if below(g, 3) == 0 {
                let id = some_node(g, 5);
                let known = member.members.get(&id).map_or(0, |known| known.claim.incarnation);
                updates.push((id, Claim { incarnation: near(g, known), state }));
            }
        }
        Message { probe, period: near(g, member.period), updates }
    }

    fn plausible_command(&self, _: &mut Gen, _: &Node) {}

    /// An event for each of four other members, and a probe.
    fn effects_max(&self) -> usize {
        5
    }
}

quorate_sim::machine_laws!(@scaled laws, Group);

#[test]
fn swim_converges_in_the_simulator() {
    let outage_max = Duration::from_secs(10);
    let bounds = Bounds { safety: CHAOS, liveness: 2 * CHAOS, outage_max, ..Bounds::default() };
    let plan = |seed| Plan { commands: Vec::new(), ..generate::mix(seed, &bounds) };
    let tally = sweep(&Group, 0..depth::scaled(1_000), plan);
    println!("{}", tally.unwrap_or_else(|failure| panic!("{failure}")));
}
