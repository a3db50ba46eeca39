//! Connections over loopback.

use std::{fs, io, time::SystemTime};

use quorate_tls::{Client, Files, Mutual, Server, Stream, explain};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use crate::authority::{issue, issue_until, new_authority};

const ONE: &str = "one.internal";
const TWO: &str = "two.internal";

async fn sockets() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (called, accepted) =
        tokio::join!(TcpStream::connect(listener.local_addr().unwrap()), listener.accept());
    (called.unwrap(), accepted.unwrap().0)
}

async fn send(from: &mut Stream, to: &mut Stream) -> io::Result<()> {
    from.write_all(b"hello").await?;
    from.flush().await?;
    let mut word = [0; 5];
    to.read_exact(&mut word).await?;
    assert_eq!(&word, b"hello");
    Ok(())
}

/// Sends a word each way, and returns the accepting side.
async fn greet(called: io::Result<Stream>, accepted: io::Result<Stream>) -> io::Result<Stream> {
    let mut called = called?;
    let mut accepted = accepted?;
    send(&mut called, &mut accepted).await?;
    send(&mut accepted, &mut called).await?;
    Ok(accepted)
}

/// Connects `from` to `to`, which is expected to be `name`.
async fn meet(from: &Mutual, to: &Mutual, name: &str) -> io::Result<Stream> {
    let (called, accepted) = sockets().await;
    let (called, accepted) = tokio::join!(from.connect(name, called), to.accept(accepted));
    greet(called, accepted).await
}

#[tokio::test]
async fn both_sides_know_each_other_by_name() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let open = |name| Mutual::open(&issue(&authority, name, &folder.path().join(name)), name).unwrap();
    let one = open(ONE);
    let two = open(TWO);
    let accepted = meet(&one, &two, TWO).await.unwrap();
    assert!(accepted.shows(ONE) && !accepted.shows(TWO));

    let error = meet(&one, &two, ONE).await.unwrap_err().to_string();
    assert!(error.contains("not valid for name \"one.internal\""), "{error}");
}

#[tokio::test]
async fn certificates_of_another_authority_are_rejected_on_both_sides() {
    let folder = tempfile::tempdir().unwrap();
    let ours = new_authority();
    let theirs = new_authority();
    let one = Mutual::open(&issue(&ours, ONE, &folder.path().join(ONE)), ONE).unwrap();
    let two = issue(&theirs, TWO, &folder.path().join(TWO));
    assert!(meet(&one, &Mutual::open(&two, TWO).unwrap(), TWO).await.is_err());

    // The client alone trusts both authorities.
    let both = folder.path().join("both.crt");
    let authorities = [&two.authority, &Files::in_folder(folder.path().join(ONE)).authority];
    fs::write(&both, authorities.map(|file| fs::read(file).unwrap()).concat()).unwrap();
    let trusting = Mutual::open(&Files { authority: both, ..two }, TWO).unwrap();
    let (called, accepted) = sockets().await;
    let (called, accepted) = tokio::join!(trusting.connect(ONE, called), one.accept(accepted));
    accepted.unwrap_err();
    let refused = explain(called.unwrap().read_u8().await.unwrap_err()).to_string();
    assert!(refused.contains("rejected this connection (UnknownCA), and its log says why"), "{refused}");
}

#[tokio::test]
async fn a_client_without_a_certificate_reaches_a_server_but_no_node() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let files = issue(&authority, ONE, folder.path());
    let client = Client::open(&files.authority).unwrap();

    let (called, accepted) = sockets().await;
    let server = Server::open(&files).unwrap();
    let (called, accepted) = tokio::join!(client.connect(ONE, called), server.accept(accepted));
    assert!(!greet(called, accepted).await.unwrap().shows(ONE));

    let (called, accepted) = sockets().await;
    let node = Mutual::open(&files, ONE).unwrap();
    let (_called, accepted) = tokio::join!(client.connect(ONE, called), node.accept(accepted));
    accepted.unwrap_err();
}

