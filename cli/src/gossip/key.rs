//! Derives the encryption key of a group from its secret.

use ring::hkdf::{HKDF_SHA256, Salt};

pub(super) fn derive(secret: &str) -> [u8; 32] {
    let mut key = [0; 32];
    Salt::new(HKDF_SHA256, b"quorate gossip")
        .extract(secret.as_bytes())
        .expand(&[b"encryption key"], HKDF_SHA256)
        .and_then(|output| output.fill(&mut key))
        .expect("a key is as long as a hash of SHA-256");
    key
}

#[cfg(test)]
mod tests {
    /// Members of all versions must agree on the key. This one is from OpenSSL.
    #[test]
    fn the_derivation_does_not_change() {
        let expected = b"\x92\x1c\x73\x8e\xe3\x24\x2a\x4e\xdd\xf1\x25\x07\xaf\xd2\x2f\xcc\
                         \x41\xa6\xa0\xb1\x3c\xfe\x5f\xf4\xaf\xf3\x1c\xaa\x31\xd4\x36\x4f";
        assert_eq!(&super::derive("a long random text"), expected);
    }
}
