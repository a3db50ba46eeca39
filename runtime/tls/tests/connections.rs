//! Connections over loopback.

use std::{fs, io, time::SystemTime};

use quorate_tls::{Client, Files, Mutual, Server, Stream, explain};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::rustls::HandshakeKind;

use crate::authority::{issue, issue_until, new_authority};

const ONE: &str = "one.internal";
const TWO: &str = "two.internal";

/// The connecting and the accepting end of a TCP connection.
async fn sockets() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (outgoing, incoming) =
        tokio::join!(TcpStream::connect(listener.local_addr().unwrap()), listener.accept());
    let (incoming, _) = incoming.unwrap();
    (outgoing.unwrap(), incoming)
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
async fn greet(outgoing: io::Result<Stream>, incoming: io::Result<Stream>) -> io::Result<Stream> {
    let mut outgoing = outgoing?;
    let mut incoming = incoming?;
    send(&mut outgoing, &mut incoming).await?;
    send(&mut incoming, &mut outgoing).await?;
    Ok(incoming)
}

/// Connects `from` to `to`, which is expected to be `name`.
async fn connect_and_greet(from: &Mutual, to: &Mutual, name: &str) -> io::Result<Stream> {
    let (outgoing, incoming) = sockets().await;
    let (outgoing, incoming) = tokio::join!(from.connect(name, outgoing), to.accept(incoming));
    greet(outgoing, incoming).await
}

#[tokio::test]
async fn both_sides_know_each_other_by_name() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let open = |name| Mutual::open(&issue(&authority, name, &folder.path().join(name)), name).unwrap();
    let one = open(ONE);
    let two = open(TWO);
    let incoming = connect_and_greet(&one, &two, TWO).await.unwrap();
    assert!(incoming.shows(ONE));
    assert!(!incoming.shows(TWO));

    let error = connect_and_greet(&one, &two, ONE).await.unwrap_err().to_string();
    assert!(error.contains("not valid for name \"one.internal\""), "{error}");
}

#[tokio::test]
async fn certificates_of_another_authority_are_rejected_on_both_sides() {
    let folder = tempfile::tempdir().unwrap();
    let ours = new_authority();
    let theirs = new_authority();
    let one = Mutual::open(&issue(&ours, ONE, &folder.path().join(ONE)), ONE).unwrap();
    let two = issue(&theirs, TWO, &folder.path().join(TWO));
    assert!(connect_and_greet(&one, &Mutual::open(&two, TWO).unwrap(), TWO).await.is_err());

    // The client alone trusts both authorities.
    let both = folder.path().join("both.crt");
    let authorities = [&two.authority, &Files::in_folder(folder.path().join(ONE)).authority];
    fs::write(&both, authorities.map(|file| fs::read(file).unwrap()).concat()).unwrap();
    let trusting = Mutual::open(&Files { authority: both, ..two }, TWO).unwrap();
    let (outgoing, incoming) = sockets().await;
    let (outgoing, incoming) = tokio::join!(trusting.connect(ONE, outgoing), one.accept(incoming));
    incoming.unwrap_err();
    let rejection = explain(outgoing.unwrap().read_u8().await.unwrap_err()).to_string();
    assert!(rejection.contains("rejected this connection (UnknownCA), and its log says why"), "{rejection}");
}

#[tokio::test]
async fn a_client_without_a_certificate_reaches_a_server_but_no_node() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let files = issue(&authority, ONE, folder.path());
    let client = Client::open(&files.authority).unwrap();

    let (outgoing, incoming) = sockets().await;
    let server = Server::open(&files).unwrap();
    let (outgoing, incoming) = tokio::join!(client.connect(ONE, outgoing), server.accept(incoming));
    assert!(!greet(outgoing, incoming).await.unwrap().shows(ONE));

    let (outgoing, incoming) = sockets().await;
    let node = Mutual::open(&files, ONE).unwrap();
    let (_outgoing, incoming) = tokio::join!(client.connect(ONE, outgoing), node.accept(incoming));
    incoming.unwrap_err();
}

/// A resumed session would be accepted even after the certificate has expired.
#[tokio::test]
async fn a_client_checks_the_certificate_on_each_connection() {
    let directory = tempfile::tempdir().unwrap();
    let files = issue(&new_authority(), ONE, directory.path());
    let client = Client::open(&files.authority).unwrap();
    let server = Server::open(&files).unwrap();

    for _ in 0..2 {
        let (outgoing, incoming) = sockets().await;
        let (outgoing, incoming) = tokio::join!(client.connect(ONE, outgoing), server.accept(incoming));
        let Stream::Secured(stream) = greet(outgoing, incoming).await.unwrap() else { panic!("no TLS") };
        assert_eq!(stream.get_ref().1.handshake_kind(), Some(HandshakeKind::Full));
    }
}

#[tokio::test]
async fn a_side_without_tls_is_named_as_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let authority = new_authority();
    let node = Mutual::open(&issue(&authority, ONE, folder.path()), ONE).unwrap();
    let (mut outgoing, incoming) = sockets().await;
    let (_, incoming) = tokio::join!(outgoing.write_all(b"PING\r\n"), node.accept(incoming));
    assert_eq!(incoming.unwrap_err().to_string(), "the other side does not use TLS");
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
    connect_and_greet(&one, &two, TWO).await.unwrap();

    let certificate = Files::in_folder(&second).certificate;
    for broken in ["", "-----BEGIN CERTIFICATE-----"] {
        fs::write(&certificate, broken).unwrap();
        connect_and_greet(&one, &two, TWO).await.unwrap();
    }
    fs::remove_file(certificate).unwrap();
    connect_and_greet(&one, &two, TWO).await.unwrap();

    issue(&new, TWO, &second);
    connect_and_greet(&one, &two, TWO).await.unwrap_err();
    issue(&new, ONE, &first);
    connect_and_greet(&one, &two, TWO).await.unwrap();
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

    let (outgoing, incoming) = sockets().await;
    let (outgoing, incoming) = tokio::join!(client.connect(ONE, outgoing), server.accept(incoming));
    greet(outgoing, incoming).await.unwrap();
    connect_and_greet(&node, &node, ONE).await.unwrap();

    // A server still starts with an expired certificate, because some clients do not check it.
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

    let (outgoing, incoming) = sockets().await;
    let (outgoing, incoming) = tokio::join!(client.connect(ONE, outgoing), server.accept(incoming));
    greet(outgoing, incoming).await.unwrap();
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

    let (outgoing, incoming) = sockets().await;
    let (outgoing, _) = tokio::join!(client.connect(ONE, outgoing), server.accept(incoming));
    let error = outgoing.unwrap_err().to_string();
    assert!(error.contains("presents a CA certificate as its own"), "{error}");
}
