use std::{io, sync::Arc, time::Duration};

use tokio::net::TcpStream;
use tokio_rustls::{
    TlsAcceptor, TlsConnector,
    rustls::{
        CertificateError, ClientConfig, Error, ServerConfig,
        client::{Resumption, WebPkiServerVerifier, danger::ServerCertVerifier as _},
        pki_types::{ServerName, UnixTime},
        server::{NoServerSessionStorage, WebPkiClientVerifier, danger::ClientCertVerifier},
    },
};

use crate::{
    Files, Stream, TlsError,
    error::is_authority_as_end_entity,
    files::Content,
    one_sided::{VERSIONS, explain, name, provider},
    renewed::Renewed,
    validity::Validity,
};

/// Mutual TLS (mTLS) between peers. Each side accepts only certificates from the cluster's certificate
/// authority (CA), and can check the name in the other's.
///
/// The files are reloaded for each new connection.
#[doc(alias = "mTLS")]
#[derive(Debug)]
pub struct Mutual {
    configs: Renewed<Configs, 3>,
}

struct Configs {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    own: Own,
    validity: Option<Validity>,
}

/// The own certificate, and what others check it with.
struct Own {
    name: ServerName<'static>,
    certificate: Content,
    authority: Content,
}

/// The verifiers of certificates.
struct Checks {
    servers: Arc<WebPkiServerVerifier>,
    clients: Arc<dyn ClientCertVerifier>,
}

impl Mutual {
    /// Reads the files, and checks that peers will accept the certificate under the name `own`.
    ///
    /// # Errors
    /// [`TlsError`], for the first problem with the files.
    pub fn open(files: &Files, own: &str) -> Result<Self, TlsError> {
        let name = name(own)?;
        let paths = [files.authority.clone(), files.certificate.clone(), files.key.clone()];
        let configs = Renewed::new(paths, Box::new(move |contents, _| Configs::read(contents, &name)))?;
        Ok(Self { configs: configs.for_node(own).on_change(Configs::warn_of_other_authority) })
    }

    /// Whether peers will still accept the current certificate after this duration.
    pub fn outlasts(&self, span: Duration) -> bool {
        let then = Duration::from_secs(UnixTime::now().as_secs()).saturating_add(span);
        self.configs.get().own.check(UnixTime::since_unix_epoch(then)).is_ok()
    }

    /// When the current certificate or its CA certificate expires, as the time since the Unix epoch.
    pub fn expiry(&self) -> Duration {
        Duration::from_secs(self.configs.get().validity.map_or(0, |validity| validity.end))
    }

    /// The time until the current certificate or its CA certificate expires.
    pub fn remaining(&self) -> Duration {
        self.expiry().saturating_sub(Duration::from_secs(UnixTime::now().as_secs()))
    }

    /// Whether the certificate is due for renewal: a third of its lifetime is left, or two weeks if that is
    /// less.
    pub fn is_ending(&self) -> bool {
        self.configs.get().validity.is_none_or(|validity| validity.needs_renewal(UnixTime::now().as_secs()))
    }

    /// Connects to the peer whose certificate has the name `to`.
    ///
    /// # Errors
    /// If the peer presents no such certificate, or the connection breaks. If the peer rejects this side's
    /// certificate, the error appears on the first read instead.
    pub async fn connect(&self, to: &str, stream: TcpStream) -> io::Result<Stream> {
        let to = name(to).map_err(io::Error::other)?;
        let config = Arc::clone(&self.configs.get().client);
        let stream = TlsConnector::from(config).connect(to, stream).await.map_err(explain)?;
        Ok(Stream::Secured(Box::new(stream.into())))
    }

    /// Accepts a connection. Use [`Stream::shows`] to check the peer's name.
    ///
    /// # Errors
    /// If the peer presents no certificate from the CA, or the connection breaks.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<Stream> {
        let config = Arc::clone(&self.configs.get().server);
        let stream = TlsAcceptor::from(config).accept(stream).await.map_err(explain)?;
        Ok(Stream::Secured(Box::new(stream.into())))
    }
}

