//! The IP addresses from which peers connect. They are dialed if a peer's name leads nowhere, because a DNS cache
//! may keep the former address of a restarted peer for half a minute.
//!
//! Two peers that have both moved may each have the other's former address, so hosts also report the sources that
//! they see. A source is only a hint: TLS must prove that the peer is there before anything is sent.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use quorate_machine::NodeId;
use tokio::time::Instant;

/// How long a notice counts. A connected peer sends one each second.
const VALID_FOR: Duration = Duration::from_secs(10);
/// How many sources of one peer are dialed.
const DIALED_MAX: usize = 3;

pub(crate) type SourceList = BTreeMap<NodeId, IpAddr>;

/// What the latest notice of each peer has shown.
#[derive(Debug, Default)]
pub(crate) struct Sources(Mutex<BTreeMap<NodeId, Contact>>);

#[derive(Debug)]
struct Contact {
    at: Instant,
    /// `None` if this node does not accept the peer's messages.
    source: Option<IpAddr>,
    /// The sources of other nodes, as the peer sees them.
    reported: SourceList,
}

impl Sources {
    pub(super) fn on_accepted(&self, peer: NodeId, source: IpAddr, reported: SourceList) {
        // A dual-stack socket shows IPv4 addresses as IPv6.
        let source = Some(source.to_canonical());
        self.current().insert(peer, Contact { at: Instant::now(), source, reported });
    }

    /// The process that has connected as this peer may be a wrong one, so no source of the peer is dialed.
    pub(super) fn on_rejected(&self, peer: NodeId) {
        self.current()
            .insert(peer, Contact { at: Instant::now(), source: None, reported: SourceList::new() });
    }

    /// The sources that this node sees itself, for a notice to `receiver`.
    pub(super) fn report_to(&self, receiver: NodeId) -> SourceList {
        let contacts = self.current();
        let others = contacts.iter().filter(|(peer, _)| **peer != receiver);
        others.filter_map(|(peer, contact)| Some((*peer, contact.source?))).collect()
    }

    /// Where the peer may be, other than at the `tried` addresses. The source that this node sees is the first.
    pub(super) fn of(&self, peer: NodeId, tried: &[IpAddr]) -> Vec<IpAddr> {
        let contacts = self.current();
        let own = contacts.get(&peer).map(|contact| contact.source);
        if own == Some(None) {
            return Vec::new();
        }

        let reported = contacts.values().filter_map(|contact| contact.reported.get(&peer).copied());
        let mut sources = Vec::new();
        for source in own.flatten().into_iter().chain(reported) {
            if !tried.contains(&source) && !sources.contains(&source) {
                sources.push(source);
            }
        }
        sources.truncate(DIALED_MAX);
        sources
    }

    fn current(&self) -> MutexGuard<'_, BTreeMap<NodeId, Contact>> {
        let mut contacts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        contacts.retain(|_, contact| contact.at.elapsed() < VALID_FOR);
        contacts
    }
}

#[cfg(test)]
mod tests {
    use super::{IpAddr, NodeId, SourceList, Sources, VALID_FOR};

    const PEER: NodeId = NodeId(2);

    fn ip(last_byte: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last_byte])
    }

    #[test]
    fn few_distinct_sources_are_dialed_and_the_one_that_this_node_sees_comes_first() {
        let sources = Sources::default();
        for reporter in 10..20 {
            sources.on_accepted(NodeId(reporter.into()), ip(reporter), [(PEER, ip(reporter / 2))].into());
        }
        sources.on_accepted(PEER, "::ffff:192.0.2.99".parse().unwrap(), SourceList::new());

        assert_eq!(sources.of(PEER, &[]), [ip(99), ip(5), ip(6)]);
        assert_eq!(sources.of(PEER, &[ip(99), ip(6)]), [ip(5), ip(7), ip(8)]);
    }

    #[test]
    fn a_rejected_peer_is_neither_dialed_nor_reported() {
        let sources = Sources::default();
        sources.on_accepted(PEER, ip(2), SourceList::new());
        sources.on_accepted(NodeId(3), ip(3), [(PEER, ip(2))].into());
        assert_eq!(sources.report_to(NodeId(3)), [(PEER, ip(2))].into());

        sources.on_rejected(PEER);
        assert!(sources.of(PEER, &[]).is_empty());
        assert!(sources.report_to(NodeId(3)).is_empty());
    }

    #[test]
    fn sources_expire() {
        let sources = Sources::default();
        sources.on_accepted(PEER, ip(2), [(NodeId(3), ip(3))].into());
        sources.current().get_mut(&PEER).unwrap().at -= VALID_FOR;

        assert!(sources.of(PEER, &[]).is_empty());
        assert!(sources.of(NodeId(3), &[]).is_empty());
    }
}
