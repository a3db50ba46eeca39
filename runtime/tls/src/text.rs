//! Decodes hand-edited files: certificates, keys and passwords. The store and the `quorate` command share
//! this, so that they agree on a password. It is not part of the stable API.

use std::{borrow::Cow, fmt};

/// The byte order mark (BOM) in UTF-8.
pub const BOM: &[u8] = "\u{feff}".as_bytes();

/// A file begins like UTF-16, but is not valid UTF-16.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the file begins like UTF-16, but is not valid UTF-16")]
pub struct NotUtf16;

/// Whether a text that begins like this is UTF-16: it has a BOM, or begins with two ASCII characters of 16
/// bits.
pub fn is_utf16(start: &[u8]) -> bool {
    byte_order(start).is_some()
}

fn byte_order(start: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match start {
        [0xff, 0xfe, ..] | [1..0x80, 0, 1..0x80, 0, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..0x80, 0, 1..0x80, ..] => Some(u16::from_be_bytes),
        _ => None,
    }
}

/// Converts UTF-16 to UTF-8, and removes a BOM. Other bytes stay as they are.
///
/// # Errors
/// [`NotUtf16`], also for UTF-32.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, [u8]>, NotUtf16> {
    let Some(unit) = byte_order(bytes) else { return Ok(without_bom(bytes).into()) };
    let units = bytes.as_chunks::<2>().0.iter().map(|pair| unit([pair[0], pair[1]]));
    let text: String = char::decode_utf16(units).collect::<Result<_, _>>().map_err(|_| NotUtf16)?;
    if !bytes.len().is_multiple_of(2) || text.contains('\0') {
        return Err(NotUtf16);
    }
    Ok(without_bom(text.as_bytes()).to_vec().into())
}

/// Removes a BOM of UTF-8.
pub fn without_bom(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(BOM).unwrap_or(bytes)
}

/// The content of a password file.
#[derive(Default)]
pub struct Passwords {
    /// One for each line that is neither blank nor a comment.
    pub passwords: Vec<Vec<u8>>,
    /// The lines that are skipped or look like a mistake. No warning quotes its line.
    pub warnings: Vec<String>,
}

impl Passwords {
    /// Parses a password file. A line that begins with `#`, after any white space, is a comment.
    ///
    /// # Errors
    /// [`NotUtf16`]
    pub fn parse(bytes: &[u8]) -> Result<Self, NotUtf16> {
        let text = decode(bytes)?;
        let end = if text.contains(&b'\n') { b'\n' } else { b'\r' };
        let mut found = Self::default();
        for (line, number) in text.split_inclusive(|byte| *byte == end).zip(1..) {
            let line = line.strip_suffix(b"\n").unwrap_or(line);
            // Concatenated files have a BOM in a later line.
            found.add(number, without_bom(line.strip_suffix(b"\r").unwrap_or(line)));
        }
        Ok(found)
    }

    fn add(&mut self, number: usize, line: &[u8]) {
        let mut warn = |what: &str| self.warnings.push(format!("line {number} {what}"));
        let text = String::from_utf8_lossy(line);
        let is_invisible = |sign: char| sign.is_whitespace() || sign.is_control() || sign == '\u{feff}';
        // UTF-16 that was appended to UTF-8 leaves a NUL next to each character.
        let visible = text.trim_matches(is_invisible).replace('\0', "");
        if visible.is_empty() {
            return warn("is blank, and is skipped");
        }
        if visible.starts_with('#') {
            return warn("is a comment, and is skipped");
        }
        if visible != text {
            warn("has white space at an end or control characters, which are part of the password");
        }
        self.passwords.push(line.to_vec());
    }
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Passwords").field("warnings", &self.warnings).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::{NotUtf16, Passwords};

    #[test]
    fn each_line_is_a_password_unless_it_is_blank_or_a_comment() {
        type Text = &'static [u8];
        let cases: [(Text, &[Text], usize); 9] = [
            (b"", &[], 0),
            (b"old\r\nnew", &[b"old", b"new"], 0),
            (b"old\rnew\r", &[b"old", b"new"], 0),
            (b"#1\na # b\n\xfc\n", &[b"a # b", b"\xfc"], 1),
            (b"\n \t\n\xc2\xa0\n#\n# a\n  #\tb\nold\n\x1a", &[b"old"], 7),
            (b"old \n", &[b"old "], 1),
            (b"\xef\xbb\xbf# a\n\xef\xbb\xbfold\n\xef\xbb\xbf\n", &[b"old"], 2),
            (b"old\n#\0 \0a\0\r\0\n\0", &[b"old"], 2),
            (b"\xff\xfe\xfc\0\n\0", &["ü".as_bytes()], 0),
        ];
        for (file, passwords, warnings) in cases {
            let found = Passwords::parse(file).unwrap();
            assert_eq!(found.passwords, passwords, "{}", file.escape_ascii());
            assert_eq!(found.warnings.len(), warnings, "{}: {found:?}", file.escape_ascii());
        }
    }

    #[test]
    fn broken_utf16_and_utf32_are_rejected() {
        for file in [&b"\xff\xfea\0b"[..], b"\xff\xfe\0\xd8a\0", b"\xff\xfe\0\0a\0\0\0"] {
            assert_eq!(Passwords::parse(file).unwrap_err(), NotUtf16);
        }
    }
}
