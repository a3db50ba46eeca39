//! Runs `examples/durable_saga.rs` as a process, and kills it.
#![allow(clippy::disallowed_methods, reason = "it starts processes")]
#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{
    env,
    error::Error,
    fs,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver},
    thread,
    time::Duration,
};

use libtest_mimic::{Arguments, Trial};

#[path = "../examples/durable_saga.rs"]
mod example;

const RUN_EXAMPLE: &str = "QUORATE_RUN_EXAMPLE";

/// Gets the path of a WAL that does not exist yet.
type Test = fn(&Path);

fn main() -> Result<(), Box<dyn Error>> {
    if env::var_os(RUN_EXAMPLE).is_some() {
        return example::main();
    }
    let tests: [(&str, Test); 3] = [
        ("a_cancellation_survives_a_kill", a_cancellation_survives_a_kill),
        (
            "a_saga_completes_despite_torn_writes_and_bad_input",
            a_saga_completes_despite_torn_writes_and_bad_input,
        ),
        ("a_locked_or_corrupt_wal_is_left_alone", a_locked_or_corrupt_wal_is_left_alone),
    ];
    let trials = tests.map(|(name, test)| {
        Trial::test(name, move || {
            let directory = tempfile::tempdir()?;
            test(&directory.path().join("trips.wal"));
            Ok(())
        })
    });
    let mut trials = Vec::from(trials);
    let arguments = Arguments::from_iter(quorate_sim::filters::apply(&mut trials, Trial::name));
    libtest_mimic::run(&arguments, trials).exit()
}

fn command(wal: &Path) -> Command {
    let mut command = Command::new(env::current_exe().unwrap());
    command.env(RUN_EXAMPLE, "1").arg(wal);
    command
}

/// Killed when it is dropped.
struct Process {
    child: Child,
    lines: Receiver<String>,
}

impl Process {
    fn start(wal: &Path) -> Self {
        let mut child = command(wal).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (stdout, (sender, lines)) = (BufReader::new(child.stdout.take().unwrap()), mpsc::channel());
        thread::spawn(move || stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        let process = Self { child, lines };
        process.expect(&["commands: "]);
        process
    }

    /// The next lines must begin like this. The timeout only ends a test that has failed.
    #[track_caller]
    fn expect(&self, beginnings: &[&str]) {
        for beginning in beginnings {
            let line = self.lines.recv_timeout(Duration::from_secs(60)).unwrap();
            assert!(line.starts_with(beginning), "expected {beginning:?}, got {line:?}");
        }
    }

    #[track_caller]
    fn ask(&mut self, line: impl AsRef<[u8]>, answers: &[&str]) {
        self.child.stdin.as_mut().unwrap().write_all(&[line.as_ref(), b"\n"].concat()).unwrap();
        self.expect(answers);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn a_cancellation_survives_a_kill(wal: &Path) {
    let mut process = Process::start(wal);
    process.ask("start ann", &["n1-1 started", "n1-1-0: run hotel for ann"]);
    process.ask("done n1-1-0", &["n1-1-1: run flight for ann"]);
    process.ask("cancel n1-1", &["n1-1 will be compensated"]);
    drop(process);

    let mut process = Process::start(wal);
    process.expect(&["n1-1-1-undo: compensate flight for ann"]);
    process.ask("list", &["Status { saga: Saga { node: n1, number: 1 }"]);
    process.ask("done n1-1-1-undo", &["n1-1-0-undo: compensate hotel for ann"]);
    process.ask("done n1-1-0-undo", &["n1-1 is compensated"]);
    process.ask("start bob", &["n1-2 started"]);
}

fn a_saga_completes_despite_torn_writes_and_bad_input(wal: &Path) {
    Process::start(wal).ask("start ann", &["n1-1 started"]);
    for (key, next) in [("n1-1-0", "n1-1-1: run flight"), ("n1-1-1", "n1-1-2: run payment")] {
        fs::File::options().append(true).open(wal).unwrap().write_all(br#"{"Step":{"num"#).unwrap();
        let mut process = Process::start(wal);
        process.expect(&[key]);
        process.ask(format!("done {key}"), &[next]);
    }
    let mut process = Process::start(wal);
    process.expect(&["n1-1-2: run payment"]);
    for line in [&b""[..], b"\xff", b"book ann", b"cancel trip", b"cancel n1-9", b"done n1-1", b"fail n1-1-7"]
    {
        process.ask(line, &["error: "]);
    }
    process.ask("cancel n1-1", &["error: it is too late"]);
    process.ask("done n1-1-2", &["n1-1 is booked"]);
}

fn a_locked_or_corrupt_wal_is_left_alone(wal: &Path) {
    let fails_with = |message: &str| {
        let output = command(wal).stdin(Stdio::null()).output().unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
    };
    let mut process = Process::start(wal);
    process.ask("start ann", &["n1-1 started"]);
    fails_with("cannot lock the WAL");
    drop(process);

    let corrupt = [b"?", &*fs::read(wal).unwrap()].concat();
    fs::write(wal, "another file, without a newline").unwrap();
    fails_with("line 1 of the WAL is corrupt");
    assert_eq!(fs::read(wal).unwrap(), b"another file, without a newline");
    fs::write(wal, &corrupt).unwrap();
    fails_with("line 1 of the WAL is corrupt");
    assert_eq!(fs::read(wal).unwrap(), corrupt);
}
