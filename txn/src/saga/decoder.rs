//! Lets a plan check stored values against the types of the script that has made it.

use core::{
    fmt,
    hash::{Hash, Hasher},
};

/// Checks that a stored input or result still has its type. All decoders are equal, so that the plans of a
/// script equal handwritten ones with the same steps.
#[derive(Clone, Copy)]
pub(super) struct Decoder(pub(super) fn(&[u8]) -> bool);

impl Decoder {
    /// For a plan without types.
    pub(super) const ANY: Self = Self(|_| true);

    pub(super) fn accepts(self, bytes: &[u8]) -> bool {
        self.0(bytes)
    }
}

impl PartialEq for Decoder {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Decoder {}

impl Hash for Decoder {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
