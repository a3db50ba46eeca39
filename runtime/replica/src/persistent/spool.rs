use alloc::{collections::VecDeque, vec::Vec};

use crate::Unreadable;

/// A queue of bytes for the backlog of a snapshot stream, such as a temporary file. It need not survive a
/// restart.
pub trait Spool: Send {
    /// Appends bytes.
    ///
    /// # Errors
    /// If they cannot be stored. The stream then fails.
    fn push(&mut self, bytes: &[u8]) -> Result<(), Unreadable>;

    /// Removes and returns the first `bytes_max` bytes, or all if there are fewer.
    ///
    /// # Errors
    /// If they cannot be read. The stream then fails.
    fn pop(&mut self, bytes_max: usize) -> Result<Vec<u8>, Unreadable>;
}

impl Spool for VecDeque<u8> {
    fn push(&mut self, bytes: &[u8]) -> Result<(), Unreadable> {
        self.extend(bytes);
        Ok(())
    }

    fn pop(&mut self, bytes_max: usize) -> Result<Vec<u8>, Unreadable> {
        Ok(self.drain(..bytes_max.min(self.len())).collect())
    }
}
