use thiserror::Error;

use crate::error::TextError;

/// Why a text is not a valid log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {mistake}")]
pub struct LogError {
    /// The line, from 1.
    pub line: usize,
    /// What is wrong in that line.
    pub mistake: LogMistake,
}

/// The kinds of syntax errors in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum LogMistake {
    /// The log has no events.
    #[error(
        "there are no events: each is a line of text and a line with a host and its clock, like `n1 {{\"n1\": 1}}`"
    )]
    Empty,
    /// A clock is not a JSON object with counters.
    #[error(transparent)]
    Clock(#[from] TextError),
    /// A clock has no entry for its own host.
    #[error("the clock has no entry for its own host")]
    OwnHost,
    /// A text has no host and clock.
    #[error("this text is not followed by a line with a host and its clock")]
    NoClock,
    /// The regular expression in the first line has the parts of an event in an unknown order.
    #[error("unsupported expression: the order must be text, host, clock or host, clock, text")]
    Expression,
    /// The delimiter in the second line is not plain text around one name.
    #[error("unsupported delimiter: expected plain text around `(?<trace>.*)`")]
    Delimiter,
}
