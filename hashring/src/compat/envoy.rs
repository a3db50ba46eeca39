//! The hash functions of Envoy.

use alloc::format;

/// XXH64 (Collet, the xxHash specification).
pub(crate) fn xxh64(text: &[u8], seed: u64) -> u64 {
    twox_hash::XxHash64::oneshot(seed, text)
}

/// `MurmurHash64A`: Appleby's 64-bit `MurmurHash2`, reading little endian.
pub(crate) fn murmur2(text: &[u8], seed: u64) -> u64 {
    murmur2::murmur64a(text, seed)
}

/// The text whose hash is the `number`-th token of a host.
pub(crate) fn token_text(name: &str, number: u32) -> alloc::string::String {
    format!("{name}_{number}")
}
