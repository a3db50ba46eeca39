use alloc::string::{String, ToString as _};
use core::fmt::{Display, Write as _};

use thiserror::Error;

use super::layout::{Delimiter, is_expression, split};
use crate::{
    VClock,
    text::{Quoted, is_control_or_line_break},
};

/// The host's name cannot be written. Nothing was appended.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("`{host}` is not a valid host name: it is empty or contains spaces")]
pub struct Unwritable {
    /// The name.
    pub host: String,
}

/// Appends an event in ShiViz' default format: a line of text, then a line with the host and its clock. Line
/// breaks in the text become spaces.
///
/// # Errors
/// If the host's name is empty or contains spaces.
pub fn write_event<A: Display>(
    log: &mut String,
    host: &A,
    clock: &VClock<A>,
    text: &str,
) -> Result<(), Unwritable> {
    let host = host.to_string();
    if host.is_empty() || host.contains(char::is_whitespace) {
        return Err(Unwritable { host });
    }

    let text = text.replace(is_control_or_line_break, " ");
    // A leading space marks the line as text, where it would otherwise be read as something else.
    if split(&text).is_some() || is_expression(&text) || Delimiter::Customary.label(&text).is_some() {
        log.push(' ');
    }
    log.push_str(text.trim_end());

    let _ = write!(log, "\n{host} {{");
    for (nth, dot) in clock.iter().enumerate() {
        let comma = if nth == 0 { "" } else { ", " };
        let _ = write!(log, "{comma}{}: {}", Quoted(dot.actor), dot.counter);
    }
    log.push_str("}\n");
    Ok(())
}
