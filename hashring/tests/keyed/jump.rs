//! `jump`, `jump_back` and their tables.

use quorate_hashring::{
    AddReason, Hashing, Jump, JumpBack, KeyHash, Node, NodeIx, Place, Weight, jump, jump_back,
};
use quorate_machine::Rng;

type Function = fn(KeyHash, u32) -> Option<u32>;

/// Both functions with their names.
const FUNCTIONS: [(&str, Function); 2] = [("jump", jump), ("jump back", jump_back)];

/// The results of the reference implementations: 9 keys with 15 numbers of buckets, for both functions.
#[test]
fn jump_and_jump_back_agree_with_the_reference_implementations() {
    let text = include_str!("jump.txt");
    let mut counts: Vec<u32> = Vec::new();
    let mut function = None;
    let mut compared = 0;

    for line in text.lines() {
        if let Some((_, list)) = line.split_once("for n = ") {
            counts = list.split(' ').filter_map(|count| count.parse().ok()).collect();
        } else if line.starts_with('#') {
            let of = |name| line.contains(name);
            function = if of("jumpback") { Some(jump_back as Function) } else { of("jump").then_some(jump) };
        } else if let Some(function) = function {
            let mut fields = line.split(' ');
            let key = fields.next().and_then(|key| u64::from_str_radix(key, 16).ok()).unwrap();
            for (&buckets, value) in counts.iter().zip(fields) {
                let got = function(KeyHash::new(key), buckets);
                assert_eq!(got, value.parse().ok(), "{key:x} in {buckets}");
                compared += 1;
            }
        }
    }
    assert_eq!(compared, 270, "values in the file");
}

/// Values from the tests of other implementations, and values that differ in implementations that round only
/// once.
#[test]
pub(crate) fn jump_matches_published_test_vectors() {
    const FIRST_TWENTY: [u32; 20] =
        [0, 55, 62, 8, 45, 59, 86, 97, 82, 59, 73, 37, 17, 56, 86, 21, 90, 37, 38, 83];
    const SINGLE: &[(u64, u32, u32)] = &[
        (10_863_919_174_838_991, 11, 6),
        (2_016_238_256_797_177_309, 11, 3),
        (1_673_758_223_894_951_030, 11, 5),
        (2, 100_001, 80_343),
        (2201, 100_001, 22_152),
        (2202, 100_001, 15_018),
        (256, 1024, 520),
        (42, 57, 43),
        (0xdead_10cc, 666, 361),
        // Implementations that round once return one more.
        (18_000_615_111_204_317_583, 100_000_000, 47_159_368),
        (10_560_583_522_357_363_147, 2_147_483_647, 446_314_177),
        // Here the random generator wraps around.
        (2_313_046_976_756_913_067, 10, 0),
    ];

    /// For 1 to 19 buckets: each result, and for how many numbers of buckets in a row it is returned.
    const RUNS: &[(u64, &[(u32, usize)])] = &[
        (0, &[(0, 19)]),
        (1, &[(0, 6), (6, 11), (17, 2)]),
        (0xdead_beef, &[(0, 1), (1, 1), (2, 1), (3, 2), (5, 11), (16, 3)]),
        (0x0ddc_0ffe_ebad_f00d, &[(0, 1), (1, 1), (2, 13), (15, 4)]),
    ];

    for (key, value) in (0..).zip(FIRST_TWENTY) {
        assert_eq!(jump(KeyHash::new(key), 100), Some(value), "{key} in 100");
    }
    for &(key, buckets, value) in SINGLE {
        assert_eq!(jump(KeyHash::new(key), buckets), Some(value), "{key} in {buckets}");
    }

    for &(key, runs) in RUNS {
        let values: Vec<_> = runs.iter().flat_map(|&(value, times)| vec![Some(value); times]).collect();
        let got: Vec<_> = (1..20).map(|buckets| jump(KeyHash::new(key), buckets)).collect();
        assert_eq!(got, values, "{key} in 1 to 19");
    }
}

/// The loop of the paper, unchanged: it goes through the octaves from the highest down, each with its own
/// attempts.
fn loop_of_the_paper(key: u64, buckets: u32) -> u32 {
    let mut state = key;
    let mut draw = || {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);

        // The mixer is that of `KeyHash`.
        KeyHash::mixed(state).get()
    };
    let low = |word: u64| u32::try_from(word & 0xffff_ffff).unwrap_or(0);
    if buckets <= 1 {
        return 0;
    }

    let first = draw();
    let mut octaves = low(first ^ first >> 32) & u32::MAX >> (buckets - 1).leading_zeros();
    while octaves != 0 {
        let octave = 1 << octaves.ilog2();
        let twice = octave | (octave - 1);
        let mut bucket = octave + (low(first >> (octaves.count_ones() % 2 * 32)) & (octave - 1));
        loop {
            if bucket < buckets {
                return bucket;
            }
            let next = draw();
            bucket = low(next) & twice;
            if bucket < octave {
                break;
            }
            if bucket < buckets {
                return bucket;
            }
            bucket = low(next >> 32) & twice;
            if bucket < octave {
                break;
            }
        }

        octaves ^= octave;
    }
    0
}

