//! The resolution at which models measure the time since the last heartbeat (the *silence*).
//!
//! The resolution is one nanosecond up to 2⁴⁴ ns (almost five hours), and one part in 2⁴⁴ beyond. Two
//! silences that differ at this resolution differ by far more than the rounding error of floats, so φ stays
//! monotonic despite rounding.

/// Rounds a silence down to the resolution.
pub const fn coarse(silence: u64) -> u64 {
    silence & !(grain(silence) - 1)
}

/// The resolution for silences of this length.
pub const fn grain(silence: u64) -> u64 {
    let bits = silence.bit_width();
    1 << bits.saturating_sub(FINE_BITS)
}

/// The least silence for which `reaches` is true, given a guess that is correct except for rounding.
/// `reaches` must stay true for all longer silences.
pub(crate) fn least(guess: f64, reaches: impl Fn(u64) -> bool) -> u64 {
    // Casts of floats saturate, and NaN becomes 0.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "saturation is intended")]
    let mut silence = coarse(guess as u64);
    for _ in 0..ROUNDING_MAX {
        let shorter = coarse(silence.saturating_sub(1));
        if silence == 0 || !reaches(shorter) {
            break;
        }
        silence = shorter;
    }

    for _ in 0..ROUNDING_MAX {
        if reaches(silence) {
            return silence;
        }
        let Some(longer) = silence.checked_add(grain(silence)) else { break };
        silence = longer;
    }

    if reaches(silence) { silence } else { u64::MAX }
}

const FINE_BITS: u32 = 44;
const ROUNDING_MAX: usize = 16;