impl Configs {
    fn read(
        [authority, certificate, key]: &[Content; 3],
        own: &ServerName<'static>,
    ) -> Result<Self, TlsError> {
        let own = Own { name: own.clone(), certificate: certificate.clone(), authority: authority.clone() };
        let Checks { servers, clients } = own.check(UnixTime::now())?;
        let chain = certificate.certificates()?;
        let invalid = |source| certificate.invalid(source);
        let mut client = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(VERSIONS)
            .map_err(invalid)?
            .with_webpki_verifier(servers)
            .with_client_auth_cert(chain.clone(), key.key()?)
            .map_err(|source| key.invalid(source))?;
        let mut server = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(VERSIONS)
            .map_err(invalid)?
            .with_client_cert_verifier(clients)
            .with_single_cert(chain, key.key()?)
            .map_err(|source| key.invalid(source))?;
        // A resumed session would not check the certificates again.
        client.resumption = Resumption::disabled();
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        Ok(Self { client: Arc::new(client), server: Arc::new(server), validity: own.validity(), own })
    }

    /// Open connections hide such a change until the next restart, which then isolates the node.
    fn warn_of_other_authority(old: &Self, new: &Self) {
        if old.own.is_foreign_to(&new.own) || new.own.is_foreign_to(&old.own) {
            tracing::warn!(
                node = &*new.own.name.to_str(),
                authority = %new.own.authority.path.display(),
                "the new certificates are from another certificate authority (CA), so new connections with nodes that still have the \
                 old files will fail. To rotate the CA, first add the new CA certificate to the old one on all nodes"
            );
        }
    }
}

impl Own {
    /// Whether a node with the `other` files rejects this certificate because it does not trust its CA.
    fn is_foreign_to(&self, other: &Self) -> bool {
        let mixed = Self {
            name: self.name.clone(),
            certificate: self.certificate.clone(),
            authority: other.authority.clone(),
        };
        matches!(mixed.check(UnixTime::now()), Err(TlsError::Foreign { .. }))
    }

    /// Checks the certificate as others will at this time, and returns what they check it with.
    fn check(&self, at: UnixTime) -> Result<Checks, TlsError> {
        // Otherwise the dates of the CA certificate would be reported as those of the own one.
        if self.certificate.is_reversed_chain() {
            return Err(self.certificate.begins_with_authority());
        }

        let chain = self.certificate.certificates()?;
        let roots = self.authority.authorities(at)?;
        let no_roots = |_| self.authority.lacks("certificate");
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider())
            .build()
            .map_err(no_roots)?;
        let servers =
            WebPkiServerVerifier::builder_with_provider(roots, provider()).build().map_err(no_roots)?;
        let (first, between) = chain.split_first().ok_or_else(|| self.certificate.lacks("certificate"))?;
        let refused = |source| self.refused(source);
        servers.verify_server_cert(first, between, &self.name, &[], at).map_err(refused)?;
        clients.verify_client_cert(first, between, at).map_err(refused)?;
        Ok(Checks { servers, clients })
    }

    /// The period in which peers accept the certificate. `None` if they never do.
    fn validity(&self) -> Option<Validity> {
        let own = self.certificate.validities().ok()?;
        let authorities = self.authority.validities().ok()?;
        let mut ends: Vec<u64> = own.iter().chain(&authorities).map(|validity| validity.end).collect();
        ends.sort_unstable_by(|one, other| other.cmp(one));
        let is_accepted =
            |end: &u64| self.check(UnixTime::since_unix_epoch(Duration::from_secs(*end))).is_ok();
        Some(Validity { begin: own.first()?.begin, end: ends.into_iter().find(is_accepted)? })
    }

    /// Why a peer would reject the certificate.
    fn refused(&self, source: Error) -> TlsError {
        let Error::InvalidCertificate(reason) = source else { return self.certificate.invalid(source) };
        if is_authority_as_end_entity(&reason) {
            return self.certificate.begins_with_authority();
        }

        let path = self.certificate.path.clone();
        if matches!(reason, CertificateError::UnknownIssuer | CertificateError::BadSignature) {
            return TlsError::Foreign { certificate: path, authority: self.authority.path.clone() };
        }
        TlsError::Unacceptable { path, reason }
    }
}
