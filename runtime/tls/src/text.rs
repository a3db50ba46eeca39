//! Reads and decodes hand-edited files. The store and the `quorate` command share this, so that they agree on a
//! password. It is not part of the stable API.

use std::{
    fmt,
    fs::File,
    io::{self, ErrorKind, Read as _},
    path::Path,
};

const MIB: usize = 1 << 20;

/// The size limit of a file with passwords or a secret, in MiB.
pub const PASSWORD_FILE_MIB_MAX: u64 = 1;

/// The reason for a line with bytes that cannot be decoded.
pub const NOT_UTF8: &str = "this is not UTF-8";

/// A file is not text that [`decode`] accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct NotText {
    /// The number of the line, counted from 1.
    pub line: usize,
    /// What is wrong with it. This does not quote the line.
    pub reason: &'static str,
}

/// Reads a file, a pipe or a device of at most `mib_max` MiB.
///
/// # Errors
/// [`ErrorKind::FileTooLarge`], or the system's error. A regular file that is too large is not read at all.
pub fn read(path: &Path, mib_max: u64) -> io::Result<Vec<u8>> {
    let bytes_max = mib_max * MIB as u64;
    let too_large = || {
        let message =
            format!("this is larger than the limit of {mib_max} MiB: name another file, or shorten it");
        io::Error::new(ErrorKind::FileTooLarge, message)
    };

    let file = File::open(path)?;
    if file.metadata().is_ok_and(|metadata| metadata.len() > bytes_max) {
        return Err(too_large());
    }

    // A pipe or a device has no size. One growing buffer would need twice the limit before the rejection.
    let mut chunks = Vec::new();
    let mut size = 0;
    loop {
        let mut chunk = Vec::with_capacity(MIB);
        let chunk_size = (&file).take(MIB as u64).read_to_end(&mut chunk)?;
        size += chunk_size as u64;
        if size > bytes_max {
            return Err(too_large());
        }

        chunks.push(chunk);
        if chunk_size < MIB {
            return Ok(chunks.concat());
        }
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. The mark is removed. Lines end in LF or CRLF.
///
/// # Errors
/// The bytes are in another encoding, or [`check_line`] rejects a line.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    decode_checked(bytes, check_line)
}

/// Like [`decode`], but CR alone also ends a line, as in the CSV of Excel for Mac. All line ends become LF.
///
/// # Errors
/// As for [`decode`].
pub fn decode_table(bytes: &[u8]) -> Result<String, NotText> {
    let text = decode_checked(bytes, check_characters)?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

fn decode_checked(bytes: &[u8], check: fn(&str) -> Result<(), &'static str>) -> Result<String, NotText> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    for (content, line) in text.split_inclusive('\n').zip(1..) {
        if is_malformed && content.contains(char::REPLACEMENT_CHARACTER) {
            return Err(NotText { line, reason: NOT_UTF8 });
        }
        check(content).map_err(|reason| NotText { line, reason })?;
    }
    Ok(text.into_owned())
}

/// Rejects a line, given with its end, that is valid UTF-8 but would be misread.
///
/// # Errors
/// The reason, which does not quote the line.
pub fn check_line(line: &str) -> Result<(), &'static str> {
    check_characters(line)?;
    if !line.ends_with('\n') && line.trim_end().contains('\r') {
        return Err("the lines end in CR instead of LF or CRLF");
    }
    Ok(())
}

fn check_characters(line: &str) -> Result<(), &'static str> {
    // Clojure prints a NUL within a string as it is.
    let content = line.strip_suffix('\n').unwrap_or(line);
    if content.starts_with('\0') || content.ends_with('\0') {
        return Err("this has a NUL character, like UTF-16 without a byte order mark");
    }
    if line.starts_with('\u{feff}') {
        return Err("this begins with a byte order mark, as if two files were joined here");
    }
    Ok(())
}

