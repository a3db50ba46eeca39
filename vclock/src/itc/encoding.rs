//! The binary encoding of stamps (Almeida, Baquero, Fonte 2008, appendix). A few live stamps take a few
//! bytes.

use alloc::vec::Vec;

use thiserror::Error;

use super::{
    Limits, Stamp,
    bits::{Reader, Writer},
    tree::{Builder, Half, Tree},
};

/// Why bytes cannot be decoded to a stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The input ends within the stamp.
    #[error("the stamp does not end within {bytes} bytes")]
    Truncated {
        /// The length of the input.
        bytes: usize,
    },
    /// A tree has too many nodes.
    #[error("at byte {at}: more than {max} nodes")]
    TooManyNodes {
        /// The offset in bytes.
        at: usize,
        /// The maximum.
        max: usize,
    },
    /// A tree is too deep.
    #[error("at byte {at}: deeper than {max}")]
    TooDeep {
        /// The offset in bytes.
        at: usize,
        /// The maximum.
        max: usize,
    },
    /// A counter exceeds 64 bits.
    #[error("at byte {at}: a counter exceeds 64 bits")]
    Overflow {
        /// The offset in bytes.
        at: usize,
    },
    /// Encoding the decoded stamp would give other bytes: it is not in normal form, a number has an invalid
    /// form, or more bytes follow.
    #[error("at byte {at}: the encoding is not canonical")]
    NotCanonical {
        /// The offset of the first byte that would differ.
        at: usize,
    },
}

impl Stamp {
    /// Encodes id and history. Each node takes one or two bits, and small counters little more. Unused bits
    /// of the last byte are zero. Equal stamps have equal bytes.
    ///
    /// ```
    /// use quorate_vclock::itc::{Limits, Stamp};
    ///
    /// let stamp = Stamp::seed();
    /// // The id owns everything (001), and the counter is zero (1000).
    /// assert_eq!(stamp.encode(), [0b0011_0000]);
    /// assert_eq!(Stamp::decode(&stamp.encode(), Limits::default()), Ok(stamp));
    /// ```
    pub fn encode(&self) -> Vec<u8> {
        let mut bits = Writer::default();
        put_id(&mut bits, &self.id);
        put_history(&mut bits, &self.history);
        bits.finish()
    }

    /// Decodes the result of [`encode`](Self::encode). Allocates memory in proportion to the input only. The
    /// stamp keeps the limits.
    ///
    /// # Errors
    /// If the bytes are not the encoding of a stamp within the limits.
    pub fn decode(bytes: &[u8], limits: Limits) -> Result<Self, DecodeError> {
        let mut decoder = Decoder { bits: Reader::new(bytes), bytes: bytes.len(), limits };
        let id = decoder.id()?;
        let history = decoder.history()?;
        let stamp = Self { id, history, limits };

        let canonical = stamp.encode();
        if canonical == bytes {
            return Ok(stamp);
        }
        let alike = canonical.iter().zip(bytes).take_while(|(ours, theirs)| ours == theirs).count();
        Err(DecodeError::NotCanonical { at: alike })
    }
}

/// A parent has two bits, which say which of its halves are written; a half that is not written owns nothing.
/// A leaf has two zero bits, and then its value.
fn put_id(bits: &mut Writer, id: &Tree) {
    let mut pending = Vec::new();
    let mut next = Some(id.cursor());
    while let Some(id) = next.take().or_else(|| pending.pop()) {
        match id.halves() {
            None => bits.put(id.low(), 3), // 000 or 001
            Some((left, right)) if left.is(0) => {
                bits.put(0b01, 2);
                next = Some(right);
            }
            Some((left, right)) if right.is(0) => {
                bits.put(0b10, 2);
                next = Some(left);
            }
            Some((left, right)) => {
                bits.put(0b11, 2);
                pending.push(right);
                next = Some(left);
            }
        }
    }
}

/// Writes the nodes in prefix order. A zero leaf below a parent is not written, because the parent's bits
/// imply it:
///
/// | parent                 | left half is zero | right half is zero | neither |
/// |------------------------|-------------------|--------------------|---------|
/// | with the number 0      | `000`             | `001`              | `010`   |
/// | followed by its number | `01100`           | `01101`            | `0111`  |
fn put_history(bits: &mut Writer, history: &Tree) {
    for (at, node) in history.nodes.iter().enumerate() {
        if node.is_leaf() {
            if node.base > 0 || at == 0 {
                put_number(bits, node.base);
            }
            continue;
        }

        let is_zero = |at: usize| history.nodes.get(at).is_some_and(|half| half.is_leaf() && half.base == 0);
        let left = at + 1;
        let right = left + history.nodes.get(left).map_or(1, |half| half.size);
        match (is_zero(left), is_zero(right), node.base) {
            (true, _, 0) => bits.put(0b000, 3),
            (_, true, 0) => bits.put(0b001, 3),
            (_, _, 0) => bits.put(0b010, 3),
            (true, _, _) => bits.put(0b01100, 5),
            (_, true, _) => bits.put(0b01101, 5),
            _ => bits.put(0b0111, 4),
        }
        if node.base > 0 {
            put_number(bits, node.base);
        }
    }
}

