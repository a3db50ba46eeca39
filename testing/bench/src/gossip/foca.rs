//! Wraps foca as one of our state machines, so that both run in the same simulation.

use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    hash::{Hash, Hasher},
    net::SocketAddrV4,
    num::NonZeroU32,
    time::Duration,
};

use foca::{Config, Foca, Identity, NoCustomBroadcast, Notification, PostcardCodec, Runtime, Timer};
use quorate_machine::{Input, InputOf, Machine, NodeId, OutboxOf, Time};
use rand::{SeedableRng, rngs::SmallRng};
use serde::{Deserialize, Serialize};

use super::{Change, Member, PACKET_BYTES, address, id_at};

/// A node and its incarnation. A node that was declared down returns with the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Id(SocketAddrV4, u16);

impl Identity for Id {
    type Addr = SocketAddrV4;

    fn renew(&self) -> Option<Self> {
        Some(Self(self.0, self.1.wrapping_add(1)))
    }

    fn addr(&self) -> SocketAddrV4 {
        self.0
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        self.1 > adversary.1
    }
}

/// The pending timers, each with its deadline and sequence number, earliest first.
type Timers = BinaryHeap<Reverse<(Time, u64, Timer<Id>)>>;

/// A member of a group of foca.
#[expect(missing_debug_implementations, reason = "foca has none")]
pub struct Node {
    foca: Foca<Id, PostcardCodec, SmallRng, NoCustomBroadcast>,
    timers: Timers,
    /// The number of timers that were set. It orders those that expire at the same time.
    timers_set: u64,
}

impl Node {
    /// A member that knows nodes 1 to `nodes`.
    fn knowing(id: u64, nodes: u32) -> Self {
        let size = NonZeroU32::new(nodes).expect("the group has members");
        let mut config = Config::new_lan(size);
        config.max_packet_size = PACKET_BYTES.try_into().expect("it is not zero");
        let foca = Foca::new(Id(address(id), 0), config, SmallRng::seed_from_u64(id), PostcardCodec);
        let mut node = Self { foca, timers: BinaryHeap::new(), timers_set: 0 };

        let members = (1..=u64::from(nodes)).map(|id| foca::Member::alive(Id(address(id), 0)));
        let out = &mut OutboxOf::<Self>::new();
        let driver =
            Driver { now: Time::ZERO, timers: &mut node.timers, timers_set: &mut node.timers_set, out };
        node.foca.apply_many(members, false, driver).expect("correct updates");
        node
    }
}

impl Member for Node {
    const NAME: &'static str = "foca";

    fn group(nodes: u32) -> Vec<Self> {
        (1..=u64::from(nodes)).map(|id| Self::knowing(id, nodes)).collect()
    }

    fn bytes(message: &Vec<u8>) -> &[u8] {
        message
    }
}

impl Machine for Node {
    type Message = Vec<u8>;
    type Command = ();
    type Record = ();
    type Event = Change;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            // foca only returns errors about messages to an earlier incarnation.
            Input::Receive { message, .. } => {
                let driver = Driver { now, timers: &mut self.timers, timers_set: &mut self.timers_set, out };
                drop(self.foca.handle_data(&message, driver));
            }
            Input::Wake => {
                while let Some(Reverse((at, _, _))) = self.timers.peek() {
                    if *at > now {
                        return;
                    }
                    let Some(Reverse((_, _, timer))) = self.timers.pop() else { return };
                    let driver =
                        Driver { now, timers: &mut self.timers, timers_set: &mut self.timers_set, out };
                    drop(self.foca.handle_timer(timer, driver));
                }
            }
            Input::Submit { .. } | Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.timers.peek().map(|Reverse((at, _, _))| *at)
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.timers_set.hash(&mut hasher);
    }
}

/// Performs the effects of one call into foca.
struct Driver<'a> {
    now: Time,
    timers: &'a mut Timers,
    timers_set: &'a mut u64,
    out: &'a mut OutboxOf<Node>,
}

impl Runtime<Id> for Driver<'_> {
    fn notify(&mut self, notification: Notification<'_, Id>) {
        match notification {
            Notification::MemberUp(id) => self.out.emit(Change::Up(id_at(id.0.port()))),
            Notification::MemberDown(id) => self.out.emit(Change::Down(id_at(id.0.port()))),
            Notification::Rename(..)
            | Notification::Active
            | Notification::Idle
            | Notification::Defunct
            | Notification::Rejoin(_) => {}
        }
    }

    fn send_to(&mut self, to: Id, data: &[u8]) {
        self.out.send(NodeId(id_at(to.0.port())), data.to_vec());
    }

    fn submit_after(&mut self, timer: Timer<Id>, after: Duration) {
        *self.timers_set += 1;
        self.timers.push(Reverse((self.now + after, *self.timers_set, timer)));
    }
}
