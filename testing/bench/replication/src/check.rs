//! Checks that the writes of an entrant reach all its replicas.

use crate::{KEYS, cluster::Writer, crdt::Maps, minimal, quorate};

/// Three replicas of a map.
pub(crate) trait Replicas {
    /// Writes a value to each key, in the way that is measured.
    fn write_all(&mut self, value: u64);

    /// The values of a key on each replica.
    fn values(&self, key: u64) -> [Vec<u64>; 3];
}

/// Checks each way to write that is measured.
pub(crate) fn check_entrants() {
    for mut writer in quorate::writers() {
        check("quorate", &mut writer);
    }
    for cluster in [minimal::cluster(), minimal::cluster().with_encoding()] {
        check("the minimal program", &mut Writer { cluster, request: (), batch: 1 });
    }
    check("crdts", &mut Maps::new(KEYS));
}

/// Panics unless a write replaces the previous one on all replicas.
fn check(name: &str, replicas: &mut impl Replicas) {
    for value in [1, 2] {
        replicas.write_all(value);
        for key in 0..KEYS {
            assert_eq!(replicas.values(key), [[value]; 3], "{name} has other values for key {key}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Replicas, check, check_entrants};

    /// Writes only to the first replica.
    struct Alone(u64);

    impl Replicas for Alone {
        fn write_all(&mut self, value: u64) {
            self.0 = value;
        }

        fn values(&self, _: u64) -> [Vec<u64>; 3] {
            [vec![self.0], vec![], vec![]]
        }
    }

    #[test]
    fn all_entrants_pass_the_check() {
        check_entrants();
    }

    #[test]
    #[should_panic(expected = "wrong has other values")]
    fn an_entrant_that_does_not_replicate_is_rejected() {
        check("wrong", &mut Alone(0));
    }
}
