//! Reads and writes the arrival times of heartbeats as text.

use std::{fmt, fs::File, io::BufRead, path::Path};

use clap::ValueEnum;
use quorate_machine::Time;
use quorate_phi_detector::Stamp;

use crate::{
    problem::{LineError, Problem},
    text,
};

const FORMAT_HINT: &str = "a line has a heartbeat's arrival time, optionally followed by its sequence number and the sender's generation, \
                    as in 12.345 17 2; other lines look like 15.0 down or 20.0 end";

/// The unit of times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Unit {
    /// Seconds
    S,
    /// Milliseconds
    Ms,
    /// Microseconds
    Us,
    /// Nanoseconds
    Ns,
}

impl Unit {
    /// Suggests another unit if `whole`, the part of a time before its decimal point, has as many digits as a
    /// current Unix timestamp in that unit.
    fn advice(self, whole: &str) -> &'static str {
        match (self, whole.len()) {
            (Self::S, 13) => "; if it is in milliseconds, use --unit ms",
            (Self::S | Self::Ms, 16) => "; if it is in microseconds, use --unit us",
            (Self::S | Self::Ms | Self::Us, 19) => "; if it is in nanoseconds, use --unit ns",
            _ => "",
        }
    }

    /// The number of decimals at which a time in this unit has nanoseconds.
    const fn decimals(self) -> usize {
        match self {
            Self::S => 9,
            Self::Ms => 6,
            Self::Us => 3,
            Self::Ns => 0,
        }
    }
}

/// A line of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) at: Time,
    pub(super) record: Record,
}

/// An event of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Record {
    /// A heartbeat arrived.
    Heartbeat(Option<Stamp>),
    /// The sender is known to be down until its next heartbeat.
    Down,
    /// The recording ends.
    End,
}

/// Writes the time in seconds, so that the line can be read with [`Unit::S`].
impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = self.at.as_nanos();
        write!(f, "{}.{:09}", nanos / 1_000_000_000, nanos % 1_000_000_000)?;
        match self.record {
            Record::Heartbeat(None) => Ok(()),
            Record::Heartbeat(Some(stamp)) => write!(f, " {} {}", stamp.sequence, stamp.generation),
            Record::Down => f.write_str(" down"),
            Record::End => f.write_str(" end"),
        }
    }
}

/// Passes each line of a file to `on_line`. The name `-` means standard input.
pub(super) fn read(file: &Path, unit: Unit, on_line: impl FnMut(Line)) -> Result<(), Problem> {
    let result = if file.as_os_str() == "-" {
        read_from(text::input(), unit, on_line)
    } else {
        let opened = File::open(file).map_err(|error| Problem::new(error).in_file(file))?;
        read_from(text::stream(opened), unit, on_line)
    };
    result.map_err(|error| error.in_file(file).hint(FORMAT_HINT))
}

/// The longest line. It keeps a binary file without line breaks out of memory.
const LINE_BYTES_MAX: usize = 4096;

fn read_from(source: impl BufRead, unit: Unit, mut on_line: impl FnMut(Line)) -> Result<(), LineError> {
    for (text, line) in text::Lines::new(source, LINE_BYTES_MAX).zip(1..) {
        let parsed = parse(&text?, unit).map_err(|message| LineError { line, message })?;
        if let Some(parsed) = parsed {
            on_line(parsed);
        }
    }

    Ok(())
}

/// Parses `TIME [SEQUENCE [GENERATION]]`, `TIME down` or `TIME end`, and perhaps a comment after `#`.
fn parse(text: &str, unit: Unit) -> Result<Option<Line>, String> {
    let mut words = text.split('#').next().unwrap_or_default().split_whitespace();
    let Some(word) = words.next() else { return Ok(None) };
    let at = time(word, unit)?;
    let record = match (words.next(), words.next()) {
        (None, _) => Record::Heartbeat(None),
        (Some("down"), None) => Record::Down,
        (Some("end"), None) => Record::End,
        (Some(sequence), generation) => {
            let number = |word: &str| {
                word.parse().map_err(|_| format!("{word:?} is not a sequence number or generation"))
            };
            let sequence = number(sequence)?;
            let generation = generation.map_or(Ok(0), number)?;
            Record::Heartbeat(Some(Stamp { generation, sequence }))
        }
    };

    match words.next() {
        Some(word) => Err(format!("unexpected text after the end: {word:?}")),
        None => Ok(Some(Line { at, record })),
    }
}

