//! Wraps foca as one of our state machines, so that both run in the same simulation. It has one of its presets,
//! and our limit for the size of a message.

use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    hash::{Hash, Hasher},
    net::SocketAddrV4,
    num::NonZero,
    ops::Range,
    time::Duration,
};

use foca::{Config, Foca, Identity, NoCustomBroadcast, Notification, PostcardCodec, Runtime, Timer};
use quorate_machine::{Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Time};
use rand::{SeedableRng, rngs::SmallRng};
use serde::{Deserialize, Serialize};

use super::{Change, Command, Member, PACKET_BYTES, SEEDS, Settings, address, id_at};

/// A member that was declared down returns with the next generation. A restart takes a higher one from the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Id {
    address: SocketAddrV4,
    generation: u32,
}

impl Identity for Id {
    type Addr = SocketAddrV4;

    fn renew(&self) -> Option<Self> {
        Some(Self { generation: self.generation + 1, ..*self })
    }

    fn addr(&self) -> SocketAddrV4 {
        self.address
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.generation > other.generation
    }
}

#[derive(Default)]
struct Timers {
    /// Each timer with its deadline and sequence number, earliest first.
    pending: BinaryHeap<Reverse<(Time, u64, Timer<Id>)>>,
    /// The number of timers that were set. It orders those that expire at the same time.
    set: u64,
}

impl Timers {
    fn deadline(&self) -> Option<Time> {
        self.pending.peek().map(|Reverse((at, _, _))| *at)
    }

    fn pop_expired(&mut self, now: Time) -> Option<Timer<Id>> {
        if self.deadline()? > now {
            return None;
        }
        self.pending.pop().map(|Reverse((_, _, timer))| timer)
    }
}

/// A member of a group of foca. It ignores foca's errors, such as those about messages for an earlier generation.
#[expect(missing_debug_implementations, reason = "foca has none")]
pub struct Node {
    foca: Foca<Id, PostcardCodec, SmallRng, NoCustomBroadcast>,
    timers: Timers,
    /// foca leaves it to its driver to repeat a join. This is when we check whether the member is alone.
    join_at: Option<Time>,
}

impl Node {
    /// Starts a member that knows no others.
    pub fn start(id: u64, settings: Settings, seed: u64, now: Time) -> Self {
        let size =
            u32::try_from(settings.members).ok().and_then(NonZero::new).expect("the group has members");
        let mut config = if settings.is_wan { Config::new_wan(size) } else { Config::new_lan(size) };
        config.max_packet_size = NonZero::new(PACKET_BYTES).expect("it is not zero");
        if settings.retunes_foca {
            let heal_every = Duration::from_secs(if settings.is_wan { 30 } else { 10 });
            config.periodic_announce.as_mut().expect("the presets have it").frequency = heal_every;
            config.periodic_announce_to_down_members.as_mut().expect("the presets have it").frequency =
                heal_every;
        }

        let generation = u32::try_from(now.since(Time::ZERO).as_secs() / 5).expect("a short run");
        let id = Id { address: address(id), generation };
        let foca = Foca::new(id, config, SmallRng::seed_from_u64(seed), PostcardCodec);
        Self { foca, timers: Timers::default(), join_at: None }
    }

    fn submit(&mut self, now: Time, command: Command, out: &mut OutboxOf<Self>) {
        match command {
            Command::Join => self.join(now, out),
            Command::Introduce(ids) => self.introduce(now, ids, out),
            Command::Leave => {
                self.join_at = None;
                let _ = self.foca.leave_cluster(Driver { now, timers: &mut self.timers, out });
            }
            Command::Publish(_) => {}
        }
    }

    fn join(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.join_at = Some(now + Duration::from_secs(1));
        if self.foca.num_members() > 0 {
            return;
        }

        let own = self.foca.identity().address;
        for address in (0..SEEDS as u64).map(address).filter(|seed| *seed != own) {
            let seed = Id { address, generation: 0 };
            let _ = self.foca.announce(seed, Driver { now, timers: &mut self.timers, out });
        }
    }

    fn introduce(&mut self, now: Time, ids: Range<u64>, out: &mut OutboxOf<Self>) {
        let members = ids.map(|id| foca::Member::alive(Id { address: address(id), generation: 0 }));
        let driver = Driver { now, timers: &mut self.timers, out };
        self.foca.apply_many(members, false, driver).expect("the updates are valid");
    }

    fn wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        while let Some(timer) = self.timers.pop_expired(now) {
            let _ = self.foca.handle_timer(timer, Driver { now, timers: &mut self.timers, out });
        }

        if self.join_at.is_some_and(|at| at <= now) {
            self.join(now, out);
        }
    }
}

impl Member for Node {
    const NAME: &'static str = "foca";

    fn group(nodes: u32) -> Vec<Self> {
        let ids = 1..u64::from(nodes) + 1;

        let mut group = Vec::new();
        for id in ids.clone() {
            let mut node = Self::start(id, Settings::lan(nodes as usize), id, Time::ZERO);
            node.introduce(Time::ZERO, ids.clone(), &mut Outbox::new());
            group.push(node);
        }
        group
    }

    fn bytes(message: &Vec<u8>) -> &[u8] {
        message
    }
}

impl Machine for Node {
    type Message = Vec<u8>;
    type Command = Command;
    type Record = ();
    type Event = Change;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Receive { message, .. } => {
                let _ = self.foca.handle_data(&message, Driver { now, timers: &mut self.timers, out });
            }
            Input::Submit { command, .. } => self.submit(now, command, out),
            Input::Wake => self.wake(now, out),
            Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        match (self.timers.deadline(), self.join_at) {
            (Some(timer), Some(join)) => Some(timer.min(join)),
            (timer, join) => timer.or(join),
        }
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.timers.set.hash(&mut hasher);
    }
}

/// Performs the effects of one call into foca.
struct Driver<'a> {
    now: Time,
    timers: &'a mut Timers,
    out: &'a mut OutboxOf<Node>,
}

impl Runtime<Id> for Driver<'_> {
    fn notify(&mut self, notification: Notification<'_, Id>) {
        match notification {
            Notification::MemberUp(id) => self.out.emit(Change::Up(id_at(id.address))),
            Notification::MemberDown(id) => self.out.emit(Change::Down(id_at(id.address))),
            Notification::Rename(..)
            | Notification::Active
            | Notification::Idle
            | Notification::Defunct
            | Notification::Rejoin(_) => {}
        }
    }

    fn send_to(&mut self, to: Id, datagram: &[u8]) {
        self.out.send(NodeId(id_at(to.address)), datagram.to_vec());
    }

    fn submit_after(&mut self, timer: Timer<Id>, after: Duration) {
        self.timers.set += 1;
        self.timers.pending.push(Reverse((self.now + after, self.timers.set, timer)));
    }
}
