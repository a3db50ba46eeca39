//! Compiles the shared driver for `RaftNode` in a `Pair` with gossip. Gossip has timers but no peers, so the additional
//! instructions are those of the pair.

#[path = "driver.rs"]
mod driver;

pub(crate) use self::driver::Quorate as QuoratePair;

mod api {
    use core::time::Duration;

    use quorate_gossip::{self as gossip, Gossip};
    use quorate_machine::{NodeId, Pair, Seed, Time};
    use quorate_raft::RaftNode;
    pub(super) use quorate_raft::{Command, Event, Index, Role};

    use crate::quorate_node;
    pub(super) use crate::quorate_node::api::compact;

    pub(super) type Log = Pair<Gossip, RaftNode>;

    /// The driver expects that the next timer is the leader's heartbeat, so no timer of gossip may expire.
    pub(super) fn start(id: NodeId, seed: u64) -> Log {
        let day = Duration::from_hours(24);
        let builder = gossip::Builder::lan(id, id.to_string()).configure(|config| {
            config.probe_every = day;
            config.gossip_every = day;
            config.heal_every = day;
        });
        let gossip = builder.start(Seed::from_parts(seed, 0), Time::ZERO).expect("valid settings");
        Pair::new(gossip, quorate_node::api::start(id, seed))
    }

    /// Turns Raft's command, or a pattern of its event, into the pair's.
    macro_rules! wrap {
        ($($it:tt)*) => { quorate_machine::Either::Second($($it)*) };
    }
    pub(super) use wrap;
}
