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

/// The snapshot counts too.
#[track_caller]
fn assert_restored_within_five_times<V: Serialize + DeserializeOwned>(seen: Option<()>) {
    let empty = ALLOCATOR.current_usage();
    let file = || File { content: (0..100).cycle().take(1_000).collect(), seen };
    let mut store = Store((0..200).map(|key| (key.to_string(), file())).collect());
    let state = ALLOCATOR.current_usage() - empty;
    let snapshot = write_state(&mut store, 10_000).unwrap();
    drop(store);

    ALLOCATOR.reset_peak_usage();
    read_state(&mut Store::<V>(HashMap::new()), &snapshot).unwrap();
    let peak = ALLOCATOR.peak_usage() - empty;
    assert!(peak <= 5 * state, "a state of {state} bytes has taken {peak}");
}

#[test]
fn a_restore_needs_at_most_five_times_the_state_even_with_marks_or_a_changed_type() {
    for seen in [None, Some(())] {
        assert_restored_within_five_times::<File>(seen);
        assert_restored_within_five_times::<LaterFile>(seen);
    }
}
