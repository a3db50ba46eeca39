//! The file `REJOIN`, with the stamps that order the data directories of a node. A node's first directory has no
//! stamp, and is the oldest.

use std::{collections::BTreeMap, fmt::Write as _, io};

use quorate_machine::NodeId;

use crate::{FolderError, admission::Environment};

const REJOIN: &str = "REJOIN";

/// The least distance between two stamps of a node. A handshake adds the number of starts to the stamp.
const GAP: u64 = 1 << 32;
/// A later clock counts as this one, so that there is always a higher stamp.
const CLOCK_MAX: u64 = 1 << 62;

/// A stamp for each of some nodes.
pub(crate) type Stamps = BTreeMap<NodeId, u64>;

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Stored {
    /// Whether this directory was still empty when the cluster had log entries. It then never bootstraps.
    pub(super) is_lost: bool,
    /// The stamp of this directory.
    pub(super) own: Option<u64>,
    /// The highest known stamp of each node, including this one.
    pub(super) highest: Stamps,
}

impl Stored {
    pub(super) fn read(environment: &dyn Environment) -> Result<Self, FolderError> {
        let text = environment.read(REJOIN)?.unwrap_or_default();
        Self::parse(&text).ok_or_else(|| FolderError::Damaged { path: environment.path(REJOIN) })
    }

    pub(super) fn write(&self, environment: &dyn Environment) -> io::Result<()> {
        let mut text = String::new();
        if self.is_lost {
            text.push_str("lost\n");
        }

        // Writing to a string cannot fail.
        if let Some(stamp) = self.own {
            let _ = writeln!(text, "own {stamp}");
        }
        for (node, stamp) in &self.highest {
            let _ = writeln!(text, "node {} {stamp}", node.0);
        }
        environment.write(REJOIN, &text)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut stored = Self::default();
        for line in text.lines() {
            let words: Vec<&str> = line.split(' ').collect();
            match words[..] {
                ["lost"] => stored.is_lost = true,
                ["own", stamp] => stored.own = Some(stamp.parse().ok()?),
                ["node", node, stamp] => stored.raise(NodeId(node.parse().ok()?), stamp.parse().ok()?),
                _ => return None,
            }
        }
        Some(stored)
    }

    pub(super) fn raise(&mut self, node: NodeId, stamp: u64) {
        let highest = self.highest.entry(node).or_insert(stamp);
        *highest = stamp.max(*highest);
    }

    pub(super) fn is_latest(&self, node: NodeId, stamp: Option<u64>) -> bool {
        stamp >= self.highest.get(&node).copied()
    }

    /// Adopts the stamps that a leader has `reported`, and gives this directory one above that of its node and all
    /// that it has had. Other stamps of an earlier attempt are dropped, since that may have been in another cluster.
    ///
    /// The random part makes it unique. The clock only helps it to exceed the stamp of a directory that was lost
    /// before any leader learned of it.
    pub(super) fn with_new_stamp(
        &self,
        node: NodeId,
        reported: Stamps,
        environment: &dyn Environment,
    ) -> Self {
        let highest = reported.get(&node).max(self.highest.get(&node)).copied().unwrap_or(0);
        let clock = u64::try_from(environment.clock().as_nanos()).unwrap_or(u64::MAX).min(CLOCK_MAX);
        let random = environment.random() % GAP;
        let stamp = highest.saturating_add(GAP).max(clock).saturating_add(random);

        let mut stamped = Self { is_lost: true, own: Some(stamp), highest: reported };
        stamped.raise(node, stamp);
        stamped
    }
}
