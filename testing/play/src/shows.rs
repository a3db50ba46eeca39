//! The protocols of the playground, one file each.
#![expect(clippy::wildcard_enum_match_arm, reason = "only some events get a caption")]

mod clocks;
mod commit;
mod gossip;
mod paxos;
mod phi;
mod raft;
mod ring;
mod saga;
mod store;
mod three_phase;

use crate::{film::Film, scene::Scene, show::Show, simulator::play};

/// A protocol by its name in a scene.
pub(crate) struct Protocol {
    pub(crate) name: &'static str,
    pub(crate) calls: &'static [&'static str],
    pub(crate) play: fn(&Scene) -> Film,
}

const fn protocol<S: Show>(name: &'static str) -> Protocol {
    Protocol { name, calls: S::CALLS, play: play::<S> }
}

pub(crate) const ALL: &[Protocol] = &[
    protocol::<raft::Log>("raft"),
    protocol::<paxos::Decisions>("paxos"),
    protocol::<store::Copy>("store"),
    protocol::<commit::Banks>("commit"),
    protocol::<saga::Banks>("saga"),
    protocol::<three_phase::Sites>("three-phase"),
    protocol::<gossip::Group>("gossip"),
    protocol::<ring::Caches>("ring"),
    protocol::<clocks::Board>("clocks"),
    protocol::<phi::Watch>("phi"),
];

/// The protocol with this name.
pub(crate) fn find(name: &str) -> Option<&'static Protocol> {
    ALL.iter().find(|protocol| protocol.name == name)
}
