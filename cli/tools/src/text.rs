//! Reads text files in the encodings and with the line ends that editors and spreadsheets write.

mod lines;

use std::{
    fs,
    io::{self, BufRead, Cursor, Read as _},
    iter,
    path::Path,
};

use quorate_tls::text::{decode, is_utf16, without_bom};

use crate::problem::{LineError, Problem};

const NOT_UTF8: &str = "this is not UTF-8";
const SAVE_AS_UTF8: &str = "save the file as UTF-8";
/// The limit of a line of standard input, which keeps an endless one out of memory. It is that of a value in Redis.
const LINE_BYTES_MAX: usize = 512 << 20;

/// Reads a text file in UTF-8 or UTF-16.
pub fn open(file: &Path) -> Result<String, Problem> {
    match open_lossy(file)? {
        (text, None) => Ok(text),
        (_, Some(line)) => Err(not_utf8(file, line)),
    }
}

/// Like [`open`], but replaces bytes that are not UTF-8 with U+FFFD. Also returns the number of the first
/// line with such a byte.
pub fn open_lossy(file: &Path) -> Result<(String, Option<usize>), Problem> {
    let bytes = fs::read(file).map_err(|error| Problem::new(error).in_file(file))?;
    if let Some(message) = describe_archive(&bytes) {
        return Err(Problem::new(message).in_file(file));
    }
    decode_lossy(&bytes).map_err(|error| error.in_file(file).hint(SAVE_AS_UTF8))
}

/// Recognizes a compressed file or an archive by its magic number, and says what to do with it.
fn describe_archive(start: &[u8]) -> Option<String> {
    let program = match start {
        [0x1f, 0x8b, ..] => "gzip",
        [0x28, 0xb5, 0x2f, 0xfd, ..] => "zstd",
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => "xz",
        [b'B', b'Z', b'h', b'1'..=b'9', b'1', b'A', b'Y', b'&', b'S', b'Y', ..] => "bzip2",
        [b'P', b'K', 3, 4, ..] => {
            return Some(
                "this is a ZIP archive or a spreadsheet: extract the file, or export it as text".into(),
            );
        }
        _ => return None,
    };
    Some(format!("this is compressed with {program}: decompress it first, with `{program} -d`"))
}

/// The problem of a file that is not UTF-8 in this line.
pub fn not_utf8(file: &Path, line: usize) -> Problem {
    LineError { line, message: NOT_UTF8.into() }.in_file(file).hint(SAVE_AS_UTF8)
}

fn decode_strict(bytes: &[u8]) -> Result<String, LineError> {
    match decode_lossy(bytes)? {
        (text, None) => Ok(text),
        (_, Some(line)) => Err(LineError { line, message: NOT_UTF8.into() }),
    }
}

/// Converts UTF-8 or UTF-16. Byte order marks are removed from the start of each line, where concatenated
/// files have them.
fn decode_lossy(bytes: &[u8]) -> Result<(String, Option<usize>), LineError> {
    let bytes = decode(bytes).map_err(|error| LineError { line: 1, message: error.to_string() })?;
    let (mut text, invalid_line) = match String::from_utf8(bytes.into_owned()) {
        Ok(text) => (text, None),
        Err(error) => {
            let valid = error.as_bytes().iter().take(error.utf8_error().valid_up_to());
            let line = valid.filter(|byte| **byte == b'\n').count() + 1;
            (String::from_utf8_lossy(error.as_bytes()).into_owned(), Some(line))
        }
    };

    // Some spreadsheets end lines as old Macs did.
    if text.contains('\r') && !text.contains('\n') {
        text = text.replace('\r', "\n");
    }
    if text.contains('\u{feff}') {
        text = text.split_inclusive('\n').map(|line| line.trim_start_matches('\u{feff}')).collect();
    }
    Ok((text, invalid_line))
}

/// Decodes a stream like a file. UTF-8 with the usual line ends is passed on as it arrives. Anything else is read to
/// its end first.
pub fn stream<'a>(mut source: impl BufRead + 'a) -> Result<Box<dyn BufRead + 'a>, LineError> {
    let unreadable = |error: io::Error| LineError { line: 1, message: error.to_string() };
    let start = read_start(&mut source).map_err(unreadable)?;
    if start.is_empty() {
        // Do not read again, because a terminal would wait for more input even after Ctrl-D.
        return Ok(Box::new(io::empty()));
    }
    if let Some(message) = describe_archive(&start) {
        return Err(LineError { line: 1, message });
    }

    let has_mac_line_ends = start.contains(&b'\r') && !start.contains(&b'\n');
    if is_utf16(&start) || has_mac_line_ends {
        let mut bytes = start;
        source.read_to_end(&mut bytes).map_err(unreadable)?;
        return Ok(Box::new(Cursor::new(decode_strict(&bytes)?)));
    }

    Ok(Box::new(Cursor::new(without_bom(&start).to_vec()).chain(source)))
}

/// The bytes of the first read. If they end in what may be half of the first CRLF, this adds the next byte.
fn read_start(source: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut start = source.fill_buf()?.to_vec();
    source.consume(start.len());

    if start.ends_with(b"\r") && !start.contains(&b'\n') {
        source.take(1).read_to_end(&mut start)?;
    }
    Ok(start)
}

/// The lines of standard input. Nothing is read before the first one is asked for. The caller may read on after an
/// error: the lines end if nothing more can be read.
pub fn input_lines() -> impl Iterator<Item = Result<String, Problem>> {
    let failed =
        |LineError { line, message }| Problem::new(format!("standard input, line {line}: {message}"));
    let lines = iter::once_with(|| lines::lines(io::stdin().lock(), LINE_BYTES_MAX)).flatten();
    lines.map(move |line| line.map_err(failed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_byte_order_marks_and_carriage_returns_are_decoded() {
        let text = "cache-1\nMüller 🦀\n";
        let units: Vec<u16> = "\u{feff}".encode_utf16().chain(text.encode_utf16()).collect();
        let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        let marked = format!("\u{feff}{text}").into_bytes();
        for bytes in [little, big, marked, text.into(), text.replace('\n', "\r").into()] {
            assert_eq!(decode_strict(&bytes).as_deref(), Ok(text));
        }

        assert_eq!(
            decode_strict(b"a\nb\xfc"),
            Err(LineError { line: 2, message: "this is not UTF-8".into() })
        );
        assert!(decode_strict(&[0xff, 0xfe, 0x41]).is_err());
    }
}
