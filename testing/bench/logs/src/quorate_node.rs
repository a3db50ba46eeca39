//! Compiles the shared driver for `RaftNode`.

#[path = "driver.rs"]
mod driver;

pub(crate) use self::driver::Quorate as QuorateNode;

pub(crate) mod api {
    use quorate_raft::{Builder, Bytes, Image, NodeId, Seed, Time};
    pub(super) use quorate_raft::{Command, Event, Index, RaftNode as Log, Role};

    use super::driver::IDS;
    use crate::KEEP;

    pub(crate) fn start(id: NodeId, seed: u64) -> Log {
        let members = IDS.into_iter().zip(["a:7000", "b:7000", "c:7000"]);
        let builder = Builder::new(id, members).expect("three voters");
        let builder = builder.configure(|config| config.log_keep_entries = KEEP);
        builder.start(Image::default(), Seed::from_parts(seed, 0), Time::ZERO).expect("a new node")
    }

    /// This log runs alone, so its commands and events need no wrapper.
    macro_rules! wrap {
        ($($it:tt)*) => { $($it)* };
    }
    pub(super) use wrap;

    pub(crate) const fn compact(upto: Index, state: Bytes) -> Command {
        Command::Compact { upto, state }
    }
}
