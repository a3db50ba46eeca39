//! `quorate certificate`.
#![allow(clippy::disallowed_types, reason = "the expiry of a certificate is a wall-clock time")]

use std::{
    fs,
    time::{Duration, SystemTime},
};

use quorate_tls::Authority;

use crate::common::{assert_contains, output, stderr, stdout};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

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
