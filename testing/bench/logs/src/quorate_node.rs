//! Compiles the shared driver for `RaftNode`.

#[path = "driver.rs"]
mod driver;

pub(crate) use self::driver::Quorate as QuorateNode;

mod api {
    use bytes::Bytes;
    use quorate_machine::{Input, Machine, OutboxOf, Tag, Time};
    use quorate_raft::{Body, Message, Term};
    pub(super) use quorate_raft::{
        Config, Entries, Image, Index, Role,
        node::{Command, Event, RaftNode as Log},
    };

    /// The message that stays behind when another one is taken out of an effect.
    #[inline]
    pub(super) const fn blank() -> Message {
        Message { term: Term(0), body: Body::Nudge }
    }

    #[inline]
    pub(super) fn propose(log: &mut Log, now: Time, tag: Tag, payload: Bytes, out: &mut OutboxOf<Log>) {
        log.step(now, Input::Submit { tag, command: Command::Propose(payload) }, out);
    }

    #[inline]
    pub(super) fn propose_all(
        log: &mut Log,
        now: Time,
        tag: Tag,
        payloads: Vec<Bytes>,
        out: &mut OutboxOf<Log>,
    ) {
        log.step(now, Input::Submit { tag, command: Command::ProposeAll(payloads) }, out);
    }

    #[inline]
    pub(super) fn read(log: &mut Log, now: Time, tag: Tag, out: &mut OutboxOf<Log>) {
        log.step(now, Input::Submit { tag, command: Command::Read }, out);
    }

    pub(super) const fn compact(upto: Index, state: Bytes) -> Command {
        Command::Compact { upto, state }
    }
}
