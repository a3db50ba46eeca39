//! Certificates for the tests, and the limit of their lifetime.

use std::{
    fs,
    path::Path,
    time::{Duration, SystemTime},
};

use quorate_tls::{Authority, Files, new_key};

const HOUR: Duration = Duration::from_secs(3600);

pub(crate) fn new_authority() -> Authority {
    Authority::new(&new_key().unwrap()).unwrap()
}

/// Writes the files of a node whose certificate ends at the given time.
pub(crate) fn issue_until(authority: &Authority, until: SystemTime, name: &str, folder: &Path) -> Files {
    let key = new_key().unwrap();
    fs::create_dir_all(folder).unwrap();
    let files = Files::in_folder(folder);
    fs::write(&files.authority, authority.certificate(SystemTime::now() + HOUR).unwrap()).unwrap();
    fs::write(&files.certificate, authority.sign(&key, &[name.to_owned()], until).unwrap()).unwrap();
    fs::write(&files.key, key).unwrap();
    files
}

pub(crate) fn issue(authority: &Authority, name: &str, folder: &Path) -> Files {
    issue_until(authority, SystemTime::now() + HOUR, name, folder)
}

#[test]
fn an_expiry_after_the_year_9999_is_an_error() {
    let authority = new_authority();
    let latest = SystemTime::UNIX_EPOCH + Duration::from_secs(253_402_300_799);
    let certificate = authority.certificate(latest).unwrap();
    assert_eq!(authority.end_of(&certificate), Some(latest));

    let too_late = latest + Duration::from_secs(1);
    assert!(authority.certificate(too_late).is_err());
    assert!(authority.sign(&new_key().unwrap(), &[], too_late).is_err());
}
