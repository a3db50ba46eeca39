//! A runner writes nothing that could keep a restart from repeating an event, until its caller has handled that event.

use std::{convert::Infallible, hash::Hasher, path::Path, task::Poll, time::Duration};

use quorate_journal::{Folder, Limits, Output, Runner};
use quorate_machine::{Durable, Input, InputOf, Machine, OutboxOf, Seed, Tag, Time};

use super::runner::identity;

const CHECKPOINT_BYTES_MIN: u64 = 500;

/// Like a saga, it reports its end only until the WAL has that end.
struct Job {
    has_ended: bool,
}

/// Ends the job, and says how the WAL learns that.
#[derive(Clone, Copy)]
enum End {
    ByRecord,
    ByCheckpoint,
}

impl Machine for Job {
    type Message = ();
    type Command = End;
    /// Whether the job has ended.
    type Record = bool;
    type Event = ();

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let Input::Submit { command, .. } = input else { return };
        self.has_ended = true;
        out.emit(());

        match command {
            End::ByRecord => out.note(true),
            End::ByCheckpoint => {
                for _ in 0..CHECKPOINT_BYTES_MIN {
                    out.persist(false);
                }
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Job {
    type Config = ();
    type Image = bool;
    type Error = Infallible;

    fn absorb(image: &mut bool, has_ended: bool) -> Result<(), Infallible> {
        *image = has_ended;
        Ok(())
    }

    fn recover((): (), has_ended: bool, _: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self { has_ended })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(bool)) {
        record(self.has_ended);
    }
}

fn open(data: &Path) -> Runner<Job> {
    let mut limits = Limits::default();
    limits.checkpoint_bytes_min = CHECKPOINT_BYTES_MIN;
    Runner::open(Folder::open(data, identity()).unwrap(), (), limits).unwrap()
}

/// Returns a runner that has just returned the event of this end.
fn run_to_event(data: &Path, end: End, stops: bool) -> Runner<Job> {
    let mut runner = open(data);
    runner.inbox().submit(Tag(1), end).unwrap();
    if stops {
        runner.inbox().stop().unwrap();
    }

    assert_eq!(runner.next_output().unwrap(), Some(Output::Emit(())));
    runner
}

fn is_end_stored(data: &Path) -> bool {
    open(data).visit(|job, _| job.has_ended)
}

#[test]
pub(crate) fn a_crash_while_the_caller_handles_an_event_does_not_lose_it() {
    for end in [End::ByRecord, End::ByCheckpoint] {
        for stops in [false, true] {
            let data = tempfile::tempdir().unwrap();
            drop(run_to_event(data.path(), end, stops));
            assert!(!is_end_stored(data.path()));
        }
    }
}

#[test]
pub(crate) fn the_end_is_written_when_the_caller_comes_back() {
    for end in [End::ByRecord, End::ByCheckpoint] {
        let data = tempfile::tempdir().unwrap();
        let mut runner = run_to_event(data.path(), end, false);
        assert_eq!(runner.next_output_timeout(Duration::ZERO).unwrap(), Poll::Pending);

        drop(runner);
        assert!(is_end_stored(data.path()));
    }
}

#[test]
pub(crate) fn a_stop_writes_the_records_that_were_held() {
    let data = tempfile::tempdir().unwrap();
    let mut runner = run_to_event(data.path(), End::ByRecord, true);
    assert_eq!(runner.next_output().unwrap(), None);

    drop(runner);
    assert!(is_end_stored(data.path()));
}

#[test]
fn an_event_in_every_turn_does_not_starve_checkpoints() {
    let data = tempfile::tempdir().unwrap();
    let mut runner = run_to_event(data.path(), End::ByCheckpoint, false);
    runner.submit(Tag(2), End::ByRecord);
    assert_eq!(runner.next_output().unwrap(), Some(Output::Emit(())));

    drop(runner);
    assert!(data.path().join("checkpoint-1").exists());
}
