//! A `Few` is encoded and decoded like a `Vec`.

use quorate_replication::Few;
use serde::{
    Deserialize,
    de::value::{self, SeqDeserializer},
};

/// Asserts that a `Few` and a `Vec` decode these bytes to the same items and rest, or to the same error.
fn assert_decodes_like_a_vec(bytes: &[u8]) {
    let few = postcard::take_from_bytes::<Few<u16>>(bytes).map(|(items, rest)| (items.to_vec(), rest));
    assert_eq!(few, postcard::take_from_bytes::<Vec<u16>>(bytes), "{bytes:?}");
}

#[test]
fn a_list_of_any_length_is_encoded_like_a_vec_and_read_back() {
    for length in [0, 1, 2, 3, 2_000] {
        let items: Vec<u16> = (0..length).collect();
        let few: Few<u16> = items.iter().copied().collect();

        let bytes = postcard::to_vec(&few).unwrap();
        assert_eq!(bytes, postcard::to_vec(&items).unwrap(), "{length} items");
        assert_eq!(*postcard::from_bytes::<Few<u16>>(&bytes).unwrap(), *items, "{length} items");

        let json = serde_json::to_string(&few).unwrap();
        assert_eq!(json, serde_json::to_string(&items).unwrap(), "{length} items");
        assert_eq!(serde_json::from_str::<Few<u16>>(&json).unwrap(), few, "{length} items");
        assert_ne!(few, Few::one(u16::MAX), "{length} items");
    }
}

/// These include cut items, items that are too large, and lengths that are too short or too long.
#[test]
fn short_bytes_are_accepted_and_rejected_as_for_a_vec() {
    const BYTES: [u8; 6] = [0, 1, 2, 3, 4, 0xff];

    let mut inputs = vec![vec![]];
    for _length in 1..=5 {
        inputs = inputs.iter().flat_map(|input| BYTES.map(|byte| [&input[..], &[byte]].concat())).collect();
        for input in &inputs {
            assert_decodes_like_a_vec(input);
        }
    }
}

#[test]
fn invalid_json_gets_the_same_error_as_for_a_vec() {
    let no_lists = ["", "1", "null", "{}", r#""text""#];
    let bad_syntax = ["[", "[,]", "[1", "[1,]", "[1,2", "[1,2,]", "[1,2 3]", "[1,2,3,]", "[1,2]]"];
    let bad_items = ["[-1]", "[1,null]", "[1,2,70000]", "[1,2,3,[4]]"];

    for json in [&no_lists[..], &bad_syntax, &bad_items].concat() {
        let error = serde_json::from_str::<Few<u16>>(json).unwrap_err();
        let expected = serde_json::from_str::<Vec<u16>>(json).unwrap_err();
        assert_eq!(error.to_string(), expected.to_string(), "{json}");
    }
}

/// Claims to have more items than fit into memory. Unlike postcard, some formats pass on any such claim.
struct FalseLength(core::ops::Range<u16>);

impl Iterator for FalseLength {
    type Item = u16;

    fn next(&mut self) -> Option<u16> {
        self.0.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (usize::MAX, Some(usize::MAX))
    }
}

/// An allocation of that length would panic.
#[test]
fn a_false_length_is_not_allocated() {
    for length in 0..5 {
        let items = SeqDeserializer::<_, value::Error>::new(FalseLength(0..length));
        assert_eq!(Few::<u16>::deserialize(items), Ok((0..length).collect()));

        let mut bytes = postcard::to_vec(&usize::MAX).unwrap();
        bytes.extend((0..length).map(|_| 1));
        assert_decodes_like_a_vec(&bytes);
    }
}
