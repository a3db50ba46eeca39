//! AnchorHash, compared with its definition, and with removals that are chosen to make lookups slow.

use quorate_hashring::{
    AddReason, Anchor, Elastic, Hashing, KeyHash, Node, NodeIx, Nodes, Place, Weight, jump_back,
};
use quorate_machine::Rng;
use quorate_sim::{depth, harness::shuffle};

/// The definition in section 3 of the paper: each removed bucket stores the list of all buckets that
/// remained.
#[derive(Default)]
struct Defined {
    capacity: Option<u32>,
    count: u32,
    left: Vec<u32>,
    /// For each removed bucket: its number, its position, and the buckets that remained, the last one at the
    /// end.
    removed: Vec<(u32, usize, Vec<u32>)>,
}

impl Defined {
    fn add(&mut self) -> u32 {
        let Some((bucket, position, _)) = self.removed.pop() else {
            self.left.push(self.count);
            self.count += 1;
            return self.count - 1;
        };
        self.left.push(bucket);
        let last = self.left.len() - 1;
        self.left.swap(position, last);
        bucket
    }

    fn remove(&mut self, bucket: u32) {
        let position = self.left.iter().position(|&left| left == bucket).expect("in use");
        self.left.swap_remove(position);
        if self.removed.is_empty() && bucket + 1 == self.count {
            self.count -= 1;
        } else {
            self.removed.push((bucket, position, self.left.clone()));
        }
    }

    fn locate(&self, hash: KeyHash) -> Option<u32> {
        if self.left.is_empty() {
            return None;
        }
        let again = |bucket: u32| {
            let step = 0x6a09_e667_f3bc_c909_u64.wrapping_mul(u64::from(bucket) + 1);
            KeyHash::mixed(hash.get().wrapping_add(step))
        };
        let mut bucket = match self.capacity {
            None => jump_back(hash, self.count)?,
            Some(capacity) => hash.scaled(capacity),
        };
        loop {
            if bucket >= self.count {
                bucket = again(bucket).scaled(bucket);
                continue;
            }
            let Some((_, _, left)) = self.removed.iter().find(|(removed, ..)| *removed == bucket) else {
                return Some(bucket);
            };
            bucket = left[again(bucket).scaled(u32::try_from(left.len()).expect("few")) as usize];
        }
    }
}

/// After random histories, some of them mostly removals, every lookup agrees with the definition.
#[test]
pub(crate) fn anchor_matches_the_definition_of_the_paper() {
    for seed in depth::seeds(60) {
        let mut rng = Rng::new(seed);
        let capacity = (seed % 2 == 1).then_some(130);
        let mut anchor = match capacity {
            None => Anchor::new(Hashing::default()),
            Some(capacity) => Anchor::reserving(Hashing::default(), capacity),
        };
        let mut defined = Defined { capacity, ..Defined::default() };
        let mut of_bucket: Vec<Option<NodeIx>> = vec![None; 200];
        for step in 0..260_u64 {
            let grows = defined.left.is_empty() || rng.below(100) < if step % 130 < 60 { 80 } else { 30 };
            if grows && defined.left.len() < 130 {
                let index = anchor.add(Node::new(format!("{step}"))).unwrap();
                of_bucket[defined.add() as usize] = Some(index);
            } else if !defined.left.is_empty() {
                // Remove any bucket, or one of the first few, so that the chains of the first positions grow
                // long.
                let among = if seed % 3 == 0 { 2 } else { defined.left.len() as u64 };
                let position = rng.below(among.min(defined.left.len() as u64));
                let bucket = defined.left[usize::try_from(position).expect("small")];
                defined.remove(bucket);
                let index = of_bucket[bucket as usize].take().unwrap();
                let name = anchor.nodes().get(index).map(|node| node.name().to_owned()).unwrap();
                anchor.remove(&name).unwrap();
            }
            for _ in 0..20 {
                let hash = KeyHash::new(rng.draw());
                let expected = defined.locate(hash).and_then(|bucket| of_bucket[bucket as usize]);
                assert_eq!(anchor.locate(hash), expected, "{seed}/{step}: {hash:?}");
            }
        }
    }
}

fn grown(mut anchor: Anchor, nodes: u32) -> Anchor {
    for number in 0..nodes {
        anchor.add(Node::new(number.to_string())).unwrap();
    }
    anchor
}

/// Removes nodes in this order, and checks that 10,000 lookups take at most `max` steps on average.
#[track_caller]
fn assert_fast_without(mut anchor: Anchor, removals: impl Iterator<Item = u32>, max: usize) {
    const LOOKUPS: usize = 10_000;
    for number in removals {
        anchor.remove(&number.to_string()).unwrap();
    }

    let mut steps = 0;
    for key in (0..).take(LOOKUPS) {
        steps += anchor.steps(KeyHash::mixed(key));
        assert!(steps / LOOKUPS <= max, "{steps} steps up to key {key}");
    }
}

