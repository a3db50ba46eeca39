//! Jepsen's logs, and its `history.txt`.

use alloc::{borrow::ToOwned as _, vec::Vec};

use super::{Entry, FailedCas, FormatError, Header, Kind, Mistake, Reader, Recording, edn};

/// The namespaces of Jepsen that log operations. It uses the second one since 0.3.12.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// Reads the operations in a log of Jepsen, `INFO  jepsen.util - 3 :invoke :write 4`, or in its
/// `history.txt`, which has the same columns and no prefix. What other parts of Jepsen have logged is
/// skipped, and so is the nemesis.
pub(super) fn read(text: &str, reader: &mut Reader) -> Result<Recording, FormatError> {
    let mut recording = Recording { header: Header::default(), entries: Vec::new() };
    // Messages and errors may have several lines. An operation without an error has only one.
    let mut allows_continuation_line = false;
    for (line, content) in (1..).zip(text.lines()).filter(|(_, content)| !content.trim().is_empty()) {
        let with_line = |mistake| FormatError { line, mistake };
        let columns = match parse_line(content).map_err(with_line)? {
            ParsedLine::Operation(columns) => columns,
            ParsedLine::OtherMessage => {
                allows_continuation_line = true;
                continue;
            }
            ParsedLine::Unknown if allows_continuation_line => continue,
            ParsedLine::Unknown => {
                return Err(with_line(Mistake::Part("to begin with `INFO jepsen.util -` or its process")));
            }
        };

        if content.split_whitespace().take(3).eq(["INFO", "jepsen.util", "-"]) {
            // The tests of etcd, whose logs have this prefix, record a mismatch as a failure.
            recording.header.failed_cas = FailedCas::Mismatch;
        }

        let Some((mut entry, error)) = parse_entry(line, columns, reader).map_err(with_line)? else {
            allows_continuation_line = true;
            continue;
        };
        allows_continuation_line = !error.is_empty();
        if !error.is_empty() {
            reader.apply_error(&mut entry, error, recording.header.failed_cas);
        }
        recording.entries.push(entry);
    }
    Ok(recording)
}

/// What a line contains.
enum ParsedLine<'a> {
    /// The columns of an operation: process, type, operation, value and perhaps an error.
    Operation(&'a str),
    /// The beginning of a log message that is not an operation.
    OtherMessage,
    /// Neither of these. It may continue the previous line.
    Unknown,
}

fn parse_line(content: &str) -> Result<ParsedLine<'_>, Mistake> {
    let content = content.trim();
    if is_row(content) || is_malformed_row(content) {
        return Ok(ParsedLine::Operation(content));
    }

    if is_logged(content)
        && let Some((before, message)) = LOGGERS.iter().find_map(|logger| content.split_once(logger))
    {
        let message = message.trim_start_matches(':').trim_start();
        let message = message.strip_prefix("- ").unwrap_or(message).trim_start();
        let is_info = before.split_whitespace().any(|word| word == "INFO");
        let is_operation = message
            .split_once(char::is_whitespace)
            .is_some_and(|(process, rest)| is_process(process) && rest.trim_start().starts_with(':'));
        if is_info && is_operation {
            return Ok(ParsedLine::Operation(message));
        }
    }

    // A line that has a type and an operation anywhere else must not be skipped.
    let words = || content.split_whitespace();
    if words().zip(words().skip(1)).any(|(word, next)| kind(word).is_some() && next.starts_with(':')) {
        return Err(Mistake::Part(
            "its process in front of its type, logged by `INFO jepsen.util` or `INFO jepsen.print`",
        ));
    }
    Ok(if is_logged(content) { ParsedLine::OtherMessage } else { ParsedLine::Unknown })
}

/// Whether a line begins like a log message, with a level or a date.
pub(super) fn is_logged(line: &str) -> bool {
    let is_date = line
        .split_once('-')
        .is_some_and(|(year, _)| year.len() == 4 && year.bytes().all(|byte| byte.is_ascii_digit()));
    is_date || ["INFO", "WARN", "ERROR", "DEBUG"].iter().any(|level| line.starts_with(level))
}

/// Whether a line begins with a process and a type. After a name, an operation must follow too, because a map
/// in a message may have a line like `:type :ok`.
pub(super) fn is_row(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let Some(process) = words.next().filter(|word| is_process(word)) else { return false };
    if words.next().and_then(kind).is_none() {
        return false;
    }

    let is_named = process.starts_with(':');
    !is_named || words.next().is_some_and(|f| f.starts_with(':'))
}

/// Whether a line looks like an operation with a wrong or truncated type. It must not be skipped as a part of
/// a message.
fn is_malformed_row(line: &str) -> bool {
    let rest = line.trim_start_matches(|c: char| c.is_ascii_digit());
    let keywords = rest.split_whitespace().take_while(|word| word.starts_with(':') && !word.ends_with(','));
    let has_process_number = rest.len() < line.len();
    let has_columns = rest.starts_with("\t:") || keywords.count() >= 2;
    has_process_number && has_columns
}

/// Whether a word is a number or a keyword, either of which can name a process.
fn is_process(word: &str) -> bool {
    word.starts_with(':') || word.bytes().all(|byte| byte.is_ascii_digit())
}

fn kind(word: &str) -> Option<Kind> {
    word.strip_prefix(':').and_then(Kind::named)
}

/// The entry, and its error, which may be empty. Returns `None` for an entry that the reader skips.
fn parse_entry<'a>(
    line: usize,
    columns: &'a str,
    reader: &mut Reader,
) -> Result<Option<(Entry, &'a str)>, Mistake> {
    let mut rest = columns;
    let process = take_word(&mut rest);
    let kind = kind(take_word(&mut rest));
    let process = if let Some(name) = process.strip_prefix(':') {
        let Some(process) = reader.client(name, kind) else { return Ok(None) };
        process
    } else {
        let number = process.parse::<i64>().map_err(|_| Mistake::Part("a process that is a number"))?;
        number.unsigned_abs()
    };

    let kind = kind.ok_or(Mistake::Part("a type: :invoke, :ok, :fail or :info"))?;
    let f =
        take_word(&mut rest).strip_prefix(':').ok_or(Mistake::Part("an operation, like :read"))?.to_owned();
    // A tab separates the value from an error.
    let (value, error) = edn::value_before(rest, Some('\t'))?;
    Ok(Some((Entry { line, process, kind, f, value, key: None }, error)))
}

/// Takes the next word.
fn take_word<'a>(rest: &mut &'a str) -> &'a str {
    let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    *rest = after.trim_start();
    word
}
