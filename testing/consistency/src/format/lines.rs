//! Finds the line numbers for error messages.

/// Counts lines in one pass.
pub(super) struct Lines<'a> {
    text: &'a str,
    /// The offset up to which line ends have been counted.
    counted: usize,
    line: usize,
}

impl<'a> Lines<'a> {
    pub(super) const fn new(text: &'a str) -> Self {
        Self { text, counted: 0, line: 1 }
    }

    /// The line of an offset, counted from 1. Offsets must not decrease between calls.
    pub(super) fn at(&mut self, offset: usize) -> usize {
        let passed = self.text.as_bytes().get(self.counted..offset).unwrap_or_default();
        self.line += newlines(passed);
        self.counted = self.counted.max(offset);
        self.line
    }

    /// The line on which a part of the text starts.
    pub(super) fn of(&mut self, part: &str) -> usize {
        self.at((part.as_ptr() as usize).saturating_sub(self.text.as_ptr() as usize))
    }
}

/// The number of line ends in these bytes.
pub(super) fn newlines(bytes: &[u8]) -> usize {
    bytes.split(|byte| *byte == b'\n').count() - 1
}
