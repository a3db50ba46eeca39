//! Hosts with mutual TLS.

use std::{
    fs,
    time::{Duration, SystemTime},
};

use crate::{
    common::{CLUSTER, Cluster, loopback, soon, wait_until},
    network::capture_introduction,
};
use quorate_host::{AddressError, CertificateFiles, Identity, Listener, Network, OpenError, TlsError};
use quorate_machine::NodeId;
use quorate_tls::{Authority, Mutual, new_key};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

pub(crate) fn name(node: u64) -> String {
    Identity { cluster: CLUSTER.into(), node: NodeId(node) }.certificate_name()
}

/// The certificate files of a node, in a directory of their own.
pub(crate) fn issue(cluster: &Cluster, authority: &Authority, node: u64) -> CertificateFiles {
    let folder = cluster.folder.path().join(format!("certificates-{node}"));
    let until = SystemTime::now() + Duration::from_secs(3600);
    let key = new_key().unwrap();
    let files = CertificateFiles::in_folder(&folder);
    fs::create_dir_all(folder).unwrap();
    fs::write(&files.authority, authority.certificate(until).unwrap()).unwrap();
    fs::write(&files.certificate, authority.sign(&key, &[name(node)], until).unwrap()).unwrap();
    fs::write(&files.key, key).unwrap();
    files
}

#[tokio::test]
async fn hosts_with_certificates_commit_writes() {
    let mut cluster = Cluster::new(3);
    let authority = Authority::new(&new_key().unwrap()).unwrap();
    let mut nodes = Vec::new();
    for node in 1..=3 {
        let network = Network::default().with_certificates(issue(&cluster, &authority, node));
        let listener = cluster.listener(node);
        nodes.push(cluster.open_on(&network, cluster.config(node), listener).unwrap().start());
    }

    for value in 1..=100 {
        assert_eq!(nodes[0].write(value).await.number, value);
    }

    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test]
async fn the_metrics_have_the_expiry_of_the_certificate_in_use() {
    let mut cluster = Cluster::new(2);
    let without_tls = cluster.open(2).unwrap().host.metrics();
    assert!(!without_tls.prometheus().contains("quorate_certificate"));

    let authority = Authority::new(&new_key().unwrap()).unwrap();
    let files = issue(&cluster, &authority, 1);
    let renew_ca = |minutes: u64| {
        let until = SystemTime::now() + Duration::from_secs(60 * minutes);
        fs::write(&files.authority, authority.certificate(until).unwrap()).unwrap();
        let seconds = until.duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
        format!("\nquorate_certificate_expiry_timestamp_seconds {seconds}\n")
    };

    let sample = renew_ca(10);
    let network = Network::default().with_certificates(files.clone());
    let listener = cluster.listener(1);
    let mut scrapes = tokio::time::interval(Duration::from_millis(100));
    let node = cluster.open_on(&network, cluster.config(1), listener).unwrap().start();
    assert!(node.metrics.prometheus().contains(&sample));

    wait_until("a running host", || node.metrics.dials_failed() > 1).await;
    let sample = renew_ca(20);
    let renewal = async {
        while !node.metrics.prometheus().contains(&sample) {
            scrapes.tick().await;
        }
    };

    soon("the new expiry", renewal).await;
    node.stop().await;
}

#[tokio::test]
pub(crate) async fn a_node_is_rejected_with_the_certificate_of_another_or_without_any() {
    let mut cluster = Cluster::new(3);
    let authority = Authority::new(&new_key().unwrap()).unwrap();
    let network = Network::default().with_certificates(issue(&cluster, &authority, 1));
    let listener = cluster.listener(1);
    let node = cluster.open_on(&network, cluster.config(1), listener).unwrap().start();
    let address = cluster.addresses[&NodeId(1)];

    let introduction = capture_introduction(&cluster).await; // of node 2
    let third = Mutual::open(&issue(&cluster, &authority, 3), &name(3)).unwrap();
    let socket = TcpStream::connect(address).await.unwrap();
    let mut stream = third.connect(&name(1), socket).await.unwrap();
    stream.write_all(&introduction).await.unwrap();
    stream.flush().await.unwrap();

    let accepted = || node.metrics.connections_accepted() > 0;
    wait_until("an answer", || node.metrics.refused_certificate() == 1 || accepted()).await;
    assert!(!accepted(), "the certificate of node 3 was accepted as that of node 2");

    let mut rest = Vec::new();
    let _ = soon("the end", stream.read_to_end(&mut rest)).await;

    let malformed = node.metrics.refused_malformed();
    let unsecured = cluster.start(2);
    wait_until("a rejected node without TLS", || node.metrics.refused_malformed() > malformed).await;
    assert_eq!(node.metrics.connections_accepted(), 0);

    unsecured.stop().await;
    node.stop().await;
}

#[test]
pub(crate) fn addresses_beyond_loopback_need_certificates() {
    let mut cluster = Cluster::new(2);
    let authority = Authority::new(&new_key().unwrap()).unwrap();
    drop(cluster.listener(1));
    let everywhere = || Listener::bind_any(([0, 0, 0, 0], 0).into()).unwrap();
    let config = cluster.config(1);
    let opened = cluster.open_with(config.clone(), everywhere());
    assert!(matches!(opened, Err(OpenError::Address(AddressError::NotLoopback { .. }))));

    let remote = Network::new([(NodeId(2), "192.0.2.1:7102".parse().unwrap())]);
    let opened = cluster.open_on(&remote, config.clone(), Listener::bind(loopback()).unwrap());
    assert!(matches!(opened, Err(OpenError::Address(AddressError::NotLoopback { .. }))));

    let wrong = remote.clone().with_certificates(issue(&cluster, &authority, 2));
    let opened = cluster.open_on(&wrong, config.clone(), everywhere());
    assert!(matches!(opened, Err(OpenError::Tls(TlsError::Unacceptable { .. }))));
    assert!(!cluster.data(1).exists());

    cluster.open_on(&remote.with_certificates(issue(&cluster, &authority, 1)), config, everywhere()).unwrap();
}

#[tokio::test]
async fn metrics_are_not_served_beyond_loopback() {
    let everywhere = Listener::bind_any(([0, 0, 0, 0], 0).into()).unwrap();
    let error = quorate_host::serve_metrics(everywhere, String::new).await.unwrap_err();
    assert!(error.to_string().contains("is not a loopback address"), "{error}");
}
