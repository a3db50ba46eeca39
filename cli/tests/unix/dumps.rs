//! Dumps into pipes, links and devices, and their permissions.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::{FileTypeExt as _, PermissionsExt as _, symlink},
    path::Path,
    process::{Command, Output},
};

use crate::{
    common::{Nodes, assert_contains, content, mode, output, output_of, quorate, stderr, stdout},
    dumps::killed_node,
    exit_code::FAILURE,
};

fn dump(nodes: &Nodes, file: &Path) -> Output {
    output(&["dump", file.to_str().unwrap(), "--client", &nodes.address(1)])
}

#[test]
fn a_dump_replaces_regular_files_only() {
    let nodes = Nodes::start(1);
    let more_than_a_pipe_holds = "x".repeat(200_000);
    assert_eq!(nodes.client(1).call(&["SET", "a", &more_than_a_pipe_holds]).as_deref(), Some("OK"));

    let [file, link, pipe, received] =
        ["file", "link", "pipe", "received"].map(|name| nodes.cluster.directory().join(name));
    assert!(dump(&nodes, &file).status.success());

    let dumped = fs::read(&file).unwrap();

    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let mut reader = Command::new("cat").arg(&pipe).stdout(File::create(&received).unwrap()).spawn().unwrap();
    let piped = dump(&nodes, &pipe);
    assert!(piped.status.success());
    assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());
    assert!(reader.wait().unwrap().success());
    assert_eq!(fs::read(&received).unwrap(), dumped);
    assert!(stdout(&piped).is_empty(), "{}", stderr(&piped));
    assert!(stderr(&piped).starts_with("1 keys"), "{}", stderr(&piped));

    // This reader exits immediately.
    let mut reader = Command::new("sh").args(["-c", ": <\"$0\""]).arg(&pipe).spawn().unwrap();
    let broken = dump(&nodes, &pipe);
    reader.wait().unwrap();
    assert_eq!(broken.status.code(), Some(FAILURE));
    assert_contains(&stderr(&broken), "pipe: Broken pipe");

    // A link stays, whether or not there is a file behind it.
    symlink("file", &link).unwrap();
    for prepare in [|file: &Path| fs::write(file, "old"), |file: &Path| fs::remove_file(file)] {
        prepare(&file).unwrap();
        assert!(dump(&nodes, &link).status.success());
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::read(&file).unwrap(), dumped);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_regular_file_below_dev_or_proc_is_replaced() {
    let nodes = Nodes::start(1);
    let memory = tempfile::tempdir_in("/dev/shm").unwrap();
    let through_proc = format!("/proc/self/root{}/dump", nodes.cluster.directory().display());

    for file in [memory.path().join("dump"), through_proc.into()] {
        assert!(dump(&nodes, &file).status.success());
        let first = fs::read(&file).unwrap();
        assert!(dump(&nodes, &file).status.success());
        assert_eq!(fs::read(&file).unwrap(), first, "{}", file.display());
    }
}

#[test]
fn standard_output_gets_the_dump_alone_and_standard_input_restores_it() {
    let nodes = Nodes::start(1);
    assert_eq!(nodes.client(1).call(&["SET", "a", "1"]).as_deref(), Some("OK"));

    let [file, link, redirected] =
        ["file", "link", "redirected"].map(|name| nodes.cluster.directory().join(name));
    assert!(dump(&nodes, &file).status.success());

    let dumped = fs::read(&file).unwrap();
    symlink("/dev/stdout", &link).unwrap();
    let call = |arguments: [&str; 2]| {
        let mut command = quorate(&arguments);
        command.args(["--client", &nodes.address(1)]).current_dir(nodes.cluster.directory());
        command
    };

    for name in ["/dev/stdout", "/dev/fd/1", "link", "-"] {
        assert_eq!(output_of(call(["dump", name])).stdout, dumped, "{name}");
        let result = call(["dump", name]).stdout(File::create(&redirected).unwrap()).output().unwrap();
        assert_eq!(fs::read(&redirected).unwrap(), dumped, "{name}");
        assert!(stderr(&result).starts_with("1 keys"), "{name}: {}", stderr(&result));
    }

    let mut restored = Nodes::new(1, &[]);
    restored.restart_with(1, |arguments| {
        let mut command = quorate(&[arguments, &["--restore", "-"]].concat());
        command.stdin(File::open(&redirected).unwrap());
        command
    });
    restored.leader();
    assert_eq!(restored.client(1).call(&["GET", "a"]).as_deref(), Some("1"));
}

#[test]
fn only_the_owner_can_read_a_new_dump() {
    let mut nodes = Nodes::start(1);
    let [dumped, rescued] = ["dumped", "rescued"].map(|name| nodes.cluster.directory().join(name));
    assert!(dump(&nodes, &dumped).status.success());
    assert_eq!(mode(&dumped), 0o600);

    fs::set_permissions(&dumped, Permissions::from_mode(0o640)).unwrap();
    assert!(dump(&nodes, &dumped).status.success());
    assert_eq!(mode(&dumped), 0o640);

    nodes.kill(1);
    let data = nodes.data(1);
    assert!(output(&["rescue", data.to_str().unwrap(), rescued.to_str().unwrap()]).status.success());
    assert_eq!(mode(&rescued), 0o600);
}

#[test]
fn a_rescue_never_writes_its_dump_into_the_data_directory() {
    let nodes = killed_node();
    let data = nodes.data(1);
    let outside = |name: &str| nodes.cluster.directory().join(name);
    let wal = data.join("journal-0");
    symlink(&wal, outside("to-wal")).unwrap();
    symlink(data.join("journal-1"), outside("dangling")).unwrap();
    symlink(&data, outside("to-data")).unwrap();
    fs::rename(data.join("CURRENT"), outside("moved")).unwrap();
    symlink(outside("moved"), data.join("CURRENT")).unwrap();

    let before = content(&data);
    let linked = ["to-wal", "dangling", "to-data/new", "moved"].map(outside);
    for file in [wal.clone(), data.join("new"), "/dev/stdout".into(), "-".into()].into_iter().chain(linked) {
        let mut rescue = quorate(&["rescue"]);
        rescue.args([&data, &file]).stdout(File::options().append(true).open(&wal).unwrap());
        let rejected = rescue.current_dir(nodes.cluster.directory()).output().unwrap();
        assert!(content(&data) == before, "{} has changed the data directory", file.display());
        assert_eq!(rejected.status.code(), Some(FAILURE));
        assert_contains(&stderr(&rejected), "belongs to the data directory");
    }
}
