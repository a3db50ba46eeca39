//! Follows a list of members that the machine keeps.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use quorate_machine::{NodeId, Time};

use crate::{Address, Commands};

/// The initial delay between attempts to announce this node's address.
const PAUSE: Duration = Duration::from_secs(6);
/// The maximum of that delay.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// Keeps the host's connections in step with membership changes. It connects to members, announces this
/// node's address, and disconnects from removed members. It tries both the configured addresses and those in
/// the state machine's member list.
#[derive(Clone, Debug)]
#[doc(alias = "membership")]
pub struct Roster {
    own: NodeId,
    /// The addresses in this node's configuration. They are tried before those in the list, because all nodes
    /// may have moved since.
    listed: BTreeMap<NodeId, Address>,
    /// All connected nodes that have been members since the start. Others are left alone: a node that catches
    /// up reads old lists, which lack the members that joined later.
    seen: BTreeSet<NodeId>,
    /// When to disconnect from removed members.
    removed: BTreeMap<NodeId, Time>,
    farewell: Duration,
    /// When to announce this node's address, and the delay after that. `None` once the members have it, so
    /// that a later change by an operator is not overwritten.
    next_attempt: Option<(Time, Duration)>,
}

impl Roster {
    /// Creates the roster of node `own`, whose configured addresses are `listed`, including its own. Removed
    /// members stay connected for `farewell`, so that they can learn of their removal.
    pub const fn new(own: NodeId, listed: BTreeMap<NodeId, Address>, farewell: Duration) -> Self {
        Self {
            own,
            listed,
            seen: BTreeSet::new(),
            removed: BTreeMap::new(),
            farewell,
            next_attempt: Some((Time::ZERO, PAUSE)),
        }
    }

    /// Whether a node may start with the member list `listed`, if the initial members were `founders`.
    /// `latest` is the latest membership in its log, if any. Until the membership changes, a node must list
    /// exactly the initial members. Otherwise new nodes could form a second cluster with it.
    pub fn may_list(
        listed: &[NodeId],
        founders: &[NodeId],
        latest: Option<&BTreeMap<NodeId, Bytes>>,
    ) -> bool {
        listed == founders || latest.is_some_and(|members| !members.keys().eq(founders))
    }

    /// Connects to these members. Call it when the membership changes, and when it is settled, that is,
    /// committed with no change in progress. An unknown address is empty.
    pub fn follow<C>(
        &mut self,
        now: Time,
        members: &BTreeMap<NodeId, Bytes>,
        are_settled: bool,
        commands: &mut Commands<C>,
    ) {
        for (id, advertised) in members.iter().filter(|(id, _)| **id != self.own) {
            let advertised = parse(self.own, *id, advertised);
            let listed = self.listed.get(id).cloned().filter(|listed| Some(listed) != advertised.as_ref());
            commands.connect_any(*id, listed.into_iter().chain(advertised));
            self.seen.insert(*id);
            self.removed.remove(id);
        }

        if are_settled {
            for gone in self.seen.iter().filter(|id| !members.contains_key(id)) {
                self.removed.entry(*gone).or_insert(now + self.farewell);
            }
        }
    }

    /// Disconnects from removed members whose grace period is over. Call it in each turn. The leader stays
    /// connected: this node may be replaying an old membership, and needs the leader to send the next one.
    pub fn part<C>(&mut self, now: Time, leader: Option<NodeId>, commands: &mut Commands<C>) {
        let Self { seen, removed, .. } = self;
        removed.retain(|id, at| {
            let stays = *at > now || leader == Some(*id);
            if !stays {
                seen.remove(id);
                commands.disconnect(*id);
            }
            stays
        });
    }

    /// Returns this node's address if it is time to announce it: the node is a member, and the others do not
    /// know the address yet. Call it in each turn while there is a leader and the membership is settled.
    pub fn introduce(&mut self, now: Time, members: &BTreeMap<NodeId, Bytes>) -> Option<Address> {
        let (due_at, pause) = self.next_attempt?;
        if now < due_at {
            return None;
        }

        let advertised = parse(self.own, self.own, members.get(&self.own)?);
        match self.listed.get(&self.own) {
            Some(address) if is_better(address, advertised.as_ref()) => {
                let next_pause = pause.saturating_mul(2).min(PAUSE_MAX);
                self.next_attempt = Some((now + pause, next_pause));
                Some(address.clone())
            }
            _ => {
                self.next_attempt = None;
                None
            }
        }
    }
}

fn parse(own: NodeId, member: NodeId, bytes: &[u8]) -> Option<Address> {
    if bytes.is_empty() {
        return None;
    }
    let address = std::str::from_utf8(bytes).ok().and_then(|address| address.parse().ok());
    if address.is_none() {
        tracing::error!(node = own.0, %member, address = ?bytes, "the address of a member cannot be read");
    }
    address
}

/// Whether a node's own address should take the place of the one that the members know. Some nodes list
/// themselves with an address at which only they can be reached, such as 0.0.0.0.
fn is_better(own: &Address, advertised: Option<&Address>) -> bool {
    let ip = |address: &Address| address.to_socket().map(|socket| socket.ip());
    let is_local = |address: &Address| ip(address).is_some_and(|ip| ip.is_loopback());

    let is_wildcard = ip(own).is_some_and(|ip| ip.is_unspecified()) || own.to_string().ends_with(":0");
    if is_wildcard {
        return false;
    }

    match advertised {
        None => true,
        Some(advertised) if advertised == own => false,
        Some(advertised) => !is_local(own) || is_local(advertised),
    }
}
