//! Files that cannot be used.

use std::{
    fs,
    time::{Duration, SystemTime},
};

use quorate_tls::{Client, Files, Mutual, Server, TlsError, new_key};
use x509_parser::pem::parse_x509_pem;

use crate::authority::{issue, issue_until, new_authority};

const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_hours(24);

fn rejection(files: &Files, name: &str) -> String {
    Mutual::open(files, name).unwrap_err().to_string()
}

#[test]
fn a_certificate_authority_expires_with_its_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let now = SystemTime::now();
    let files = issue_until(&authority, now + 90 * DAY, "one.internal", folder.path());
    let expired = authority.certificate(now - Duration::from_secs(9)).unwrap();
    let for_20_days = authority.certificate(now + 20 * DAY).unwrap();
    let for_10_years = authority.certificate(now + 3650 * DAY).unwrap();

    fs::write(&files.authority, &for_10_years).unwrap();
    let node = Mutual::open(&files, "one.internal").unwrap();
    assert!(!node.is_ending());
    assert!(node.remaining() > 89 * DAY);

    fs::write(&files.authority, format!("{expired}{for_20_days}")).unwrap();
    assert!(!node.is_ending());
    assert!(node.remaining() <= 20 * DAY);
    assert!(!node.outlasts(21 * DAY));

    fs::write(&files.authority, &expired).unwrap();
    for error in [rejection(&files, "one.internal"), Client::open(&files.authority).unwrap_err().to_string()]
    {
        assert!(error.ends_with("ca.crt: the CA certificate has expired"), "{error}");
    }
}

#[test]
fn a_new_one_day_certificate_needs_no_renewal() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let tomorrow = SystemTime::now() + DAY;
    let files = issue_until(&authority, tomorrow, "one.internal", folder.path());
    fs::write(&files.authority, authority.certificate(tomorrow).unwrap()).unwrap();
    assert!(!Mutual::open(&files, "one.internal").unwrap().is_ending());
}

#[test]
fn each_certificate_has_a_unique_serial_number() {
    let authority = new_authority();
    let key = new_key().unwrap();
    let until = SystemTime::UNIX_EPOCH + Duration::from_secs(4_000_000_000);
    let sign = || authority.sign(&key, &["one.internal".to_owned()], until).unwrap();
    let own = || authority.certificate(until).unwrap();
    let mut numbers = [sign(), sign(), own(), own()].map(|text| {
        let (_, pem) = parse_x509_pem(text.as_bytes()).unwrap();
        pem.parse_x509().unwrap().raw_serial().to_vec()
    });
    numbers.sort();
    assert!(numbers.windows(2).all(|pair| pair[0] != pair[1]), "{numbers:?}");

    assert_eq!(authority.end_of(&own()), Some(until));
    assert_eq!(new_authority().end_of(&own()), None);
}

#[test]
fn each_mistake_in_the_files_has_an_error_that_names_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let first = folder.path().join("first");
    let second = folder.path().join("second");
    let authority = new_authority();
    let other = new_authority();
    let files = issue(&authority, "one.internal", &first);
    let good = Mutual::open(&files, "one.internal").unwrap(); // for an hour
    assert!(good.outlasts(HOUR / 2));
    assert!(!good.outlasts(2 * HOUR));

    let error = rejection(&files, "two.internal");
    assert!(error.contains("tls.crt") && error.contains("not valid for name \"two.internal\""), "{error}");
    assert!(matches!(Mutual::open(&files, "no name"), Err(TlsError::Name { .. })));

    let key = new_key().unwrap();
    assert!(authority.sign(&key, &["no name".to_owned()], SystemTime::now()).is_err());

    let expired = issue_until(
        &authority,
        SystemTime::UNIX_EPOCH + Duration::from_secs(1 << 30),
        "one.internal",
        &second,
    );
    let error = rejection(&expired, "one.internal");
    assert!(error.contains("tls.crt") && error.contains("expired"), "{error}");

    let foreign = Files { authority: issue(&other, "one.internal", &second).authority, ..files.clone() };
    let error = rejection(&foreign, "one.internal");
    let expected =
        format!("first{}tls.crt is not signed by a certificate authority in", std::path::MAIN_SEPARATOR);
    assert!(error.contains(&expected), "{error}");

    let mixed = Files { key: second.join("tls.key"), ..files.clone() };
    let error = rejection(&mixed, "one.internal");
    assert!(error.contains("tls.key"), "{error}");
    assert!(Server::open(&mixed).is_err());

    let swapped = Files { key: files.certificate.clone(), ..files.clone() };
    assert!(rejection(&swapped, "one.internal").contains("tls.crt has no private key"));
    fs::write(&files.authority, "nothing").unwrap();
    assert!(rejection(&files, "one.internal").contains("ca.crt has no certificate in PEM format"));
    assert!(Client::open(&files.authority).is_err());
    fs::remove_file(&files.authority).unwrap();
    assert!(
        matches!(Mutual::open(&files, "one.internal"), Err(TlsError::Unreadable { path, .. }) if path == files.authority)
    );
}