/// The length in unary, with ones, then the number. Numbers below 4 have two bits, the next 8 have three, and
/// so on.
fn put_number(bits: &mut Writer, mut number: u64) {
    let mut count = 2;
    while count < 64 && number >> count != 0 {
        number -= 1 << count;
        count += 1;
    }

    if count == 64 {
        // Only in this case does the unary length not fit into one word.
        bits.put(u64::MAX, 63);
        bits.put(0, 1);
    } else {
        bits.put((1 << count) - 2, count);
    }
    bits.put(number, count);
}

struct Decoder<'a> {
    bits: Reader<'a>,
    bytes: usize,
    limits: Limits,
}

/// The next part of a tree to decode.
enum Next {
    /// A leaf of zero, which has no bits of its own. The number is the sum of the nodes above it.
    Level(u64),
    /// A subtree. The number is the sum of the nodes above it.
    Tree(u64),
}

/// An inner node of a history.
struct Parent {
    /// Its number plus those of its ancestors.
    base: u64,
    /// The half that is a zero leaf, and so is not encoded.
    zero_half: Option<Half>,
}

impl Decoder<'_> {
    fn id(&mut self) -> Result<Tree, DecodeError> {
        let mut built = Builder::default();
        let mut pending = Vec::from([Next::Tree(0)]);
        while let Some(next) = pending.pop() {
            self.check(&built)?;
            let halves = match next {
                Next::Level(value) => {
                    built.leaf(value);
                    continue;
                }
                Next::Tree(_) => self.take(2)?,
            };
            if halves == 0 {
                built.leaf(self.take(1)?);
                continue;
            }

            built.open(None);
            // The right half first, so that the left one is decoded first.
            pending.push(if halves & 0b01 == 0 { Next::Level(0) } else { Next::Tree(0) });
            pending.push(if halves & 0b10 == 0 { Next::Level(0) } else { Next::Tree(0) });
        }
        Ok(built.finish())
    }

    fn history(&mut self) -> Result<Tree, DecodeError> {
        let mut built = Builder::default();
        let mut pending = Vec::from([Next::Tree(0)]);
        while let Some(next) = pending.pop() {
            self.check(&built)?;
            let above = match next {
                Next::Level(value) => {
                    built.leaf(value);
                    continue;
                }
                Next::Tree(above) => above,
            };
            if self.take(1)? == 1 {
                built.leaf(self.number(above)?);
                continue;
            }

            let parent = self.parent(above)?;
            let half = |side| {
                if parent.zero_half == Some(side) {
                    Next::Level(parent.base)
                } else {
                    Next::Tree(parent.base)
                }
            };
            built.open(None);
            pending.push(half(Half::Right));
            pending.push(half(Half::Left));
        }
        Ok(built.finish())
    }

    /// Reads an inner node of a history, after its first bit. [`put_history`] lists the codes.
    fn parent(&mut self, above: u64) -> Result<Parent, DecodeError> {
        match self.take(2)? {
            0b00 => return Ok(Parent { base: above, zero_half: Some(Half::Left) }),
            0b01 => return Ok(Parent { base: above, zero_half: Some(Half::Right) }),
            0b10 => return Ok(Parent { base: above, zero_half: None }),
            _ => {}
        }

        let zero_half = match self.take(1)? {
            1 => None,
            _ => match self.take(1)? {
                0 => Some(Half::Left),
                _ => Some(Half::Right),
            },
        };
        Ok(Parent { base: self.marked_number(above)?, zero_half })
    }

    /// Fails if another node would exceed the limits.
    fn check(&self, built: &Builder) -> Result<(), DecodeError> {
        let at = self.bits.at();
        let Limits { nodes_max, depth_max } = self.limits;
        if built.len() >= nodes_max {
            return Err(DecodeError::TooManyNodes { at, max: nodes_max });
        }
        if built.depth() > depth_max {
            return Err(DecodeError::TooDeep { at, max: depth_max });
        }
        Ok(())
    }

    fn take(&mut self, count: u32) -> Result<u64, DecodeError> {
        self.bits.take(count).ok_or(DecodeError::Truncated { bytes: self.bytes })
    }

    /// Reads a number that starts with the mark of a leaf, and adds `above`.
    fn marked_number(&mut self, above: u64) -> Result<u64, DecodeError> {
        let at = self.bits.at();
        if self.take(1)? == 1 { self.number(above) } else { Err(DecodeError::NotCanonical { at }) }
    }

    /// Reads the rest of a number, and adds `above`.
    fn number(&mut self, above: u64) -> Result<u64, DecodeError> {
        let overflow = DecodeError::Overflow { at: self.bits.at() };
        let mut count = 2;
        while self.take(1)? == 1 {
            count += 1;
            if count > 64 {
                return Err(overflow);
            }
        }

        let before: u128 = (1 << count) - 4; // the number of values with fewer bits
        let number = before + u128::from(self.take(count)?) + u128::from(above);
        u64::try_from(number).map_err(|_| overflow)
    }
}