/// The function without loops equals the paper's loop, for every small number of buckets and around every
/// power of two.
#[test]
pub(crate) fn jump_back_is_the_loop_of_the_paper() {
    let mut rng = Rng::new(1);
    let around = (2..32).flat_map(|power| [(1_u32 << power) - 1, 1 << power, (1 << power) + 1]);
    let counts: Vec<u32> = (1..300).chain(around).chain([u32::MAX]).collect();
    for &buckets in &counts {
        for _ in 0..500 {
            let key = rng.draw();
            let got = jump_back(KeyHash::new(key), buckets);
            assert_eq!(got, Some(loop_of_the_paper(key, buckets)), "{key:x} in {buckets}");
        }
    }
}

/// Consistency: an additional bucket takes keys from the others, and no other key moves. Checked for many
/// keys, and for the lowest and highest hashes.
#[test]
fn keys_move_only_to_an_added_bucket() {
    let mut rng = Rng::new(2);
    let edges = [0, 1, u64::MAX, i64::MAX.unsigned_abs(), i64::MIN.unsigned_abs()];
    let keys: Vec<_> = edges.into_iter().chain((0..1_000).map(|_| rng.draw())).map(KeyHash::new).collect();
    for (name, function) in FUNCTIONS {
        for &key in &keys {
            assert_eq!(function(key, 0), None, "{name} in none");
            let mut before = Some(0);
            for buckets in 1..300 {
                let now = function(key, buckets);
                assert!(
                    now == before || now == Some(buckets - 1),
                    "{name}: {key:?} goes from {before:?} to {now:?} of {buckets}"
                );
                before = now;
            }
            for buckets in [1 << 31, u32::MAX] {
                let bucket = function(key, buckets);
                assert!(bucket.is_some_and(|bucket| bucket < buckets), "{name} in {buckets}");
            }
        }
    }
}

/// The tables agree with the functions. Invalid changes are rejected with the reason.
#[test]
fn nodes_come_and_go_at_the_end_only() {
    let mut jumps = Jump::new(Hashing::default());
    let mut backs = JumpBack::new(Hashing::default());
    let keys: Vec<_> = (0..200).map(KeyHash::mixed).collect();
    assert_eq!((jumps.owner(b"key"), backs.owner(b"key")), (None, None), "no nodes");
    assert_eq!((jumps.pop(), backs.pop()), (None, None), "no nodes");

    let mut steps = Vec::new();
    for count in 1..=40_u32 {
        let node = Node::new(format!("node {}", count * 7 % 41));
        steps.push((jumps.clone(), backs.clone(), node.clone()));
        let indexes = (jumps.push(node.clone()), backs.push(node.clone()));
        let both = (indexes.0.map(NodeIx::get), indexes.1.map(NodeIx::get));
        assert_eq!(both, (Ok(count - 1), Ok(count - 1)), "{}", node.name());

        for &key in &keys {
            let got = [jumps.locate(key), backs.locate(key)].map(|index| index.map(NodeIx::get));
            assert_eq!(got, [jump(key, count), jump_back(key, count)], "{key:?} of {count}");
        }

        let before = (jumps.clone(), backs.clone());
        let again = (jumps.push(node.clone()), backs.push(node.clone()));
        let reasons = (again.0.map_err(|error| error.reason), again.1.map_err(|error| error.reason));
        assert_eq!(reasons, (Err(AddReason::Duplicate), Err(AddReason::Duplicate)), "twice");

        let weight = Weight::new(2).unwrap();
        let heavy = Node::new("heavy").weighing(weight);
        let refused = jumps.push(heavy.clone()).map_err(|error| (error.node, error.reason));
        assert_eq!(refused, Err((heavy, AddReason::Weighted { weight })), "heavy");
        assert_eq!((jumps.clone(), backs.clone()), before, "what is rejected changes nothing");
    }

    while let Some((jumps_before, backs_before, node)) = steps.pop() {
        assert_eq!((jumps.pop(), backs.pop()), (Some(node.clone()), Some(node)), "the last");
        assert_eq!((&jumps, &backs), (&jumps_before, &backs_before), "as before");
    }
}