#[tokio::test]
async fn a_side_without_tls_is_named_as_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let node = Mutual::open(&issue(&authority, ONE, folder.path()), ONE).unwrap();
    let (mut called, accepted) = sockets().await;
    let (_, accepted) = tokio::join!(called.write_all(b"PING\r\n"), node.accept(accepted));
    assert_eq!(accepted.unwrap_err().to_string(), "the other side does not use TLS");
}

#[tokio::test]
async fn new_files_are_used_immediately_and_broken_ones_never() {
    let folder = tempfile::tempdir().unwrap();
    let old = new_authority();
    let new = new_authority();
    let first = folder.path().join(ONE);
    let second = folder.path().join(TWO);
    let one = Mutual::open(&issue(&old, ONE, &first), ONE).unwrap();
    let two = Mutual::open(&issue(&old, TWO, &second), TWO).unwrap();
    meet(&one, &two, TWO).await.unwrap();

    let certificate = Files::in_folder(&second).certificate;
    for broken in ["", "-----BEGIN CERTIFICATE-----"] {
        fs::write(&certificate, broken).unwrap();
        meet(&one, &two, TWO).await.unwrap();
    }
    fs::remove_file(certificate).unwrap();
    meet(&one, &two, TWO).await.unwrap();

    issue(&new, TWO, &second);
    meet(&one, &two, TWO).await.unwrap_err();
    issue(&new, ONE, &first);
    meet(&one, &two, TWO).await.unwrap();
}

#[tokio::test]
async fn an_expired_certificate_does_not_replace_one_that_works() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let files = issue(&authority, ONE, folder.path());
    let client = Client::open(&files.authority).unwrap();
    let server = Server::open(&files).unwrap();
    let node = Mutual::open(&files, ONE).unwrap();
    issue_until(&authority, SystemTime::UNIX_EPOCH, ONE, folder.path());

    let (called, accepted) = sockets().await;
    let (called, accepted) = tokio::join!(client.connect(ONE, called), server.accept(accepted));
    greet(called, accepted).await.unwrap();
    meet(&node, &node, ONE).await.unwrap();
    // Some clients do not check it, so it is better than none.
    Server::open(&files).unwrap();
}

#[tokio::test]
async fn a_certificate_that_is_not_valid_yet_does_not_replace_one_that_works() {
    let folder = tempfile::tempdir().unwrap();
    let files = issue(&new_authority(), ONE, folder.path());
    let client = Client::open(&files.authority).unwrap();
    let server = Server::open(&files).unwrap();

    let key = rcgen::KeyPair::from_pem(&fs::read_to_string(&files.key).unwrap()).unwrap();
    let mut early = rcgen::CertificateParams::new([ONE.to_owned()]).unwrap();
    early.not_before = rcgen::date_time_ymd(3000, 1, 1);
    fs::write(&files.certificate, early.self_signed(&key).unwrap().pem()).unwrap();

    let (called, accepted) = sockets().await;
    let (called, accepted) = tokio::join!(client.connect(ONE, called), server.accept(accepted));
    greet(called, accepted).await.unwrap();
}

#[tokio::test]
async fn a_server_that_presents_a_ca_certificate_is_named_as_the_cause() {
    let directory = tempfile::tempdir().unwrap();
    let files = issue(&new_authority(), ONE, directory.path());
    let key = rcgen::KeyPair::from_pem(&fs::read_to_string(&files.key).unwrap()).unwrap();
    let mut own = rcgen::CertificateParams::new([ONE.to_owned()]).unwrap();
    own.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    fs::write(&files.certificate, own.self_signed(&key).unwrap().pem()).unwrap();
    let client = Client::open(&files.certificate).unwrap();
    let server = Server::open(&files).unwrap();

    let (called, accepted) = sockets().await;
    let (called, _) = tokio::join!(client.connect(ONE, called), server.accept(accepted));
    let error = called.unwrap_err().to_string();
    assert!(error.contains("presents a CA certificate as its own"), "{error}");
}
