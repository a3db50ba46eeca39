//! A single node of Raft on a runner, with disks that are copied, full or corrupt.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Write as _},
    path::Path,
};

use quorate_journal::{
    Ended, Folder, Identity, JournalFolderError, Limits, OpenError, Output, RunError, Runner,
};
use quorate_machine::{NodeId, Seed, Tag};
use quorate_quorum::Voters;
use quorate_raft::{Builder, Command, Config, Event, RaftNode};

const NODE: NodeId = NodeId(1);

pub(crate) fn identity() -> Identity {
    Identity { cluster: "test".into(), node: NODE }
}

/// In a new directory, this also creates the cluster.
pub(crate) fn open(data: &Path, limits: &Limits) -> Runner<RaftNode> {
    let folder = Folder::open(data, identity()).unwrap();
    let mut config = Config::new(NODE, Voters::majority([NODE]).unwrap());
    config.election_timeout = std::time::Duration::from_millis(2);
    config.heartbeat = std::time::Duration::from_millis(1);
    let mut node: Runner<RaftNode> = Runner::open(folder, config.into(), limits.clone()).unwrap();

    if node.recovery().records == 0 {
        node.submit(Tag(0), Command::NewCluster);
        while !matches!(
            node.next_output().unwrap().unwrap(),
            Output::Emit(Event::Role { leader: Some(_), .. })
        ) {}
    }
    node
}

fn checkpoints_from(bytes: u64) -> Limits {
    let mut limits = Limits::default();
    limits.checkpoint_bytes_min = bytes;
    limits
}

/// Proposes a number, and waits until it is committed.
pub(crate) fn write(node: &mut Runner<RaftNode>, number: u64) -> Result<(), RunError> {
    node.submit(Tag(number), Command::Propose(number.to_string().into()));
    while let Some(output) = node.next_output()? {
        if matches!(output, Output::Emit(Event::Proposed { tag: Tag(done), .. }) if done == number) {
            return Ok(());
        }
    }
    panic!("the runner has stopped")
}

/// Returns at least the first `count` numbers that a node delivers after its start.
pub(crate) fn committed_numbers(node: &mut Runner<RaftNode>, count: u64) -> Vec<u64> {
    let mut numbers = Vec::new();
    while (numbers.len() as u64) < count {
        let Some(Output::Emit(Event::Committed { entries, .. })) = node.next_output().unwrap() else {
            continue;
        };
        let texts = entries.iter().filter_map(|entry| entry.payload.data());
        numbers.extend(texts.map(|text| std::str::from_utf8(text).unwrap().parse::<u64>().unwrap()));
    }

    numbers
}

#[test]
fn a_copy_of_the_directory_after_any_output_has_all_that_was_answered() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let limits = Limits::default();
    let mut node = open(&data, &limits);
    let mut answered = 0;
    let mut outputs = 0;
    node.submit(Tag(1), Command::Propose("1".into()));

    while answered < 20 {
        if let Some(Output::Emit(Event::Proposed { tag, .. })) = node.next_output().unwrap() {
            answered = tag.0;
            node.submit(Tag(answered + 1), Command::Propose((answered + 1).to_string().into()));
        }

        outputs += 1;
        let copy = temporary.path().join(format!("copy-{outputs}"));
        copy_all(&data, &copy).unwrap();
        assert_eq!(
            committed_numbers(&mut open(&copy, &limits), answered),
            (1..=answered).collect::<Vec<_>>()
        );
    }
}

#[test]
pub(crate) fn the_seed_is_new_after_a_restart_a_wipe_and_a_restore_from_a_copy() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let copy = temporary.path().join("copy");

    let first = seed_of_a_start(&data);
    copy_all(&data, &copy).unwrap();
    let restarted = seed_of_a_start(&data);
    let restored = seed_of_a_start(&copy);
    fs::remove_dir_all(&data).unwrap();
    let wiped = seed_of_a_start(&data);

    let seeds = [first, restarted, restored, wiped];
    assert_eq!(BTreeSet::from(seeds).len(), seeds.len(), "{seeds:?}");
}

fn seed_of_a_start(data: &Path) -> u64 {
    let folder = Folder::open(data, identity()).unwrap();
    let config = Config::new(NODE, Voters::majority([NODE]).unwrap());
    let mut given = None;
    let recover = |image, seed: Seed, now| {
        given = Some(seed.number());
        Builder::from(config).start(image, seed, now)
    };

    Runner::<RaftNode>::open_with(folder, Limits::default(), recover).unwrap();
    given.unwrap()
}

#[test]
fn checkpoints_replace_the_journal_and_lose_nothing() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let limits = checkpoints_from(300);
    let mut node = open(&data, &limits);
    let mut written = 0;
    let mut copies = 0;
    let mut files_max = 0;

    // Write until enough copies are consistent, and one has caught a checkpoint in progress. No WAL file is
    // begun while a checkpoint is written, so a slow disk takes more writes.
    while written < 100 || copies <= 10 || files_max <= 2 {
        assert!(
            written < 5_000,
            "{copies} copies show a single moment, with up to {files_max} journal files"
        );

        written += 1;
        write(&mut node, written).unwrap();
        let copy = tempfile::tempdir().unwrap();
        let copy = copy.path().join("data");

        if copy_all(&data, &copy).is_ok() {
            copies += 1;
            files_max = files_max.max(count_journal_files(&copy));
            assert_eq!(
                committed_numbers(&mut open(&copy, &limits), written),
                (1..=written).collect::<Vec<_>>()
            );
        }
    }

    drop(node);
    assert!(!data.join("journal-0").exists(), "no checkpoint has replaced the first journal");
    assert_eq!(committed_numbers(&mut open(&data, &limits), written), (1..=written).collect::<Vec<_>>());
}

