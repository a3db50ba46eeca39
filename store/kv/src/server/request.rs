//! Decodes requests from a stream of bytes, with the same errors as Redis.
//!
//! Replies use a RESP crate, but requests do not. The correct error for a malformed request depends on the
//! position of the error, which no crate reports.

use bytes::{Buf as _, Bytes, BytesMut};
use thiserror::Error;

use super::inline::{self, Quotes};
use crate::number;

/// Takes requests from the front of a buffer. Remembers the decoded part of an incomplete one, to read each
/// byte once.
#[derive(Debug)]
pub(super) struct Decoder {
    command_bytes_max: usize,
    has_access: bool,
    words: Vec<Bytes>,
    /// The number of missing words; `None` between requests.
    remaining_words: Option<u64>,
    /// The length of the next word, if known.
    length: Option<usize>,
    /// The length of the received words, plus a fixed number for each.
    bytes: usize,
}

/// A request and its length for the limits.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Decoded {
    pub(super) words: Vec<Bytes>,
    pub(super) bytes: usize,
}

/// Why the connection must close. `Display` writes the error line of Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub(super) enum ProtocolError {
    #[error("ERR Protocol error: invalid multibulk length")]
    WordCount,
    #[error("ERR Protocol error: invalid bulk length")]
    WordLength,
    #[error("ERR Protocol error: expected '$', got '{}'", *.0 as char)]
    NotAWord(u8),
    #[error("ERR Protocol error: unbalanced quotes in request")]
    Quotes,
    #[error("ERR Protocol error: too big inline request")]
    InlineTooLong,
    #[error("ERR Protocol error: too big mbulk count string")]
    CountTooLong,
    #[error("ERR Protocol error: too big bulk count string")]
    LengthTooLong,
    #[error("ERR Protocol error: unauthenticated multibulk length")]
    UnauthenticatedWordCount,
    #[error("ERR Protocol error: unauthenticated bulk length")]
    UnauthenticatedWordLength,
    /// Redis has no such error, because it does not limit the length of a whole command.
    #[error("ERR Protocol error: a command is longer than {0} bytes")]
    CommandTooLong(usize),
    /// A web page can make a browser send any text to this port, and the lines of its request's body would
    /// run as commands. Redis closes the connection without a reply.
    #[error("ERR Protocol error: this port speaks RESP, not HTTP")]
    Http,
}

/// The longest line.
const LINE_BYTES_MAX: usize = 64 << 10;
/// The most words in a request.
const WORDS_MAX: i64 = i32::MAX as i64;
/// The most words, and the longest one, of a client that has not shown the password.
const UNAUTHENTICATED_WORDS_MAX: u64 = 10;
const UNAUTHENTICATED_WORD_BYTES_MAX: usize = 16 << 10;
/// What the length of a request and of each word includes besides the bytes. This is more than their encoding
/// adds.
const REQUEST_BYTES: usize = 32;
const WORD_BYTES: usize = 8;

impl Decoder {
    pub(super) const fn new(command_bytes_max: usize) -> Self {
        Self {
            command_bytes_max,
            has_access: true,
            words: Vec::new(),
            remaining_words: None,
            length: None,
            bytes: REQUEST_BYTES,
        }
    }

    /// The length of the received words of an incomplete request, plus a fixed number for each.
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// The next request; `None` if it is incomplete. Clients that have no access yet can only send short
    /// ones.
    pub(super) fn next(
        &mut self,
        buffer: &mut BytesMut,
        has_access: bool,
    ) -> Result<Option<Decoded>, ProtocolError> {
        self.has_access = has_access;
        loop {
            // Each of these returns whether the buffer held all of its part of the request.
            let complete = match (self.remaining_words, buffer.first()) {
                (Some(_), _) => self.take_words(buffer)?,
                (None, None) => return Ok(None),
                (None, Some(b'*')) => self.take_count(buffer)?,
                (None, Some(_)) => self.take_inline(buffer)?,
            };

            if !complete {
                return Ok(None);
            }

            if self.remaining_words.is_none() && !self.words.is_empty() {
                let bytes = core::mem::replace(&mut self.bytes, REQUEST_BYTES);
                let words = core::mem::take(&mut self.words);
                return if is_http(&words) {
                    Err(ProtocolError::Http)
                } else {
                    Ok(Some(Decoded { words, bytes }))
                };
            }
        }
    }

