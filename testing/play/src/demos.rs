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

use crate::{demo::Demo, recording::Recording, scene::Scene, simulator::simulate};

/// A protocol by its name in a scene.
pub(crate) struct Protocol {
    pub(crate) name: &'static str,
    pub(crate) requests: &'static [&'static str],
    pub(crate) simulate: fn(&Scene) -> Recording,
}

const fn protocol<S: Demo>(name: &'static str) -> Protocol {
    Protocol { name, requests: S::REQUESTS, simulate: simulate::<S> }
}

pub(crate) const ALL: &[Protocol] = &[
    protocol::<raft::RaftDemo>("raft"),
    protocol::<paxos::PaxosDemo>("paxos"),
    protocol::<store::StoreDemo>("store"),
    protocol::<commit::TwoPhaseDemo>("commit"),
    protocol::<saga::SagaDemo>("saga"),
    protocol::<three_phase::ThreePhaseDemo>("three-phase"),
    protocol::<gossip::GossipDemo>("gossip"),
    protocol::<ring::RingDemo>("ring"),
    protocol::<clocks::ClocksDemo>("clocks"),
    protocol::<phi::PhiDemo>("phi"),
];

/// The protocol with this name.
pub(crate) fn find(name: &str) -> Option<&'static Protocol> {
    ALL.iter().find(|protocol| protocol.name == name)
}
