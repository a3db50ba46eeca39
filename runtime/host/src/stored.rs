//! What stored data needs: the file `REJOIN`.
//!
//! Releases up to 0.1.13 let a node return with an empty directory. That directory took a random *stamp* above those of its
//! predecessors; a node's first directory has none. Their write-ahead logs have no ids, so only the stamps keep a lost
//! directory out. No node takes a stamp any more, but all still store and pass on the highest one of each node.

use std::{collections::BTreeMap, fmt::Write as _, io};

use quorate_machine::NodeId;

use crate::{FolderError, directory_checks::Files};

const REJOIN: &str = "REJOIN";

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stamps {
    /// The stamp of this directory.
    pub(crate) own: Option<u64>,
    /// The highest known stamp of each node, including this one.
    pub(crate) highest: BTreeMap<NodeId, u64>,
}

impl Stamps {
    pub(crate) fn read(files: &Files) -> Result<Self, FolderError> {
        let text = files.read(REJOIN)?.unwrap_or_default();
        Self::parse(&text).ok_or_else(|| FolderError::Damaged { path: files.path(REJOIN) })
    }

    /// Adopts and stores the stamps that are higher in `other`, which blocks. Returns whether there are any.
    pub(crate) fn merge(&mut self, other: &Self, files: &Files) -> io::Result<bool> {
        let mut merged = self.clone();
        for (node, stamp) in &other.highest {
            merged.raise(*node, *stamp);
        }
        if merged == *self {
            return Ok(false);
        }

        files.write(REJOIN, &merged.text())?;
        *self = merged;
        Ok(true)
    }

    /// Whether no directory has replaced the one of `node` with this stamp.
    pub(crate) fn is_latest(&self, node: NodeId, stamp: Option<u64>) -> bool {
        stamp >= self.highest.get(&node).copied()
    }

    /// Whether both know the same stamp. Stamps are random, so their nodes then have a common history.
    pub(crate) fn overlap(&self, other: &Self) -> bool {
        other.highest.iter().any(|(node, stamp)| self.highest.get(node) == Some(stamp))
    }

    fn text(&self) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        if let Some(stamp) = self.own {
            let _ = writeln!(text, "lost\nown {stamp}");
        }
        for (node, stamp) in &self.highest {
            let _ = writeln!(text, "node {} {stamp}", node.0);
        }
        text
    }

    fn parse(text: &str) -> Option<Self> {
        let mut stamps = Self::default();
        for line in text.lines() {
            let words: Vec<&str> = line.split(' ').collect();
            match words[..] {
                ["lost"] => {}
                ["own", stamp] => stamps.own = Some(stamp.parse().ok()?),
                ["node", node, stamp] => stamps.raise(NodeId(node.parse().ok()?), stamp.parse().ok()?),
                _ => return None,
            }
        }
        Some(stamps)
    }

    fn raise(&mut self, node: NodeId, stamp: u64) {
        let highest = self.highest.entry(node).or_insert(stamp);
        *highest = stamp.max(*highest);
    }
}
