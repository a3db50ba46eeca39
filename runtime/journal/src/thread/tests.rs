//! The journal's thread on disks that a test controls.

use std::{
    fs, io,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use quorate_machine::{NodeId, Ticket};

use super::{Batch, JournalThread, Progress, Tail};
use crate::{Folder, Identity, Report, disk::Disk};

/// Only a bug takes this long. The test then fails instead of hanging.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Also returns how many times the disk was synced.
fn start<D: Disk + 'static>(
    tail: impl FnOnce(&Folder) -> D,
) -> (JournalThread, Arc<AtomicUsize>, tempfile::TempDir) {
    let temporary = tempfile::tempdir().unwrap();
    let identity = Identity { cluster: "c".into(), node: NodeId(1) };
    let folder = Arc::new(Folder::open(&temporary.path().join("data"), identity).unwrap());

    let syncs = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&syncs);
    let observe = move |report: Report<'_>| {
        if matches!(report, Report::Synced { .. }) {
            counted.fetch_add(1, Ordering::Relaxed);
        }
    };

    let tail = Tail::new(folder.directory(), Box::new(tail(&folder)), 0, 0);
    (JournalThread::start(folder, tail, 0, Box::new(observe)).unwrap(), syncs, temporary)
}

fn batch(bytes: &[u8], ticket: Option<u64>, sequence: u64) -> Batch {
    Batch { bytes: bytes.to_vec(), ticket: ticket.map(Ticket), sequence, records: 1, deferred: None }
}

fn wait(thread: &JournalThread, seen: impl Fn(&Progress) -> bool) -> Progress {
    let begin = Instant::now();
    loop {
        let progress = thread.progress();
        if seen(&progress) {
            return progress;
        }
        assert!(begin.elapsed() < TIMEOUT, "no progress after {progress:?}");
        thread::yield_now();
    }
}

struct FullDisk;

impl Disk for FullDisk {
    fn append(&mut self, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::StorageFull.into())
    }

    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn preallocate(&mut self, _: Range<u64>) -> io::Result<()> {
        Err(io::ErrorKind::StorageFull.into())
    }

    fn truncate(&mut self, _: u64) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_full_disk_is_reported_and_nothing_is_acknowledged() {
    let (thread, _, _temporary) = start(|_| FullDisk);
    thread.append(&mut batch(b"record", Some(1), 1));
    let progress = wait(&thread, |progress| progress.ended);

    let failure = progress.failure.unwrap();
    assert_eq!(failure.source.kind(), io::ErrorKind::StorageFull);
    assert!(failure.to_string().starts_with("disk full while writing "), "{failure}");
    assert!(failure.to_string().ends_with("nothing acknowledged is lost"), "{failure}");
    assert_eq!(progress.ticket, Ticket::NONE);
}

#[test]
fn batches_are_written_in_order_and_records_without_a_ticket_cost_no_sync() {
    let (thread, syncs, temporary) =
        start(|folder| fs::File::create(folder.path().join("journal-0")).unwrap());
    let mut expected = Vec::new();
    for sequence in 1..=100_u8 {
        expected.push(sequence);
        let ticket = (sequence % 10 == 0).then_some(u64::from(sequence / 10));
        thread.append(&mut batch(&[sequence], ticket, u64::from(sequence)));
    }

    let progress = wait(&thread, |progress| progress.ticket == Ticket(10));
    assert_eq!(progress.sequence, 100);
    assert!(progress.failure.is_none());
    let synced = syncs.load(Ordering::Relaxed);
    assert!((1..=10).contains(&synced), "{synced} syncs");

    thread.append(&mut batch(&[101], None, 101));
    expected.push(101);
    drop(thread);
    assert_eq!(syncs.load(Ordering::Relaxed), synced + 1, "the last record is synced at the end");
    assert_eq!(fs::read(temporary.path().join("data/journal-0")).unwrap(), expected);
}

/// A file on a disk that has space for the records, but only for some of the padding after them.
struct NearlyFull(fs::File);

impl Disk for NearlyFull {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.append(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.0.sync()
    }

    fn preallocate(&mut self, _: Range<u64>) -> io::Result<()> {
        self.0.append(&[0; 100])?;
        Err(io::ErrorKind::StorageFull.into())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.0.truncate(length)
    }
}

#[test]
fn a_failed_preallocation_is_no_failure_and_keeps_no_space() {
    let (thread, _, temporary) =
        start(|folder| NearlyFull(fs::File::create(folder.path().join("journal-0")).unwrap()));
    for number in 1..=10 {
        thread.append(&mut batch(&[1; 1000], Some(number), number));
        let progress = wait(&thread, |progress| progress.ended || progress.ticket == Ticket(number));
        assert!(progress.failure.is_none(), "{progress:?}");
        let file = fs::read(temporary.path().join("data/journal-0")).unwrap();
        assert!(file == [1; 1000].repeat(number.try_into().unwrap()));
    }
}