    fn take_inline(&mut self, buffer: &mut BytesMut) -> Result<bool, ProtocolError> {
        let Some(end) = buffer.iter().position(|byte| *byte == b'\n') else {
            let too_long = buffer.len() > LINE_BYTES_MAX;
            return if too_long { Err(ProtocolError::InlineTooLong) } else { Ok(false) };
        };

        let line = buffer.split_to(end);
        buffer.advance(1);
        let line = line.strip_suffix(b"\r").unwrap_or(&line);
        let words = inline::split(line, Quotes::Anywhere).map_err(|_| ProtocolError::Quotes)?;
        for word in words {
            self.charge(word.len())?;
            self.words.push(word.into());
        }
        Ok(true)
    }

    fn take_count(&mut self, buffer: &mut BytesMut) -> Result<bool, ProtocolError> {
        let too_long = ProtocolError::CountTooLong;
        let invalid = ProtocolError::WordCount;
        let Some(count) = take_number(buffer, too_long, invalid)? else { return Ok(false) };
        if count > WORDS_MAX {
            return Err(invalid);
        }

        // As in Redis, a count below 1 is an empty request, which is skipped.
        self.remaining_words = if count > 0 { Some(count.unsigned_abs()) } else { None };
        if !self.has_access && self.remaining_words > Some(UNAUTHENTICATED_WORDS_MAX) {
            return Err(ProtocolError::UnauthenticatedWordCount);
        }
        Ok(true)
    }

    fn take_words(&mut self, buffer: &mut BytesMut) -> Result<bool, ProtocolError> {
        while let Some(remaining_words) = self.remaining_words {
            let Some(length) = self.take_length(buffer)? else { return Ok(false) };
            if buffer.len() < length + 2 {
                return Ok(false);
            }

            self.words.push(buffer.split_to(length).freeze());
            buffer.advance(2); // like Redis, accept any two bytes here
            self.length = None;
            self.remaining_words = if remaining_words > 1 { Some(remaining_words - 1) } else { None };
        }

        Ok(true)
    }

    fn take_length(&mut self, buffer: &mut BytesMut) -> Result<Option<usize>, ProtocolError> {
        if self.length.is_some() {
            return Ok(self.length);
        }
        match buffer.first() {
            None | Some(b'$') => {}
            Some(other) => return Err(ProtocolError::NotAWord(*other)),
        }

        let too_long = ProtocolError::LengthTooLong;
        let invalid = ProtocolError::WordLength;
        let Some(length) = take_number(buffer, too_long, invalid)? else { return Ok(None) };
        let length = usize::try_from(length).map_err(|_| invalid)?;
        if !self.has_access && length > UNAUTHENTICATED_WORD_BYTES_MAX {
            return Err(ProtocolError::UnauthenticatedWordLength);
        }

        self.charge(length)?;
        self.length = Some(length);
        Ok(self.length)
    }

    /// Counts a word of this length toward the limit of a command.
    fn charge(&mut self, word: usize) -> Result<(), ProtocolError> {
        let bytes = self.bytes.saturating_add(word).saturating_add(WORD_BYTES);
        if bytes > self.command_bytes_max {
            return Err(ProtocolError::CommandTooLong(self.command_bytes_max));
        }

        // A rejected word is never stored, so it must not count toward the memory of all clients.
        self.bytes = bytes;
        Ok(())
    }
}

/// Whether these words start a line of an HTTP request before its body. Every request has a `Host:` header,
/// and `POST` is the only method with a body that a page may use without permission.
fn is_http(words: &[Bytes]) -> bool {
    words
        .first()
        .is_some_and(|word| word.eq_ignore_ascii_case(b"post") || word.eq_ignore_ascii_case(b"host:"))
}

/// The number after the first byte of a line. As in Redis, the line ends in `\r` and any other byte. `None`
/// if it is not complete.
fn take_number(
    buffer: &mut BytesMut,
    too_long: ProtocolError,
    invalid: ProtocolError,
) -> Result<Option<i64>, ProtocolError> {
    let end = buffer.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\r');
    let Some(end) = end else {
        return if buffer.len() >= LINE_BYTES_MAX { Err(too_long) } else { Ok(None) };
    };
    if buffer.len() < end + 2 {
        return Ok(None);
    }

    let number = buffer.get(1..end).and_then(number::integer).ok_or(invalid)?;
    buffer.advance(end + 2);
    Ok(Some(number))
}
