//! Compiles the shared driver for the `Raft` core.

#[path = "driver.rs"]
mod driver;

pub(crate) use self::driver::Quorate;

mod api {
    use bytes::Bytes;
    use quorate_machine::{OutboxOf, Tag, Time};
    use quorate_raft::{Body, Message, Term};
    pub(super) use quorate_raft::{Command, Config, Entries, Event, Image, Index, Raft as Log, Role};

    /// The message that stays behind when another one is taken out of an effect.
    #[inline]
    pub(super) const fn blank() -> Message {
        Message { term: Term(0), body: Body::Nudge }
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