fn count_journal_files(folder: &Path) -> usize {
    let names = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name());
    names.filter(|name| name.to_string_lossy().starts_with("journal-")).count()
}

/// Fails if a file was created, deleted or published meanwhile: the copy would mix two moments.
pub(crate) fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    let names =
        || -> io::Result<BTreeSet<_>> { fs::read_dir(from)?.map(|entry| Ok(entry?.file_name())).collect() };
    let current = || fs::read(from.join("CURRENT"));

    fs::create_dir(to)?;
    let names_before = names()?;
    let current_before = current()?;

    // Windows does not let others read a locked file.
    for name in names_before.iter().filter(|name| *name != "LOCK") {
        fs::copy(from.join(name), to.join(name))?;
    }

    if names()? != names_before || current()? != current_before {
        return Err(io::ErrorKind::Interrupted.into());
    }
    Ok(())
}

/// The file that the next checkpoint writes is a link to a device that is always full.
#[test]
#[cfg(target_os = "linux")]
pub(crate) fn a_full_disk_ends_the_runner_and_loses_nothing_that_was_answered() {
    for file in ["journal-1", "checkpoint-1"] {
        let temporary = tempfile::tempdir().unwrap();
        let data = temporary.path().join("data");
        let limits = checkpoints_from(1_000);
        let mut node = open(&data, &limits);
        let full = data.join(file);
        std::os::unix::fs::symlink("/dev/full", &full).unwrap();

        let mut written = 0;
        let error = loop {
            match write(&mut node, written + 1) {
                Ok(()) => written += 1,
                Err(error) => break error.to_string(),
            }
        };
        assert!(error.starts_with("disk full while writing "), "{error}");
        assert!(error.contains(file), "{error}");
        assert!(node.next_output().unwrap().is_none(), "the state machine must have stopped");
        assert_eq!(node.inbox().submit(Tag(0), Command::Read), Err(Ended));

        drop(node);
        fs::remove_file(full).unwrap();
        let found = committed_numbers(&mut open(&data, &limits), written);
        assert_eq!(found, (1..=written).collect::<Vec<_>>());
    }
}

#[test]
pub(crate) fn a_torn_record_is_truncated_and_others_follow() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    for number in 1..=3 {
        let mut node = open(&data, &Limits::default());
        assert_eq!(node.recovery().torn_bytes, if number == 1 { 0 } else { 4 });
        write(&mut node, number).unwrap();
        drop(node);
        let mut journal = fs::OpenOptions::new().append(true).open(data.join("journal-0")).unwrap();
        journal.write_all(b"torn").unwrap();
    }

    assert_eq!(committed_numbers(&mut open(&data, &Limits::default()), 3), [1, 2, 3]);
}

#[test]
pub(crate) fn a_directory_that_has_lost_a_file_is_rejected() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    write(&mut open(&data, &Limits::default()), 1).unwrap();
    fs::remove_file(data.join("CURRENT")).unwrap();
    let folder = Folder::open(&data, identity()).unwrap();
    let config = Config::new(NODE, Voters::majority([NODE]).unwrap());
    let error = Runner::<RaftNode>::open(folder, config.into(), Limits::default()).unwrap_err();
    assert!(matches!(error, OpenError::Journal(JournalFolderError::Missing { .. })), "{error}");
}

#[test]
fn a_record_that_is_too_long_ends_the_runner() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let mut limits = Limits::default();
    limits.record_bytes_max = 500;

    let mut node = open(&data, &limits);
    write(&mut node, 1).unwrap();
    node.submit(Tag(2), Command::Propose(vec![0; 1_000].into()));
    let error = loop {
        if let Err(error) = node.next_output() {
            break error;
        }
    };
    assert!(matches!(error, RunError::Record(_)), "{error}");
    assert!(node.next_output().unwrap().is_none());

    drop(node);
    assert_eq!(committed_numbers(&mut open(&data, &limits), 1), [1]);
}

#[test]
fn other_threads_submit_commands_look_at_the_machine_and_stop_it() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let mut limits = Limits::default();
    limits.inputs_max = 1;

    let mut node = open(&data, &limits);
    let inbox = node.inbox();
    let writer = std::thread::spawn(move || {
        for number in 1..=100 {
            inbox.submit(Tag(number), Command::Propose(number.to_string().into())).unwrap();
        }
        let (sender, receiver) = std::sync::mpsc::channel();
        inbox.visit(move |raft, _| sender.send(raft.status().id).unwrap()).unwrap();
        assert_eq!(receiver.recv().unwrap(), NODE);
        inbox
    });

    // Proposals that wait for a leader may be overtaken by later ones.
    assert!((1..=100).eq(committed_numbers(&mut node, 100).into_iter().collect::<BTreeSet<_>>()));

    // A runner can move to another thread, here so that it answers the visit while the writer waits.
    let running = std::thread::spawn(move || while node.next_output().unwrap().is_some() {});
    let inbox = writer.join().unwrap();
    inbox.stop().unwrap();
    running.join().unwrap();
    assert_eq!(inbox.stop(), Err(Ended));
    assert_eq!(open(&data, &limits).recovery().incarnation, 2);
}

#[test]
fn the_largest_inbox_is_accepted() {
    let temporary = tempfile::tempdir().unwrap();
    let mut limits = Limits::default();
    limits.inputs_max = usize::MAX;
    write(&mut open(temporary.path(), &limits), 1).unwrap();
}
