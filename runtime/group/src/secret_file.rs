//! Reads a secret or a key from its file.

use std::{
    fs::File,
    io::{self, Read as _},
};

/// This stops the read of a wrong file, such as a log or a device.
const FILE_BYTES_MAX: usize = 64 << 10;

/// No message has the contents of the file. None has its path either, which may be the secret itself by mistake.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SecretFileError {
    #[error("cannot read the file: {0}; give its path, absolute or relative to the working directory")]
    Read(#[from] io::Error),
    #[error("the file has more than {FILE_BYTES_MAX} bytes; it must have only the secret or the key")]
    TooLarge,
    #[error("the file must have one line of UTF-8 text, such as the output of `openssl rand -hex 32`")]
    NotOneLine,
    #[error(
        "the file must have 64 hexadecimal digits in UTF-8, such as the output of `openssl rand -hex 32`"
    )]
    NotAKey,
}

pub(crate) fn read_secret(path: &str) -> Result<String, SecretFileError> {
    let bytes = read(path)?;
    let secret = line(&bytes).ok_or(SecretFileError::NotOneLine)?;
    Ok(secret.to_owned())
}

pub(crate) fn read_key(path: &str) -> Result<[u8; 32], SecretFileError> {
    let bytes = read(path)?;
    let digits = line(&bytes).ok_or(SecretFileError::NotAKey)?;

    let mut key = [0; 32];
    hex::decode_to_slice(digits, &mut key).map_err(|_| SecretFileError::NotAKey)?;
    Ok(key)
}

fn read(path: &str) -> Result<Vec<u8>, SecretFileError> {
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > FILE_BYTES_MAX {
        return Err(SecretFileError::TooLarge);
    }
    Ok(bytes)
}

/// The only line of a file, without a byte order mark and surrounding white space. Further lines would make the secret
/// depend on the line ends. UTF-16 can pass as UTF-8, but then has control characters.
fn line(bytes: &[u8]) -> Option<&str> {
    let text = str::from_utf8(bytes).ok()?;
    let line = text.trim_start_matches('\u{feff}').trim();
    if line.is_empty() || line.contains(char::is_control) {
        return None;
    }
    Some(line)
}
