//! What a restore costs in memory. A program of its own, because it counts all allocations.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_types,
    reason = "a test fails by panicking, and users store hash tables"
)]

use std::collections::HashMap;

use peak_alloc::PeakAlloc;
use quorate_replica::{SnapshotError, SnapshotReader, SnapshotWriter, StateMachine, read_state, write_state};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

struct Store<V>(HashMap<String, V>);

impl<V: Serialize + DeserializeOwned> StateMachine for Store<V> {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {}

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

#[derive(Serialize, Deserialize)]
struct File {
    content: Vec<u8>,
    seen: Option<()>,
}

#[derive(Serialize, Deserialize)]
struct LaterFile {
    #[serde(alias = "content")]
    bytes: Vec<u8>,
    seen: Option<()>,
    #[serde(default)]
    version: u32,
}

#[derive(Default, Serialize, Deserialize)]
struct Series {
    points: Vec<u64>,
}

/// The new field has the name of the largest one, so the two can be told apart only leaf by leaf.
#[derive(Serialize, Deserialize)]
struct LaterSeries {
    points: Vec<u64>,
    #[serde(default)]
    summary: Series,
}

/// The snapshot counts too.
#[track_caller]
fn assert_restored_within_five_times<Old, New>(value: impl Fn() -> Old)
where
    Old: Serialize + DeserializeOwned,
    New: Serialize + DeserializeOwned,
{
    let empty = ALLOCATOR.current_usage();
    let mut store = Store((0..200).map(|key| (key.to_string(), value())).collect());
    let state = ALLOCATOR.current_usage() - empty;
    let snapshot = write_state(&mut store, 10_000).unwrap();
    drop(store);

    ALLOCATOR.reset_peak_usage();
    read_state(&mut Store::<New>(HashMap::new()), &snapshot).unwrap();
    let peak = ALLOCATOR.peak_usage() - empty;
    assert!(peak <= 5 * state, "a state of {state} bytes has taken {peak}");
}

#[test]
fn a_restore_needs_at_most_five_times_the_state_even_with_marks_or_a_changed_type() {
    for seen in [None, Some(())] {
        let file = || File { content: (0..100).cycle().take(1_000).collect(), seen };
        assert_restored_within_five_times::<_, File>(file);
        assert_restored_within_five_times::<_, LaterFile>(file);
    }

    assert_restored_within_five_times::<_, LaterSeries>(|| Series {
        points: (0..128).map(|n| n << 40).collect(),
    });
}
