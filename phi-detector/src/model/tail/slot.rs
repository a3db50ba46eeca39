//! Packs a heartbeat into 32 bits, with everything needed to subtract it when it leaves the window.

use crate::memory::VALUE_BITS;

/// A heartbeat as it was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot {
    /// The interval in units, divided by the number of heartbeats that were sent in it. `Window::in_units`
    /// limits it to 26 bits.
    pub(super) value: u32,
    /// The number of lost heartbeats before it, rounded by [`round_losses`].
    pub(super) lost: u32,
    /// Whether it was an outlier.
    pub(super) is_outlier: bool,
}

impl Slot {
    /// From the lowest bit: 26 bits of the value, 5 bits of the code of `lost`, and the outlier flag.
    pub(super) const fn pack(self) -> u32 {
        debug_assert!(self.value >> VALUE_BITS == 0, "the value would spill into the losses");

        let lost = code(self.lost) << VALUE_BITS;
        let outlier = (self.is_outlier as u32) << (u32::BITS - 1);
        self.value | lost | outlier
    }

    pub(super) const fn unpack(bits: u32) -> Self {
        Self {
            value: bits & ((1 << VALUE_BITS) - 1),
            lost: length((bits >> VALUE_BITS) & CODE_MAX),
            is_outlier: bits >> (u32::BITS - 1) == 1,
        }
    }
}

/// Rounds the number of lost heartbeats for storage: exact below 16, then the nearest power of two, at most
/// 2¹⁹.
pub(super) const fn round_losses(lost: u32) -> u32 {
    length(code(lost))
}

/// Encodes a number of lost heartbeats. Codes below [`EXACT`] stand for themselves, and the others for 16,
/// 32, 64 and so on.
const fn code(lost: u32) -> u32 {
    if lost < EXACT {
        return lost;
    }

    // The bit below the highest one says whether the next power of two is nearer.
    let floor = lost.ilog2();
    let nearest = if (lost >> (floor - 1)) & 1 == 1 { floor + 1 } else { floor };
    let code = nearest + EXPONENT_OFFSET;
    if code > CODE_MAX { CODE_MAX } else { code }
}

/// The number of lost heartbeats that a code stands for.
const fn length(code: u32) -> u32 {
    if code < EXACT { code } else { 1 << (code - EXPONENT_OFFSET) }
}

/// Smaller numbers are stored exactly.
const EXACT: u32 = 16;
/// The code of a power of two is its exponent plus this.
const EXPONENT_OFFSET: u32 = EXACT - EXACT.ilog2();
const CODE_MAX: u32 = 31;
