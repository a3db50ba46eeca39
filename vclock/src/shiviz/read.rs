use alloc::{borrow::ToOwned as _, string::String, vec::Vec};
use core::{mem, str::FromStr};

use super::{
    Event, Execution, Log, LogError, LogMistake,
    layout::{Delimiter, Form, Header, Layout, header, read_line, skip_words},
};
use crate::VClock;

/// Parses a log as a whole, or fails. Empty lines and spaces at the ends of lines are ignored. A line that
/// looks like a clock but is invalid counts as text if it directly follows an event; after a line of text it
/// is an error.
impl FromStr for Log {
    type Err = LogError;

    fn from_str(text: &str) -> Result<Self, LogError> {
        // Some editors start UTF-8 files with a byte order mark.
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        if let Some(Header { layout, delimiter, lines }) = header(text)? {
            return parse_with(text, layout, delimiter, lines);
        }

        // If no fallback fits either, report the error of the usual layout.
        let usual =
            guess_form(text).and_then(|form| parse_with(text, Layout::new(form), Delimiter::Customary, 0));
        usual.or_else(|error| {
            let try_layout = |layout| parse_with(text, layout, Delimiter::Customary, 0).ok();
            Layout::FALLBACKS.into_iter().find_map(try_layout).ok_or(error)
        })
    }
}

/// Parses a log in a known layout, after the `skipped` lines of its header.
fn parse_with(text: &str, layout: Layout, delimiter: Delimiter<'_>, skipped: usize) -> Result<Log, LogError> {
    let mut parser = Parser::new(layout);
    for (index, line) in text.lines().enumerate().skip(skipped) {
        parser.on_line(index + 1, line, delimiter)?;
    }
    parser.end_execution()?;

    if parser.executions.is_empty() {
        return Err(LogError { line: 1, mistake: LogMistake::Empty });
    }
    Ok(Log { executions: parser.executions })
}

/// Guesses the form of a log from its first and last lines.
fn guess_form(text: &str) -> Result<Form, LogError> {
    let is_content = |line: &str| !line.trim().is_empty() && Delimiter::Customary.label(line).is_none();
    let first = text.lines().enumerate().find(|(_, line)| is_content(line));
    let Some((index, line)) = first else { return Ok(Form::TextFirst) };
    let Some(clock) = read_line(line) else { return Ok(Form::TextFirst) };

    let last = text.lines().rev().find(|line| is_content(line)).and_then(read_line);
    let ends_in_clock = matches!(last, Some(Ok(_)));
    match clock {
        // An empty line before the first clock is that event's text.
        Ok(_) if ends_in_clock && index > 0 && text.lines().nth(index - 1).is_some_and(str::is_empty) => {
            Ok(Form::TextFirst)
        }
        Ok(_) => Ok(Form::ClockFirst),
        Err(_) if ends_in_clock => Ok(Form::TextFirst),
        Err(mistake) => Err(LogError { line: index + 1, mistake }),
    }
}

/// A line with a host and its clock.
struct ClockLine {
    line: usize,
    host: String,
    clock: VClock<String>,
}

struct Parser<'a> {
    layout: Layout,
    executions: Vec<Execution>,
    execution: Execution,
    /// The lines of text since the last clock.
    text: Vec<&'a str>,
    /// The line where that text starts.
    text_line: usize,
    /// The clock whose text follows.
    pending_clock: Option<ClockLine>,
}

impl<'a> Parser<'a> {
    fn new(layout: Layout) -> Self {
        Self {
            layout,
            executions: Vec::new(),
            execution: Execution::default(),
            text: Vec::new(),
            text_line: 0,
            pending_clock: None,
        }
    }

    fn on_line(&mut self, number: usize, line: &'a str, delimiter: Delimiter<'a>) -> Result<(), LogError> {
        // The customary delimiter is only a guess, so it does not count within the text of an event.
        let is_inside_text = self.layout.form == Form::TextFirst && !self.text.is_empty();
        let is_declared = !matches!(delimiter, Delimiter::Customary);
        let label = if is_declared || !is_inside_text { delimiter.label(line) } else { None };
        if let Some(label) = label {
            self.end_execution()?;
            label.clone_into(&mut self.execution.label);
            return Ok(());
        }

        if self.layout.is_one_line() {
            return self.read_single_line(number, line);
        }
        match read_line(skip_words(line, self.layout.before_host)) {
            Some(Ok((host, clock))) => {
                self.on_clock_line(ClockLine { line: number, host: host.to_owned(), clock });
            }
            Some(Err(mistake)) if !self.text.is_empty() => return Err(LogError { line: number, mistake }),
            Some(Err(_)) | None => {
                self.on_text_line(number, skip_words(line, self.layout.before_text).trim_end());
            }
        }
        Ok(())
    }

    /// Reads a line that is a whole event.
    fn read_single_line(&mut self, number: usize, line: &'a str) -> Result<(), LogError> {
        if line.trim().is_empty() {
            return Ok(());
        }

        let error = |mistake| LogError { line: number, mistake };
        let (text, clocked) = self.layout.halves(line).ok_or(error(LogMistake::NoClock))?;
        let parsed = read_line(clocked).ok_or(error(LogMistake::NoClock))?;
        let (host, clock) = parsed.map_err(error)?;

        self.text.push(text);
        self.push_event(ClockLine { line: number, host: host.to_owned(), clock });
        Ok(())
    }

    fn on_text_line(&mut self, number: usize, line: &'a str) {
        if self.text.is_empty() {
            self.text_line = number;
        }
        let is_leading_blank = line.is_empty() && self.text.is_empty();
        if !is_leading_blank {
            self.text.push(line);
        }
    }

    fn on_clock_line(&mut self, clocked: ClockLine) {
        match self.layout.form {
            Form::TextFirst | Form::TextThenClock => self.push_event(clocked),
            Form::ClockFirst | Form::ClockThenText => {
                if let Some(before) = self.pending_clock.replace(clocked) {
                    self.push_event(before);
                }
            }
        }
    }

    /// Completes an event from its clock and the collected text.
    fn push_event(&mut self, ClockLine { line, host, clock }: ClockLine) {
        let text = mem::take(&mut self.text).join("\n").trim_end().to_owned();
        self.execution.events.push(Event { host, clock, text, line });
    }

    fn end_execution(&mut self) -> Result<(), LogError> {
        match self.pending_clock.take() {
            Some(pending) => self.push_event(pending),
            None if self.text.is_empty() => {}
            None => return Err(LogError { line: self.text_line, mistake: LogMistake::NoClock }),
        }

        let execution = mem::take(&mut self.execution);
        if !execution.events.is_empty() {
            self.executions.push(execution);
        }
        Ok(())
    }
}
