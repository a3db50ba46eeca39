//! Recognizes the lines of a log.

use alloc::string::String;

use super::{LogError, LogMistake, json::read_json};
use crate::VClock;

/// Whether an event's text is before or after its clock, and whether it has a line of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    TextFirst,
    ClockFirst,
    /// Both on one line.
    TextThenClock,
    /// Both on one line.
    ClockThenText,
}

/// Where the parts of an event are.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub(super) form: Form,
    /// The number of words before the host, such as a time.
    pub(super) before_host: usize,
    /// The number of words before the text.
    pub(super) before_text: usize,
}

impl Layout {
    pub(super) const fn new(form: Form) -> Self {
        Self { form, before_host: 0, before_text: 0 }
    }

    /// The layouts to try for a log without a header, if the usual one (two lines without times) fails.
    pub(super) const FALLBACKS: [Self; 5] = [
        Self::new(Form::ClockThenText),
        Self::new(Form::TextThenClock),
        Self { form: Form::ClockFirst, before_host: 1, before_text: 0 },
        Self { form: Form::TextFirst, before_host: 1, before_text: 0 },
        Self { form: Form::ClockThenText, before_host: 1, before_text: 0 },
    ];

    /// The layout that a header's regular expression describes, if it is supported.
    fn of_expression(expression: &str) -> Option<Self> {
        let event = expression.find("(?<event>")?;
        let host = expression.find("(?<host>")?;
        let clock = expression.find("(?<clock>")?;
        if clock < host {
            return None;
        }

        let form = match expression.find("\\n") {
            Some(newline) if event < newline && newline < host => Form::TextFirst,
            Some(newline) if clock < newline && newline < event => Form::ClockFirst,
            None if event < host => Form::TextThenClock,
            None if clock < event => Form::ClockThenText,
            Some(_) | None => return None,
        };

        // Other groups, like a time, are words before these.
        let words_before = |group: usize| {
            let before = expression.get(..group).unwrap_or_default();
            let line = before.rsplit("\\n").next().unwrap_or_default();
            line.matches(' ').count()
        };
        let before_host = if form == Form::TextThenClock { 0 } else { words_before(host) };
        let before_text = if form == Form::ClockThenText { 0 } else { words_before(event) };
        Some(Self { form, before_host, before_text })
    }

    pub(super) const fn is_one_line(self) -> bool {
        matches!(self.form, Form::TextThenClock | Form::ClockThenText)
    }

    /// Splits a line with a whole event into its text, and its host with the clock.
    pub(super) fn halves(self, line: &str) -> Option<(&str, &str)> {
        let line = line.trim();
        if self.form == Form::ClockThenText {
            let line = skip_words(line, self.before_host);
            let (clocked, text) = line.split_at_checked(end_of_clock(line)?)?;
            return Some((text.trim(), clocked));
        }

        let (before, _) = line.rsplit_once(" {")?;
        let host = before.rfind(' ').map_or(0, |space| space + 1);
        let (text, clocked) = line.split_at_checked(host)?;
        Some((skip_words(text, self.before_text).trim(), clocked))
    }
}

/// The end of the first JSON object in a line.
fn end_of_clock(line: &str) -> Option<usize> {
    let start = line.find('{')?;
    let mut is_string = false;
    let mut is_escaped = false;
    for (at, byte) in line.bytes().enumerate().skip(start) {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_string = !is_string,
            b'}' if !is_string => return Some(at + 1),
            _ => {}
        }
    }
    None
}

/// The rest of a line after this many words.
pub(super) fn skip_words(mut line: &str, words: usize) -> &str {
    for _ in 0..words {
        line = line.split_once(' ').map_or("", |(_, rest)| rest);
    }
    line
}

/// The delimiter between executions.
#[derive(Clone, Copy, Debug)]
pub(super) enum Delimiter<'a> {
    /// `===`, an optional name, `===`.
    Customary,
    /// There is no delimiter.
    Never,
    /// A name between these two strings.
    Around(&'a str, &'a str),
    /// Exactly this line.
    Plain(&'a str),
}

