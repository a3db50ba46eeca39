use std::{io, path::PathBuf};

use tokio_rustls::rustls::{self, CertificateError};

/// An error from loading certificates or keys.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// A file cannot be read.
    #[error("{} cannot be read: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// A file lacks the expected PEM section.
    #[error("{} has no {what} in PEM format", path.display())]
    Missing {
        /// The file.
        path: PathBuf,
        /// What was expected.
        what: &'static str,
    },
    /// The certificate is not signed by a trusted certificate authority (CA).
    #[error("{} is not signed by a certificate authority in {}", certificate.display(), authority.display())]
    Foreign {
        /// The file with the certificate.
        certificate: PathBuf,
        /// The file with the CA certificates.
        authority: PathBuf,
    },
    /// Peers would reject the certificate, for example because it has expired or is for another node.
    #[error("{}: {reason}", path.display())]
    Unacceptable {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: CertificateError,
    },
    /// A certificate or key is invalid, or the two do not match.
    #[error("{}: {source}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        source: rustls::Error,
    },
    /// The name is not valid in a certificate.
    #[error(
        "{name:?} cannot be a name in a certificate: its labels must be 1 to 63 letters, digits and inner hyphens"
    )]
    Name {
        /// The name.
        name: String,
    },
    /// All CA certificates in a file have expired, so nothing that they have signed is trusted.
    #[error("{}: the CA certificate has expired", path.display())]
    ExpiredAuthority {
        /// The file.
        path: PathBuf,
    },
    /// The first certificate of the chain is a CA certificate, for example because the chain is reversed.
    #[error(
        "{} begins with a CA certificate: put the node's own certificate (CA:FALSE) first, followed by any intermediate certificates",
        path.display()
    )]
    AuthorityFirst {
        /// The file.
        path: PathBuf,
    },
}

/// Whether a CA certificate was presented as the own one. rustls has no variant for this, and does not export
/// the type of the inner error.
pub(crate) fn is_authority_as_end_entity(reason: &CertificateError) -> bool {
    matches!(reason, CertificateError::Other(other) if format!("{other:?}").contains("CaUsedAsEndEntity"))
}
