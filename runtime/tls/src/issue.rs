//! A minimal certificate authority (CA).

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PublicKeyData as _, SerialNumber, date_time_ymd,
};

use tokio_rustls::rustls::{
    crypto::GetRandomFailed,
    pki_types::{CertificateDer, pem::PemObject as _},
};
use x509_parser::parse_x509_certificate;

use crate::{
    TlsError,
    one_sided::{name, provider},
    validity::Validity,
};

/// Certificates are valid from an hour before they are made, since clocks differ.
const EARLIER: Duration = Duration::from_secs(3600);
/// The end of the year 9999, as the time since the Unix epoch. A certificate cannot express a later time.
const LATEST: Duration = Duration::from_secs(253_402_300_799);

/// An error from issuing a certificate.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum IssueError {
    /// A name is not a valid host name.
    #[error(transparent)]
    Name(#[from] TlsError),
    /// A key cannot be parsed or generated, or a time is out of range.
    #[error(transparent)]
    Failed(#[from] rcgen::Error),
    /// The system provides no random numbers.
    #[error("the system provides no random numbers")]
    NoRandomness,
}

/// Generates a private key, in PEM format.
///
/// # Errors
/// If the system provides no random numbers.
pub fn new_key() -> Result<String, IssueError> {
    Ok(KeyPair::generate()?.serialize_pem())
}

/// A certificate authority (CA). Its only state is its private key.
#[doc(alias("CA", "certificate authority"))]
#[derive(Debug)]
pub struct Authority {
    key: KeyPair,
}

impl Authority {
    /// Creates the CA from its private key, in PEM format.
    ///
    /// # Errors
    /// If the text is not such a key.
    pub fn new(key: &str) -> Result<Self, IssueError> {
        Ok(Self { key: KeyPair::from_pem(key)? })
    }

    /// Issues the self-signed CA certificate, in PEM format.
    ///
    /// # Errors
    /// If the time is out of range for a certificate.
    pub fn certificate(&self, until: SystemTime) -> Result<String, IssueError> {
        let mut params = own_params(&self.key);
        params.serial_number = Some(new_serial()?);
        set_life(&mut params, until)?;
        Ok(params.self_signed(&self.key)?.pem())
    }

    /// Returns when a PEM certificate of this CA expires, or `None` if it is that of another CA.
    pub fn end_of(&self, certificate: &str) -> Option<SystemTime> {
        let certificate = CertificateDer::from_pem_slice(certificate.as_bytes()).ok()?;
        let (_, parsed) = parse_x509_certificate(&certificate).ok()?;
        let is_own = parsed.public_key().raw == self.key.subject_public_key_info();
        if !is_own {
            return None;
        }

        let validity = Validity::of(&certificate).ok()?;
        UNIX_EPOCH.checked_add(Duration::from_secs(validity.end))
    }

    /// Issues a certificate for a private key, with these host names and IP addresses. The key and the result
    /// are in PEM format. It should not outlive [the CA certificate](Self::certificate), without which no
    /// peer accepts it.
    ///
    /// # Errors
    /// If the key, a name or the time is not valid in a certificate.
    pub fn sign(&self, key: &str, names: &[String], until: SystemTime) -> Result<String, IssueError> {
        names.iter().try_for_each(|text| name(text).map(drop))?;
        let mut params = CertificateParams::new(names)?;
        params.distinguished_name = called(names.first().map_or("quorate", String::as_str));
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        params.serial_number = Some(new_serial()?);
        set_life(&mut params, until)?;
        Ok(params.signed_by(&KeyPair::from_pem(key)?, &Issuer::new(own_params(&self.key), &self.key))?.pem())
    }
}

/// The fields of a CA certificate other than its expiry. They all derive from the key, so the certificate
/// need not be read to sign others.
fn own_params(key: &KeyPair) -> CertificateParams {
    let mut params = CertificateParams::default();
    let id = params.key_identifier(key).first_chunk().map_or(0, |id| u32::from_be_bytes(*id));
    params.distinguished_name = called(&format!("quorate authority {id:08x}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// Serial numbers must be unique within a CA, even for the same key.
fn new_serial() -> Result<SerialNumber, IssueError> {
    let mut bytes = [0; 16];
    let filled = provider().secure_random.fill(&mut bytes);
    filled.map_err(|GetRandomFailed| IssueError::NoRandomness)?;
    // The number has to be positive, and without zeros in front.
    bytes[0] = bytes[0] & 0x7f | 0x40;
    Ok(SerialNumber::from_slice(&bytes))
}

fn called(name: &str) -> DistinguishedName {
    let mut called = DistinguishedName::new();
    called.push(DnType::CommonName, name);
    called
}

fn set_life(params: &mut CertificateParams, until: SystemTime) -> Result<(), IssueError> {
    let end = until.duration_since(UNIX_EPOCH).unwrap_or_default();
    if end.as_secs() > LATEST.as_secs() {
        return Err(rcgen::Error::Time.into());
    }

    let begin = until.min(SystemTime::now()).duration_since(UNIX_EPOCH).unwrap_or_default();
    params.not_before = date_time_ymd(1970, 1, 1) + begin.saturating_sub(EARLIER);
    params.not_after = date_time_ymd(1970, 1, 1) + end;
    Ok(())
}
