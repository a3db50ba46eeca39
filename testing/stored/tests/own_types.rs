//! A state machine can store every public type that has `Serialize` and `Deserialize`, with any valid value.
//!
//! Most types that are a field of a listed one, such as the body of a message, are not listed again.

mod draw;

use std::{any::type_name, collections::BTreeSet, fmt::Debug, net::IpAddr, num::NonZeroU32, time::Duration};

use quickcheck::{Arbitrary as _, Gen};
use quorate_hashring::{
    Anchor, Elastic as _, Hashing, HotKeys, Hrw, Jump, JumpBack, Maglev, MaglevSize, ModN, Node, Nodes, Plan,
    RangeMap, Ring, SlotSpec, Slots, Weight,
    plan::{Fraction, MoveLimits, Progress, Schedule},
};
use quorate_machine::NodeId;
use quorate_replica::Encoding;
use quorate_sim::{depth, laws::below};
use serde::{Serialize, de::DeserializeOwned};

use self::draw::{Draw, any};

trait Value: Serialize + DeserializeOwned + PartialEq + Debug {}
impl<T: Serialize + DeserializeOwned + PartialEq + Debug> Value for T {}

#[track_caller]
fn assert_stored<T: Value>(value: &T) {
    let read = Encoding::Names.encode(value).and_then(|bytes| Encoding::Names.decode::<T>(&bytes));
    assert_eq!(read.as_ref(), Ok(value));
}

fn generators() -> impl Iterator<Item = Gen> {
    depth::seeds(20).map(|seed| Gen::from_size_and_seed(40, seed))
}

