//! `quorate certificate`.
#![allow(clippy::disallowed_types, reason = "certificates end at a time")]

use std::{
    fs,
    time::{Duration, SystemTime},
};

use quorate_tls::Authority;

use crate::common::{output, stderr, stdout};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

#[test]
fn certificates_do_not_outlive_their_authority() {
    let folder = tempfile::tempdir().unwrap();
    let certify = |days: &str| {
        let made =
            output(&["certificate", "1=node-a", "--days", days, "--folder", folder.path().to_str().unwrap()]);
        (made.status.success(), stdout(&made) + &stderr(&made))
    };
    let file = |name: &str| folder.path().join(name);
    let read = |name: &str| fs::read_to_string(file(name)).unwrap();
    assert!(certify("30").0);
    #[cfg(unix)]
    for key in ["ca.key", "node-1/tls.key"] {
        assert_eq!(crate::common::mode(&file(key)), 0o600, "{key}");
    }

    let (key, now) = (read("ca.key"), SystemTime::now());
    let authority = Authority::new(&key).unwrap();
    let old = authority.certificate(now + 60 * DAY).unwrap();
    fs::write(file("ca.crt"), &old).unwrap();
    let (done, said) = certify("30");
    assert!(done && !said.contains("was renewed") && read("ca.crt") == old, "{said}");
    let (done, said) = certify("90");
    assert!(done && said.contains("ca.crt  was renewed, because it would have expired too early"), "{said}");
    assert!(authority.end_of(&read("ca.crt")).unwrap() > now + 90 * DAY);
    assert_eq!((read("node-1/ca.crt"), read("ca.key")), (read("ca.crt"), key));

    // Another authority's certificate in the same file would be lost.
    fs::write(file("ca.crt"), old.repeat(2)).unwrap();
    let (done, said) = certify("90");
    assert!(
        !done && said.contains("the first certificate would expire before the node certificates"),
        "{said}"
    );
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
