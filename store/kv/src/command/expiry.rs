//! The options of SET and GETEX that say when a key expires.

use bytes::Bytes;

use super::{CommandError, keys::time_ms};
use crate::operation::End;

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
    Time { milliseconds: bool, absolute: bool },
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
        let (milliseconds, absolute) = match option {
            b"EX" => (false, false),
            b"PX" => (true, false),
            b"EXAT" => (false, true),
            b"PXAT" => (true, true),
            _ => return Err(CommandError::Syntax),
        };

        self.time = Some(options.next().ok_or(CommandError::Syntax)?);
        self.choose(Kind::Time { milliseconds, absolute })
    }

    fn choose(&mut self, kind: Kind) -> Result<(), CommandError> {
        if *self.kind.get_or_insert(kind) == kind { Ok(()) } else { Err(CommandError::Syntax) }
    }

    pub(super) fn resolve(self, command: &'static str) -> Result<ExpiryChoice, CommandError> {
        match (self.kind, self.time) {
            (Some(Kind::Time { milliseconds, absolute }), Some(time)) => {
                positive_end(command, time, milliseconds, absolute).map(ExpiryChoice::Ends)
            }
            (Some(_), _) => Ok(ExpiryChoice::WithoutTime),
            (None, _) => Ok(ExpiryChoice::Unspecified),
        }
    }
}

/// When a key expires. The time must be positive.
pub(super) fn positive_end(
    command: &'static str,
    time: &[u8],
    milliseconds: bool,
    absolute: bool,
) -> Result<End, CommandError> {
    let ms = time_ms(command, time, milliseconds, absolute)?;
    match ms {
        ..=0 => Err(CommandError::InvalidExpireTime { command }),
        _ if absolute => Ok(End::AtMs(ms)),
        _ => Ok(End::AfterMs(ms)),
    }
}
