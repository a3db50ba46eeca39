//! The caller's callback runs on the journal's threads, and can panic, as `eprintln!` does on a closed pipe.

use std::{path::Path, thread};

use quorate_journal::{Folder, Journal, Limits, Postcard, Report};
use quorate_machine::{Seed, Ticket, Time};
use quorate_raft::{Builder, Config, RaftNode, Record, Term, Voters};
use quorate_sim::harness::eventually;

use crate::runner::identity;

/// A journal with one record that is not flushed. Its callback panics at these reports of the journal's threads.
fn open(data: &Path, is_fatal: fn(&Report<'_>) -> bool) -> (RaftNode, Journal) {
    let caller = thread::current().id();
    let observe = move |report: Report<'_>| {
        assert!(thread::current().id() == caller || !is_fatal(&report), "the logger has failed");
    };

    let folder = Folder::open(data, identity()).unwrap();
    let config = Config::new(identity().node, Voters::majority([identity().node]).unwrap());
    let recover = |image| Builder::from(config).start(image, Seed::from_parts(1, 0), Time::ZERO);
    let (raft, mut journal, _) =
        Journal::open::<RaftNode, Postcard>(folder, Limits::default(), recover, observe).unwrap();

    journal.persist::<_, Postcard>(Some(Ticket(1)), Record::Vote { term: Term(1), vote: None }).unwrap();
    (raft, journal)
}

fn fails_after_a_panic_at(is_fatal: fn(&Report<'_>) -> bool) {
    let temporary = tempfile::tempdir().unwrap();
    let (raft, mut journal) = open(temporary.path(), is_fatal);
    journal.flush();
    journal.request_checkpoint();
    journal.checkpoint_if_due::<RaftNode, Postcard>(&raft);

    let error = eventually("a failure", || journal.progress().err());
    assert!(error.to_string().contains("panicked"), "{error}");
    assert!(journal.finish().is_err());
}

#[test]
fn a_panic_of_the_thread_that_syncs_is_an_error() {
    fails_after_a_panic_at(|report| matches!(report, Report::Synced { .. }));
}

/// Otherwise there is never another checkpoint, and the log grows until the disk is full.
#[test]
fn a_panic_of_the_thread_of_a_checkpoint_is_an_error() {
    fails_after_a_panic_at(|report| matches!(report, Report::CheckpointDone { .. }));
}

#[test]
fn a_journal_finishes_although_its_callback_keeps_panicking() {
    fails_after_a_panic_at(|_| true);
}

#[cfg(unix)]
#[test]
fn a_panic_at_the_report_of_an_error_does_not_hide_that_error() {
    let temporary = tempfile::tempdir().unwrap();
    let (_, mut journal) = open(temporary.path(), |report| matches!(report, Report::Failed(_)));
    std::fs::remove_file(temporary.path().join("LOCK")).unwrap();
    journal.flush();

    let error = eventually("a failure", || journal.progress().err());
    assert!(error.to_string().contains("was deleted"), "{error}");
}
