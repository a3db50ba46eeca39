use core::{error::Error, fmt};

/// A command that was rejected and had no effect, with the reason. You can submit the command again.
///
/// Methods that return a pair of command and reason convert to it, so that `?` works:
///
/// ```
/// use quorate_machine::Rejected;
///
/// fn propose(text: &str) -> Result<(), (&str, std::fmt::Error)> {
///     Err((text, std::fmt::Error))
/// }
/// fn run() -> Result<(), Box<dyn std::error::Error>> {
///     propose("x = 1").map_err(Rejected::from)?;
///     Ok(())
/// }
/// assert_eq!(run().unwrap_err().to_string(), std::fmt::Error.to_string());
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Rejected<C, R> {
    /// The command, unchanged.
    pub command: C,
    /// Why it was rejected.
    pub reason: R,
}

impl<C, R> From<(C, R)> for Rejected<C, R> {
    fn from((command, reason): (C, R)) -> Self {
        Self { command, reason }
    }
}

/// Shows only the reason, because commands can be large or confidential.
impl<C, R: fmt::Display> fmt::Display for Rejected<C, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reason.fmt(f)
    }
}

impl<C: fmt::Debug, R: Error> Error for Rejected<C, R> {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.reason.source()
    }
}