impl<'a> Delimiter<'a> {
    /// If an execution starts with this line: its name.
    pub(super) fn label(self, line: &'a str) -> Option<&'a str> {
        let line = line.trim_end();
        match self {
            // A line with a leading space is text.
            Self::Customary => {
                let inner = line.strip_prefix("===")?.strip_suffix("===")?;
                Some(inner.trim_matches('=').trim())
            }
            Self::Never => None,
            Self::Around(before, after) => {
                Some(line.trim_start().strip_prefix(before)?.strip_suffix(after)?.trim())
            }
            Self::Plain(whole) => (line.trim_start() == whole).then_some(""),
        }
    }

    /// Parses the second line of a file with expressions: plain text, with an optional name in it.
    fn new(expression: &'a str) -> Result<Self, LogMistake> {
        let expression = expression.trim();
        if expression.is_empty() {
            return Ok(Self::Never);
        }

        let expression = expression.strip_prefix('^').unwrap_or(expression);
        let expression = expression.strip_suffix('$').unwrap_or(expression);
        let is_plain =
            |text: &str| !text.contains(['\\', '(', ')', '[', ']', '{', '}', '*', '+', '?', '.', '|']);
        let parts = expression.split_once("(?<trace>").and_then(|(before, after)| {
            let (pattern, after) = after.split_once(')')?;
            let is_supported = matches!(pattern, ".*" | ".+" | "\\w*" | "\\w+" | "\\S*" | "\\S+");
            is_supported.then_some((before, after))
        });

        match parts {
            Some((before, after)) if is_plain(before) && is_plain(after) => {
                Ok(Self::Around(before.trim(), after.trim()))
            }
            None if is_plain(expression) => Ok(Self::Plain(expression.trim())),
            _ => Err(LogMistake::Delimiter),
        }
    }
}

/// Whether a line contains the groups of an expression. A line with a leading space is text.
pub(super) fn is_expression(line: &str) -> bool {
    line.contains("(?<event>") && line.contains("(?<clock>") && !line.starts_with(' ')
}

/// What the first lines of a file define.
pub(super) struct Header<'a> {
    pub(super) layout: Layout,
    pub(super) delimiter: Delimiter<'a>,
    /// The number of these lines.
    pub(super) lines: usize,
}

/// Reads the header of a file; `None` if it has none.
pub(super) fn header(text: &str) -> Result<Option<Header<'_>>, LogError> {
    let mut lines = text.lines();
    let expression = lines.next().unwrap_or_default();
    if !is_expression(expression) {
        return Ok(None);
    }

    let layout =
        Layout::of_expression(expression).ok_or(LogError { line: 1, mistake: LogMistake::Expression })?;

    let second_line = lines.next().unwrap_or_default();
    let delimiter = Delimiter::new(second_line).map_err(|mistake| LogError { line: 2, mistake })?;
    Ok(Some(Header { layout, delimiter, lines: 2 }))
}

/// Splits a line that looks like a host and its clock: a word, a space and the start of a JSON object.
pub(super) fn split(line: &str) -> Option<(&str, &str)> {
    let (host, clock) = line.split_once(' ')?;
    let inside = clock.strip_prefix('{')?.trim_start();
    let is_clock = inside.is_empty() || inside.starts_with(['"', '}']);
    if !is_clock || host.is_empty() || host.contains(char::is_whitespace) {
        return None;
    }
    Some((host, clock))
}

/// Parses a line with host and clock; `None` if it does not look like one.
pub(super) fn read_line(line: &str) -> Option<Result<(&str, VClock<String>), LogMistake>> {
    let (host, clock) = split(line)?;
    Some(match read_json(clock, host) {
        Ok((clock, has_own_entry)) if has_own_entry => Ok((host, clock)),
        Ok(_) => Err(LogMistake::OwnHost),
        Err(mut error) => {
            error.column += host.chars().count() + 1;
            Err(error.into())
        }
    })
}
