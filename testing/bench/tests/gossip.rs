//! Checks that every gossip crate detects crashes, and that the comparison rejects one that does not.

use std::hash::Hasher;

use quorate_bench::gossip::{Change, Command, Group, Member, foca, kinship, quorate};
use quorate_machine::{Effect, InputOf, Machine, OutboxOf, Time};

fn crash<M: Member>() -> u64 {
    let mut group = Group::<M>::settled(10);
    group.crash_a_tenth();
    group.run()
}

#[test]
fn every_crate_detects_a_crash_and_sends_bytes() {
    assert!(crash::<quorate::Node>() > 0);
    assert!(crash::<foca::Node>() > 0);
    assert!(crash::<kinship::Node>() > 0);
}

/// Sends nothing. If `ACCUSES`, it declares node 1 down.
struct Wrong<const ACCUSES: bool> {
    deadline: Option<Time>,
}

impl<const ACCUSES: bool> Member for Wrong<ACCUSES> {
    const NAME: &'static str = "wrong";

    fn group(nodes: u32) -> Vec<Self> {
        (0..nodes).map(|_| Self { deadline: ACCUSES.then_some(Time::ZERO) }).collect()
    }

    fn bytes((): &()) -> &[u8] {
        &[]
    }
}

impl<const ACCUSES: bool> Machine for Wrong<ACCUSES> {
    type Message = ();
    type Command = ();
    type Record = ();
    type Event = Change;

    fn step(&mut self, _: Time, _: InputOf<Self>, out: &mut OutboxOf<Self>) {
        if self.deadline.take().is_some() {
            out.emit(Change::Down(1));
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

#[test]
#[should_panic(expected = "wrong has missed a crash")]
fn an_entrant_that_does_nothing_is_rejected() {
    crash::<Wrong<false>>();
}

#[test]
#[should_panic(expected = "wrong has declared a live member down")]
fn an_entrant_that_accuses_a_live_member_is_rejected() {
    crash::<Wrong<true>>();
}

/// Works like quorate, but declares each crashed member up again.
struct Reviving(quorate::Node);

impl Member for Reviving {
    const NAME: &'static str = "wrong";

    fn group(nodes: u32) -> Vec<Self> {
        quorate::Node::group(nodes).into_iter().map(Self).collect()
    }

    fn bytes(message: &Vec<u8>) -> &[u8] {
        message
    }
}

impl Machine for Reviving {
    type Message = Vec<u8>;
    type Command = Command;
    type Record = ();
    type Event = Change;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let earlier = out.effects().len();
        self.0.step(now, input, out);

        for index in earlier..out.effects().len() {
            if let Effect::Emit(Change::Down(id)) = out.effects()[index] {
                out.emit(Change::Up(id));
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

#[test]
#[should_panic(expected = "wrong has declared a crashed member up again")]
fn an_entrant_that_revives_a_crashed_member_is_rejected() {
    crash::<Reviving>();
}
