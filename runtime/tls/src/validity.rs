use tokio_rustls::rustls::{CertificateError, Error};
use x509_parser::parse_x509_certificate;

/// A certificate should be renewed when a third of its validity period is left.
const RENEWAL_DIVISOR: u64 = 3;
/// A certificate is never due for renewal earlier than this before it expires.
const RENEWAL_SECONDS_MAX: u64 = 14 * 24 * 60 * 60;

/// From when until when a certificate is valid, in seconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Validity {
    pub(crate) begin: u64,
    pub(crate) end: u64,
}

impl Validity {
    /// The validity period of a certificate in DER format.
    pub(crate) fn of(certificate: &[u8]) -> Result<Self, Error> {
        let (_, parsed) = parse_x509_certificate(certificate)
            .map_err(|_| Error::InvalidCertificate(CertificateError::BadEncoding))?;
        let [begin, end] = [parsed.validity().not_before, parsed.validity().not_after]
            .map(|time| u64::try_from(time.timestamp()).unwrap_or(0));
        Ok(Self { begin, end })
    }

    /// Whether the certificate is due for renewal.
    pub(crate) fn needs_renewal(self, now: u64) -> bool {
        let renewal_period = (self.end.saturating_sub(self.begin) / RENEWAL_DIVISOR).min(RENEWAL_SECONDS_MAX);
        self.end.saturating_sub(now) <= renewal_period
    }
}

#[cfg(test)]
mod tests {
    use super::Validity;

    #[test]
    fn the_renewal_time_depends_on_the_validity_period() {
        const HOUR: u64 = 3600;
        let day = Validity { begin: 0, end: 24 * HOUR };
        let year = Validity { begin: 0, end: 365 * 24 * HOUR };
        assert_eq!(
            [0, 15 * HOUR, 16 * HOUR, 25 * HOUR].map(|now| day.needs_renewal(now)),
            [false, false, true, true]
        );
        assert_eq!([350, 351, 366].map(|days| year.needs_renewal(days * 24 * HOUR)), [false, true, true]);
    }
}
