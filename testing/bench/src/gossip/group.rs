//! Runs a whole group from bytes to bytes. The members' steps are counted, including decoding and encoding, and
//! the simulated network is not.

use std::{collections::BTreeSet, hash::Hasher, time::Duration};

use quorate_machine::{Chance, InputOf, Machine, NodeId, OutboxOf, Time};
use quorate_sim::{Around, Crowd};

use super::{Change, LATENCY, Member};
use crate::cpu::counted;

/// The duration of [`Group::run`]. All periodic tasks of all crates run within it.
pub const PHASE_SECONDS: u64 = 30;

/// With 100 members, the traffic of kinship-core takes this long to reach its steady state.
const WARM_UP_PHASES: u32 = 4;

/// A group on a network without losses.
#[expect(missing_debug_implementations, reason = "the members have none")]
pub struct Group<M: Member> {
    crowd: Crowd<Counted<M>, Traffic>,
    nodes: u32,
    /// The nodes with higher ids have crashed.
    survivors: u32,
}

impl<M: Member> Group<M> {
    /// A group whose members have known each other for a while.
    pub fn settled(nodes: u32) -> Self {
        let mut crowd = Crowd::new(1, LATENCY, Chance::NEVER, Traffic::default());
        for (id, member) in (1..).zip(M::group(nodes)) {
            crowd.start(NodeId(id), Counted(member));
        }

        let mut group = Self { crowd, nodes, survivors: nodes };
        for _ in 0..WARM_UP_PHASES {
            group.run();
        }
        group
    }

    /// Stops a tenth of the members, and returns the number of the others.
    pub fn crash_a_tenth(&mut self) -> u32 {
        self.survivors = self.nodes - self.nodes / 10;
        for process in self.survivors..self.nodes {
            self.crowd.stop(process as usize);
        }
        self.survivors
    }

    /// Runs for [`PHASE_SECONDS`], and returns the bytes that were sent, including those to crashed members.
    ///
    /// # Panics
    /// Unless each survivor has then declared exactly the crashed members down, and none of them up again.
    pub fn run(&mut self) -> u64 {
        self.crowd.around.bytes = 0;
        self.crowd.run_for(Duration::from_secs(PHASE_SECONDS));

        let mut expected = BTreeSet::new();
        for process in 0..self.survivors as usize {
            expected.extend((self.survivors + 1..=self.nodes).map(|crashed| (process, u64::from(crashed))));
        }
        let downs = &self.crowd.around.downs;
        assert!(downs.is_superset(&expected), "{} has missed a crash", M::NAME);
        assert!(downs.is_subset(&expected), "{} has declared a live member down", M::NAME);
        assert_eq!(self.crowd.around.revivals, 0, "{} has declared a crashed member up again", M::NAME);

        self.crowd.around.bytes
    }
}

#[derive(Default)]
struct Traffic {
    bytes: u64,
    /// Each process with each node that it has declared down.
    downs: BTreeSet<(usize, u64)>,
    /// How often a process has declared one of those nodes up again.
    revivals: u64,
}

impl<M: Member> Around<Counted<M>> for Traffic {
    fn on_send(&mut self, _: Time, _: usize, to: NodeId, message: &M::Message) -> Option<(usize, Duration)> {
        self.bytes += M::bytes(message).len() as u64;
        let process = usize::try_from(to.0).ok()?.checked_sub(1)?;
        Some((process, Duration::ZERO))
    }

    fn on_event(&mut self, _: Time, process: usize, event: Change) {
        match event {
            Change::Down(other) => {
                self.downs.insert((process, other));
            }
            Change::Up(other) if self.downs.contains(&(process, other)) => self.revivals += 1,
            Change::Up(_) | Change::Published(_) => {}
        }
    }
}

/// A member whose instructions count.
struct Counted<M>(M);

impl<M: Member> Machine for Counted<M> {
    type Message = M::Message;
    type Command = M::Command;
    type Record = M::Record;
    type Event = Change;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let mut input = Some(input);
        counted(&mut || self.0.step(now, input.take().expect("it runs once"), out));
    }

    fn deadline(&self) -> Option<Time> {
        let mut deadline = None;
        counted(&mut || deadline = self.0.deadline());
        deadline
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.0.digest(hasher);
    }
}
