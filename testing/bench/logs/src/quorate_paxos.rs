//! Compiles the shared driver for the Paxos log.

#[path = "driver.rs"]
mod driver;

pub(crate) use self::driver::Quorate as QuoratePaxos;

mod api {
    use bytes::Bytes;
    pub(super) use quorate_paxos::log::{Command, Event, Index, Log, Role};
    use quorate_paxos::{
        Durable, NodeId, Seed, Time, Voters,
        log::{Config, Image},
    };

    use super::driver::IDS;
    use crate::KEEP;

    pub(super) fn start(id: NodeId, seed: u64) -> Log {
        let voters = Voters::majority(IDS).expect("three voters");
        let config = Config { log_keep_entries: KEEP, ..Config::new(id, voters) };
        Log::recover(config, Image::default(), Seed::from_parts(seed, 0), Time::ZERO).expect("a new node")
    }

    /// This log runs alone, so its commands and events need no wrapper.
    macro_rules! wrap {
        ($($it:tt)*) => { $($it)* };
    }
    pub(super) use wrap;

    pub(super) const fn compact(upto: Index, state: Bytes) -> Command {
        Command::Compact { upto, state }
    }
}