#[test]
fn an_appended_certificate_is_used_however_the_files_were_joined() {
    let directory = tempfile::tempdir().unwrap();
    let files = issue(&new_authority(), "one.internal", directory.path());
    let new = fs::read_to_string(&files.authority).unwrap();
    let old = new_authority().certificate(SystemTime::now() + HOUR).unwrap();
    let without_newline = old.trim_end();
    let utf16: Vec<u8> = format!("\u{feff}{new}").encode_utf16().flat_map(u16::to_le_bytes).collect();

    let joined = [
        ("no final newline", format!("{without_newline}{new}").into_bytes()),
        ("a space", format!("{without_newline} {new}").into_bytes()),
        ("a byte order mark", format!("{old}\u{feff}{new}").into_bytes()),
        ("indentation", format!("{old}  {}", new.replace('\n', "\n  ")).into_bytes()),
        ("UTF-16 after UTF-8", [without_newline.as_bytes(), &utf16].concat()),
    ];

    for (case, bytes) in joined {
        fs::write(&files.authority, bytes).unwrap();
        let opened = Mutual::open(&files, "one.internal");
        assert!(opened.is_ok(), "{case}: {opened:?}");
    }
}

#[test]
fn a_certificate_that_is_commented_out_is_not_trusted() {
    let directory = tempfile::tempdir().unwrap();
    let files = issue(&new_authority(), "one.internal", directory.path());
    let own = fs::read_to_string(&files.authority).unwrap();
    let other = new_authority().certificate(SystemTime::now() + HOUR).unwrap();

    fs::write(&files.authority, format!("{other}# {own}")).unwrap();
    assert!(matches!(Mutual::open(&files, "one.internal"), Err(TlsError::Foreign { .. })));
}

#[test]
fn the_error_for_a_reversed_chain_says_which_certificate_comes_first() {
    const ADVICE: &str = "tls.crt begins with a CA certificate: put the node's own certificate";
    let directory = tempfile::tempdir().unwrap();
    let files = issue(&new_authority(), "one.internal", directory.path());
    let authority = fs::read_to_string(&files.authority).unwrap();
    let own = fs::read_to_string(&files.certificate).unwrap();

    fs::write(&files.certificate, format!("{authority}{own}")).unwrap();
    for error in [rejection(&files, "one.internal"), Server::open(&files).unwrap_err().to_string()] {
        assert!(error.contains(ADVICE), "{error}");
    }

    fs::write(&files.certificate, authority).unwrap();
    let error = rejection(&files, "one.internal");
    assert!(error.contains(ADVICE), "{error}");
}

#[test]
fn a_server_expires_with_the_earliest_certificate_of_its_current_chain() {
    let directory = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let files = issue_until(&authority, SystemTime::now() + 90 * DAY, "one.internal", directory.path());
    let server = Server::open(&files).unwrap();
    assert!(!server.is_ending() && server.remaining() > 89 * DAY);

    let own = fs::read_to_string(&files.certificate).unwrap();
    let expired = authority.certificate(SystemTime::UNIX_EPOCH + 10_000 * DAY).unwrap();
    fs::write(&files.certificate, own + &expired).unwrap();
    assert_eq!(server.expiry(), 10_000 * DAY);
    assert!(server.is_ending() && server.remaining().is_zero());
}