/// Removes bucket 0, and then always the last one. In the plain algorithm one position then has a chain as
/// long as the table, and a lookup takes 100,000 steps on average. Here it takes at most twice the logarithm
/// of the table's size, even with many long chains. If 100,000 nodes leave in random order until one is left,
/// each position has lost a dozen buckets, and a lookup takes half the square of that.
#[test]
pub(crate) fn an_adversary_cannot_make_lookups_slow() {
    const NODES: u32 = 100_000;
    const LOG: usize = 17;
    let nodes = depth::scaled(NODES);
    let uncapped = grown(Anchor::default(), nodes);
    let full = grown(Anchor::reserving(Hashing::default(), nodes), nodes);

    assert_fast_without(uncapped.clone(), (0..1).chain((2..nodes).rev()), 2 * LOG);
    assert_fast_without(full, (0..1).chain((2..nodes).rev()), 2 * LOG);
    assert_fast_without(uncapped.clone(), (0..100).chain((200..nodes).rev()), 2 * LOG);
    assert_fast_without(uncapped.clone(), 0..nodes - 1, 2 * LOG);

    let mut shuffled: Vec<_> = (0..nodes).collect();
    let mut rng = Rng::new(3);
    shuffle(&mut rng, &mut shuffled);
    assert_fast_without(uncapped, shuffled.into_iter().take(nodes as usize - 1), 12 * 12 / 2);
}

/// Adding a node undoes the last removal. If all removed nodes come back in reverse order, the table is the
/// same as before, including the steps of its lookups. Also tested with the last node, and with long chains.
#[test]
fn adding_undoes_the_last_removal() {
    fn seen(anchor: &Anchor) -> Vec<(Option<String>, usize)> {
        let name = |hash| {
            let index = anchor.locate(hash)?;
            anchor.nodes().get(index).map(|node| node.name().to_owned())
        };
        (0..200).map(KeyHash::mixed).map(|hash| (name(hash), anchor.steps(hash))).collect()
    }

    for anchor in [Anchor::new(Hashing::default()), Anchor::reserving(Hashing::default(), 64)] {
        let mut anchor = grown(anchor, 50);
        let mut once = anchor.clone();
        let node = once.remove("7").unwrap();
        once.add(node).unwrap();
        assert_eq!(once, anchor, "the same indexes, and equal");
        assert!(anchor.steps(KeyHash::new(7)) > 0);

        let mut rng = Rng::new(4);
        let mut undone = Vec::new();
        for step in 0..50_u64 {
            let among = if step < 25 { 2 } else { 50 - step };
            let nth = usize::try_from(rng.below(among)).expect("small");
            let name = anchor.nodes().iter().nth(nth).map(|(_, node)| node.name().to_owned()).unwrap();
            let before = seen(&anchor);
            let node = anchor.remove(&name).unwrap();
            undone.push((before, node));
        }
        assert_eq!(anchor.locate(KeyHash::new(7)), None, "nobody");
        assert_eq!(anchor.steps(KeyHash::new(7)), 0);

        while let Some((before, node)) = undone.pop() {
            let name = node.name().to_owned();
            anchor.add(node).unwrap();
            assert_eq!(seen(&anchor), before, "{name} is back");
        }
    }
}

/// Invalid nodes are rejected with the reason, and change nothing.
#[test]
fn anchor_rejects_invalid_nodes() {
    let mut anchor = grown(Anchor::reserving(Hashing::default(), 3), 3);
    let before = anchor.clone();
    let weight = Weight::new(2).unwrap();
    for (node, reason) in [
        (Node::new("3"), AddReason::TooManyNodes { max: 3 }),
        (Node::new("2"), AddReason::Duplicate),
        (Node::new("4").weighing(weight), AddReason::Weighted { weight }),
    ] {
        let refused = anchor.add(node.clone()).map_err(|error| (error.node, error.reason));
        assert_eq!(refused, Err((node.clone(), reason)), "{}", node.name());
    }
    assert!(anchor.remove("9").is_err(), "an unknown node");
    assert!(anchor.set_weight("1", weight).is_err(), "a weight");
    assert_eq!(anchor.set_weight("1", Weight::ONE), Ok(Weight::ONE), "weight 1");
    assert_eq!(anchor, before, "what is rejected changes nothing");

    anchor.remove("0").unwrap();
    anchor.add(Node::new("3")).unwrap();
    let none = Anchor::reserving(Hashing::default(), 0).add(Node::new("0")).map_err(|error| error.reason);
    assert_eq!(none, Err(AddReason::TooManyNodes { max: 0 }), "room for none");

    let nodes = |count: u32| Nodes::of((0..count).map(|number| Node::new(number.to_string())));
    let at_once = |count| {
        Anchor::reserving(Hashing::default(), 3)
            .with_nodes(nodes(count).unwrap())
            .map_err(|error| error.reason)
    };
    assert_eq!(at_once(4), Err(AddReason::TooManyNodes { max: 3 }), "four at once");
    assert_eq!(at_once(3), Ok(before), "three at once");
}

/// Each removal moves the last bucket to the first position, which so gets a chain of all removed buckets.
#[test]
fn the_list_of_a_long_chain_is_counted_and_freed() {
    for anchor in [Anchor::new(Hashing::default()), Anchor::reserving(Hashing::default(), 64)] {
        let mut anchor = grown(anchor, 50);
        let before = anchor.table_bytes();

        let chain = [0].into_iter().chain((11..50).rev());
        let removed: Vec<_> = chain.map(|number| anchor.remove(&number.to_string()).unwrap()).collect();
        let list_bytes = anchor.table_bytes() - before;
        assert!((4 * removed.len()..=16 * removed.len()).contains(&list_bytes), "{list_bytes} bytes");

        for node in removed.into_iter().rev() {
            anchor.add(node).unwrap();
        }
        assert_eq!(anchor.table_bytes(), before);
    }
}
