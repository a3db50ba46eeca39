use core::fmt::Write as _;
use std::path::PathBuf;

use crate::runner;

/// A golden-file test for encodings that must never change, because other versions read them. The file has
/// one sample per line: its name, a colon, and the bytes in hexadecimal.
///
/// With `LAWS_BLESS=1` in the environment, the file is rewritten. Use that to add samples. Change or remove a
/// sample only if its bytes were never stored or sent.
///
/// ```no_run
/// use quorate_sim::laws::Golden;
///
/// let golden = Golden::in_file("tests/golden/version.hex") // relative to the crate
///     .sample("zero", 0_u64.to_le_bytes())
///     .sample("large", u64::MAX.to_le_bytes());
/// golden.check()?;
/// # Ok::<(), String>(())
/// ```
#[derive(Clone, Debug)]
#[must_use = "nothing is compared until it is checked"]
pub struct Golden {
    file: PathBuf,
    /// The name of each sample, and its bytes in hexadecimal.
    samples: Vec<(String, String)>,
    /// Whether `LAWS_BLESS` must not rewrite the file.
    sealed: bool,
}

impl Golden {
    /// Reads the expected bytes from this file. A relative path is resolved against the crate under test.
    pub fn in_file(file: impl Into<PathBuf>) -> Self {
        Self { file: file.into(), samples: Vec::new(), sealed: false }
    }

    /// Adds a sample: a name without a colon, and the value's current encoding.
    pub fn sample(mut self, name: impl Into<String>, bytes: impl AsRef<[u8]>) -> Self {
        self.samples.push((name.into(), hex::encode(bytes)));
        self
    }

    /// Never rewrites the file. Use this for encodings that are wrong on purpose.
    pub const fn sealed(mut self) -> Self {
        self.sealed = true;
        self
    }

    /// Compares the samples with the file.
    ///
    /// # Errors
    /// Returns the differing lines, and how to accept them.
    pub fn check(&self) -> Result<(), String> {
        if let Some((name, _)) = self.samples.iter().find(|(name, _)| !is_valid_name(name)) {
            return Err(format!("invalid sample name {name:?}"));
        }

        let text = self.text();
        let replacement = if self.sealed { None } else { Some(text.as_str()) };
        let stored = runner::golden(&self.file, replacement)
            .map_err(|error| format!("{}: {error}", self.file.display()))?;
        if lines(&stored).eq(lines(&text)) {
            return Ok(());
        }

        let mut difference = String::new();
        for removed in lines_only_in(&stored, &text) {
            let _ = write!(difference, "\n- {removed}");
        }
        for added in lines_only_in(&text, &stored) {
            let _ = write!(difference, "\n+ {added}");
        }
        if difference.is_empty() {
            difference.push_str("\n  the same lines in another order, or one of them twice");
        }

        Err(format!(
            "the encodings differ from {}:{difference}\nto accept the change: LAWS_BLESS=1 {} golden",
            self.file.display(),
            runner::cargo_test()
        ))
    }

    fn text(&self) -> String {
        let head = "# Encodings that other versions read. They never change; new ones may be added.\n";
        let mut text = head.to_owned();
        for (name, hex) in &self.samples {
            let _ = writeln!(text, "{name}: {hex}");
        }
        text
    }
}

fn is_valid_name(name: &str) -> bool {
    !name.is_empty() && name.trim() == name && !name.starts_with('#') && !name.contains([':', '\n'])
}

/// The lines of `text` that `other` lacks.
fn lines_only_in<'a>(text: &'a str, other: &str) -> impl Iterator<Item = &'a str> {
    lines(text).filter(move |line| !lines(other).any(|other_line| other_line == *line))
}

/// The lines that are neither blank nor comments.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
}
