use core::time::Duration;

/// The bandwidth of links and disks. The default is unlimited.
///
/// The subject reports the size of each message and record
/// ([`Subject::message_bytes`](crate::Subject::message_bytes),
/// [`Subject::record_bytes`](crate::Subject::record_bytes)), regardless of how much memory it really uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bandwidth {
    pub(crate) link: Rate,
    pub(crate) disk: Rate,
}

impl Bandwidth {
    /// Limits each direction of each link: a message waits until those before it are transmitted. Zero means
    /// no limit.
    #[must_use]
    pub const fn link(self, bytes_per_second: u64) -> Self {
        Self { link: Rate(bytes_per_second), ..self }
    }

    /// Limits each disk: syncs and checkpoints take longer in proportion to the bytes written. Zero means no
    /// limit.
    #[must_use]
    pub const fn disk(self, bytes_per_second: u64) -> Self {
        Self { disk: Rate(bytes_per_second), ..self }
    }
}

/// Bytes per second, or zero for no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Rate(u64);

impl Rate {
    /// How long a transfer takes. `bytes` is called only if there is a limit.
    pub(crate) fn time_for(self, bytes: impl FnOnce() -> usize) -> Duration {
        if self.0 == 0 {
            return Duration::ZERO;
        }
        let nanos = bytes() as u128 * 1_000_000_000 / u128::from(self.0);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}
