//! What a client has seen, for its next call.

use alloc::vec::Vec;

use quorate_machine::NodeId;
use quorate_vclock::{
    VClock,
    wire::{DecodeError, Limits, Malformed, Reader, Wire, put_varint},
};

use crate::clock::{Clock, Dot, Dots, Origin};

/// A session token: what a client has seen. Each response has a new one; pass it with the next command, to any node.
///
/// A call with it acts on a state that includes everything the client has read and written. So a client sees its own
/// writes, never goes back in time, and its writes are seen after what it had read. With the default, which has seen
/// nothing, a call takes whatever the node has.
///
/// It also says which values the client has read or written, so that [`Put`](crate::Command::Put) replaces exactly those of its key: the ones
/// of the last answer, and the latest 64 of earlier answers that nothing has replaced.
///
/// ```
/// # use std::time::Duration;
/// # use quorate_replication::{Command, Event, Lab, NodeId, Seen, Store, store::{Config, Copies}};
/// # let ids = [1, 2, 3].map(NodeId);
/// let mut lab: Lab<Store> = Lab::new(); // with three nodes
/// # for id in ids { lab.start(id, Config::new(id, ids))?; }
/// # lab.run(Duration::from_secs(1));
/// # let mut call = |id, command| { lab.submit(NodeId(id), command); lab.next_event(Duration::from_secs(9)).unwrap().1 };
/// let copies = Copies::One;
/// let put = Command::Put { key: "k".into(), value: Some("v".into()), copies, seen: Seen::default() };
/// let Event::Stored { seen, .. } = call(1, put) else { panic!() };
///
/// // Another node waits until it has the write.
/// let read = call(2, Command::Get { key: "k".into(), copies, seen });
/// assert!(matches!(read, Event::Got { values, .. } if values[..] == ["v"]));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Seen {
    pub(crate) clock: Clock,
    /// The values that the answer returned, or that the client wrote; then those of earlier answers.
    pub(crate) read: Dots,
}

impl Seen {
    /// Adds what another answer has seen. Use it if a write depends on several reads.
    pub fn merge(&mut self, other: &Self) {
        self.clock.merge(&other.clock);
        let new = other.read.iter().filter(|dot| !self.read.contains(dot));
        self.read = self.read.iter().chain(new).copied().collect();
    }

    /// Encodes it, for clients in other processes. Three nodes take 30 to 100 bytes, and each further key that the client works with about 13.
    pub fn to_bytes(&self) -> Vec<u8> {
        let names = self
            .clock
            .iter()
            .map(|dot| quorate_vclock::Dot { actor: named(dot.actor), counter: dot.counter });
        let mut bytes = names.collect::<VClock<_>>().to_bytes();
        put_varint(self.read.len() as u64, &mut bytes);
        for dot in &self.read {
            quorate_vclock::Dot { actor: named(dot.actor), counter: dot.counter }.encode(&mut bytes);
        }
        bytes
    }

    /// Decodes what [`to_bytes`](Self::to_bytes) has encoded.
    ///
    /// # Errors
    /// The mistake and its offset.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(bytes, &Limits::default());
        let mut seen = Self::default();
        VClock::decode_from(&mut reader)?.iter().for_each(|dot| {
            seen.clock.add(Dot { actor: origin(*dot.actor), counter: dot.counter });
        });
        let read = (0..reader.count(3)?).map(|_| {
            let dot = quorate_vclock::Dot::decode_from(&mut reader)?;
            Ok(Dot { actor: origin(dot.actor), counter: dot.counter })
        });
        seen.read = read.collect::<Result<_, _>>()?;
        match reader.remaining() {
            0 => Ok(seen),
            bytes => Err(reader.refused_here(Malformed::Trailing { bytes })),
        }
    }
}

const fn named(origin: Origin) -> (u64, u64) {
    (origin.node.0, origin.life)
}

const fn origin((node, life): (u64, u64)) -> Origin {
    Origin { node: NodeId(node), life }
}
