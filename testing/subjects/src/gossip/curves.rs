//! Measures clusters of any size: dissemination time, failure detection time, false positives and bandwidth.

use core::time::Duration;

use quorate_gossip::{
    Command, Config, Event, Gossip, Message, Why,
    message::{Body, Status, Update},
};
use quorate_machine::{Chance, Durable, Input, Machine, NodeId, OutboxOf, Seed, Tag, Time};
use quorate_sim::{Around, Crowd};

/// Measurements of one group with the default settings.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Measured {
    /// The number of nodes.
    pub nodes: u32,
    /// The percentage of lost messages.
    pub loss: u32,
    /// The time until all nodes have a new value of one node.
    pub news: Duration,
    /// The time until the first node declares a crashed node down.
    pub first: Duration,
    /// The time until all nodes do.
    pub all: Duration,
    /// How often a healthy node is suspected, per node and hour.
    pub suspected: f64,
    /// How often a healthy node is declared down (false positives).
    pub false_downs: u64,
    /// The bytes per second that an idle node sends.
    pub bytes: f64,
}

/// How long to watch the group while nothing happens.
const IDLE_TIME: Duration = Duration::from_secs(60);
/// The process of node 1, which publishes a value and then crashes.
const WATCHED: usize = 0;
/// A measurement is cut off after this time.
const LIMIT: Duration = Duration::from_secs(300);

/// Measures a cluster of at least three nodes.
#[expect(clippy::cast_precision_loss, reason = "figures for a table")]
pub fn measure(nodes: u32, loss: u32, seed: u64) -> Measured {
    let latency = Duration::from_micros(200)..Duration::from_millis(2);
    let chance = Chance::ppm(loss * 10_000);
    let mut crowd = Crowd::new(seed, latency, chance, Monitor::default());
    for (id, member) in (1..).map(NodeId).zip(group(nodes, seed)) {
        crowd.start(id, member);
    }

    crowd.run_for(IDLE_TIME);
    let refutations =
        |process| crowd.machine(process).map_or(0, |gossip: &Gossip| gossip.summary().counters.objections);
    let suspected = (0..nodes as usize).map(refutations).sum::<u64>() as f64;
    let bytes = crowd.around.bytes as f64;
    let node_seconds = f64::from(nodes) * IDLE_TIME.as_secs_f64();

    let others = nodes as usize - 1;
    let start = crowd.now();
    crowd.submit(WATCHED, Tag(0), Command::Set { key: "key".into(), value: Some("value".into()) });
    let news = run_until(&mut crowd, start, |monitor| monitor.updated.len() == others);

    crowd.stop(WATCHED);

    let start = crowd.now();
    let first = run_until(&mut crowd, start, |monitor| !monitor.gone.is_empty());
    let all = run_until(&mut crowd, start, |monitor| monitor.gone.len() == others);
    let false_downs = crowd.around.false_downs;

    Measured {
        nodes,
        loss,
        news,
        first,
        all,
        suspected: suspected * 3_600.0 / node_seconds,
        false_downs,
        bytes: bytes / node_seconds,
    }
}

/// A group whose members all know each other.
fn group(nodes: u32, seed: u64) -> Vec<Gossip> {
    let members = (1..=u64::from(nodes)).map(|id| {
        let config = Config::new(NodeId(id), "10.0.0.1:7000");
        Gossip::recover(config, (), Seed::from_parts((seed << 32) | id, 0), Time::ZERO)
            .expect("a good configuration")
    });
    let mut members: Vec<_> = members.collect();
    let updates: Vec<_> = members.iter().map(update).collect();

    for (nth, member) in members.iter_mut().enumerate() {
        // Each member receives the updates of all, in a message from any other member.
        let sender = if nth == 0 { updates[1].clone() } else { updates[0].clone() };
        let message =
            Message { sum: 0, body: Body::Synced { more: false }, updates: updates.clone(), sender };
        let input = Input::Receive { from: message.sender.node, message };
        member.step(Time::ZERO, input, &mut OutboxOf::<Gossip>::new());
    }

    members
}

/// The member's update that it is up.
fn update(member: &Gossip) -> Update {
    let summary = member.summary();
    let node = summary.id;
    let version = summary.version;
    let status = Status::Up;
    Update { node, version, status, by: NodeId(0), keys: 0, address: "10.0.0.1:7000".into() }
}

/// Runs until `is_done` holds, and returns the time since `start`.
fn run_until(
    crowd: &mut Crowd<Gossip, Monitor>,
    start: Time,
    is_done: impl Fn(&Monitor) -> bool,
) -> Duration {
    while !is_done(&crowd.around) && crowd.now().since(start) < LIMIT {
        crowd.run_for(Duration::from_millis(10));
    }
    crowd.now().since(start)
}

/// Counts bytes, and tracks which nodes know what about node 1.
#[derive(Debug, Default)]
struct Monitor {
    bytes: u64,
    /// The processes that have received the new value.
    updated: Vec<usize>,
    /// The processes that have declared node 1 down.
    gone: Vec<usize>,
    false_downs: u64,
}

impl Around<Gossip> for Monitor {
    fn on_send(&mut self, _: Time, _: usize, to: NodeId, message: &Message) -> Option<(usize, Duration)> {
        self.bytes += message.bytes_bound() as u64;
        Some((usize::try_from(to.0).ok()?.checked_sub(1)?, Duration::ZERO))
    }

    fn on_event(&mut self, _: Time, process: usize, event: Event) {
        match event {
            Event::Set { .. } => self.updated.push(process),
            Event::Gone { id: NodeId(1), .. } => self.gone.push(process),
            Event::Gone { why: Why::Silent { .. }, .. } => self.false_downs += 1,
            _ => {}
        }
    }
}
