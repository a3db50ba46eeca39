//! Numbers of 128 bits in human-readable formats.
//!
//! JavaScript holds at most 53 bits, and `serde_json::Value` 64, like the buffer through which serde reads tagged and
//! untagged enums. So these numbers are written as strings. Older data has them as numbers, which are still
//! accepted.

use core::{any::type_name, fmt};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Unexpected, Visitor},
};

use crate::plan::Fraction;

/// Reads a number of up to 128 bits, or of up to 64 from serde's buffer.
///
/// That buffer rejects every request for a `u128`, while JSON text answers any other request for a large
/// number with a rounded float. serde has no way to ask which of the two a deserializer is, so this checks
/// its type name. A wrong guess gives an error, never a wrong number.
pub(super) fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u128, D::Error> {
    if type_name::<D>().contains("::de::content::Content") {
        u64::deserialize(deserializer).map(u128::from)
    } else {
        u128::deserialize(deserializer)
    }
}

#[derive(Deserialize)]
#[serde(transparent)]
struct Number(#[serde(deserialize_with = "number")] u128);

/// `"part/whole"` in human-readable formats, and `[part, whole]` in the others.
impl Serialize for Fraction {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            [self.part(), self.whole()].serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Fraction {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let [part, whole] = if deserializer.is_human_readable() {
            deserializer.deserialize_any(WideVisitor)?
        } else {
            Deserialize::deserialize(deserializer)?
        };

        let fraction = Self::new(part, whole);
        if [fraction.part(), fraction.whole()] == [part, whole] {
            return Ok(fraction);
        }
        Err(D::Error::custom("the fraction is not in lowest terms"))
    }
}

struct WideVisitor;

impl<'de> Visitor<'de> for WideVisitor {
    type Value = [u128; 2];

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a fraction, as [1, 4] or "1/4""#)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<[u128; 2], E> {
        let both =
            text.split_once('/').and_then(|(part, whole)| Some([part.parse().ok()?, whole.parse().ok()?]));
        both.ok_or_else(|| E::invalid_value(Unexpected::Str(text), &self))
    }

    fn visit_seq<S: SeqAccess<'de>>(self, mut seq: S) -> Result<[u128; 2], S::Error> {
        let Number(part) = seq.next_element()?.ok_or_else(|| S::Error::invalid_length(0, &self))?;
        let Number(whole) = seq.next_element()?.ok_or_else(|| S::Error::invalid_length(1, &self))?;
        Ok([part, whole])
    }
}
