//! Broadcasts and keys recover from overload.

use core::time::Duration;
use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use quorate_gossip::{Builder, Command, Event, Gossip, Lab, NodeId, Tag};
use quorate_sim::{
    depth,
    overload::{self, Ended, IDS, Limits, Scenario, Workload},
};
use quorate_subjects::gossip::start_member;

#[derive(Default)]
pub(crate) struct Broadcasts;

impl Workload for Broadcasts {
    type Node = Gossip;

    const PAYLOAD_MAX: f64 = 1_200.0;
    /// Faster links would take too many datagrams to fill.
    const MBIT_MAX: f64 = 10.0;

    fn start(&mut self, lab: &mut Lab<Gossip>, id: NodeId) {
        start_member(lab, id, Builder::lan, &IDS);
    }

    fn write(&mut self, lab: &mut Lab<Gossip>, id: NodeId, _: usize, payload: Bytes) -> Option<Tag> {
        Some(lab.submit(id, Command::Tell(payload)))
    }

    fn on_event(&mut self, _: &mut Lab<Gossip>, _: NodeId, event: Event, ended: &mut Ended) {
        if let Some(tag) = event.tag() {
            ended.push((tag, matches!(event, Event::Done { .. })));
        }
    }
}

/// Each member overwrites 50 keys. A write succeeds when both others have seen it, or a later one of its key.
#[derive(Default)]
pub(crate) struct Keys(BTreeMap<(NodeId, Bytes), Key>);

#[derive(Default)]
struct Key {
    /// The number and tag of each write that some member lacks.
    unseen: VecDeque<(usize, Tag)>,
    /// The number of the latest write that each member has seen.
    seen: BTreeMap<NodeId, usize>,
}

impl Workload for Keys {
    type Node = Gossip;

    const PAYLOAD_MAX: f64 = 1_000.0;
    const MBIT_MAX: f64 = 10.0;
    /// More would overwrite values that were never sent, and so overstate the capacity.
    const CALLERS_MAX: usize = 40;
    /// Keys spread in random rounds.
    const LATENCY_MAX: Duration = Duration::from_secs(3);

    fn start(&mut self, lab: &mut Lab<Gossip>, id: NodeId) {
        start_member(lab, id, Builder::lan, &IDS);
    }

    fn write(&mut self, lab: &mut Lab<Gossip>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        let key = Bytes::from((nth % 50).to_string());
        let value = [&nth.to_le_bytes(), &payload[..]].concat();
        let tag = lab.submit(id, Command::Set { key: key.clone(), value: Some(value.into()) });
        self.0.entry((id, key)).or_default().unseen.push_back((nth, tag));
        Some(tag)
    }

    fn on_event(&mut self, _: &mut Lab<Gossip>, id: NodeId, event: Event, ended: &mut Ended) {
        let Event::Set { node, key, value: Some(value) } = event else { return };
        let Key { unseen, seen } = self.0.entry((node, key)).or_default();
        seen.insert(id, usize::from_le_bytes(*value.first_chunk().expect("a number")));
        if seen.len() < IDS.len() - 1 {
            return;
        }

        let count = unseen.partition_point(|(nth, _)| seen.values().all(|latest| latest >= nth));
        ended.extend(unseen.drain(..count).map(|(_, tag)| (tag, true)));
    }
}

/// The quick tier has slower links, which take fewer writes to fill.
fn scenarios<W: Workload>() -> impl Iterator<Item = Scenario> {
    let mbit = if depth::is_full() { W::MBIT_MAX } else { 1.0 };
    overload::scenarios::<W>(24).map(move |scenario| Scenario { mbit, ..scenario })
}

#[test]
fn broadcasts_recover_from_overload() {
    overload::assert_recovers::<Broadcasts>(scenarios::<Broadcasts>(), Limits::BASIC);
}

#[test]
fn keys_recover_from_overload() {
    overload::assert_recovers::<Keys>(scenarios::<Keys>(), Limits::BASIC);
}