/// A disk that reports each operation. A sync returns when the test sends its result.
struct ScriptedDisk {
    operations: mpsc::Sender<Done>,
    syncs: mpsc::Receiver<io::Result<()>>,
}

#[derive(Debug, PartialEq, Eq)]
enum Done {
    Appended(Vec<u8>),
    SyncBegun,
    Truncated(u64),
}

impl Disk for ScriptedDisk {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.operations.send(Done::Appended(bytes.to_vec())).map_err(io::Error::other)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.operations.send(Done::SyncBegun).map_err(io::Error::other)?;
        self.syncs.recv().map_err(io::Error::other)?
    }

    fn preallocate(&mut self, _: Range<u64>) -> io::Result<()> {
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.operations.send(Done::Truncated(length)).map_err(io::Error::other)
    }
}

fn next(done: &mpsc::Receiver<Done>) -> Done {
    done.recv_timeout(TIMEOUT).expect("the disk is used")
}

/// The test's end of a [`ScriptedDisk`].
struct Controls {
    done: mpsc::Receiver<Done>,
    sync: mpsc::Sender<io::Result<()>>,
}

fn start_scripted() -> (JournalThread, Controls, tempfile::TempDir) {
    let (operations, done) = mpsc::channel();
    let (sync, syncs) = mpsc::channel();
    let (thread, _, temporary) = start(|_| ScriptedDisk { operations, syncs });
    (thread, Controls { done, sync }, temporary)
}

#[test]
fn nothing_is_acknowledged_before_its_sync_has_returned() {
    let (thread, Controls { done, sync }, _temporary) = start_scripted();
    for number in 1..=20 {
        thread.append(&mut batch(b"record", Some(number), number));
        assert_eq!(next(&done), Done::Appended(b"record".to_vec()));
        assert_eq!(next(&done), Done::SyncBegun);

        let meanwhile = thread.progress();
        assert_eq!((meanwhile.ticket, meanwhile.sequence), (Ticket(number - 1), number - 1));

        sync.send(Ok(())).unwrap();
        let after = wait(&thread, |progress| progress.ticket != Ticket(number - 1));
        assert_eq!((after.ticket, after.sequence), (Ticket(number), number));
    }
}

#[test]
fn batches_that_arrive_during_a_sync_share_the_next_one() {
    let (thread, Controls { done, sync }, _temporary) = start_scripted();
    thread.append(&mut batch(b"a", Some(1), 1));
    assert_eq!(next(&done), Done::Appended(b"a".to_vec()));
    assert_eq!(next(&done), Done::SyncBegun);

    for number in 2..=9 {
        thread.append(&mut batch(b"b", Some(number), number));
    }
    sync.send(Ok(())).unwrap();
    assert_eq!(next(&done), Done::Appended(b"bbbbbbbb".to_vec()));
    assert_eq!(next(&done), Done::SyncBegun);
    assert_eq!(thread.progress().ticket, Ticket(1));

    sync.send(Ok(())).unwrap();
    assert_eq!(wait(&thread, |progress| progress.ticket > Ticket(1)).ticket, Ticket(9));
}

#[test]
fn after_a_failed_sync_the_unsynced_end_is_truncated_and_the_thread_ends() {
    let (thread, Controls { done, sync }, _temporary) = start_scripted();
    thread.append(&mut batch(b"kept", Some(1), 1));
    sync.send(Ok(())).unwrap();
    wait(&thread, |progress| progress.ticket == Ticket(1));

    thread.append(&mut batch(b"lost", Some(2), 2));
    sync.send(Err(io::ErrorKind::StorageFull.into())).unwrap();
    thread.append(&mut batch(b"late", Some(3), 3));

    let end = wait(&thread, |progress| progress.ended);
    assert_eq!((end.ticket, end.sequence), (Ticket(1), 1));
    assert_eq!(end.failure.unwrap().source.kind(), io::ErrorKind::StorageFull);
    assert_eq!(done.try_iter().last(), Some(Done::Truncated(4)));
}

#[test]
fn a_wait_for_the_thread_ends_at_its_deadline() {
    let (thread, _, _temporary) = start(|_| FullDisk);
    let deadline = Instant::now() + Duration::from_millis(5);
    assert!(!thread.wait_until(Some(deadline), |_| false));
    assert!(thread.wait_until(Some(deadline), |_| true));
}
