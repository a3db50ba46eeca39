//! Connects a client to a server. The store and the `quorate` command share this. It is not part of the
//! stable API.

use std::{io, net::SocketAddr};

use tokio::net::{TcpStream, lookup_host};

use crate::{Client, Stream, host};

/// A node beyond loopback accepts only TLS, so a plaintext connection to it could only leak the password.
const NEEDS_TLS: &str =
    "this is not a loopback address, so the connection must be encrypted: pass ca.crt with --authority";

/// Connects to `HOST:PORT`. With TLS, it skips the addresses at which another server responds. Without TLS, it
/// uses only loopback addresses.
///
/// # Errors
/// The first error of TLS, or else the last error of TCP, or else that the address needs TLS.
pub async fn dial(address: &str, tls: Option<&Client>) -> io::Result<Stream> {
    let mut found: Vec<SocketAddr> = lookup_host(address).await?.collect();
    if tls.is_none() {
        found.retain(|address| address.ip().to_canonical().is_loopback());
        if found.is_empty() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, NEEDS_TLS));
        }
    }

    dial_any(host(address), found, tls).await
}

async fn dial_any(name: &str, addresses: Vec<SocketAddr>, tls: Option<&Client>) -> io::Result<Stream> {
    let mut unreachable = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    let mut rejected = None;
    for address in addresses {
        let socket = match TcpStream::connect(address).await {
            Ok(socket) => socket,
            Err(error) => {
                unreachable = error;
                continue;
            }
        };
        socket.set_nodelay(true)?;

        let Some(tls) = tls else { return Ok(Stream::Plain(socket)) };
        match tls.connect(name, socket).await {
            Ok(stream) => return Ok(stream),
            Err(error) => rejected = rejected.or(Some(error)),
        }
    }
    Err(rejected.unwrap_or(unreachable))
}

#[cfg(test)]
#[cfg(feature = "issue")]
mod tests {
    use std::{
        fs,
        time::{Duration, SystemTime},
    };

    use tokio::net::TcpListener;

    use super::{NEEDS_TLS, dial, dial_any};
    use crate::{Authority, Client, Files, Server, new_key};

    #[tokio::test]
    async fn a_client_without_tls_connects_only_to_loopback_addresses() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        for host in ["127.0.0.1", "localhost"] {
            dial(&format!("{host}:{port}"), None).await.unwrap();
        }

        // This is no loopback address, but a connection to it would only reach the listener above.
        let error = dial(&format!("0.0.0.0:{port}"), None).await.unwrap_err();
        assert_eq!(error.to_string(), NEEDS_TLS);
    }

    #[tokio::test]
    async fn a_client_tries_the_next_address_if_another_server_responds() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::in_folder(directory.path());
        let key = new_key().unwrap();
        let authority = Authority::new(&new_key().unwrap()).unwrap();
        let until = SystemTime::now() + Duration::from_secs(3600);
        fs::write(&files.authority, authority.certificate(until).unwrap()).unwrap();
        fs::write(&files.key, &key).unwrap();

        let mut addresses = Vec::new();
        for name in ["other", "wanted"] {
            let files = Files { certificate: directory.path().join(name), ..files.clone() };
            fs::write(&files.certificate, authority.sign(&key, &[name.to_owned()], until).unwrap()).unwrap();
            let server = Server::open(&files).unwrap();
            let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
            addresses.push(listener.local_addr().unwrap());
            tokio::spawn(async move { server.accept(listener.accept().await?.0).await });
        }

        let client = Client::open(&files.authority).unwrap();
        let stream = dial_any("wanted", addresses.clone(), Some(&client)).await.unwrap();
        assert_eq!(stream.socket().peer_addr().unwrap(), addresses[1]);
    }
}
