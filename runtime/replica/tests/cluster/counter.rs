//! The state machine of the simulated clusters.

use quorate_replica::{SnapshotReader, SnapshotWriter, StateMachine, Unreadable};

use crate::unstorable::Lossy;

/// A counter that writes and restores its state in two pieces or more, so that other events come between
/// them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counter {
    pub(super) sum: i64,
    /// The sum at the beginning of the snapshot that is being written.
    being_written: i64,
    /// Whether its snapshots are read back.
    is_checked: bool,
    /// How many calls of `tidy` it takes to clean up after the commands.
    tidy_calls_left: u8,
    /// How many filler bytes its snapshot has before the sum.
    ballast: usize,
    /// How many bytes of the ballast are still to be written.
    unwritten: usize,
    /// How many bytes of the ballast are still to be read.
    unread: usize,
    /// How many bytes follow the sum. Any counter can restore the snapshot.
    padding: usize,
    /// Whether it cannot be stored while its sum is odd.
    pub(super) is_fragile: bool,
}

impl Counter {
    pub(crate) fn large(ballast: usize) -> Self {
        Self { ballast, ..Self::default() }
    }

    pub(super) fn new(is_checked: bool, padding: usize) -> Self {
        Self { is_checked, padding, ..Self::default() }
    }
}

impl StateMachine for Counter {
    type Command = i64;
    type Reply = i64;

    fn apply(&mut self, by: i64) -> i64 {
        self.sum += by;
        self.tidy_calls_left = 2;
        self.sum
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if to.is_new() {
            self.being_written = self.sum;
            self.unwritten = self.ballast;
            to.to_be_continued();
            return;
        }

        let piece = self.unwritten.min(to.piece_bytes());
        to.put(&vec![0; piece]);
        self.unwritten -= piece;
        if self.unwritten > 0 {
            to.to_be_continued();
            return;
        }

        if self.is_fragile && self.being_written % 2 == 1 {
            to.write(&Lossy { lost: 1 });
        }
        to.write(&self.being_written);
        to.put(&vec![0; self.padding]);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        if from.is_new() {
            self.unread = self.ballast;
        }

        self.unread -= from.take(self.unread.min(from.piece_bytes()))?.len();
        let is_first_of_several = from.is_new() && from.piece_bytes() < usize::MAX;
        if self.unread > 0 || is_first_of_several {
            from.to_be_continued();
            return Ok(());
        }
        self.sum = from.read()?;
        from.parts(); // skips the padding
        Ok(())
    }

    fn empty(&self) -> Option<Self> {
        self.is_checked.then(Self::default)
    }

    fn tidy(&mut self) -> bool {
        self.tidy_calls_left = self.tidy_calls_left.saturating_sub(1);
        self.tidy_calls_left > 0
    }
}
