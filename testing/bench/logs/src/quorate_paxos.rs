//! Compiles the shared driver for the Paxos log.

#[path = "driver.rs"]
mod driver;

pub(crate) use self::driver::Quorate as QuoratePaxos;

mod api {
    use bytes::Bytes;
    pub(super) use quorate_paxos::log::{Command, Event, Index, Log, Role};
    use quorate_paxos::{
        Durable, NodeId, Time, Voters,
        log::{Config, Image},
    };

    use super::driver::IDS;
    use crate::KEEP;

    pub(super) fn start(id: NodeId, seed: u64) -> Log {
        let voters = Voters::majority(IDS).expect("three voters");
        let config = Config { log_keep_entries: KEEP, ..Config::new(id, voters) };
        Log::recover(config, Image::default(), seed, Time::ZERO).expect("a new node")
    }

    pub(super) const fn wrap(command: Command) -> Command {
        command
    }

    #[expect(clippy::unnecessary_wraps, reason = "in a pair, an event can belong to the other half")]
    pub(super) const fn unwrap(event: &Event) -> Option<&Event> {
        Some(event)
    }

    pub(super) fn compact(upto: Index, state: Bytes) -> Command {
        Command::Compact { upto, parts: vec![state] }
    }
}
