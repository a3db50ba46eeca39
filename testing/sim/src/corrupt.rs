//! Corrupts messages, and checks whether their frames detect it.

use core::convert::Infallible;

use bytes::BytesMut;
use quorate_machine::Rng;
use quorate_wire::frame;

/// Frames the body as on a connection, and flips one to three bits.
pub(crate) fn framed_and_corrupted(body: &[u8], rng: &mut Rng) -> Vec<u8> {
    let mut framed = framed(body);
    for _ in 0..=rng.below(3) {
        let at = usize::try_from(rng.below(framed.len() as u64)).unwrap_or(0);
        if let Some(byte) = framed.get_mut(at) {
            *byte ^= 1 << rng.below(8);
        }
    }
    framed
}

/// Whether the bytes parse as a complete frame with a different body. The same bit may flip twice, so the
/// body can also be intact.
pub(crate) fn is_accepted(body: &[u8], bytes: &[u8]) -> bool {
    let read = frame::decode(u32::MAX, &mut BytesMut::from(bytes));
    matches!(read, Ok(Some(read)) if read != body)
}

fn framed(body: &[u8]) -> Vec<u8> {
    let mut framed = Vec::new();
    let written = frame::encode::<Infallible>(u32::MAX, &mut framed, |buffer| {
        buffer.extend_from_slice(body);
        Ok(())
    });
    debug_assert!(written.is_ok(), "a message of four gigabytes");
    framed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corrupted_frames_are_rejected_and_only_valid_ones_are_accepted() {
        for seed in 0..2_000 {
            let body = seed.to_string();
            let corrupted = framed_and_corrupted(body.as_bytes(), &mut Rng::new(seed));
            assert!(!is_accepted(body.as_bytes(), &corrupted), "seed {seed}");
        }
        assert!(is_accepted(b"what was sent", &framed(b"what was not")));
        assert!(!is_accepted(b"what was sent", &framed(b"what was sent")));
    }
}
