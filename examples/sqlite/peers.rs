//! Connections between nodes: an HTTP upgrade, after which both ends prove that they know the cluster's
//! secret, without sending it.
//!
//! Any holder of the secret can act as any node. The bytes after the handshake are neither encrypted nor
//! signed, so this is only for loopback.

use std::{io, net::SocketAddr, time::Duration};

use axum::{
    body::Body,
    http::{
        Request,
        header::{CONNECTION, HOST, HeaderName, UPGRADE},
    },
};
use hyper::{client::conn::http1, upgrade::OnUpgrade};
use hyper_util::rt::TokioIo;
use quorate_service::{Address, Connection, Dialer};
use ring::{
    hmac,
    rand::{SecureRandom, SystemRandom},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::Failure;

pub(super) const UPGRADE_HEADERS: [(HeaderName, &str); 2] = [(CONNECTION, "upgrade"), (UPGRADE, "quorate")];
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn loopback(address: &str) -> Result<SocketAddr, String> {
    match address.parse::<SocketAddr>() {
        Ok(parsed) if parsed.ip().is_loopback() => Ok(parsed),
        _ => Err(format!("{address} is not a loopback address like 127.0.0.1:8201; others need TLS")),
    }
}

#[derive(Clone)]
pub(super) struct Peers {
    id: u64,
    key: hmac::Key,
}

impl Peers {
    pub(super) fn new(id: u64, secret: &[u8]) -> Result<Self, Failure> {
        if secret.len() < 32 {
            return Err("the secret must have at least 32 random bytes".into());
        }
        Ok(Self { id, key: hmac::Key::new(hmac::HMAC_SHA256, secret) })
    }

    pub(super) fn dialer(&self) -> Dialer {
        let peers = self.clone();
        Dialer::new(move |peer, address| {
            let dialing = peers.clone().dial(peer, address);
            async { timeout(HANDSHAKE_TIMEOUT, dialing).await?.map_err(io::Error::other) }
        })
    }

    async fn dial(self, peer: u64, address: Address) -> Result<Connection, Failure> {
        let address = address.to_string();
        let socket = TcpStream::connect(loopback(&address)?).await?;
        socket.set_nodelay(true)?;
        // The node does not notice if only its outgoing connection stalls. Other systems lack this option.
        #[cfg(target_os = "linux")]
        socket2::SockRef::from(&socket).set_tcp_user_timeout(Some(Duration::from_secs(15)))?;

        let mut request = Request::get(format!("/peers/{}", self.id)).header(HOST, address);
        for (name, value) in UPGRADE_HEADERS {
            request = request.header(name, value);
        }

        let (mut sender, connection) = http1::handshake(TokioIo::new(socket)).await?;
        tokio::spawn(connection.with_upgrades());
        let response = sender.send_request(request.body(Body::empty())?).await?;
        self.authenticate(peer, hyper::upgrade::on(response), true).await
    }

    /// `peer` is only what the caller claims to be, until the handshake has proved it.
    pub(super) async fn accept(&self, peer: u64, upgrade: OnUpgrade) -> Result<Connection, Failure> {
        timeout(HANDSHAKE_TIMEOUT, self.authenticate(peer, upgrade, false)).await?
    }

    /// Each end sends a nonce. Then the dialer sends its proof, and gets one back only if it is valid.
    async fn authenticate(
        &self,
        peer: u64,
        upgrade: OnUpgrade,
        is_dialer: bool,
    ) -> Result<Connection, Failure> {
        let mut stream = TokioIo::new(upgrade.await?);
        let mut nonce = [0; 32];
        SystemRandom::new().fill(&mut nonce).map_err(|_| "no random numbers")?;
        stream.write_all(&nonce).await?;
        let their_nonce = read_32(&mut stream).await?;

        // A proof covers its sender's role, both ids and both nonces, so it cannot be replayed or reflected.
        let ours = [&self.id.to_be_bytes()[..], &nonce].concat();
        let theirs = [&peer.to_be_bytes()[..], &their_nonce].concat();
        let proof = hmac::sign(&self.key, &[&[u8::from(is_dialer)][..], &ours, &theirs].concat());
        let expected = [&[u8::from(!is_dialer)][..], &theirs, &ours].concat();

        if is_dialer {
            stream.write_all(proof.as_ref()).await?;
        }
        let their_proof = read_32(&mut stream).await?;
        hmac::verify(&self.key, &expected, &their_proof).map_err(|_| "wrong secret or node id")?;
        if !is_dialer {
            stream.write_all(proof.as_ref()).await?;
        }
        Ok(Connection::authenticated_as(peer, stream))
    }
}

async fn read_32(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<[u8; 32]> {
    let mut bytes = [0; 32];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}
