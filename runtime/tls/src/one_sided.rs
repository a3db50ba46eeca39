//! TLS where only the server presents a certificate.

use std::{io, path::Path, sync::Arc, time::Duration};

use tokio::net::TcpStream;
use tokio_rustls::{
    TlsAcceptor, TlsConnector,
    rustls::{
        CertificateError, ClientConfig, Error, InvalidMessage, ServerConfig, SupportedProtocolVersion,
        client::Resumption,
        crypto::{CryptoProvider, ring},
        pki_types::{ServerName, UnixTime},
        version::TLS13,
    },
};

use crate::{
    Files, Stream, TlsError,
    error::is_authority_as_end_entity,
    files::Content,
    renewed::{Renewed, Turn},
    validity::Validity,
};

pub(crate) const VERSIONS: &[&SupportedProtocolVersion] = &[&TLS13];

#[allow(
    deprecated,
    reason = "rustls prefers aws-lc, which also has post-quantum algorithms, but takes longer to build than all of quorate"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// A host name, an IP address, or any other name of letters, digits, hyphens and dots.
pub(crate) fn name(text: &str) -> Result<ServerName<'static>, TlsError> {
    ServerName::try_from(text.to_owned()).map_err(|_| TlsError::Name { name: text.to_owned() })
}

/// Adds a plain explanation to the most common TLS errors. Use it on a connection's first read, which is
/// where a rejected client certificate is reported.
pub fn explain(error: io::Error) -> io::Error {
    let source = error.get_ref().and_then(|source| source.downcast_ref());
    let plain = match source {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => "the other side does not use TLS",
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)) => {
            "no trusted certificate authority has signed the other side's certificate"
        }
        Some(Error::InvalidCertificate(reason)) if is_authority_as_end_entity(reason) => {
            "the other side presents a CA certificate as its own: it needs one with CA:FALSE, signed by that CA"
        }
        Some(Error::AlertReceived(alert)) => {
            let plain = format!("the other side rejected this connection ({alert:?}), and its log says why");
            return io::Error::new(io::ErrorKind::InvalidData, plain);
        }
        _ => return error,
    };
    io::Error::new(io::ErrorKind::InvalidData, plain)
}

/// A TLS server without client certificates. Clients must authenticate in another way.
///
/// The files are reloaded for each new connection.
#[derive(Debug)]
pub struct Server {
    current: Renewed<Current, 2>,
}

/// What a server makes of its files.
struct Current {
    config: Arc<ServerConfig>,
    /// The validity period of the certificate in the chain that expires first.
    validity: Option<Validity>,
}

impl Server {
    /// Reads the certificate and the key; the CA file is not needed. A certificate outside its validity
    /// period is served at startup, because some clients do not check it, but replaces no other on reload.
    ///
    /// # Errors
    /// [`TlsError`], for the first problem with the files.
    pub fn open(files: &Files) -> Result<Self, TlsError> {
        let paths = [files.certificate.clone(), files.key.clone()];
        Ok(Self { current: Renewed::new(paths, Box::new(Self::read))? })
    }

    /// When the current certificate or one of its intermediate certificates expires, as the time since the
    /// Unix epoch. The server does not know the CA certificate that its clients trust.
    pub fn expiry(&self) -> Duration {
        Duration::from_secs(self.current.get().validity.map_or(0, |validity| validity.end))
    }

    /// The time until [the expiry](Self::expiry).
    pub fn remaining(&self) -> Duration {
        self.expiry().saturating_sub(Duration::from_secs(UnixTime::now().as_secs()))
    }

    /// Whether the certificate is due for renewal: a third of its lifetime is left, or two weeks if that is
    /// less.
    pub fn is_ending(&self) -> bool {
        self.current.get().validity.is_some_and(|validity| validity.needs_renewal(UnixTime::now().as_secs()))
    }

    /// Accepts a connection.
    ///
    /// # Errors
    /// If the client does not speak TLS or does not trust the certificate, or the connection breaks.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<Stream> {
        let config = Arc::clone(&self.current.get().config);
        let stream = TlsAcceptor::from(config).accept(stream).await.map_err(explain)?;
        Ok(Stream::Secured(Box::new(stream.into())))
    }

    fn read([certificate, key]: &[Content; 2], turn: Turn) -> Result<Current, TlsError> {
        match certificate.check_life(UnixTime::now()) {
            Err(error) if turn == Turn::First => {
                tracing::warn!(%error, "clients that check the certificate will not connect");
            }
            checked => checked?,
        }

        let mismatch = |source| {
            if certificate.is_reversed_chain() {
                certificate.begins_with_authority()
            } else {
                key.invalid(source)
            }
        };
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(VERSIONS)
            .map_err(|source| certificate.invalid(source))?
            .with_no_client_auth()
            .with_single_cert(certificate.certificates()?, key.key()?)
            .map_err(mismatch)?;

        let chain = certificate.certificates()?;
        let validity =
            chain.iter().filter_map(|link| Validity::of(link).ok()).min_by_key(|validity| validity.end);
        Ok(Current { config: Arc::new(config), validity })
    }
}

/// Returns the host part of an address such as `node-a:7001` or `[::1]:7001`, to match against a certificate.
pub fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

/// A TLS client without a certificate of its own.
#[derive(Clone, Debug)]
pub struct Client {
    config: Arc<ClientConfig>,
}

impl Client {
    /// Trusts the certificate authorities in this PEM file, which is read only once.
    ///
    /// # Errors
    /// [`TlsError`], if the file has no usable certificate.
    pub fn open(authority: &Path) -> Result<Self, TlsError> {
        let authority = Content::read(authority);
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(VERSIONS)
            .map_err(|source| authority.invalid(source))?
            .with_root_certificates(authority.authorities(UnixTime::now())?)
            .with_no_client_auth();

        // A resumed session would not check the server's certificate again, which may have expired.
        config.resumption = Resumption::disabled();
        Ok(Self { config: Arc::new(config) })
    }

    /// Connects to the server whose certificate has this host name or IP address.
    ///
    /// # Errors
    /// If the server presents no such certificate, or the connection breaks.
    pub async fn connect(&self, to: &str, stream: TcpStream) -> io::Result<Stream> {
        let to = name(to).map_err(io::Error::other)?;
        let stream =
            TlsConnector::from(Arc::clone(&self.config)).connect(to, stream).await.map_err(explain)?;
        Ok(Stream::Secured(Box::new(stream.into())))
    }
}
