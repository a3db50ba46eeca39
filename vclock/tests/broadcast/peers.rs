//! The peers that the hostile search plays. They share one causal history, and may show any consistent part of it at
//! any time, as peers do whose messages are late, or that have lost their disks.

use std::sync::Arc;

use quorate_machine::{Durable, NodeId, Rng, Seed, Time};
use quorate_sim::harness::pick;
use quorate_vclock::{
    Dot, DotRange, VClock,
    broadcast::{Broadcast, Config, Content, Entry, Image, Message, Origin, Record, Snapshot, Want},
};

pub(crate) const FOUNDERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
pub(crate) const PEERS: [NodeId; 3] = [NodeId(2), NodeId(3), NodeId(4)];

#[derive(Default)]
pub(crate) struct Peers {
    /// The messages of all nodes, in a causal order.
    pub(crate) entries: Vec<Arc<Entry>>,
    /// The clock of these messages.
    pub(crate) all: VClock<Origin>,
}

impl Peers {
    /// Lets the peers know a message, unless they do already.
    pub(crate) fn publish(&mut self, entry: &Entry) {
        if !self.all.contains(&entry.dot) {
            self.all.observe(entry.dot);
            self.entries.push(Arc::new(entry.clone()));
        }
    }

    /// The next message of a peer, which has delivered `cut` in addition to what it had before.
    pub(crate) fn send(&mut self, peer: NodeId, mut cut: VClock<Origin>, payload: Content) -> Arc<Entry> {
        let origin = Origin { node: peer, birth: 1 };
        if let Some(previous) = self.entries.iter().rfind(|entry| entry.dot.actor == origin) {
            cut.merge(&previous.after);
        }

        let dot = Dot::new(origin, self.all.get(&origin) + 1).expect("it is not 0");
        let entry = Entry { dot, after: cut, payload };
        self.publish(&entry);
        Arc::new(entry)
    }

    /// A consistent cut: all messages but a few, and those that follow them.
    pub(crate) fn cut(&self, rng: &mut Rng) -> VClock<Origin> {
        if self.entries.is_empty() {
            return VClock::new();
        }

        let omitted: Vec<_> = (0..rng.below(3)).map(|_| pick(rng, &self.entries).dot).collect();
        let mut cut = VClock::new();
        for entry in &self.entries {
            let is_next = cut.get(&entry.dot.actor) + 1 == entry.dot.counter.get();
            let is_omitted = omitted.contains(&entry.dot);
            if is_next && !is_omitted && cut.descends(&entry.after) {
                cut.observe(entry.dot);
            }
        }
        cut
    }

    /// About two thirds of the messages that the clock lacks, and a few duplicates.
    pub(crate) fn data(&self, rng: &mut Rng, has: &VClock<Origin>) -> Message {
        let mut entries = Vec::new();
        for entry in &self.entries {
            let chances = if has.contains(&entry.dot) { 1 } else { 10 };
            if rng.below(16) < chances {
                entries.push(Arc::clone(entry));
            }
        }
        if rng.below(4) == 0 {
            entries.reverse();
        }
        Message::Data { entries }
    }

    pub(crate) fn digest(&self, rng: &mut Rng) -> Message {
        let delivered = self.cut(rng);
        let mut want = None;
        if rng.below(4) == 0 {
            let ranges = self.all.diff(&delivered).map(DotRange::cloned).collect();
            want = Some(Want { ranges, cut: delivered.clone() });
        }
        Message::Digest { birth: 1, delivered, answer: rng.below(2) == 0, want }
    }

    /// A snapshot with none, some or all of the messages in which its cut differs from the clock `has`.
    pub(crate) fn snapshot(&self, rng: &mut Rng, has: &VClock<Origin>) -> Message {
        let cut = self.cut(rng);
        let chances = pick(rng, &[0, 2, 4, 4]);
        let mut entries = Vec::new();
        for entry in &self.entries {
            let is_needed = has.contains(&entry.dot) && !cut.contains(&entry.dot);
            let is_spare = cut.contains(&entry.dot) && !has.contains(&entry.dot);
            if (is_needed || is_spare) && rng.below(4) < chances {
                entries.push(Arc::clone(entry));
            }
        }

        let members = self.node_at(&cut).members().clone();
        Message::Snapshot { snapshot: Arc::new(Snapshot { cut, members, state: "state".into() }), entries }
    }

    /// A real node with the messages of the cut, since only a node can make a value of `Members`.
    fn node_at(&self, cut: &VClock<Origin>) -> Broadcast {
        let entries = self.entries.iter().filter(|entry| cut.contains(&entry.dot)).cloned().collect();
        let mut image = Image::default();
        Broadcast::absorb(&mut image, Record::Entries(entries)).expect("the record is valid");

        let config = Config::new(PEERS[0], FOUNDERS.to_vec());
        Broadcast::recover(config, image, Seed::from_parts(0, 0), Time::ZERO).expect("the image is valid")
    }
}