/// Parses a decimal number in this unit. Digits that are finer than nanoseconds are ignored.
fn time(word: &str, unit: Unit) -> Result<Time, String> {
    let invalid = || format!("{word:?} is not a time; write a number like 12.345");
    let (whole, fraction) = word.split_once('.').unwrap_or((word, ""));
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || !is_digits(whole) || !is_digits(fraction) {
        return Err(invalid());
    }

    let decimals = unit.decimals();
    let fraction: String = fraction.chars().chain(std::iter::repeat('0')).take(decimals).collect();
    format!("{whole}{fraction}")
        .parse()
        .map(Time::from_nanos)
        .map_err(|_| format!("{word} needs more than 64 bits of nanoseconds{}", unit.advice(whole)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str, unit: Unit) -> Result<Vec<(u64, Record)>, LineError> {
        let mut lines = Vec::new();
        read_from(text::stream(text.as_bytes()), unit, |line| lines.push((line.at.as_nanos(), line.record)))?;
        Ok(lines)
    }

    #[test]
    fn times_are_exact_in_every_unit() {
        let stamp = |generation, sequence| Record::Heartbeat(Some(Stamp { generation, sequence }));
        let text = "# mine\n1.5\r\n\n 1764158400.123456789123 17 # late\n2 18 3\n3.25 down\n4 end";
        let expected = [
            (1_500_000_000, Record::Heartbeat(None)),
            (1_764_158_400_123_456_789, stamp(0, 17)),
            (2_000_000_000, stamp(3, 18)),
            (3_250_000_000, Record::Down),
            (4_000_000_000, Record::End),
        ];
        assert_eq!(lines(text, Unit::S), Ok(expected.to_vec()));

        for (unit, nanos) in [(Unit::Ms, 7_250_000), (Unit::Us, 7250), (Unit::Ns, 7)] {
            assert_eq!(lines("7.25", unit), Ok(vec![(nanos, Record::Heartbeat(None))]));
        }

        let written =
            |(nanos, record): (u64, Record)| format!("{}\n", Line { at: Time::from_nanos(nanos), record });
        let again: String = expected.map(written).concat();
        assert_eq!(lines(&again, Unit::S), Ok(expected.to_vec()));
    }

    #[test]
    fn all_encodings_are_read_and_an_overflow_suggests_a_unit() {
        let expected = lines("1.5\n2\n", Unit::S);
        assert_eq!(lines("\u{feff}1.5\r\n2\r\n", Unit::S), expected);
        assert!(lines("1.5\r2\r", Unit::S).unwrap_err().message.contains("end in CR"));

        let wide: Vec<u8> = "\u{feff}1.5\r\n2\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let mut found = Vec::new();
        read_from(text::stream(&wide[..]), Unit::S, |line| found.push((line.at.as_nanos(), line.record)))
            .unwrap();
        assert_eq!(Ok(found), expected);

        for (time, advice) in [
            ("1700000000000", "--unit ms"),
            ("1700000000000000", "--unit us"),
            ("1700000000000000000", "--unit ns"),
        ] {
            assert!(lines(time, Unit::S).unwrap_err().message.ends_with(advice), "{time}");
        }
    }

    #[test]
    fn an_invalid_line_is_reported_with_its_number() {
        for (text, line, message) in [
            ("1\nsoon", 2, "\"soon\" is not a time"),
            ("-1", 1, "is not a time"),
            ("NaN", 1, "is not a time"),
            (".5", 1, "is not a time"),
            ("1e3", 1, "is not a time"),
            ("1 2 3 4", 1, "after the end: \"4\""),
            ("1 down now", 1, "\"down\" is not a sequence number"),
            ("1 -2", 1, "\"-2\" is not a sequence number"),
            ("\n\n99999999999999999999", 3, "more than 64 bits"),
        ] {
            let error = lines(text, Unit::S).unwrap_err();
            assert_eq!(error.line, line, "{text}: {error:?}");
            assert!(error.message.contains(message), "{text}: {error:?}");
        }

        assert!(lines(&"1".repeat(5000), Unit::S).unwrap_err().message.contains("longer than 4096"));
        let error = read_from(&b"1\n\xff\n"[..], Unit::S, |_| ()).unwrap_err();
        assert_eq!(error, LineError { line: 2, message: "this is not UTF-8".into() });
    }
}
