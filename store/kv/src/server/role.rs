//! The node's role in the terms of Redis. The leader is the master, and the others are its replicas, although
//! they take writes, too: clients that know several nodes look for one master, and so do monitors.

use core::fmt::Write as _;
use std::collections::BTreeMap;

use quorate_host::Address;
use quorate_machine::NodeId;
use quorate_raft::Role;

use super::{Shared, members};
use crate::{core::Core, reply::Reply};

/// The replication state, for clients and monitoring. Offsets are indices of the log.
#[derive(Debug)]
pub(super) struct Replication {
    is_leader: bool,
    /// Where other nodes reach the leader, if it is known.
    leader: Option<PeerAddress>,
    /// The members that respond to this leader, each with its match index.
    followers: Vec<(PeerAddress, u64)>,
    offset: u64,
}

/// The address at which other nodes reach a node. No node knows where clients reach the others.
#[derive(Debug)]
struct PeerAddress {
    host: String,
    port: String,
}

impl Replication {
    pub(super) fn of(core: &Core, known: &BTreeMap<NodeId, Address>) -> Self {
        let raft = core.raft();
        let status = core.raft().status();
        let peer_address = |id: NodeId| {
            let address = members::address_of(id, raft.members(), known);
            let (host, port) = address.rsplit_once(':').unwrap_or((&address, "0"));
            PeerAddress { host: host.trim_matches(['[', ']']).to_owned(), port: port.to_owned() }
        };

        let mut responsive: Vec<_> = raft.progress().filter(|peer| peer.is_responsive).collect();
        responsive.sort_by_key(|peer| peer.id);
        let followers = responsive.into_iter().map(|peer| (peer_address(peer.id), peer.matched.0));
        Self {
            is_leader: status.role == Role::Leader,
            leader: status.leader.map(peer_address),
            followers: followers.collect(),
            offset: core.applied().0,
        }
    }

    pub(super) async fn fetch(shared: &Shared) -> Option<Self> {
        let known = shared.known.addresses.clone();
        shared.handle.inspect(move |core, _| Self::of(core, &known)).await.ok()
    }

    pub(super) const fn role(&self) -> &'static str {
        if self.is_leader { "master" } else { "slave" }
    }

    /// The lines of INFO.
    pub(super) fn describe(&self, text: &mut String) -> core::fmt::Result {
        write!(text, "role:{}\r\n", self.role())?;
        if !self.is_leader {
            let (host, port, link) = self.link();
            write!(text, "master_host:{host}\r\nmaster_port:{port}\r\nmaster_link_status:{link}\r\n")?;
            write!(text, "slave_repl_offset:{}\r\nslave_read_only:0\r\n", self.offset)?;
        }

        write!(text, "connected_slaves:{}\r\n", self.followers.len())?;
        for (index, (PeerAddress { host, port }, offset)) in self.followers.iter().enumerate() {
            write!(text, "slave{index}:ip={host},port={port},state=online,offset={offset}\r\n")?;
        }
        write!(text, "master_repl_offset:{}\r\n", self.offset)
    }

    /// The reply to ROLE.
    pub(super) fn into_reply(self) -> Reply {
        let role = Reply::bulk(self.role());
        let offset = Reply::count(self.offset);
        if self.is_leader {
            let follower = |(PeerAddress { host, port }, offset): (PeerAddress, u64)| {
                Reply::Array([host, port, offset.to_string()].map(Reply::bulk).into())
            };
            return Reply::Array(vec![
                role,
                offset,
                Reply::Array(self.followers.into_iter().map(follower).collect()),
            ]);
        }

        let (host, port, _) = self.link();
        let state = if self.leader.is_some() { "connected" } else { "connect" };
        let port = Reply::Integer(port.parse().unwrap_or(0));
        Reply::Array(vec![role, Reply::bulk(host.to_owned()), port, Reply::bulk(state), offset])
    }

    /// The leader's host and port, and the status of the link to it.
    fn link(&self) -> (&str, &str, &'static str) {
        self.leader.as_ref().map_or(("", "0", "down"), |PeerAddress { host, port }| (host, port, "up"))
    }
}
