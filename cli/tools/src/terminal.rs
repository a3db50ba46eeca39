//! Prints to the terminal. Ignores errors, because the reader of a pipe may have gone
//! (`quorate status | head -1`).

mod detached;

use std::{
    fmt::{Display, Write as _},
    io::{self, IsTerminal as _, Write as _},
    sync::OnceLock,
    thread,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressStyle};

pub use self::detached::Detached;

/// The outputs of a command that must not wait for a reader. They are set by [`detach`].
static DETACHED: OnceLock<DetachedOutputs> = OnceLock::new();

#[derive(Default)]
struct DetachedOutputs {
    out: Detached,
    err: Detached,
}

/// From now on, printing never blocks. If the output is not read, lines are eventually dropped and counted.
/// Call [`flush`] before the process exits. Returns standard error, for the log.
pub fn detach() -> &'static Detached {
    let mut is_new = false;
    let DetachedOutputs { out, err } = DETACHED.get_or_init(|| {
        is_new = true;
        DetachedOutputs::default()
    });
    if is_new {
        thread::spawn(move || out.write_to(io::stdout(), |dropped| report_dropped(dropped, "output")));
        thread::spawn(move || err.write_to(io::stderr(), |dropped| report_dropped(dropped, "error")));
    }
    err
}

fn report_dropped(lines: usize, stream: &str) {
    eprint(format_args!("standard {stream} was blocked for a while, so {lines} lines of it were dropped"));
}

/// Waits briefly until the threads of [`detach`] have written their backlog.
pub fn flush() {
    if let Some(DetachedOutputs { out, err }) = DETACHED.get() {
        out.flush();
        err.flush();
    }
}

/// Prints lines of the result on standard output. Control characters other than newlines and tabs are
/// escaped. A name from a file may contain those two as well, so pass it through [`escaped`].
pub fn print(lines: impl Display) {
    write_stdout(&escape(lines.to_string(), is_newline_or_tab));
}

/// Prints one line of the result, with all control characters escaped.
pub fn print_line(line: impl Display) {
    write_stdout(&escaped(line));
}

/// Prints the name of a file, a tab, and the result for it.
pub fn print_verdict(file: impl Display, verdict: impl Display) {
    write_stdout(&format!("{}\t{}", escaped(file), escaped(verdict)));
}

/// Prints data for other programs unchanged, unless standard output is a terminal.
pub fn print_data(lines: impl Display) {
    let text = lines.to_string();
    let needs_escapes = text.contains(|character| is_control(character) && !is_newline_or_tab(character));
    if needs_escapes && io::stdout().is_terminal() {
        print(text);
    } else {
        write_stdout(&text);
    }
}

fn write_stdout(text: &str) {
    match DETACHED.get() {
        Some(outputs) => outputs.out.push(format!("{text}\n").as_bytes()),
        None => drop(writeln!(io::stdout(), "{text}")),
    }
}

/// Prints lines on standard error, escaped as by [`print()`].
pub fn eprint(lines: impl Display) {
    let text = escape(lines.to_string(), is_newline_or_tab);
    match DETACHED.get() {
        Some(outputs) => outputs.err.push(format!("{text}\n").as_bytes()),
        None => drop(writeln!(io::stderr(), "{text}")),
    }
}

/// Escapes all control characters, so that the text can neither control the terminal nor add a line.
pub fn escaped(text: impl Display) -> String {
    escape(text.to_string(), |_| false)
}

/// Escapes a line of the log. The logger escapes what could control the terminal, and adds its own colors.
fn escape_log(line: &[u8]) -> String {
    escape(String::from_utf8_lossy(line).into_owned(), char::is_control)
}

/// Whether a character can control the terminal, or change how the text around it is shown without being visible
/// itself. The zero-width joiner and non-joiner do not count, because emoji and several scripts need them.
fn is_control(character: char) -> bool {
    let is_bidirectional = matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let is_line_separator = matches!(character, '\u{2028}' | '\u{2029}');
    let is_zero_width_space = matches!(character, '\u{200b}' | '\u{2060}' | '\u{feff}');
    character.is_control() || is_bidirectional || is_line_separator || is_zero_width_space
}

fn is_newline_or_tab(character: char) -> bool {
    matches!(character, '\n' | '\t')
}

/// Uses the escapes of JSON, so that a JSON text keeps its meaning.
fn escape(text: String, is_kept: fn(char) -> bool) -> String {
    let is_escaped = |character: char| is_control(character) && !is_kept(character);
    if !text.contains(is_escaped) {
        return text;
    }

    let mut safe = String::new();
    for character in text.chars() {
        match character {
            _ if !is_escaped(character) => safe.push(character),
            '\n' => safe.push_str("\\n"),
            '\r' => safe.push_str("\\r"),
            '\t' => safe.push_str("\\t"),
            _ => {
                let _ = write!(safe, "\\u{:04x}", u32::from(character)); // cannot fail
            }
        }
    }

    safe
}

/// A progress bar on standard error. It is hidden if that is not a terminal.
pub fn bar(length: u64, template: &str) -> ProgressBar {
    let bar = ProgressBar::new(length);
    // The bar keeps its default style if the template is invalid.
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.progress_chars("=> "));
    }
    bar
}

/// Formats a duration, as in `1.50 s`, `2.31 ms`, `870 µs`.
pub fn format_duration(duration: Duration) -> String {
    let micros = duration.as_secs_f64() * 1e6;
    match micros {
        ..1e3 => format!("{micros:.0} µs"),
        ..1e6 => format!("{:.2} ms", micros / 1e3),
        _ => format!("{:.2} s", micros / 1e6),
    }
}

/// Formats a number with thousands separators, as in `1,234,567`.
pub fn format_count(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }

    text
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{escaped, format_count, format_duration};

    #[test]
    fn invisible_controls_are_escaped_and_other_scripts_are_not() {
        assert_eq!(escaped("a\u{202e}\u{2066}\u{61c}\u{2028}\u{200b}"), r"a\u202e\u2066\u061c\u2028\u200b");

        let text = "缓存 e\u{301} שלום 👩\u{200d}💻";
        assert_eq!(escaped(text), text);
    }

    #[test]
    fn numbers_are_grouped() {
        assert_eq!([0, 999, 1_000, 1_234_567].map(format_count), ["0", "999", "1,000", "1,234,567"]);
    }

    #[test]
    fn a_duration_is_printed_in_a_fitting_unit() {
        let durations = [870, 2_310, 1_500_000].map(Duration::from_micros);
        assert_eq!(durations.map(format_duration), ["870 µs", "2.31 ms", "1.50 s"]);
    }
}
