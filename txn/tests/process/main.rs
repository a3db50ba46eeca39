//! Runs `examples/durable_saga.rs` and programs with several versions as processes, and kills them.
#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{fs, io::Write, path::Path, process::ExitCode};

use quorate_sim::harness::{Process, child, run_if_child, run_tests, test};
use quorate_txn::saga::SagaId;

#[path = "../../examples/durable_saga.rs"]
mod example;
mod payments;
mod program;
mod upgrades;

fn main() -> ExitCode {
    run_if_child("example", |_| example::main());
    run_if_child("orders", upgrades::serve);
    run_if_child("payments", payments::serve);
    run_tests!([
        test("a_cancellation_survives_a_kill", || with_wal(a_cancellation_survives_a_kill)),
        test("a_saga_completes_despite_torn_writes_and_bad_input", || with_wal(a_saga_completes)),
        test("a_locked_or_corrupt_wal_is_left_alone", || with_wal(a_locked_or_corrupt_wal_is_left_alone)),
        test("a_start_writes_the_wal_again", || with_wal(a_start_writes_the_wal_again)),
        #[cfg(unix)]
        test("a_full_disk_leaves_no_copy", || with_wal(a_full_disk_leaves_no_copy)),
        #[cfg(unix)]
        test("a_new_wal_is_private", || with_wal(a_new_wal_is_private)),
        // This needs root.
        #[cfg(unix)]
        test("a_start_keeps_the_owner", || with_wal(a_start_keeps_the_owner)).ignored(),
        test("sagas_survive_a_compatible_upgrade", || with_wal(upgrades::sagas_survive_a_compatible_upgrade)),
        test("sagas_survive_a_rejected_upgrade", || with_wal(upgrades::sagas_survive_a_rejected_upgrade)),
        test("json_survives_a_kill_and_new_types", || with_wal(payments::json_survives_a_kill_and_new_types)),
        test("a_rollback_that_would_drop_a_field_is_rejected", || {
            with_wal(payments::a_rollback_that_would_drop_a_field_is_rejected);
        }),
    ])
}

/// Runs a test with the path of a WAL that does not exist yet.
fn with_wal(test: fn(&Path)) {
    test(&tempfile::tempdir().unwrap().path().join("trips.wal"));
}

struct Example(Process);

impl Example {
    fn start(wal: &Path) -> Self {
        let example = Self(Process::interactive(child("example").arg(wal)));
        example.expect(&["commands: "]);
        example
    }

    /// The next lines must begin like this.
    #[track_caller]
    fn expect(&self, beginnings: &[&str]) {
        for beginning in beginnings {
            let line = self.0.line();
            assert!(line.starts_with(beginning), "expected {beginning:?}, got {line:?}");
        }
    }

    #[track_caller]
    fn ask(&self, line: impl AsRef<[u8]>, answers: &[&str]) {
        self.0.send(line);
        self.expect(answers);
    }

    /// Starts a saga for Ann, and returns its id.
    fn start_trip(&self) -> SagaId {
        self.0.send("start ann");
        let line = self.0.line();
        line.strip_suffix(" started").unwrap().parse().unwrap()
    }
}

fn a_cancellation_survives_a_kill(wal: &Path) {
    let process = Example::start(wal);
    let saga = process.start_trip();
    process.expect(&[&format!("{saga}-0: run hotel for ann")]);
    process.ask(format!("done {saga}-0"), &[&format!("{saga}-1: run flight for ann")]);
    process.ask(format!("cancel {saga}"), &[&format!("{saga} will be compensated")]);
    drop(process);

    let process = Example::start(wal);
    process.expect(&[&format!("{saga}-1-undo: compensate flight for ann")]);
    // After a restart, the list also has the compensation that waits for its turn.
    let hotel = format!("{saga}-0-undo: compensate hotel, attempt 0");
    let flight = format!("{saga}-1-undo: compensate flight, attempt 1");
    process.ask("list", &[&hotel, &flight]);
    process.ask(format!("done {saga}-1-undo"), &[&format!("{saga}-0-undo: compensate hotel for ann")]);
    process.ask(format!("done {saga}-0-undo"), &[&format!("{saga} is compensated")]);

    let next = SagaId { number: saga.number + 1, ..saga };
    process.ask("start bob", &[&format!("{next} started")]);
}

