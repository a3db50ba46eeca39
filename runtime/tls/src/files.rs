use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use tokio_rustls::rustls::{
    self, CertificateError, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, UnixTime, pem::PemObject as _},
};
use x509_parser::parse_x509_certificate;

use crate::{TlsError, pem, validity::Validity};

/// The paths of certificates and their key. All files are in PEM format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// The certificates of the trusted certificate authorities (CAs). During a rotation, the file has both
    /// the old and the new one.
    pub authority: PathBuf,
    /// This side's certificate, followed by any intermediate certificates.
    pub certificate: PathBuf,
    /// The certificate's private key, without a passphrase.
    pub key: PathBuf,
}

impl Files {
    /// Uses `ca.crt`, `tls.crt` and `tls.key` in a directory, as in a Kubernetes TLS secret.
    pub fn in_folder(folder: impl AsRef<Path>) -> Self {
        let folder = folder.as_ref();
        Self {
            authority: folder.join("ca.crt"),
            certificate: folder.join("tls.crt"),
            key: folder.join("tls.key"),
        }
    }
}

/// A file as it was read, or why it could not be read. It has no `Debug`, because it may be a private key.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Content {
    pub(crate) path: PathBuf,
    bytes: Result<Vec<u8>, io::ErrorKind>,
}

impl Content {
    pub(crate) fn read(path: &Path) -> Self {
        let bytes = fs::read(path).map(|bytes| pem::normalize(&bytes));
        Self { path: path.to_owned(), bytes: bytes.map_err(|error| error.kind()) }
    }

    pub(crate) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(self.bytes()?).collect();
        found.ok().filter(|found| !found.is_empty()).ok_or_else(|| self.lacks("certificate"))
    }

    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        PrivateKeyDer::from_pem_slice(self.bytes()?)
            .map_err(|_| self.lacks("private key without a passphrase"))
    }

    /// The authorities whose certificates have not expired at this time.
    pub(crate) fn authorities(&self, at: UnixTime) -> Result<Arc<RootCertStore>, TlsError> {
        let mut roots = RootCertStore::empty();
        for (certificate, validity) in self.certificates()?.into_iter().zip(self.validities()?) {
            if validity.end >= at.as_secs() {
                roots.add(certificate).map_err(|source| self.invalid(source))?;
            }
        }
        if roots.is_empty() {
            return Err(TlsError::ExpiredAuthority { path: self.path.clone() });
        }
        Ok(Arc::new(roots))
    }

    /// Fails if the first certificate, which is the own one, has expired or is not valid yet at this time.
    pub(crate) fn check_life(&self, at: UnixTime) -> Result<(), TlsError> {
        // Other problems with the file are reported when it is used.
        let validities = self.validities().unwrap_or_default();
        let Some(validity) = validities.first() else { return Ok(()) };

        let time = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let reason = if at.as_secs() > validity.end {
            CertificateError::ExpiredContext { time: at, not_after: time(validity.end) }
        } else if at.as_secs() < validity.begin {
            CertificateError::NotValidYetContext { time: at, not_before: time(validity.begin) }
        } else {
            return Ok(());
        };
        Err(TlsError::Unacceptable { path: self.path.clone(), reason })
    }

    /// When each of the certificates begins and ends.
    pub(crate) fn validities(&self) -> Result<Vec<Validity>, TlsError> {
        let certificates = self.certificates()?;
        certificates
            .iter()
            .map(|certificate| Validity::of(certificate).map_err(|source| self.invalid(source)))
            .collect()
    }

    /// Whether the file begins with a CA certificate, and has an end-entity certificate after it.
    pub(crate) fn is_reversed_chain(&self) -> bool {
        let is_authority = |certificate: &CertificateDer<'_>| {
            parse_x509_certificate(certificate).is_ok_and(|(_, parsed)| parsed.is_ca())
        };
        let chain = self.certificates().unwrap_or_default();
        chain.first().is_some_and(is_authority) && !chain.iter().all(is_authority)
    }

    /// The error for a file whose first certificate is a CA's instead of the own one.
    pub(crate) fn begins_with_authority(&self) -> TlsError {
        TlsError::AuthorityFirst { path: self.path.clone() }
    }

    pub(crate) fn invalid(&self, source: rustls::Error) -> TlsError {
        TlsError::Invalid { path: self.path.clone(), source }
    }

    fn bytes(&self) -> Result<&[u8], TlsError> {
        let unreadable =
            |kind: &io::ErrorKind| TlsError::Unreadable { path: self.path.clone(), source: (*kind).into() };
        self.bytes.as_deref().map_err(unreadable)
    }

    pub(crate) fn lacks(&self, what: &'static str) -> TlsError {
        TlsError::Missing { path: self.path.clone(), what }
    }
}
