//! The table of pending writes.

#[expect(dead_code, reason = "only the library needs the rest")]
#[path = "../src/pending/writes.rs"]
mod writes;

use alloc::collections::BTreeMap;

use quorate_machine::{Rng, Tag, Time};

use self::writes::{Write, Writes};

#[test]
fn writes_equal_a_map_and_gaps_stay_bounded() {
    let mut rng = Rng::new(1);
    let mut writes = Writes::default();
    let mut map = BTreeMap::new();
    let mut last = 0;

    // The table maps the number of a write to its caller's tag, which is the inverted number here.
    for _ in 0..5_000 {
        let oldest = map.keys().next().copied().unwrap_or(Tag(0));
        // One of the last eight numbers.
        let recent = Tag(last - rng.draw() % 8 % (last + 1));
        match rng.draw() % 16 {
            0..7 => {
                // One number in four is skipped.
                last += 1 + rng.draw() % 4 / 3;
                writes.push(Tag(last), Write { tag: Tag(!last), give_up_at: Time::ZERO, at: None });
                map.insert(Tag(last), Tag(!last));
            }
            7..9 => assert_eq!(writes.remove(oldest).map(|write| write.tag), map.remove(&oldest)),
            9..15 => assert_eq!(writes.remove(recent).map(|write| write.tag), map.remove(&recent)),
            _ => {
                writes.retain(|write| write.tag.0 % 5 != 0);
                map.retain(|_, tag| tag.0 % 5 != 0);
            }
        }

        assert_eq!(writes.get_mut(recent).map(|write| write.tag), map.get(&recent).copied());
        assert!(writes.iter().map(|(number, write)| (number, write.tag)).eq(map.clone()));
        assert_eq!(writes.len(), map.len());
        assert!(writes.slots.len() <= 2 * map.len());
    }
}
