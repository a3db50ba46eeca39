//! Parses stamps, dots and ranges. An actor is all the text on its side of the separator, so any actor can be
//! parsed back.

use core::{num::NonZeroU64, str::FromStr};

use super::{Scanner, TextError, TextMistake};
use crate::{Dot, DotRange, HlcStamp, LamportStamp};

/// Parses the output of `Display`: `1700000000000,3`.
impl FromStr for HlcStamp {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        let mut scanner = Scanner::new(text);
        scanner.space();
        let wall = scanner.number()?;
        scanner.expect(',')?;
        scanner.space();

        let start = scanner;
        let logical =
            u32::try_from(scanner.number()?).map_err(|_| start.mistake(TextMistake::LogicalTooLarge))?;
        scanner.end(Self { wall, logical })
    }
}

/// Parses the output of `Display`: `7@alice`. The actor is all text after the first `@`, so trim a line
/// before you parse it.
impl<A: FromStr> FromStr for LamportStamp<A> {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        let mut scanner = Scanner::new(text);
        let time = scanner.number()?;
        scanner.expect('@')?;
        Ok(Self { time, actor: scanner.actor(scanner.rest())? })
    }
}

/// Parses the output of `Display`: `alice:7`. The actor is all text before the last colon, including
/// whitespace.
impl<A: FromStr> FromStr for Dot<A> {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        let (scanner, dot) = first_dot(text)?;
        scanner.end(dot)
    }
}

/// Parses the output of `Display`: `alice:3..=7`. The actor is all text before the last colon, including
/// whitespace.
impl<A: FromStr> FromStr for DotRange<A> {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        let (mut scanner, Dot { actor, counter: first }) = first_dot(text)?;
        let last = scanner.range_end(first)?;
        scanner.end(Self { actor, first, last })
    }
}

/// Parses the output of `Display`: `n3.1`.
#[cfg(feature = "broadcast")]
impl FromStr for crate::broadcast::Origin {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        let mut scanner = Scanner::new(text);
        scanner.space();
        scanner.expect('n')?;
        let node = crate::NodeId(scanner.number()?);
        scanner.expect('.')?;
        let birth = scanner.number()?;
        scanner.end(Self { node, birth })
    }
}

fn first_dot<A: FromStr>(text: &str) -> Result<(Scanner<'_>, Dot<A>), TextError> {
    let mut scanner = Scanner::new(text);
    let actor = scanner.actor_before_colon(text)?;
    let start = scanner;
    let counter = NonZeroU64::new(scanner.number()?).ok_or_else(|| start.mistake(TextMistake::Zero))?;
    Ok((scanner, Dot { actor, counter }))
}
