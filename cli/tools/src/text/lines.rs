//! Splits a stream into numbered lines of a bounded length.

use std::{
    fmt,
    io::{self, BufRead, Read as _},
};

use quorate_tls::text::{NOT_UTF8, check_line};

use crate::problem::LineError;

/// The lines of a stream, without their ends. They continue after one that is too long or not text, and end
/// after any other error.
pub struct Lines<'a> {
    source: Box<dyn BufRead + 'a>,
    /// The limit of a line with its end.
    bytes_max: usize,
    number: usize,
    /// A long line is reported before its rest is skipped, because it may never end.
    is_in_long_line: bool,
}

impl<'a> Lines<'a> {
    pub fn new(source: impl BufRead + 'a, bytes_max: usize) -> Self {
        Self { source: Box::new(source), bytes_max, number: 0, is_in_long_line: false }
    }

    /// The next line with its end, or no bytes at the end of the stream.
    fn read(&mut self) -> io::Result<Vec<u8>> {
        if self.is_in_long_line {
            self.source.skip_until(b'\n')?;
        }

        let mut bytes = Vec::new();
        self.source.by_ref().take(self.bytes_max as u64).read_until(b'\n', &mut bytes)?;
        self.is_in_long_line = bytes.len() == self.bytes_max && !bytes.ends_with(b"\n");
        Ok(bytes)
    }
}

impl Iterator for Lines<'_> {
    type Item = Result<String, LineError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.number += 1;
        let line = match self.read() {
            Ok(bytes) if bytes.is_empty() => return None,
            Ok(_) if self.is_in_long_line => Err(format!("this is longer than {} bytes", self.bytes_max)),
            Ok(bytes) => decode_line(&bytes),
            Err(error) => {
                // The next read would probably fail again.
                self.source = Box::new(io::empty());
                Err(error.to_string())
            }
        };
        Some(line.map_err(|message| LineError { line: self.number, message }))
    }
}

impl fmt::Debug for Lines<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lines").field("number", &self.number).finish_non_exhaustive()
    }
}

fn decode_line(bytes: &[u8]) -> Result<String, String> {
    let text = str::from_utf8(bytes).map_err(|_| NOT_UTF8)?;
    // The decoder of a stream puts this character in place of invalid UTF-16.
    if text.contains(char::REPLACEMENT_CHARACTER) {
        return Err(NOT_UTF8.to_owned());
    }
    check_line(text)?;

    let line = text.strip_suffix('\n').unwrap_or(text);
    Ok(line.strip_suffix('\r').unwrap_or(line).to_owned())
}

#[cfg(test)]
mod tests {
    use std::io::{self, BufRead, BufReader, Read};

    use super::Lines;

    /// Fails at each read.
    struct Broken;

    impl Read for Broken {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            Err(io::Error::other("broken"))
        }
    }

    /// The first lines and errors, with a limit of 8 bytes.
    fn first(count: usize, source: impl BufRead) -> Vec<String> {
        let lines = Lines::new(source, 8).take(count);
        lines.map(|line| line.unwrap_or_else(|error| format!("{}: {}", error.line, error.message))).collect()
    }

    #[test]
    fn a_bad_line_is_reported_and_skipped() {
        let input = b"1234567\n12345678\n\xfc\na much longer line\r\n\nlast";
        let expected = [
            "1234567",
            "2: this is longer than 8 bytes",
            "3: this is not UTF-8",
            "4: this is longer than 8 bytes",
            "",
            "last",
        ];
        assert_eq!(first(9, &input[..]), expected);
    }

    #[test]
    fn an_endless_line_is_reported() {
        assert_eq!(first(1, BufReader::new(io::repeat(b'a'))), ["1: this is longer than 8 bytes"]);
    }

    #[test]
    fn a_failed_read_ends_the_lines() {
        assert_eq!(first(9, BufReader::new(Broken)), ["1: broken"]);
        assert_eq!(first(9, BufReader::new(b"a\n".chain(Broken))), ["a", "2: broken"]);
    }

    /// Each part of a chain takes a read of its own.
    #[test]
    fn a_line_end_may_arrive_in_two_reads() {
        let crlf = b"a\r".chain(&b"\n"[..]).chain(Broken);
        assert_eq!(first(1, BufReader::new(crlf)), ["a"], "the line does not wait for the end of the stream");
    }
}
