//! Reads text in UTF-8, or in UTF-16 with a byte order mark, as Windows writes it.

mod lines;

use std::{
    io::{self, BufRead, BufReader, IsTerminal as _, Read},
    path::Path,
};

use encoding_rs_io::DecodeReaderBytesBuilder;
use quorate_tls::text::{self, NotText, PASSWORD_FILE_MIB_MAX, decode, decode_table};

pub use self::lines::Lines;
use crate::problem::{LineError, Problem};

/// The limit of a line of standard input, which keeps an endless one out of memory. It is that of a value in Redis.
const LINE_BYTES_MAX: usize = 512 << 20;

/// The size limit of a history, or of another text that has no lower one.
const FILE_MIB_MAX: u64 = 2048;

/// Reads a text file.
pub fn open(file: &Path) -> Result<String, Problem> {
    let bytes = read(file, FILE_MIB_MAX)?;
    decode(&bytes).map_err(|error| not_text(file, error))
}

/// Reads a text file that a spreadsheet may have saved.
pub(crate) fn open_table(file: &Path, mib_max: u64) -> Result<String, Problem> {
    let bytes = read(file, mib_max)?;
    decode_table(&bytes).map_err(|error| not_text(file, error))
}

/// Reads the bytes of a file with passwords or a secret.
pub fn read_secret(file: &Path) -> Result<Vec<u8>, Problem> {
    read(file, PASSWORD_FILE_MIB_MAX)
}

fn read(file: &Path, mib_max: u64) -> Result<Vec<u8>, Problem> {
    text::read(file, mib_max).map_err(|error| Problem::new(error).in_file(file))
}

pub(crate) fn not_text(file: &Path, error: NotText) -> Problem {
    Problem::new(error).in_file(file).hint("save the file as plain, uncompressed text in UTF-8")
}

/// Converts a stream to UTF-8 as it arrives. [`Lines`] rejects what is not text.
pub fn stream(source: impl Read) -> impl BufRead {
    BufReader::new(DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(source))
}

/// Standard input as a [`stream`].
pub fn input() -> Box<dyn BufRead> {
    let input = io::stdin().lock();
    // The decoder waits for three bytes, so it would not answer a short first line or Ctrl-D.
    if input.is_terminal() { Box::new(input) } else { Box::new(stream(input)) }
}

/// The lines of standard input. The caller may read on after an error: the lines end if nothing more can be read.
pub fn input_lines() -> impl Iterator<Item = Result<String, Problem>> {
    let failed =
        |LineError { line, message }| Problem::new(format!("standard input, line {line}: {message}"));
    Lines::new(input(), LINE_BYTES_MAX).map(move |line| line.map_err(failed))
}
