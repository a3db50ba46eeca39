//! Prints to the terminal. Ignores errors, because the reader of a pipe may have gone
//! (`quorate status | head -1`).

mod detached;

use std::{
    fmt::Display,
    io::{self, Write as _},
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
        thread::spawn(move || out.write_to(io::stdout(), |dropped| tell_dropped(dropped, "output")));
        thread::spawn(move || err.write_to(io::stderr(), |dropped| tell_dropped(dropped, "error")));
    }
    err
}

fn tell_dropped(lines: usize, stream: &str) {
    remark(format_args!("standard {stream} was blocked for a while, so {lines} lines of it were dropped"));
}

/// Writes what waits for the threads of [`detach`], if there is a reader.
pub fn flush() {
    DETACHED.get().into_iter().flatten().for_each(Detached::flush);
}

/// Prints a line of the result on standard output.
pub fn say(line: impl Display) {
    match DETACHED.get() {
        Some([out, _]) => out.push(format!("{line}\n").as_bytes()),
        None => drop(writeln!(io::stdout(), "{line}")),
    }
}

/// Prints a remark on standard error.
pub fn remark(line: impl Display) {
    match DETACHED.get() {
        Some([_, err]) => err.push(format!("{line}\n").as_bytes()),
        None => drop(writeln!(io::stderr(), "{line}")),
    }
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

/// `1.50 s`, `2.31 ms`, `870 µs`.
pub fn span(span: Duration) -> String {
    let micros = span.as_secs_f64() * 1e6;
    match micros {
        ..1e3 => format!("{micros:.0} µs"),
        ..1e6 => format!("{:.2} ms", micros / 1e3),
        _ => format!("{:.2} s", micros / 1e6),
    }
}

/// `1,234,567`
pub fn count(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (nth, digit) in digits.chars().enumerate() {
        if nth > 0 && (digits.len() - nth).is_multiple_of(3) {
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
    fn spans_have_the_unit_that_fits() {
        let spans = [870, 2_310, 1_500_000].map(Duration::from_micros);
        assert_eq!(spans.map(span), ["870 µs", "2.31 ms", "1.50 s"]);
    }
}
