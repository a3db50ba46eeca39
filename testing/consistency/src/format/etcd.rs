use alloc::{borrow::ToOwned as _, vec::Vec};

use super::{Entry, FailedCas, FormatError, Header, Kind, Mistake, Recording, edn};

/// The parts of Jepsen that log operations: the second one since 0.3.12.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// Reads the operations in a log of Jepsen, `INFO  jepsen.util - 3 :invoke :write 4`, or in its
/// `history.txt`, which has the same columns and no prefix. What other parts of Jepsen have logged is
/// skipped, and so is the nemesis.
pub(super) fn read(text: &str) -> Result<Recording, FormatError> {
    let mut recording = Recording { header: Header::default(), entries: Vec::new() };
    // A message may have several lines, unless it is an operation.
    let mut may_continue = false;
    for (line, content) in (1..).zip(text.lines()).filter(|(_, content)| !content.trim().is_empty()) {
        let at = |mistake| FormatError { line, mistake };
        let columns = match said(content).map_err(at)? {
            Said::Operation(columns) => columns,
            Said::Other => {
                may_continue = true;
                continue;
            }
            Said::Unknown if may_continue => continue,
            Said::Unknown => {
                return Err(at(Mistake::Part("to begin with `INFO jepsen.util -` or its process")));
            }
        };
        may_continue = false;
        if content.split_whitespace().take(3).eq(["INFO", "jepsen.util", "-"]) {
            // The tests of etcd, whose logs have this prefix, record a mismatch as a failure.
            recording.header.failed_cas = FailedCas::Mismatch;
        }
        recording.entries.extend(entry(line, columns).map_err(at)?);
    }
    Ok(recording)
}

/// What a line contains.
enum Said<'a> {
    /// Process, type, operation, value and perhaps an error.
    Operation(&'a str),
    /// The beginning of another message.
    Other,
    /// Not the beginning of a message.
    Unknown,
}

fn said(content: &str) -> Result<Said<'_>, Mistake> {
    let content = content.trim();
    if is_row(content) {
        return Ok(Said::Operation(content));
    }
    if is_logged(content) {
        if let Some((before, message)) = LOGGERS.iter().find_map(|logger| content.split_once(logger)) {
            let message = message.trim_start_matches(':').trim_start();
            let message = message.strip_prefix("- ").unwrap_or(message).trim_start();
            let is_info = before.split_whitespace().any(|word| word == "INFO");
            let is_operation = message
                .split_once(char::is_whitespace)
                .is_some_and(|(process, rest)| is_process(process) && rest.trim_start().starts_with(':'));
            if is_info && is_operation {
                return Ok(Said::Operation(message));
            }
        }
    }
    let words = || content.split_whitespace();
    if words().zip(words().skip(1)).any(|(word, next)| kind(word).is_some() && next.starts_with(':')) {
        return Err(Mistake::Part(
            "its process in front of its type, logged by `INFO jepsen.util` or `INFO jepsen.print`",
        ));
    }
    Ok(if is_logged(content) { Said::Other } else { Said::Unknown })
}

/// Whether a line begins like one of a log: with its level or a date.
pub(super) fn is_logged(line: &str) -> bool {
    let is_date = line
        .split_once('-')
        .is_some_and(|(year, _)| year.len() == 4 && year.bytes().all(|byte| byte.is_ascii_digit()));
    is_date || ["INFO", "WARN", "ERROR", "DEBUG"].iter().any(|level| line.starts_with(level))
}

/// Whether a line begins with a process and a type.
pub(super) fn is_row(line: &str) -> bool {
    let mut words = line.split_whitespace();
    words.next().is_some_and(is_process) && words.next().and_then(kind).is_some()
}

/// A number, or the name of the nemesis.
fn is_process(word: &str) -> bool {
    word.starts_with(':') || word.bytes().all(|byte| byte.is_ascii_digit())
}

fn kind(word: &str) -> Option<Kind> {
    word.strip_prefix(':').and_then(Kind::named)
}

/// Returns `None` for the nemesis, whose process is a name.
fn entry(line: usize, columns: &str) -> Result<Option<Entry>, Mistake> {
    let mut rest = columns;
    let process = next(&mut rest);
    if process.starts_with(':') {
        return Ok(None);
    }
    let process = process.parse().map_err(|_| Mistake::Part("a process that is a number"))?;
    let kind = kind(next(&mut rest)).ok_or(Mistake::Part("a type: :invoke, :ok, :fail or :info"))?;
    let f = next(&mut rest).strip_prefix(':').ok_or(Mistake::Part("an operation, like :read"))?.to_owned();
    // A tab separates the value from an error.
    let value = edn::value_before(rest, Some('\t'))?;
    Ok(Some(Entry { line, process, kind, f, value, key: None }))
}

/// Takes the next word.
fn next<'a>(rest: &mut &'a str) -> &'a str {
    let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    *rest = after.trim_start();
    word
}
