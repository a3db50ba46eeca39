//! Compiles the shared driver for the Paxos log.

#[path = "driver.rs"]
mod driver;

pub(crate) use self::driver::Quorate as QuoratePaxos;

mod api {
    use bytes::Bytes;
    use quorate_machine::{OutboxOf, Tag, Time};
    pub(super) use quorate_paxos::log::{Command, Config, Entries, Event, Image, Index, Log, Role};
    use quorate_paxos::{
        log::{Body, Message},
        synod::Ballot,
    };

    /// The message that stays behind when another one is taken out of an effect.
    #[inline]
    pub(super) const fn blank() -> Message {
        Message { epoch: Index::ZERO, ballot: Ballot::ZERO, committed: Index::ZERO, body: Body::Nudge }
    }

    #[inline]
    pub(super) fn propose(log: &mut Log, now: Time, tag: Tag, payload: Bytes, _: &mut OutboxOf<Log>) {
        log.propose(now, tag, payload).expect("the limits allow all proposals of a batch");
    }

    #[inline]
    pub(super) fn propose_all(
        log: &mut Log,
        now: Time,
        tag: Tag,
        payloads: Vec<Bytes>,
        _: &mut OutboxOf<Log>,
    ) {
        log.propose_all(now, tag, payloads).expect("the limits allow all proposals of a batch");
    }

    #[inline]
    pub(super) fn read(log: &mut Log, now: Time, tag: Tag, _: &mut OutboxOf<Log>) {
        log.read(now, tag).expect("the limits allow all reads of a batch");
    }

    pub(super) fn compact(upto: Index, state: Bytes) -> Command {
        Command::Compact { upto, parts: vec![state] }
    }
}
