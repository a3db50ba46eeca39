//! Sample and random envelopes and identities, for the log and the registers.

use quickcheck::{Arbitrary, Gen};
use quorate_machine::NodeId;
use quorate_paxos::identity::{ClusterId, Envelope, Hello, Identity, Peer, Stage, Standing, WalId};
use quorate_sim::laws::{below, near};

const SAMPLE_PEER: Peer = Peer { node: NodeId(3), wal: WalId(0x1112_1314_1516_1718) };
pub(crate) const SAMPLE_ENVELOPE: Envelope =
    Envelope { cluster: ClusterId(0x0102_0304_0506_0708), from: SAMPLE_PEER.wal, to: WalId(2) };
pub(crate) const SAMPLE_HELLO: Hello = Hello {
    wal: SAMPLE_PEER.wal,
    stage: Stage::Pledged,
    cluster: SAMPLE_ENVELOPE.cluster,
    list: 5,
    is_request: true,
    standing: Standing::OtherWal,
    is_upgraded: false,
};

pub(crate) fn sample_identity() -> Identity {
    Identity {
        own: SAMPLE_PEER,
        stage: Stage::Admitted,
        cluster: SAMPLE_ENVELOPE.cluster,
        initial: vec![SAMPLE_PEER],
    }
}

/// The envelope of a message to this node from a voter with the same WAL id.
pub(crate) const fn envelope_for(identity: &Identity) -> Envelope {
    Envelope { cluster: identity.cluster, from: identity.own.wal, to: identity.own.wal }
}

/// Usually this envelope, and sometimes one with another cluster or WAL.
pub(crate) fn random_envelope(g: &mut Gen, mut envelope: Envelope) -> Envelope {
    match below(g, 64) {
        0 => envelope.cluster.0 ^= 1,
        1 => envelope.from.0 ^= 1,
        2 => envelope.to.0 ^= 1,
        _ => {}
    }
    envelope
}

/// A report of any identity.
pub(crate) fn random_hello(g: &mut Gen, envelope: Envelope) -> Hello {
    Hello {
        wal: WalId(near(g, envelope.from.0)),
        stage: *g.choose(&[Stage::Empty, Stage::Requested, Stage::Pledged, Stage::Admitted]).expect("four"),
        cluster: ClusterId(near(g, envelope.cluster.0)),
        list: u64::arbitrary(g),
        is_request: bool::arbitrary(g),
        standing: *g.choose(&[Standing::Unknown, Standing::OtherWal, Standing::LostMajority]).expect("three"),
        is_upgraded: false,
    }
}