/// The content of a password file.
#[derive(Default)]
pub struct Passwords {
    /// One for each line that is neither blank nor a comment.
    pub passwords: Vec<String>,
    /// The lines that are skipped or look like a mistake. No warning quotes its line.
    pub warnings: Vec<String>,
}

impl Passwords {
    /// Parses a password file. A line that begins with `#`, after any white space, is a comment.
    ///
    /// # Errors
    /// [`NotText`]
    pub fn parse(bytes: &[u8]) -> Result<Self, NotText> {
        let mut found = Self::default();
        for (line, number) in decode(bytes)?.split_terminator('\n').zip(1..) {
            found.add(number, line.strip_suffix('\r').unwrap_or(line));
        }
        Ok(found)
    }

    fn add(&mut self, number: usize, line: &str) {
        let mut warn = |what: &str| self.warnings.push(format!("line {number} {what}"));
        let is_invisible = |sign: char| sign.is_whitespace() || sign.is_control() || sign == '\u{feff}';
        let visible = line.trim_matches(is_invisible);
        if visible.is_empty() {
            return warn("is blank, and is skipped");
        }
        if visible.starts_with('#') {
            return warn("is a comment, and is skipped");
        }
        if visible != line {
            warn("has white space at an end or control characters, which are part of the password");
        }
        self.passwords.push(line.to_owned());
    }
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Passwords").field("warnings", &self.warnings).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use tempfile::NamedTempFile;

    use super::{Passwords, read};

    #[test]
    fn a_file_may_be_as_large_as_its_limit() {
        let file = NamedTempFile::new().unwrap();
        file.as_file().set_len(1 << 20).unwrap();
        assert_eq!(read(file.path(), 1).unwrap().len(), 1 << 20);

        file.as_file().set_len((1 << 20) + 1).unwrap();
        assert_eq!(read(file.path(), 1).unwrap_err().kind(), ErrorKind::FileTooLarge);
    }

    #[test]
    fn each_line_is_a_password_unless_it_is_blank_or_a_comment() {
        let cases: [(&[u8], &[&str], usize); 8] = [
            (b"", &[], 0),
            (b"old\r\nnew", &["old", "new"], 0),
            (b"old\r", &["old"], 0),
            (b"#1\na # b\n", &["a # b"], 1),
            (b"\n \t\n\xc2\xa0\n#\n# a\n  #\tb\nold\n\x1a", &["old"], 7),
            (b"old \n", &["old "], 1),
            (b"\xef\xbb\xbf# a\nold\n", &["old"], 1),
            (b"\xff\xfe\xfc\0\n\0", &["ü"], 0),
        ];
        for (file, passwords, warnings) in cases {
            let found = Passwords::parse(file).unwrap();
            assert_eq!(found.passwords, passwords, "{}", file.escape_ascii());
            assert_eq!(found.warnings.len(), warnings, "{}: {found:?}", file.escape_ascii());
        }
    }

    #[test]
    fn a_file_that_would_be_misread_is_rejected_at_its_line() {
        let cases: [(&[u8], usize, &str); 8] = [
            (b"old\n\xfc\n", 2, "not UTF-8"),
            (b"\xff\xfea\0b", 1, "not UTF-8"),
            (b"\xff\xfe\0\xd8a\0", 1, "not UTF-8"),
            (b"\xff\xfe\0\0a\0\0\0", 1, "NUL"),
            (b"a\0b\0", 1, "NUL"),
            (b"old\n#\0 \0a\0\r\0\n\0", 2, "NUL"),
            (b"old\n\xef\xbb\xbf# a\n", 2, "byte order mark"),
            (b"old\rnew\r", 1, "end in CR"),
        ];
        for (file, line, reason) in cases {
            let error = Passwords::parse(file).unwrap_err();
            assert_eq!(error.line, line, "{}", file.escape_ascii());
            assert!(error.reason.contains(reason), "{}: {error}", file.escape_ascii());
        }
    }
}
