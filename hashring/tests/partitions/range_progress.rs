//! Checks which progress a plan between two range maps accepts.

use core::fmt::Debug;
use std::sync::Arc;

use quorate_hashring::{
    Plan, RangeMap,
    plan::{KeySpan, MoveLimits, Progress, Region, Schedule},
};

type Map<K> = RangeMap<K, Vec<Arc<str>>>;

/// The maps before and after node `b` gets all keys from `key` on.
fn split_at<K: Ord + Clone + Debug>(key: &K) -> (Map<K>, Map<K>) {
    let old: Map<K> = RangeMap::new(vec!["a".into()]);
    let mut new = old.clone();
    let all = old.locate(key);
    let (_, upper) = new.split(all.id, key.clone(), all.epoch).unwrap();
    let epoch = new.locate(key).epoch;
    new.assign(upper, vec!["b".into()], epoch).unwrap();
    (old, new)
}

fn keyed_plan(key: &str) -> Plan<KeySpan<String>> {
    let (old, new) = split_at(&key.to_owned());
    Plan::between_keyed_ranges(&old, &new, |key| key.as_bytes().to_vec()).unwrap()
}

fn accepts<R: Region>(plan: &Plan<R>, progress: &Progress) -> bool {
    Schedule::new(plan, MoveLimits::default(), |_| 1).unwrap().ready(progress).is_ok()
}

#[test]
pub(crate) fn progress_fits_only_the_plan_with_the_same_keys() {
    let progress = Progress::new(&keyed_plan("t"));
    assert!(accepts(&keyed_plan("t"), &progress));
    assert!(!accepts(&keyed_plan("m"), &progress));

    let json = serde_json::to_string(&keyed_plan("t")).unwrap();
    let stored: Plan<KeySpan<String>> = serde_json::from_str(&json).unwrap();
    assert!(accepts(&stored, &progress));
}

/// A caller whose progress is rejected would start again, and copy from nodes that have dropped their
/// replicas. The fingerprint in this text omits the keys.
#[test]
pub(crate) fn a_recomputed_plan_accepts_the_progress_of_a_release() {
    let stored = r#"{"version":"progress/1","plan":1231075986636778919,"stages":["Added"],"failures":[]}"#;
    let progress: Progress = serde_json::from_str(stored).unwrap();
    assert!(accepts(&keyed_plan("t"), &progress));

    let (old, new) = split_at(&7_u8);
    let back = Plan::between_keyed_ranges(&new, &old, |key| vec![*key]).unwrap();
    assert!(!accepts(&back, &progress));
}