fn a_saga_completes(wal: &Path) {
    let saga = Example::start(wal).start_trip();
    for (step, next) in [(0, "flight"), (1, "payment")] {
        let key = format!("{saga}-{step}");
        fs::File::options().append(true).open(wal).unwrap().write_all(br#"{"Step":{"num"#).unwrap();
        let process = Example::start(wal);
        process.expect(&[&key]);
        process.ask(format!("done {key}"), &[&format!("{saga}-{}: run {next}", step + 1)]);
    }
    let process = Example::start(wal);
    process.expect(&[&format!("{saga}-2: run payment")]);
    let without_step = format!("done {saga}");
    let unknown_step = format!("fail {saga}-7");
    for line in [
        &b""[..],
        b"\xff",
        b"book ann",
        b"cancel trip",
        b"cancel n1-9",
        without_step.as_bytes(),
        unknown_step.as_bytes(),
    ] {
        process.ask(line, &["error: "]);
    }
    process.ask(format!("cancel {saga}"), &["error: it is too late"]);
    process.ask(format!("done {saga}-2"), &[&format!("{saga} is booked")]);
}

fn a_locked_or_corrupt_wal_is_left_alone(wal: &Path) {
    let fails_with = |message: &str| {
        let output = child("example").arg(wal).output().unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
    };
    let process = Example::start(wal);
    process.start_trip();
    fails_with("cannot lock the WAL");

    // A second process may have opened the file that the first has since replaced.
    let moved = wal.with_extension("moved");
    fs::rename(wal, &moved).unwrap();
    fails_with("cannot lock the WAL");
    drop(process);
    fs::rename(moved, wal).unwrap();

    let corrupt = [b"?", &*fs::read(wal).unwrap()].concat();
    fs::write(wal, "another file, without a newline").unwrap();
    fails_with("line 1 of the WAL is corrupt");
    assert_eq!(fs::read(wal).unwrap(), b"another file, without a newline");
    fs::write(wal, &corrupt).unwrap();
    fails_with("line 1 of the WAL is corrupt");
    assert_eq!(fs::read(wal).unwrap(), corrupt);
}

/// After a failed sync, a start can read records that are not on the disk. A power failure then leaves zeros there.
fn a_start_writes_the_wal_again(wal: &Path) {
    let saga = Example::start(wal).start_trip();
    let unsynced = wal.with_extension("unsynced");
    fs::hard_link(wal, &unsynced).unwrap();
    fs::write(wal.with_extension("wal.new"), "the copy of an interrupted start\n".repeat(100)).unwrap();
    Example::start(wal).expect(&[&format!("{saga}-0: run hotel for ann")]);

    fs::write(unsynced, [0; 100]).unwrap();
    let next = SagaId { number: saga.number + 1, ..saga };
    Example::start(wal)
        .ask("start bob", &[&format!("{saga}-0: run hotel for ann"), &format!("{next} started")]);
}

/// The example with a limit of zero on the size of files, so that it fails to write as on a full disk.
#[cfg(unix)]
fn on_a_full_disk() -> std::process::Command {
    let example = child("example");
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"trap '' XFSZ; ulimit -f 0; exec "$0" "$@""#]).arg(example.get_program());
    shell.envs(example.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell
}

#[cfg(unix)]
fn a_full_disk_leaves_no_copy(wal: &Path) {
    let saga = Example::start(wal).start_trip();

    let output = on_a_full_disk().arg(wal).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("FileTooLarge"), "{output:?}");
    assert!(!wal.with_extension("wal.new").exists(), "the copy remains");

    Example::start(wal).expect(&[&format!("{saga}-0: run hotel for ann")]);
}

#[cfg(unix)]
fn a_start_keeps_the_owner(wal: &Path) {
    use std::os::unix::fs::{MetadataExt, chown};

    const USER: u32 = 1_234;
    const GROUP: u32 = 5_678;

    let lock = wal.with_extension("wal.lock");
    let saga = Example::start(wal).start_trip();
    fs::remove_file(&lock).unwrap();
    chown(wal, Some(USER), Some(GROUP)).expect("this test needs root");

    Example::start(wal).expect(&[&format!("{saga}-0: run hotel for ann")]);
    for path in [wal, &lock] {
        let file = fs::metadata(path).unwrap();
        assert_eq!((file.uid(), file.gid()), (USER, GROUP), "{}", path.display());
    }
}

#[cfg(unix)]
fn a_new_wal_is_private(wal: &Path) {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

    let saga = Example::start(wal).start_trip();
    assert_eq!(fs::metadata(wal).unwrap().mode() & 0o777, 0o600);

    // A start also makes an existing one private.
    fs::set_permissions(wal, fs::Permissions::from_mode(0o644)).unwrap();
    Example::start(wal).expect(&[&format!("{saga}-0: run hotel for ann")]);
    assert_eq!(fs::metadata(wal).unwrap().mode() & 0o777, 0o600);
}
