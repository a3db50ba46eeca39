//! Gossip's transport. A datagram is the protocol, the sender's cluster, whether a message follows, and that message.
//! This header keeps clusters apart, so the message has an empty label.

use std::net::{SocketAddr, UdpSocket};

use quorate_gossip::Message;
use quorate_journal::Inbox;
use quorate_machine::Either::First;

use super::{cluster::ClusterName, cluster::PROTOCOL, log::warn, recipe::Node};

pub(super) struct Udp {
    pub(super) cluster: ClusterName,
    pub(super) socket: UdpSocket,
}

impl Udp {
    pub(super) fn send(&self, address: SocketAddr, message: Option<&Message>) {
        let Ok(mut datagram) = postcard::to_vec(&(PROTOCOL, self.cluster, message.is_some())) else { return };
        if let Some(message) = message {
            datagram.extend(message.to_bytes(""));
        }

        // Gossip tolerates loss, but an error can last, as with an address of another IP version.
        if let Err(error) = self.socket.send_to(&datagram, address) {
            warn(&format!("cannot send a datagram to {address}: {error}"));
        }
    }

    pub(super) fn keep_receiving(&self, inbox: &Inbox<Node>) {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let Ok((length, source)) = self.socket.recv_from(&mut buffer) else { continue };
            let header = postcard::take_from_bytes(&buffer[..length]);
            let Ok(((PROTOCOL, cluster, has_message), body)) = header else { continue };

            if let Err(reason) = self.cluster.admit(source, cluster) {
                warn(&reason);
                if has_message {
                    self.send(source, None); // so that the sender logs the reason too
                }
            } else if let Ok(message) = Message::from_bytes("", body) {
                let Ok(()) = inbox.receive(message.sender.node, First(message)) else { return };
            }
        }
    }
}
