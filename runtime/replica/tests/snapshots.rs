//! Snapshots that are written and restored in pieces, or have large values.

use core::ops::Range;

use quorate_replica::{
    Bytes, Command, Config, Encoding, Event, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    write_state,
};

use crate::lab::{Lab, config};

/// A list that only grows. So its state at the beginning of a snapshot is the first part of the list.
#[derive(Clone, Debug, Default)]
struct List {
    numbers: Vec<u64>,
    /// The positions of the numbers that the current snapshot has yet to write.
    writing: Option<Range<usize>>,
    /// How many numbers were added while a snapshot was being written.
    added_meanwhile: usize,
    /// How many numbers of a snapshot are still to be restored.
    to_restore: usize,
}

impl StateMachine for List {
    type Command = u64;
    type Reply = usize;

    fn apply(&mut self, number: u64) -> usize {
        self.numbers.push(number);
        self.added_meanwhile += usize::from(self.writing.is_some());
        self.numbers.len()
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if to.is_new() {
            to.write(&self.numbers.len());
            self.writing = Some(0..self.numbers.len());
        }

        let unwritten = self.writing.take().unwrap();
        let until = unwritten.end.min(unwritten.start + to.piece_bytes() / 8);
        for number in &self.numbers[unwritten.start..until] {
            to.put(&number.to_le_bytes());
        }

        if until < unwritten.end {
            self.writing = Some(until..unwritten.end);
            to.to_be_continued();
        }
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        if from.is_new() {
            self.numbers.clear();
            self.to_restore = from.read()?;
        }

        let count = self.to_restore.min(from.piece_bytes() / 8);
        for _ in 0..count {
            self.numbers.push(u64::from_le_bytes(from.take(8)?.as_slice().try_into()?));
        }

        self.to_restore -= count;
        if self.to_restore > 0 {
            from.to_be_continued();
        }
        Ok(())
    }
}

#[test]
pub(crate) fn commands_between_the_pieces_of_a_snapshot_are_not_part_of_it() {
    let mut raft = config().raft;
    raft.snapshot_part_bytes_max = 100; // not a multiple of a number's length
    raft.log_keep_entries = 0;
    let config = Config { snapshot_log_bytes_min: 1_000, snapshot_piece_bytes: 64, ..Config::new(raft) };
    let mut node = Lab::start(config.clone(), List::default());
    let mut added = 0;
    while node.replica().counters().compactions < 5 {
        added += 1;
        assert_eq!(node.write(added), usize::try_from(added).unwrap());
    }

    assert!(node.replica().state().added_meanwhile > 0, "no number was added between two pieces");

    // The restarted node restores the last snapshot, and applies the commands after it. A number that was in
    // both would be twice in its list.
    let mut node = node.restart(config, List::default());
    node.write(added + 1);
    assert_eq!(node.replica().counters().restores, 1);
    assert!(node.replica().state().numbers.iter().copied().eq(1..=added + 1), "{:?}", node.replica().state());
}

#[test]
pub(crate) fn a_caller_gets_a_snapshot_with_every_command_before_it() {
    // Many pieces, so that most callers ask while a snapshot is being written for Raft.
    let config = Config { snapshot_log_bytes_min: 1_000, snapshot_piece_bytes: 64, ..config() };
    let mut node = Lab::start(config, List::default());
    for number in 1..=300 {
        node.write(number);
        if number % 10 > 0 {
            continue;
        }

        let Some(Event::Snapshot { parts, .. }) = node.submit(Command::Snapshot).pop() else {
            panic!("no snapshot")
        };
        let mut copy = List::default();
        copy.restore(&mut SnapshotReader::new(&parts)).unwrap();
        assert!(copy.numbers.iter().copied().eq(1..=number), "{copy:?}");
    }

    assert!(node.replica().counters().compactions > 0, "no caller asked while a snapshot was being written");
}

/// One value: a text, which is encoded at once, and bytes, which are encoded one by one.
struct Value((String, [u8; 4]));

impl StateMachine for Value {
    type Command = ();
    type Reply = ();
    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, (): ()) {}

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

#[test]
fn a_value_of_several_mib_is_its_length_and_its_encoding_in_full_chunks() {
    let text = "abcdefg".repeat(1 << 19);
    for length in [1 << 20, 3 << 20].into_iter().flat_map(|border| border - 16..=border) {
        let mut value = Value((text[..length].into(), [1, 2, 3, 4]));
        let encoded = postcard::to_vec(&value.0).unwrap();
        let expected = [&(encoded.len() as u64).to_le_bytes(), &encoded[..]].concat();
        for part_bytes_max in [100_000, 1 << 20, usize::MAX] {
            let parts = write_state(&mut value, part_bytes_max).unwrap();
            let is_equal = parts.iter().map(Bytes::as_ref).eq(expected.chunks(part_bytes_max));
            assert!(is_equal, "{length} bytes in chunks of {part_bytes_max}");
        }
    }
}
