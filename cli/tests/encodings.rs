//! Input as the editors and shells of Windows write it.

use std::{
    fs::{self, File},
    path::Path,
    process::Output,
};

use crate::common::{
    Client, Nodes, assert_contains, free_ports, output, output_of, quorate, start_waiting, stderr, stdout,
};

/// The text with CRLF and a byte order mark: in UTF-8, and in both kinds of UTF-16.
fn encodings(text: &str) -> [Vec<u8>; 3] {
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let little = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
    [marked.into_bytes(), little, big]
}

fn with_input(arguments: &[&str], file: &Path) -> Output {
    let mut command = quorate(arguments);
    command.stdin(File::open(file).unwrap());
    output_of(command)
}

#[test]
fn server_and_client_find_the_same_password_and_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let file = folder.path().join("password");
    let text = "#clients\n#\n \nsécret\n";
    fs::write(&file, text).unwrap();

    let client = port.to_string();
    let path = file.to_str().unwrap();
    let node = start_waiting(folder.path().join("n1"), port, &["--client-password-file", path]);

    for bytes in [text.into()].into_iter().chain(encodings(text)) {
        fs::write(&file, &bytes).unwrap();
        for guess in ["#", "#clients", " ", "\0", "", "\u{feff}", "\u{feff}#clients"] {
            let reply = Client::open(port).unwrap().call(&["AUTH", guess]).unwrap();
            assert!(reply.starts_with("-WRONGPASS"), "{guess:?} is a password of {bytes:?}");
        }

        assert_eq!(Client::open(port).unwrap().call(&["AUTH", "sécret"]).as_deref(), Some("OK"));
        let ping = output(&["client", "--client", &client, "--password-file", path, "PING"]);
        assert_eq!(stdout(&ping), "PONG\n", "{bytes:?}: {}", stderr(&ping));
        assert_contains(&stderr(&ping), "line 3 is blank");
    }

    node.wait_for("line 1 is a comment");
    assert!(!node.output().contains("cret"), "{}", node.output());

    fs::write(&file, "# none yet\n").unwrap();
    let ping = output(&["client", "--client", &client, "--password-file", path, "PING"]);
    assert_contains(&stderr(&ping), "must have a line with the password");
}

#[test]
fn keys_on_standard_input_are_the_same_in_each_encoding() {
    let folder = tempfile::tempdir().unwrap();
    let [nodes, keys] = ["nodes", "keys"].map(|name| folder.path().join(name));
    fs::write(&nodes, "a\nb\nc\n").unwrap();
    let place = ["ring", "place", nodes.to_str().unwrap()];
    let expected = stdout(&output(&[&place[..], &["user:1", "Müller"]].concat()));
    for bytes in encodings("user:1\nMüller\n") {
        fs::write(&keys, &bytes).unwrap();
        assert_eq!(stdout(&with_input(&place, &keys)), expected, "{bytes:?}");
    }

    fs::write(&keys, "a\nb \n\n").unwrap();
    assert_eq!(
        stderr(&with_input(&place, &keys)),
        "warning: line 2 is the key \"b \": white space is part of a key\n"
    );

    fs::write(&keys, "\"a\"\n\"b\"\n").unwrap();
    assert_eq!(
        stderr(&with_input(&place, &keys)),
        "warning: line 1 is the key \"\\\"a\\\"\": quotes are part of a key\n"
    );
}

#[test]
fn text_that_would_be_misread_is_rejected_in_a_file_and_on_standard_input() {
    let folder = tempfile::tempdir().unwrap();
    let [nodes, file] = ["nodes", "file"].map(|name| folder.path().join(name));
    fs::write(&nodes, "a\n").unwrap();

    for (bytes, error) in [
        (&b"a\nM\xfcller\n"[..], "line 2: this is not UTF-8"),
        (b"\x1f\x8b\x08\0\0\0\0\0\0\x03", "line 1: this is not UTF-8"),
        (b"\xff\xfea\0\n\0b", "line 2: this is not UTF-8"),
        (b"a\0\n\0", "line 1: this has a NUL character"),
        (b"a\n\xef\xbb\xbfb\n", "line 2: this begins with a byte order mark"),
        (b"a\rb\r", "line 1: the lines end in CR"),
    ] {
        fs::write(&file, bytes).unwrap();
        let keys = with_input(&["ring", "place", nodes.to_str().unwrap()], &file);
        let history = output(&["check", "--model", "register", file.to_str().unwrap()]);
        for rejected in [keys, history] {
            assert!(!rejected.status.success(), "{error}");
            assert_contains(&stderr(&rejected), error);
        }
    }
}

#[test]
fn commands_on_standard_input_are_the_same_in_each_encoding() {
    let nodes = Nodes::start(1);
    let file = nodes.cluster.directory().join("commands");
    for bytes in encodings("SET name Müller\nGET name\n") {
        fs::write(&file, &bytes).unwrap();
        let replies = with_input(&["client", "--client", &nodes.address(1)], &file);
        assert_eq!(stdout(&replies), "OK\nMüller\n", "{bytes:?}");
    }
}

/// The standard error of `quorate gossip`. It exits only if it gets to a `leave` in the input.
fn gossip_errors(input: &[u8]) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, input).unwrap();
    let member = with_input(&["gossip", "--id", "1"], file.path());
    assert!(member.status.success(), "{input:?}: {}", stderr(&member));
    stderr(&member)
}

#[test]
fn gossip_reads_commands_in_each_encoding() {
    for bytes in encodings("set name Müller\nleave\n") {
        assert_eq!(gossip_errors(&bytes), "", "{bytes:?}");
    }
}

#[test]
fn gossip_reports_a_line_that_is_not_utf8_and_reads_on() {
    let errors = gossip_errors(b"set a b\nset name M\xfcller\nleave\n");
    assert_eq!(errors, "error: standard input, line 2: this is not UTF-8\n");
}

#[test]
fn a_script_of_the_client_stops_at_a_line_that_is_not_utf8() {
    let nodes = Nodes::start(1);
    let file = nodes.cluster.directory().join("commands");
    fs::write(&file, b"PING\nSET name M\xfcller\nPING\n").unwrap();

    let client = with_input(&["client", "--client", &nodes.address(1)], &file);
    assert!(!client.status.success());
    assert_eq!(stdout(&client), "PONG\n");
    assert_eq!(stderr(&client), "error: standard input, line 2: this is not UTF-8\n");
}

#[test]
fn a_plan_is_read_in_each_encoding() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("quiet.plan");
    for bytes in encodings("quorate plan 2\nseed 5\ncommand 100ms n1 0\n") {
        fs::write(&file, &bytes).unwrap();
        let sim = output(&["sim", "raft", "--plan", file.to_str().unwrap()]);
        assert!(sim.status.success(), "{bytes:?}: {}", stderr(&sim));
    }
}

#[test]
fn certificates_and_keys_are_read_in_each_encoding() {
    let folder = tempfile::tempdir().unwrap();
    // A renewal reads the existing files, and then loads the node's files as the node would.
    let renew = || output(&["certificate", "1=node-a", "--folder", folder.path().to_str().unwrap()]);
    assert!(renew().status.success());

    let files = ["ca.key", "ca.crt", "node-1/tls.key"].map(|name| folder.path().join(name));
    let encoded = files.each_ref().map(|file| encodings(&fs::read_to_string(file).unwrap()));
    for index in 0..encoded[0].len() {
        for (file, variants) in files.iter().zip(&encoded) {
            fs::write(file, &variants[index]).unwrap();
        }
        let renewed = renew();
        assert!(renewed.status.success(), "encoding {index}: {}", stderr(&renewed));
    }
}
