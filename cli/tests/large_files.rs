//! Files, pipes and devices that exceed their size limit are rejected.

use std::fs::File;

use crate::common::{Files, assert_contains, free_ports, output, output_of, serve_single, stderr};

#[track_caller]
fn assert_too_large(arguments: &[&str], mib_max: u64) {
    let result = output(arguments);
    assert!(!result.status.success(), "{arguments:?}");
    assert_contains(&stderr(&result), &format!("larger than the limit of {mib_max} MiB"));
}

/// Creates a file that is one byte too large. Most file systems store none of its bytes.
fn oversized(files: &Files, mib_max: u64) -> String {
    let file = File::create(files.path("large")).unwrap();
    file.set_len((mib_max << 20) + 1).unwrap();
    files.name("large")
}

fn assert_passwords_too_large(files: &Files, passwords: &str) {
    let port = free_ports(1);
    assert_too_large(&["status", "--client", &port.to_string(), "--password-file", passwords], 1);
    assert_too_large(&["gossip", "--id", "1", "--listen", &port.to_string(), "--secret-file", passwords], 1);

    let node = output_of(serve_single(files.path("data"), port, &["--client-password-file", passwords]));
    assert_contains(&stderr(&node), "larger than the limit of 1 MiB");
}

#[test]
fn each_kind_of_file_has_a_size_limit() {
    let files = Files::new();
    assert_passwords_too_large(&files, &oversized(&files, 1));
    assert_too_large(&["ring", "place", &oversized(&files, 64), "key"], 64);

    let history = oversized(&files, 2048);
    assert_too_large(&["check", "--model", "register", &history], 2048);
    assert_too_large(&["history", "stats", &history], 2048);
}

#[cfg(unix)]
#[test]
fn an_endless_input_is_rejected_at_the_limit() {
    assert_passwords_too_large(&Files::new(), "/dev/zero");
    assert_too_large(&["ring", "place", "/dev/zero", "key"], 64);
}