/// Draws until `check` has accepted some values, and in them each variant of the enums of the type's own crate.
fn check_drawn(name: &str, check: fn(&mut Draw<'_>) -> bool) {
    const VALUES_MIN: usize = 25;
    const DRAWS_MAX: usize = 200_000;

    let (own_crate, _) = name.split_once("::").unwrap();
    for mut g in generators() {
        let mut missing = BTreeSet::new();
        let mut checked = BTreeSet::new();
        let mut values = 0;
        let mut draws = 0;
        while values < VALUES_MIN || !missing.is_empty() {
            draws += 1;
            assert!(draws < DRAWS_MAX, "{name}: {values} values, without {missing:?}");

            let mut draw = Draw::new(&mut g);
            if check(&mut draw) {
                values += 1;
                checked.extend(draw.chosen);
            }
            missing.extend(draw.offered);
            missing.retain(|variant| variant.0.starts_with(own_crate) && !checked.contains(variant));
        }
    }
}

fn check_next<T: Value>(draw: &mut Draw<'_>) -> bool {
    let Ok(value) = T::deserialize(draw) else { return false };
    assert_stored(&value);
    true
}

macro_rules! check_types {
    ($($type:ty),* $(,)?) => {
        $(check_drawn(type_name::<$type>(), check_next::<$type>);)*
    };
}

/// Runs a test of values that only their constructors can make.
fn for_cases(test: fn(&mut Gen)) {
    for mut g in generators() {
        for _ in 0..10 {
            test(&mut g);
        }
    }
}

#[test]
fn the_shared_types_are_stored() {
    use quorate_machine::{Chance, Either, Keyed};

    check_types!(Chance, Either<(), Option<u128>>, Keyed<i128, Option<()>>);
    check_types!(quorate_quorum::Voters, quorate_quorum::Outcome);
    check_types!(quorate_raft::Identity, quorate_raft::message::Hello);
}

#[test]
fn clocks_are_stored_with_any_actors() {
    use quorate_vclock::{CausalContext, DotRange, LamportStamp, Siblings, VClock, delivery::CausalMessage};

    check_types!(
        VClock<u64>,
        VClock<i8>,
        VClock<u128>,
        VClock<i128>,
        VClock<bool>,
        VClock<char>,
        VClock<String>
    );
    check_types!(VClock<()>, VClock<Option<Option<u8>>>, VClock<(u128, String)>, VClock<[u8; 2]>);
    check_types!(VClock<NodeId>, VClock<IpAddr>, VClock<bytes::Bytes>, VClock<Result<u128, ()>>);
    check_types!(CausalContext<u128>, CausalContext<String>, CausalContext<Option<()>>);
    check_types!(Siblings<u128, Option<()>>, Siblings<String, ()>, Siblings<(u8, i128), Option<Option<u128>>>);
    check_types!(CausalMessage<u128, Option<()>>, DotRange<i128>, LamportStamp<Option<()>>);
}

#[test]
fn the_other_types_of_clocks_are_stored() {
    use quorate_vclock::{BloomClock, Causality, DenseClock, HlcStamp, Lamport, broadcast, itc, wire};

    check_types!(BloomClock<2, 2>, DenseClock<0>, DenseClock<3>, Causality, HlcStamp, Lamport);
    check_types!(itc::Limits, wire::Limits);
    check_types!(broadcast::Config, broadcast::Message, broadcast::Record, broadcast::Image);

    for_cases(|g| {
        let mut stamp = itc::Stamp::seed();
        for _ in 0..below(g, 20) {
            stamp.event().unwrap();
            let (left, right) = stamp.fork().unwrap();
            stamp = if bool::arbitrary(g) { left } else { right };
        }
        assert_stored(&stamp.peek());
        assert_stored(&stamp);
    });
}

#[test]
fn the_settings_of_placement_are_stored() {
    use quorate_hashring::{RingDialect, Rule, bounded::LoadFactor, plan, range::LoadLimits};

    check_types!(Node, Nodes, Rule, RingDialect, LoadFactor, MoveLimits, LoadLimits);
    check_types!(plan::Move<plan::KeySpan<()>>, plan::Change<plan::HashSpan>, plan::Stage);
}

fn hashing(g: &mut Gen) -> Hashing {
    let choices = [
        Hashing::keyed(any(g)),
        Hashing::Sip24 { key: any(g) },
        Hashing::Xxh64 { seed: any(g) },
        Hashing::Murmur2 { seed: any(g) },
        Hashing::Md5,
        Hashing::OneAtATime,
        Hashing::Fnv1a64,
        Hashing::RedisSlot,
    ];
    *g.choose(&choices).unwrap()
}

#[test]
fn a_node_that_the_last_release_rejects_waits_for_the_upgrade() {
    for node in [Node::new("null"), Node::new("a").within([""])] {
        assert_stored(&node);
        let bytes = Encoding::Names.encode(&node).unwrap();
        assert!(Encoding::Names.check_version(&bytes, false).is_err());
    }
}

/// At least one node. Not all tables support weights.
fn nodes(g: &mut Gen) -> Nodes {
    let mut names: BTreeSet<String> = any(g);
    names.insert(any(g));
    Nodes::of(names.into_iter().map(|name| Node::new(name).within(any::<Vec<String>>(g)))).unwrap()
}

#[test]
fn tables_are_stored() {
    for_cases(|g| {
        assert_stored(&Hrw::new(hashing(g)).with_nodes(any(g)).unwrap());
        assert_stored(&ModN::new(hashing(g)).with_nodes(nodes(g)).unwrap());
        assert_stored(&Jump::new(hashing(g)).with_nodes(nodes(g)).unwrap());
        assert_stored(&JumpBack::new(hashing(g)).with_nodes(nodes(g)).unwrap());

        let size = MaglevSize::new(7).unwrap();
        assert_stored(&Maglev::new(hashing(g), size).with_nodes(nodes(g)).unwrap());
        assert_stored(&Maglev::envoy(size).with_nodes(nodes(g)).unwrap());
        assert_stored(&Ring::with_dialect(any(g)));

        let mut anchor = Anchor::new(hashing(g)).with_nodes(nodes(g)).unwrap();
        anchor.add(Node::new("removed")).unwrap();
        anchor.add(Node::new("last")).unwrap();
        anchor.remove_node("removed").unwrap();
        assert_stored(&anchor);

        let apart = bool::arbitrary(g).then_some(0);
        let spec = SlotSpec { hashing: hashing(g), count: 8, copies: 2, apart, tags: any(g) };
        let mut slots = Slots::new(spec).unwrap().with_nodes(nodes(g));
        slots.pin(slots.epoch(), 3).unwrap();
        assert_stored(&spec);
        assert_stored(&slots);
    });
}

#[test]
fn rings_and_their_plans_are_stored() {
    for_cases(|g| {
        let old = Ring::new(Hashing::keyed(any(g)), NonZeroU32::MIN).with_nodes(nodes(g)).unwrap();
        let mut new = old.clone();
        new.add_at(Node::new("added").weighing(Weight::new(2).unwrap()), vec![any(g)]).unwrap();
        assert_stored(&new);

        let plan = Plan::between(&old, &new, 1).unwrap();
        assert_stored(&plan);
        assert_stored(&Fraction::new(any(g), any::<u128>(g).max(1)));

        let mut progress = Progress::new(&plan);
        let schedule = Schedule::new(&plan, MoveLimits::default(), |_| 1).unwrap();
        for step in schedule.ready(&progress).unwrap() {
            progress.start(&step).unwrap();
            progress.fail(&step).unwrap();
        }
        assert_stored(&progress);
    });
}

#[test]
fn ranges_are_stored_with_any_keys() {
    fn check<K: Value + Ord + Clone, V: Value + Clone>(g: &mut Gen) {
        let mut ranges = RangeMap::<K, V>::new(any(g));
        let mut keys = HotKeys::new(2).unwrap();
        for key in any::<BTreeSet<K>>(g) {
            keys.record(&key, any(g));
            let range = ranges.locate(&key);
            ranges.split(range.id, key, range.epoch).unwrap();
        }
        assert_stored(&ranges);
        assert_stored(&keys);
    }

    for_cases(check::<(), Option<()>>);
    for_cases(check::<Option<String>, u128>);
}

#[test]
fn failure_detectors_are_stored() {
    use quorate_phi_detector::{
        Stamp, Threshold,
        memory::Decay,
        model::{AnyModel, Exponential, compatible},
        monitor,
    };

    check_types!(Stamp, Threshold, AnyModel, Exponential<Decay>);
    check_types!(compatible::Akka, compatible::Cassandra, compatible::Chitchat);
    check_types!(
        monitor::Config<quorate_phi_detector::model::Timeout>,
        monitor::Message,
        monitor::Record,
        monitor::Image
    );

    for_cases(|g| {
        if let Ok(config) = monitor::Config::for_interval(any(g), Duration::from_nanos(any(g))) {
            assert_stored(&config);
        }
    });
}

#[test]
fn the_types_of_gossip_are_stored() {
    use quorate_gossip::{Builder, Member, Message, Summary, Why};

    check_types!(Builder, Member, Message, Summary, Why);
}

#[test]
fn an_address_that_the_last_release_rejects_waits_for_the_upgrade() {
    let builder = quorate_gossip::Builder::lan(NodeId(1), "");
    assert_stored(&builder);
    let bytes = Encoding::Names.encode(&builder).unwrap();
    assert!(Encoding::Names.check_version(&bytes, false).is_err());
}

#[test]
fn the_types_of_raft_are_stored() {
    use quorate_raft::{Config, Message, Record, Snapshot};

    check_types!(Config, Message, Record, Snapshot);
}

#[test]
fn the_types_of_paxos_are_stored() {
    use quorate_paxos::{log, registers, synod::Acceptor};

    check_types!(log::Config, log::Message, log::Record, Acceptor<Option<()>>);
    check_types!(registers::Config, registers::Message, registers::Record);
}

#[test]
fn the_types_of_replication_are_stored() {
    use quorate_replication::{Few, Seen, follower, store};

    check_types!(Few<Option<()>>, Seen, store::Config, store::Copies, store::Message, store::Record);
    check_types!(follower::Epochs, follower::Question, follower::Snapshot);
    check_types!(follower::Answer<Option<()>>, follower::Reply<u128>);
}

#[test]
fn the_types_of_transactions_are_stored() {
    use quorate_txn::{
        commit,
        saga::{self, executor, replicated},
        three_phase,
    };

    check_types!(commit::Config, commit::Message, commit::Record);
    check_types!(three_phase::Config, three_phase::Message, three_phase::State);
    check_types!(saga::Config, saga::Key, saga::Record, executor::Failure, executor::Results);
    check_types!(replicated::Settings, replicated::Entry, replicated::Part);
}

#[test]
fn the_types_of_the_runtime_are_stored() {
    use quorate_replica::{Request, Response, on_leader, persistent};
    use quorate_shards::{Error, Layout, machine};

    check_types!(Request<Option<()>>, Response<Option<()>>, on_leader::Message<u128>);
    check_types!(persistent::Message, persistent::Owner);
    check_types!(Error, Layout, machine::Message, machine::Record);
}

#[test]
fn the_types_of_the_store_are_stored() {
    check_types!(quorate_kv::Batch, quorate_kv::Transaction);
}
