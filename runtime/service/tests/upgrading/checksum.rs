//! The recipe for a checksum in `docs/upgrading.md`.

use siphasher::sip::SipHasher13;

/// A sum does not depend on the order of the rows.
pub(super) fn checksum<'a>(balances: impl IntoIterator<Item = (&'a u64, &'a u64)>) -> u64 {
    let mut sum = 0_u64;
    for (id, balance) in balances {
        let row = [id.to_le_bytes(), balance.to_le_bytes()].concat();
        sum = sum.wrapping_add(SipHasher13::new().hash(&row));
    }
    sum >> 11 // exact as a JSON number or a Prometheus value
}
