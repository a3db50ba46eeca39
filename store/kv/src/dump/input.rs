//! Reads a dump's input, and identifies files that are not dumps.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

/// Formats that users mistake for a dump: the signature's offset, the signature, and a description.
const FORMATS: [(usize, &[u8], &str); 10] = [
    (0, b"\x1f\x8b", "compressed with gzip"),
    (0, b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (0, b"\xfd7zXZ", "compressed with xz"),
    (0, b"BZh", "compressed with bzip2"),
    (0, b"PK\x03\x04", "a zip archive"),
    (0, b"REDIS0", "an RDB file of Redis"),
    (0, b"VALKEY0", "an RDB file of Valkey"),
    (0, b"*2\r\n$6\r\nSELECT", "an append-only file (AOF) of Redis"),
    (0, b"\xff\xfe", "UTF-16 text, as `>` writes it in Windows PowerShell"),
    (257, b"ustar", "a tar archive"),
];

/// This many bytes at the start of a file contain each signature.
pub(super) const SIGNATURE_BYTES: u64 = 512;

pub(super) fn open(file: &Path) -> io::Result<Box<dyn Read>> {
    // A socket, or the pipe of another user, cannot be opened again.
    if file == Path::new("/dev/stdin") {
        return Ok(Box::new(io::stdin().lock()));
    }
    Ok(Box::new(File::open(file)?))
}

/// The description of the file's format, if it is a well-known one.
pub(super) fn other_format(bytes: &[u8]) -> Option<&'static str> {
    let has = |at: usize, signature| bytes.get(at..).is_some_and(|rest| rest.starts_with(signature));
    FORMATS.iter().find(|(at, signature, _)| has(*at, signature)).map(|(.., format)| *format)
}
