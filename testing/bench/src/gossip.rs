//! Compares gossip membership with foca and kinship-core: instructions and bytes, and false positives.
//! The program `membership` runs the same members through its scenarios.

mod addresses;
pub mod foca;
mod group;
pub mod kinship;
pub mod quorate;

use std::{ops::Range, time::Duration};

use quorate_machine::{Chance, Machine, NodeId, Time};
use quorate_sim::{Around, Crowd};

use self::addresses::{address, id_at};
pub use self::{
    addresses::Addresses,
    group::{Group, PHASE_SECONDS},
};

const LATENCY: Range<Duration> = Duration::from_micros(200)..Duration::from_millis(2);

/// The maximum length of a datagram, which is the default of quorate.
const PACKET_BYTES: usize = 1_350;

/// [`Command::Join`] contacts the nodes whose ids are below this number.
pub const SEEDS: usize = 3;

/// A member of a group, in one of the crates. It receives and sends encoded messages.
pub trait Member: Machine<Event = Change> + Sized {
    /// The name of the crate.
    const NAME: &'static str;

    /// Nodes 1 to `nodes`, which all know each other.
    fn group(nodes: u32) -> Vec<Self>;

    /// What a message puts on the network, without the headers of UDP or TCP.
    fn bytes(message: &Self::Message) -> &[u8];

    /// The part of the protocol to which a message belongs.
    fn kind(_: &Self::Message) -> &'static str {
        "all"
    }
}

/// The settings of a member of quorate or foca.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The expected number of members. foca derives its timeouts from it.
    pub members: usize,
    /// Whether to use the presets for a WAN.
    pub is_wan: bool,
    /// The addresses of quorate. Those of foca are always binary.
    pub addresses: Addresses,
    /// Whether foca announces itself to live and dead members as often as we compare tables and ping lost members
    /// (`heal_every`). Its presets do that three to six times less often, and heal partitions later.
    pub retunes_foca: bool,
}

impl Settings {
    /// The presets for a LAN, with addresses as text.
    pub const fn lan(members: usize) -> Self {
        Self { members, is_wan: false, addresses: Addresses::Text, retunes_foca: false }
    }
}

/// A request to a member of quorate or foca.
#[derive(Clone, Debug)]
pub enum Command {
    /// Joins through the [`SEEDS`].
    Join,
    /// Tells foca of these members, so that a scenario need not wait for its slow start. quorate ignores it.
    Introduce(Range<u64>),
    /// Leaves gracefully.
    Leave,
    /// Publishes a number under the member's only key. foca has no keys, and ignores it.
    Publish(usize),
}

/// An event about another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The node with this id is up.
    Up(u64),
    /// The node with this id is down.
    Down(u64),
    /// A node has published this number.
    Published(usize),
}

/// Lifeguard's experiment: most of the time, the messages of some nodes are held back while their timers run.
#[derive(Clone, Copy, Debug)]
pub struct Slowness {
    /// The number of nodes.
    pub nodes: usize,
    /// The number of slow nodes.
    pub slow: usize,
    /// How long their messages are held back. Then they pass for half a second.
    pub blocked_for: Duration,
}

impl Slowness {
    const UNBLOCKED_FOR: Duration = Duration::from_millis(500);

    /// The delay of a message that is sent now, to or from this process.
    fn delay(&self, now: Time, process: usize) -> Duration {
        if process >= self.slow {
            return Duration::ZERO;
        }

        let period = u64::try_from((self.blocked_for + Self::UNBLOCKED_FOR).as_nanos()).unwrap_or(u64::MAX);
        let time_in_period = Duration::from_nanos(now.as_nanos() % period);
        self.blocked_for.saturating_sub(time_in_period)
    }
}

/// The results of an experiment.
#[derive(Clone, Copy, Debug)]
pub struct Observations {
    slowness: Slowness,
    /// The number of times that a healthy node declared another healthy one down.
    pub false_positives: u64,
    /// The number of messages.
    pub messages: u64,
}

impl<M: Machine<Event = Change>> Around<M> for Observations {
    fn on_send(&mut self, now: Time, from: usize, to: NodeId, _: &M::Message) -> Option<(usize, Duration)> {
        self.messages += 1;
        let to = usize::try_from(to.0).ok()?.checked_sub(1)?;
        if to >= self.slowness.nodes {
            return None;
        }

        let at_sender = self.slowness.delay(now, from);
        let at_receiver = self.slowness.delay(now + at_sender, to);
        Some((to, at_sender + at_receiver))
    }

    fn on_event(&mut self, _: Time, process: usize, event: Change) {
        if let Change::Down(other) = event {
            let is_healthy = |process: u64| process >= self.slowness.slow as u64;
            if is_healthy(process as u64) && is_healthy(other - 1) {
                self.false_positives += 1;
            }
        }
    }
}

/// Runs the experiment for two minutes.
pub fn experiment<M: Machine<Event = Change>>(
    slowness: Slowness,
    seed: u64,
    members: Vec<M>,
) -> Observations {
    let around = Observations { slowness, false_positives: 0, messages: 0 };
    let mut crowd = Crowd::new(seed, LATENCY, Chance::NEVER, around);
    for (id, member) in (1..).zip(members) {
        crowd.start(NodeId(id), member);
    }
    crowd.run_for(Duration::from_secs(120));
    crowd.around
}
