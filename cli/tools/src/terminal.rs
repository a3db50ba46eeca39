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

/// Standard output and standard error, of commands that must not wait for a reader.
static DETACHED: OnceLock<[Detached; 2]> = OnceLock::new();

/// From now on, printing never blocks. If the output is not read, lines are eventually dropped and counted.
/// Call [`flush`] before the process exits. Returns standard error, for the log.
pub fn detach() -> &'static Detached {
    let mut is_new = false;
    let [out, err] = DETACHED.get_or_init(|| {
        is_new = true;
        Default::default()
    });
    if is_new {
        thread::spawn(move || out.write_to(io::stdout(), |dropped| report_dropped(dropped, "output")));
        thread::spawn(move || err.write_to(io::stderr(), |dropped| report_dropped(dropped, "error")));
    }
    err
}

fn report_dropped(lines: usize, stream: &str) {
    remark(format_args!("standard {stream} was blocked for a while, so {lines} lines of it were dropped"));
}

/// Writes what waits for the threads of [`detach`], if there is a reader.
pub fn flush() {
    if let Some([out, err]) = DETACHED.get() {
        out.flush();
        err.flush();
    }
}

/// Prints lines of the result on standard output. Control characters other than newlines and tabs are
/// escaped. A name from a file may contain those two as well, so pass it through [`escaped`].
pub fn say(lines: impl Display) {
    print(&escape(lines.to_string(), is_layout));
}

/// Prints one line of the result, with all control characters escaped.
pub fn say_line(line: impl Display) {
    print(&escaped(line));
}

/// Prints the name of a file, a tab, and the result for it.
pub fn say_verdict(file: impl Display, verdict: impl Display) {
    print(&format!("{}\t{}", escaped(file), escaped(verdict)));
}

/// Prints data for other programs unchanged, unless standard output is a terminal.
pub fn say_data(lines: impl Display) {
    let text = lines.to_string();
    let needs_escapes = text.contains(|character: char| character.is_control() && !is_layout(character));
    if needs_escapes && io::stdout().is_terminal() {
        say(text);
    } else {
        print(&text);
    }
}

fn print(text: &str) {
    match DETACHED.get() {
        Some([out, _]) => out.push(format!("{text}\n").as_bytes()),
        None => drop(writeln!(io::stdout(), "{text}")),
    }
}

/// Prints a remark on standard error, escaped as by [`say`].
pub fn remark(lines: impl Display) {
    let text = escape(lines.to_string(), is_layout);
    match DETACHED.get() {
        Some([_, err]) => err.push(format!("{text}\n").as_bytes()),
        None => drop(writeln!(io::stderr(), "{text}")),
    }
}

/// Escapes all control characters, so that the text can neither control the terminal nor add a line.
pub fn escaped(text: impl Display) -> String {
    escape(text.to_string(), |_| false)
}

fn is_layout(character: char) -> bool {
    matches!(character, '\n' | '\t')
}

/// Uses the escapes of JSON, so that a JSON text keeps its meaning.
fn escape(text: String, is_kept: fn(char) -> bool) -> String {
    let is_escaped = |character: char| character.is_control() && !is_kept(character);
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
    // If a template were wrong, the default style would do.
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.progress_chars("=> "));
    }
    bar
}

/// Formats a duration, as in `1.50 s`, `2.31 ms`, `870 µs`.
pub fn span(span: Duration) -> String {
    let micros = span.as_secs_f64() * 1e6;
    match micros {
        ..1e3 => format!("{micros:.0} µs"),
        ..1e6 => format!("{:.2} ms", micros / 1e3),
        _ => format!("{:.2} s", micros / 1e6),
    }
}

/// Formats a number with thousands separators, as in `1,234,567`.
pub fn count(number: u64) -> String {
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

    use super::{count, span};

    #[test]
    fn numbers_are_grouped() {
        assert_eq!([0, 999, 1_000, 1_234_567].map(count), ["0", "999", "1,000", "1,234,567"]);
    }

    #[test]
    fn a_duration_is_printed_in_a_fitting_unit() {
        let spans = [870, 2_310, 1_500_000].map(Duration::from_micros);
        assert_eq!(spans.map(span), ["870 µs", "2.31 ms", "1.50 s"]);
    }
}
