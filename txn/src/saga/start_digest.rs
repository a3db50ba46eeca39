//! Shows whether a repeated start has the plan and the input of the first. The digest is stored, so it must never change.

use core::hash::Hasher;

use siphasher::sip::SipHasher13;

use super::plan::Plan;

pub(super) fn start_digest(plan: &Plan, input: &[u8]) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(&bytes_digest(plan.name().as_bytes()).to_le_bytes());

    #[cfg(feature = "json")]
    if let Some(digest) = plan.strip_label(super::format::Format::Json, input).and_then(json::digest) {
        hasher.write(&digest.to_le_bytes());
        return hasher.finish();
    }

    hasher.write(input);
    hasher.finish()
}

fn bytes_digest(bytes: &[u8]) -> u64 {
    SipHasher13::new().hash(bytes)
}

/// The order of an object's members does not count, because each `HashMap` writes its entries in another order.
#[cfg(feature = "json")]
mod json {
    use alloc::{collections::BTreeMap, string::String, vec::Vec};
    use core::hash::Hasher;

    use serde_json::value::RawValue;
    use siphasher::sip::SipHasher13;

    use super::bytes_digest;

    /// Deeper values count by their text. Each level reads the text again, so this also bounds the time.
    const DEPTH_MAX: u32 = 16;

    /// `None` if the text is no JSON.
    pub(super) fn digest(text: &[u8]) -> Option<u64> {
        value_digest(serde_json::from_slice(text).ok()?, 0)
    }

    fn value_digest(value: &RawValue, depth: u32) -> Option<u64> {
        let text = value.get();
        if depth == DEPTH_MAX || !text.contains('{') {
            return Some(bytes_digest(text.as_bytes()));
        }

        let mut hasher = SipHasher13::new();
        if text.starts_with('{') {
            hasher.write(b"{");
            for (name, member) in serde_json::from_str::<BTreeMap<String, &RawValue>>(text).ok()? {
                hasher.write(&bytes_digest(name.as_bytes()).to_le_bytes());
                hasher.write(&value_digest(member, depth + 1)?.to_le_bytes());
            }
        } else if text.starts_with('[') {
            hasher.write(b"[");
            for element in serde_json::from_str::<Vec<&RawValue>>(text).ok()? {
                hasher.write(&value_digest(element, depth + 1)?.to_le_bytes());
            }
        } else {
            hasher.write(text.as_bytes());
        }
        Some(hasher.finish())
    }
}
