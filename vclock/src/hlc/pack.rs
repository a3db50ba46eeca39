use thiserror::Error;

use super::HlcStamp;

/// The number of bits for the counter in a packed timestamp.
const LOGICAL_BITS: u32 = 16;

/// The number of ticks since the epoch that can be packed.
const WALL_LIMIT: u64 = 1 << (u64::BITS - LOGICAL_BITS);

/// Why a timestamp cannot be packed or unpacked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PackError {
    /// The timestamp is before the epoch.
    #[error("tick {wall} is before the epoch {epoch}")]
    BeforeEpoch {
        /// The tick of the timestamp.
        wall: u64,
        /// The epoch.
        epoch: u64,
    },
    /// The timestamp is 2⁴⁸ ticks or more after the epoch.
    #[error("tick {wall} is 2^48 ticks or more after the epoch {epoch}")]
    TooLate {
        /// The tick of the timestamp.
        wall: u64,
        /// The epoch.
        epoch: u64,
    },
    /// The counter is 2¹⁶ or more.
    #[error("the counter {logical} exceeds 16 bits")]
    LogicalTooHigh {
        /// The counter of the timestamp.
        logical: u32,
    },
    /// The unpacked tick would exceed 64 bits: the epoch is wrong.
    #[error("{since} ticks after the epoch {epoch} exceed 64 bits")]
    PastTheLastTick {
        /// The ticks since the epoch.
        since: u64,
        /// The epoch.
        epoch: u64,
    },
}

impl HlcStamp {
    /// Packs the timestamp into one number: 48 bits for the ticks since `epoch`, 16 bits for the counter
    /// (Kulkarni et al. 2014, §6.2). Packed timestamps with the same epoch are ordered like the original
    /// ones.
    ///
    /// A timestamp that does not fit is an error. 2⁴⁸ milliseconds are 8,919 years, 2⁴⁸ microseconds are 8
    /// years and 335 days, and 2⁴⁸ nanoseconds are only 3 days and 6 hours. If that is too short, use a
    /// coarser tick **for the clock**, not just for packing. A clock can issue up to 2³² timestamps per tick,
    /// but only the first 65,536 of them can be packed.
    ///
    /// ```
    /// use quorate_vclock::HlcStamp;
    ///
    /// const EPOCH: u64 = 1_577_836_800_000; // 2020, in milliseconds since 1970
    /// let stamp = HlcStamp::new(1_700_000_000_000, 3);
    /// let packed = stamp.pack(EPOCH)?;
    /// assert_eq!(packed, (122_163_200_000 << 16) + 3);
    /// assert_eq!(HlcStamp::unpack(packed, EPOCH)?, stamp);
    /// # Ok::<(), quorate_vclock::error::PackError>(())
    /// ```
    ///
    /// # Errors
    /// If the timestamp is before the epoch or too long after it, or if its counter is too high.
    #[doc(alias("NTP64", "as_u64"))]
    #[inline]
    pub const fn pack(self, epoch: u64) -> Result<u64, PackError> {
        let Self { wall, logical } = self;
        let Some(since) = wall.checked_sub(epoch) else { return Err(PackError::BeforeEpoch { wall, epoch }) };
        if since >= WALL_LIMIT {
            return Err(PackError::TooLate { wall, epoch });
        }
        if logical >> LOGICAL_BITS != 0 {
            return Err(PackError::LogicalTooHigh { logical });
        }
        Ok(since << LOGICAL_BITS | logical as u64)
    }

    /// Unpacks a timestamp that was [packed](Self::pack) with the same epoch. With another epoch the result
    /// is wrong.
    ///
    /// # Errors
    /// If the epoch is so late that the tick would exceed 64 bits.
    #[inline]
    pub const fn unpack(packed: u64, epoch: u64) -> Result<Self, PackError> {
        let since = packed >> LOGICAL_BITS;
        match epoch.checked_add(since) {
            #[allow(clippy::cast_possible_truncation, reason = "the low 16 bits are what is meant")]
            Some(wall) => Ok(Self { wall, logical: (packed as u16) as u32 }),
            None => Err(PackError::PastTheLastTick { since, epoch }),
        }
    }
}
