//! A pair passes each input to the halves that it concerns.

use std::collections::BTreeSet;

use quorate_machine::{
    Durable, Effect, EffectOf,
    Either::{First, Second},
    Input, Machine, NodeId, Pair, Seed, Stepper, Tag, Ticket, Time,
};
use quorate_sim::harness::digest;

use crate::probe::Probe;

const PEER: NodeId = NodeId(2);
const NOW: Time = Time::ZERO;

type Two = Pair<Probe, Probe>;
type Three = Pair<Probe, Two>;

fn two() -> Stepper<Two> {
    Stepper::new(Pair::new(Probe::default(), Probe::default()))
}

fn effects<M: Machine>(node: &mut Stepper<M>, now: Time) -> Vec<EffectOf<M>> {
    std::iter::from_fn(|| node.poll(now)).collect()
}

#[test]
fn a_message_goes_to_its_half() {
    let mut node = two();
    node.receive(NOW, PEER, First(1));
    node.receive(NOW, PEER, Second(5));

    let expected = [
        Effect::Send { to: PEER, message: First(2) },
        Effect::Emit(First(Input::Receive { from: PEER, message: 1 })),
        Effect::Send { to: PEER, message: Second(6) },
        Effect::Emit(Second(Input::Receive { from: PEER, message: 5 })),
    ];
    assert_eq!(effects(&mut node, NOW), expected);
}

#[test]
fn a_partial_message_reaches_both_halves() {
    let mut node = two();
    node.receive_partial(NOW, PEER);
    assert_eq!(
        effects(&mut node, NOW),
        [First(0), Second(0)].map(|message| Effect::Send { to: PEER, message })
    );
}

#[test]
fn the_halves_share_one_sequence_of_tickets() {
    let mut node = two();
    node.submit(NOW, Second(10));
    node.submit(NOW, First(20));

    let expected = [
        Effect::Persist { ticket: Some(Ticket(1)), record: Second(10) },
        Effect::Emit(Second(Input::Submit { tag: Tag(1), command: 10 })),
        Effect::Persist { ticket: Some(Ticket(2)), record: First(20) },
        Effect::Emit(First(Input::Submit { tag: Tag(2), command: 20 })),
    ];
    assert_eq!(effects(&mut node, NOW), expected);

    node.persisted(NOW, Ticket(3));
    assert_eq!(effects(&mut node, NOW), [], "that ticket was never issued");

    let persisted = || Input::Persisted(Ticket(2));
    node.persisted(NOW, Ticket(2));
    assert_eq!(effects(&mut node, NOW), [First(persisted()), Second(persisted())].map(Effect::Emit));
}

#[test]
fn each_half_is_woken_at_its_own_deadline() {
    let at = Time::from_nanos;
    let mut node = two();
    assert_eq!(node.machine().deadline(), None);

    for (first, second, woken) in [
        (10, 20, [First(Input::Wake), Second(Input::Wake)]),
        (20, 10, [Second(Input::Wake), First(Input::Wake)]),
    ] {
        node.submit(NOW, First(first));
        node.submit(NOW, Second(second));
        effects(&mut node, NOW);

        for (deadline, event) in [at(10), at(20)].into_iter().zip(woken) {
            assert_eq!(node.machine().deadline(), Some(deadline));
            assert_eq!(effects(&mut node, deadline), [Effect::Emit(event)]);
        }
    }
}

#[test]
fn nested_pairs_recover_with_a_seed_for_each_half() {
    let records = [First(1), Second(First(2)), Second(Second(3)), Second(Second(4))];
    let mut image = Default::default();
    for record in records {
        Three::absorb(&mut image, record).unwrap();
    }

    let mut seeds = Vec::new();
    for seed in [7, 8] {
        let mut node =
            Three::recover((true, (true, true)), image.clone(), Seed::from_parts(seed, 0), NOW).unwrap();
        node.expect_checkpoints();
        for half in [node.first(), node.second().first(), node.second().second()] {
            assert!(half.expects_checkpoints);
            assert!(!seeds.contains(&half.seed));
            seeds.push(half.seed);
        }

        let mut checkpoint = Vec::new();
        node.clone().checkpoint(&mut |record| checkpoint.push(record));
        assert_eq!(checkpoint, records);
    }
}

#[test]
fn an_error_names_its_half() {
    assert_eq!(Two::absorb(&mut Default::default(), First(0)), Err(First("corrupt")));
    assert_eq!(Two::absorb(&mut Default::default(), Second(0)), Err(Second("corrupt")));
    assert_eq!(
        Two::recover((false, true), Default::default(), Seed::from_parts(7, 0), NOW).unwrap_err(),
        First("invalid")
    );
    assert_eq!(
        Two::recover((true, false), Default::default(), Seed::from_parts(7, 0), NOW).unwrap_err(),
        Second("invalid")
    );
}

/// The digest of a probe is its records, without their number.
#[test]
fn the_digest_shows_which_part_has_each_item() {
    let lists: [&[u64]; 6] = [&[], &[0], &[8], &[0, 0], &[0, 8], &[8, 0]];
    let probe = |records: &[u64]| Probe { records: records.to_vec(), ..Probe::default() };

    let mut digests = BTreeSet::new();
    for first in lists {
        for second in lists {
            for third in lists {
                let three = Three::new(probe(first), Two::new(probe(second), probe(third)));
                assert!(digests.insert(digest(&three)), "{first:?}, {second:?}, {third:?}");
            }
        }
    }
}

#[test]
fn an_event_has_the_tag_that_its_half_finds() {
    let tags = [First(1), Second(1)].map(|event| event.tag(|it| Some(Tag(*it)), |it| Some(Tag(it + 1))));
    assert_eq!(tags, [Some(Tag(1)), Some(Tag(2))]);
}
