//! `quorate certificate`, and nodes that use its files.
#![allow(clippy::disallowed_types, reason = "the expiry of a certificate is a wall-clock time")]

use std::{
    fs, io,
    net::{Shutdown, TcpStream},
    time::{Duration, SystemTime},
};

use quorate_tls::Authority;

use crate::common::{
    Files, PEER_PORT_OFFSET, Process, assert_contains, content, free_ports, output, quorate, start_waiting,
    stderr, stdout, success,
};

const DAY: Duration = Duration::from_hours(24);

#[test]
fn certificates_do_not_outlive_their_authority() {
    let folder = tempfile::tempdir().unwrap();
    let certify = |days: &str| {
        output(&["certificate", "1=node-a", "--days", days, "--folder", folder.path().to_str().unwrap()])
    };
    let file = |name: &str| folder.path().join(name);
    let read = |name: &str| fs::read_to_string(file(name)).unwrap();
    assert!(certify("30").status.success());

    #[cfg(unix)]
    for key in ["ca.key", "node-1/tls.key"] {
        assert_eq!(crate::common::mode(&file(key)), 0o600, "{key}");
    }

    let key = read("ca.key");
    let now = SystemTime::now();
    let authority = Authority::new(&key).unwrap();
    let old = authority.certificate(now + 60 * DAY).unwrap();
    fs::write(file("ca.crt"), &old).unwrap();

    // The CA certificate is kept if it outlives the node certificates.
    let kept = certify("30");
    assert!(kept.status.success(), "{}", stderr(&kept));
    assert!(!(stdout(&kept) + &stderr(&kept)).contains("was renewed"));
    assert_eq!(read("ca.crt"), old);

    // Otherwise it is renewed for the same key.
    let renewed = certify("90");
    assert!(renewed.status.success(), "{}", stderr(&renewed));
    assert_contains(&stdout(&renewed), "ca.crt  was renewed, because it would have expired too early");
    assert!(authority.end_of(&read("ca.crt")).unwrap() > now + 90 * DAY);
    assert_eq!(read("node-1/ca.crt"), read("ca.crt"));
    assert_eq!(read("ca.key"), key);

    // A file with several certificates is not renewed, because the others would be lost.
    fs::write(file("ca.crt"), old.repeat(2)).unwrap();
    let rejected = certify("90");
    assert!(!rejected.status.success());
    assert_contains(&stderr(&rejected), "the first certificate would expire before the node certificates");
}

#[test]
fn a_bad_name_is_rejected_before_anything_is_written() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_str().unwrap();

    let rejected = output(&["certificate", "1=node-a", "2=node b", "--folder", path]);
    assert!(!rejected.status.success());
    assert!(stderr(&rejected).contains("node b"), "{}", stderr(&rejected));
    assert_eq!(fs::read_dir(path).unwrap().count(), 0);
}

/// Creates a CA and the files of node 1, and returns their directory.
fn issue(files: &Files, authority: &str) -> String {
    success("certificate", &["1=localhost", "--folder", &files.name(authority)]);
    files.name(&format!("{authority}/node-1"))
}

#[test]
fn a_node_warns_of_another_authority_unless_it_is_rotated_in_steps() {
    const WARNING: &str = "another certificate authority";
    let files = Files::new();
    let [used, _, _] = ["used", "second", "third"].map(|authority| issue(&files, authority));
    let port = free_ports(1);
    let node = start_waiting(files.path("n1"), port, &["--certificates", &used, "--log", "info"]);
    let read = |authority: &str, name: &str| files.read(&format!("{authority}/node-1/{name}"));

    let mut changes = 0;
    let mut install = |authorities: &str, issuer: &str| {
        files.write("used/node-1/tls.key", read(issuer, "tls.key"));
        files.write("used/node-1/tls.crt", read(issuer, "tls.crt"));
        files.write("used/node-1/ca.crt", authorities);

        // A connection makes the node read its files. It has done so when it closes the connection.
        let mut connection = TcpStream::connect(("127.0.0.1", port + PEER_PORT_OFFSET)).unwrap();
        connection.shutdown(Shutdown::Write).unwrap();
        io::copy(&mut connection, &mut io::sink()).unwrap();

        changes += 1;
        node.wait_until("the new files", |log| {
            log.matches("new ones are in use").count() + log.matches("are usable now").count() >= changes
        });
    };

    let both = read("used", "ca.crt") + &read("second", "ca.crt");
    install(&both, "used");
    install(&both, "second");
    install(&read("second", "ca.crt"), "second");
    assert!(!node.output().contains(WARNING), "{}", node.output());

    install(&read("third", "ca.crt"), "third");
    node.wait_for(WARNING);
}

#[test]
fn the_connection_limit_is_named_to_a_client_with_tls_and_in_the_log() {
    let files = Files::new();
    let certificates = issue(&files, "certificates");
    let password = files.write("password", "open sesame\n");
    let port = free_ports(1);
    let options =
        ["--client-certificates", &certificates, "--client-password-file", &password, "--connections-max=1"];
    let node = start_waiting(files.path("n1"), port, &options);

    let authority = files.name("certificates/ca.crt");
    let client =
        ["client", "--client", &port.to_string(), "--authority", &authority, "--password-file", &password];
    let first = Process::interactive(&mut quorate(&client));
    assert_eq!(first.ask("PING"), "PONG");

    let second = stderr(&output(&[&client[..], &["PING"]].concat()));
    assert_contains(&second, "ERR max number of clients reached");
    assert_contains(&second, "raise --connections-max");
    node.wait_for("the connection limit is reached connections_max=1");
}

#[test]
fn a_renewal_without_the_key_of_the_ca_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| directory.path().join(name);
    let certify =
        |folder: &str| output(&["certificate", "1=node-a", "--folder", file(folder).to_str().unwrap()]);
    assert!(certify("missing").status.success());
    assert!(certify("other").status.success());
    fs::rename(file("missing/ca.key"), file("other/ca.key")).unwrap();

    let cases =
        [("missing", "the key of the existing CA is missing"), ("other", "not the CA certificate of ca.key")];
    for (folder, error) in cases {
        let before = content(&file(folder).join("node-1"));
        let rejected = certify(folder);
        assert!(!rejected.status.success());
        assert_contains(&stderr(&rejected), error);
        assert!(content(&file(folder).join("node-1")) == before, "{folder}");
    }
    assert!(!file("missing/ca.key").exists());
}

#[test]
fn certificates_are_renewed_in_each_step_of_a_rotation() {
    let directory = tempfile::tempdir().unwrap();
    let file = |folder: &str, name: &str| directory.path().join(folder).join(name);
    let read = |folder: &str, name: &str| fs::read_to_string(file(folder, name)).unwrap();
    let renew = |folder: &str| {
        let before = fs::read_to_string(file(folder, "node-1/tls.crt")).unwrap_or_default();
        success("certificate", &["1=node-a", "--folder", directory.path().join(folder).to_str().unwrap()]);
        assert_ne!(read(folder, "node-1/tls.crt"), before);
        assert_eq!(read(folder, "node-1/ca.crt"), read(folder, "ca.crt"));
        assert_eq!(content(&file(folder, "node-1")).len(), 3);
    };
    renew("old");
    renew("new");

    // During a rotation, the file has both CA certificates, and the own one may be the second.
    let both = read("old", "ca.crt") + &read("new", "ca.crt");
    for folder in ["old", "new"] {
        fs::write(file(folder, "ca.crt"), &both).unwrap();
        renew(folder);
    }

    // A missing CA certificate is issued again for the same key.
    fs::remove_file(file("new", "ca.crt")).unwrap();
    renew("new");
}
