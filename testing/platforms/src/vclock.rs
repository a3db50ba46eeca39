//! Causal broadcast, and the clocks with their encodings.

use alloc::{string::ToString, vec};
use core::{array, fmt::Debug};

use quorate_machine::{Durable, NodeId, Rng, Seed, Time};
use quorate_vclock::{
    BloomClock, CausalContext, Dot, Hlc, HlcStamp, Siblings, VClock,
    broadcast::{Broadcast, Command, Config, Event},
    itc,
    wire::{Limits, Wire},
};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    cluster::{self, Application, IDS, Image, payload},
    digest::Digest,
};

pub(crate) fn broadcast(digest: &mut Digest) {
    let tally = cluster::run::<Sender>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(200, "Delivered");
    tally.assert_at_least(1, "Restored");
}

#[derive(Default)]
struct Sender {
    deliveries: u64,
}

impl Application for Sender {
    type Machine = Broadcast;

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Broadcast {
        Broadcast::recover(Config::new(id, IDS.into()), image, seed, now).unwrap()
    }

    /// The node that is down is removed, so that the others drop messages, and it returns by a snapshot.
    fn command(number: u64) -> Command {
        match number {
            45..50 => Command::Remove(IDS[2]),
            135..140 => Command::Admit(IDS[2]),
            _ => Command::Broadcast(payload(number)),
        }
    }

    fn digest(event: &Event, digest: &mut Digest) {
        match event {
            Event::Delivered { entries, .. } => drop(digest.encode(entries)),
            Event::Restored { snapshot } => drop(digest.encode(snapshot)),
            _ => {}
        }
    }

    fn react(&mut self, event: Event) -> Option<Command> {
        let Event::Delivered { delivered, .. } = event else { return None };
        self.deliveries += 1;
        if !self.deliveries.is_multiple_of(16) {
            return None;
        }
        Some(Command::Compact { cut: delivered, state: payload(self.deliveries) })
    }
}

/// Four actors exchange their clocks. The actors and the counters exceed 32 bits.
pub(crate) fn clocks(digest: &mut Digest) {
    let mut rng = Rng::new(1);
    let mut vectors: [VClock<u64>; 4] = array::from_fn(|_| VClock::from([(0, u64::from(u32::MAX) - 9)]));
    let mut hybrids: [Hlc; 4] = array::from_fn(|_| Hlc::new(500));
    let mut registers: [Siblings<u64, HlcStamp>; 4] = array::from_fn(|_| Siblings::new());
    let mut bloom = BloomClock::<32, 4>::new();
    let mut context = CausalContext::<u64>::new();

    for step in 0..100 {
        let from = usize::try_from(rng.below(4)).unwrap();
        let to = usize::try_from(rng.below(4)).unwrap();
        let actor = (to as u64) << 33;

        digest.debug(&vectors[to].compare(&vectors[from]));
        vectors[to].merge(&vectors[from].clone());
        vectors[to].increment(actor).unwrap();
        digest.bytes(vectors[to].to_string().as_bytes());
        encode(digest, &vectors[to]);

        let wall = 1_700_000_000_000 + step * 3;
        let sent = hybrids[from].now(wall + rng.below(90)).unwrap();
        let stamp = hybrids[to].receive(wall, sent).unwrap();
        digest.debug(&stamp.pack(1_600_000_000_000));

        let seen = registers[to].context();
        registers[to].update(&seen, actor, stamp).unwrap();
        registers[from].sync(&registers[to].clone());
        encode(digest, &registers[from]);

        bloom.increment(&stamp.to_bytes()).unwrap();
        digest.encode(&bloom);
        context.insert(Dot::new(actor, 1 + rng.below(150) + (rng.below(3) << 32)).unwrap());
        encode(digest, &context);
    }
}

/// Adds both encodings of a value, and how a count that exceeds 32 bits is decoded.
fn encode<T: Wire + Serialize + DeserializeOwned + PartialEq + Debug>(digest: &mut Digest, value: &T) {
    let bytes = value.to_bytes();
    digest.bytes(&bytes);
    assert_eq!(T::decode(&bytes, &Limits::default()).unwrap(), *value);
    assert_eq!(digest.round_trip(value), *value);

    let corrupt = [&[0x81, 0x80, 0x80, 0x80, 0x10], &bytes[1..]].concat();
    digest.debug(&T::decode(&corrupt, &Limits::default()).is_ok());
}

pub(crate) fn interval_tree_clocks(digest: &mut Digest) {
    let mut stamps = vec![itc::Stamp::seed()];
    for step in 0..200 {
        let mut stamp = stamps.swap_remove(step * 7 % stamps.len());
        stamp.event().unwrap();
        let bytes = stamp.encode();
        digest.bytes(&bytes);
        assert_eq!(itc::Stamp::decode(&bytes, itc::Limits::default()).unwrap(), stamp);

        if stamps.len() < 2 + step % 7 {
            let (left, right) = stamp.fork().unwrap();
            stamps.extend([left, right]);
        } else {
            let other = stamps.remove(0);
            stamps.push(stamp.join(other).unwrap());
        }
    }
}
