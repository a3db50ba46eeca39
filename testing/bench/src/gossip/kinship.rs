//! Wraps kinship-core, which has Lifeguard, as one of our state machines.

use std::{collections::BTreeMap, hash::Hasher};

use kinship_core::{Config, Event, Identity, Instant, Security, StreamEvent, StreamId, Transmit};
use quorate_machine::{Input, InputOf, Machine, NodeId, OutboxOf, Time};

use super::{Change, Member, address, id_at};

/// A driver passes the wall clock as the epoch. Without one, members exchange whole tables instead of digests.
const STARTED_AT_MS: u64 = 1_700_000_000_000;

/// A member of a group of kinship-core.
#[expect(missing_debug_implementations, reason = "only the experiment uses it")]
pub struct Node {
    node: kinship_core::Node,
    /// The peer of each connection that this node has opened.
    peers: BTreeMap<StreamId, NodeId>,
}

impl Member for Node {
    const NAME: &'static str = "kinship-core";

    fn group(nodes: u32) -> Vec<Self> {
        (1..=u64::from(nodes)).map(|id| Self::knowing(id, nodes)).collect()
    }

    fn bytes((_, bytes): &Self::Message) -> &[u8] {
        bytes
    }
}

impl Node {
    /// A member that knows nodes 1 to `nodes`.
    fn knowing(id: u64, nodes: u32) -> Self {
        let config = Config::lan(Security::InsecurePlaintext);
        let identity = Identity::new(id.to_string(), address(id).into()).expect("a valid name");
        let identity = identity.with_epoch(STARTED_AT_MS + id);
        let now = Instant::from_nanos(0);
        let mut node = kinship_core::Node::new(config, identity, now, id, &[0; 32]).expect("valid settings");

        for member in 1..=u64::from(nodes) {
            node.add_member(now, &member.to_string(), address(member).into()).expect("there is capacity");
        }
        Self { node, peers: BTreeMap::new() }
    }

    /// Sends a datagram or a frame. The index of an inbound connection has the id of the node that opened it
    /// in its lowest 16 bits, and that node's own index for the connection above them.
    fn transmit(&mut self, transmit: Transmit, out: &mut OutboxOf<Self>) {
        match transmit {
            Transmit::Datagram { to, payload } => out.send(NodeId(id_at(to)), (None, payload)),
            Transmit::Connect { conn, to } => {
                self.peers.insert(conn, NodeId(id_at(to)));
            }
            Transmit::Stream { conn, frame } if conn.is_inbound() => {
                let peer = NodeId(conn.index() & 0xffff);
                let stream_at_peer = StreamId::outbound(conn.index() >> 16);
                out.send(peer, (Some(stream_at_peer), frame));
            }
            Transmit::Stream { conn, frame } => {
                let own = id_at(self.node.identity().addr());
                let stream_at_peer = StreamId::inbound(conn.index() << 16 | own);
                out.send(self.peers[&conn], (Some(stream_at_peer), frame));
            }
            Transmit::Close { conn } => {
                self.peers.remove(&conn);
            }
        }
    }
}

impl Machine for Node {
    /// A datagram, or frames on a TCP connection.
    type Message = (Option<StreamId>, Vec<u8>);
    type Command = ();
    type Record = ();
    type Event = Change;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = Instant::from_nanos(now.as_nanos());
        match input {
            Input::Receive { from, message: (None, bytes) } => {
                self.node.handle_datagram(now, address(from.0).into(), &bytes);
            }
            Input::Receive { message: (Some(conn), bytes), .. } => {
                let mut rest = &bytes[..];
                while let Some((length, frames)) = rest.split_first_chunk() {
                    let (frame, following) = frames.split_at(u32::from_be_bytes(*length) as usize);
                    self.node.handle_stream(now, conn, StreamEvent::Frame(frame));
                    rest = following;
                }
            }
            Input::Wake => self.node.handle_timeout(now),
            Input::Submit { .. } | Input::Persisted(_) => {}
        }

        while let Some(transmit) = self.node.poll_transmit() {
            self.transmit(transmit, out);
        }
        while let Some(event) = self.node.poll_event() {
            if let Event::MemberDead(member) = event {
                out.emit(Change::Down(id_at(member.addr)));
            } else if let Event::MemberJoined(member) = event {
                out.emit(Change::Up(id_at(member.addr)));
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.node.poll_timeout().map(|at| Time::ZERO + at.saturating_duration_since(Instant::from_nanos(0)))
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}
