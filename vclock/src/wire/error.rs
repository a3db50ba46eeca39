use thiserror::Error;

/// Why bytes cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("byte {offset}: {why}")]
pub struct DecodeError {
    /// The offset of the error, from 0; the length of the input if it is truncated.
    pub offset: usize,
    /// The reason.
    pub why: Malformed,
}

/// The ways in which an encoding can be malformed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Malformed {
    /// The input ends within the value.
    #[error("the input ends before the value does")]
    Ends,
    /// More bytes follow after the value.
    #[error("unexpected {bytes} bytes after the value")]
    Trailing {
        /// The number of these bytes.
        bytes: usize,
    },
    /// A number is not in its shortest form.
    #[error("a number is not in its shortest form")]
    NotMinimal,
    /// A number exceeds its type.
    #[error("a number exceeds its type")]
    TooLarge,
    /// A counter is zero.
    #[error("a counter is zero")]
    ZeroCounter,
    /// An actor or block is not greater than the previous one.
    #[error("the entries are not in strictly ascending order")]
    Unsorted,
    /// An actor or block has no events.
    #[error("an actor or block has no events")]
    Nothing,
    /// A name is not valid UTF-8.
    #[error("a name is not UTF-8")]
    NotText,
    /// The count of entries is more than the rest of the input can hold.
    #[error("a count of {count} is more than the input can hold")]
    Count {
        /// The count.
        count: u64,
    },
    /// There are more entries than [`Limits`](super::Limits) allow.
    #[error("{count} entries; at most {max} are allowed")]
    TooMany {
        /// The count.
        count: u64,
        /// The maximum.
        max: usize,
    },
    /// An actor is longer than [`Limits`](super::Limits) allow.
    #[error("an actor of {bytes} bytes; at most {max} are allowed")]
    TooLong {
        /// Its length.
        bytes: u64,
        /// The maximum.
        max: usize,
    },
}
