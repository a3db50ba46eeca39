//! Expiry times in commands, and the options of SET and GETEX that say when a key expires.

use bytes::Bytes;

use super::CommandError;
use crate::{number, operation::End, query::TtlShape};

// The four ways to state an expiry: as a duration or as a Unix time, in either unit.
pub(super) const SECONDS: TtlShape = TtlShape { absolute: false, milliseconds: false };
pub(super) const MILLISECONDS: TtlShape = TtlShape { absolute: false, milliseconds: true };
pub(super) const UNIX_SECONDS: TtlShape = TtlShape { absolute: true, milliseconds: false };
pub(super) const UNIX_MILLISECONDS: TtlShape = TtlShape { absolute: true, milliseconds: true };

/// The latest possible current time, in the year 10889.
const LATEST_NOW_MS: i64 = 1 << 48;

/// The options so far. The time is parsed last, because Redis reports a wrong option before a wrong number.
#[derive(Default)]
pub(super) struct ExpiryOptions<'a> {
    kind: Option<Kind>,
    time: Option<&'a Bytes>,
}

/// Different kinds exclude each other. The same one may be repeated, and then its last time counts.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    WithoutTime,
    Time(TtlShape),
}

/// What the options mean together.
pub(super) enum ExpiryChoice {
    /// There were none.
    Unspecified,
    /// The option without a time: KEEPTTL or PERSIST.
    WithoutTime,
    /// The key expires.
    Ends(End),
}

impl<'a> ExpiryOptions<'a> {
    /// Takes the option without a time.
    pub(super) fn add_without_time(&mut self) -> Result<(), CommandError> {
        self.choose(Kind::WithoutTime)
    }

    /// Takes an option with a time, which is the next of `options`.
    pub(super) fn add_with_time(
        &mut self,
        option: &[u8],
        options: &mut impl Iterator<Item = &'a Bytes>,
    ) -> Result<(), CommandError> {
        let shape = match option {
            b"EX" => SECONDS,
            b"PX" => MILLISECONDS,
            b"EXAT" => UNIX_SECONDS,
            b"PXAT" => UNIX_MILLISECONDS,
            _ => return Err(CommandError::Syntax),
        };

        self.time = Some(options.next().ok_or(CommandError::Syntax)?);
        self.choose(Kind::Time(shape))
    }

    fn choose(&mut self, kind: Kind) -> Result<(), CommandError> {
        if self.kind.is_some_and(|earlier| earlier != kind) {
            return Err(CommandError::Syntax);
        }
        self.kind = Some(kind);
        Ok(())
    }

    pub(super) fn resolve(self, command: &'static str) -> Result<ExpiryChoice, CommandError> {
        match (self.kind, self.time) {
            (Some(Kind::Time(shape)), Some(time)) => {
                positive_end(command, time, shape).map(ExpiryChoice::Ends)
            }
            (Some(_), _) => Ok(ExpiryChoice::WithoutTime),
            (None, _) => Ok(ExpiryChoice::Unspecified),
        }
    }
}

/// When a key expires. The time must be positive.
pub(super) fn positive_end(command: &'static str, time: &[u8], shape: TtlShape) -> Result<End, CommandError> {
    let ms = time_ms(command, time, shape)?;
    if ms <= 0 {
        return Err(CommandError::InvalidExpireTime { command });
    }
    Ok(if shape.absolute { End::AtMs(ms) } else { End::AfterMs(ms) })
}

/// Parses a time or a duration as milliseconds. A duration must not overflow when it is added to any clock.
pub(super) fn time_ms(command: &'static str, time: &[u8], shape: TtlShape) -> Result<i64, CommandError> {
    let time = number::integer(time).ok_or(CommandError::NotAnInteger)?;
    let unit_ms = if shape.milliseconds { 1 } else { 1_000 };
    let base_ms = if shape.absolute { 0 } else { LATEST_NOW_MS };

    match time.checked_mul(unit_ms) {
        Some(ms) if ms.checked_add(base_ms).is_some() => Ok(ms),
        _ => Err(CommandError::InvalidExpireTime { command }),
    }
}
