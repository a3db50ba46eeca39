//! The lock release script from the Redis manual. Users paste it into their programs, so its layout and hash
//! vary.

/// The script, with a space between its tokens and the names of commands in lower case.
const RELEASE: &str = "if redis . call ( 'get' , KEYS [ 1 ] ) == ARGV [ 1 ] then return redis . call ( 'del' , KEYS [ 1 ] ) else return 0 end";

/// Whether this is that script, apart from white space, line comments, semicolons, the kind of quotes and the
/// case of commands.
pub(super) fn is_release(mut script: &[u8]) -> bool {
    for expected in RELEASE.split(' ').map(str::as_bytes) {
        let Some(rest) = strip_token(expected, skip_blanks(script)) else { return false };
        script = rest;
    }
    skip_blanks(script).is_empty()
}

/// What follows this token, if the script begins with it.
fn strip_token<'a>(token: &[u8], script: &'a [u8]) -> Option<&'a [u8]> {
    let (found, rest) = script.split_at_checked(token.len())?;
    let is_word =
        |bytes: &[u8]| bytes.first().is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
    let is_same = match (token, found) {
        // The name of a command may have either kind of quotes, and any case.
        ([b'\'', command @ .., _], [b'\'', name @ .., b'\''] | [b'"', name @ .., b'"']) => {
            name.eq_ignore_ascii_case(command)
        }
        // A word must not be the beginning of a longer one.
        _ => token == found && !(is_word(token) && is_word(rest)),
    };
    is_same.then_some(rest)
}

/// Skips white space, semicolons and line comments.
fn skip_blanks(mut script: &[u8]) -> &[u8] {
    loop {
        script = match script.trim_ascii_start() {
            [b';', rest @ ..] => rest,
            // `--[` may begin a block comment, after which the line continues.
            [b'-', b'-', rest @ ..] if !rest.starts_with(b"[") => {
                rest.splitn(2, |byte| matches!(byte, b'\n' | b'\r')).nth(1).unwrap_or_default()
            }
            rest => return rest,
        };
    }
}
