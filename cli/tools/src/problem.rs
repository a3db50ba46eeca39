//! Errors for the user of the command, with hints.

use std::{fmt, path::Path, process::ExitCode};

use crate::{exit_code, terminal};

/// An error, and perhaps advice for the user.
#[derive(Debug)]
pub struct Problem {
    /// The error, in one line.
    message: String,
    /// The continuation of the message, which may have several lines.
    details: String,
    hint: Option<String>,
}

impl Problem {
    pub fn new(message: impl fmt::Display) -> Self {
        Self { message: message.to_string(), details: String::new(), hint: None }
    }

    /// The error without advice.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Adds to the end of the error.
    #[must_use]
    pub fn append(self, more: impl fmt::Display) -> Self {
        Self { message: format!("{}{more}", self.message), ..self }
    }

    /// Continues the error with a text that may have several lines. Elsewhere, newlines are escaped.
    #[must_use]
    pub fn details(self, details: impl fmt::Display) -> Self {
        Self { details: details.to_string(), ..self }
    }

    /// Adds the name of the file.
    #[must_use]
    pub fn in_file(self, file: &Path) -> Self {
        Self { message: format!("{}: {}", file.display(), self.message), ..self }
    }

    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }
}

/// Prints the error and then the advice, in the same form as clap.
impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error: {}{}", terminal::escaped(&self.message), self.details)?;
        match &self.hint {
            Some(hint) => write!(f, "\nhint: {}", terminal::escaped(hint)),
            None => Ok(()),
        }
    }
}

/// Returns the exit code of a subcommand. An error is printed, and gives [`exit_code::BAD_INPUT`].
pub fn to_exit_code(result: Result<ExitCode, Problem>) -> ExitCode {
    result.unwrap_or_else(|problem| {
        terminal::eprint(problem);
        ExitCode::from(exit_code::BAD_INPUT)
    })
}

/// An error in a line of a file.
#[derive(Debug, PartialEq, Eq)]
pub struct LineError {
    pub line: usize,
    pub message: String,
}

impl LineError {
    pub fn in_file(&self, file: &Path) -> Problem {
        Problem::new(format!("line {}: {}", self.line, self.message)).in_file(file)
    }
}
