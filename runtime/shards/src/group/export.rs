//! A leader confirms an [`Export`] as it confirms a read (ReadIndex). The node does the rest.

use quorate_machine::Tag;

use super::{Event, Group, Out};
use crate::export::Export;

impl Group {
    /// The size in bytes of the latest snapshot and of the log after it.
    pub(crate) const fn bytes(&self) -> u64 {
        (self.snapshot_bytes + self.log_bytes) as u64
    }

    /// Asks a majority whether this replica still leads. That does not count as serving a request, or an idle
    /// leader would append an entry after each export.
    pub(super) fn confirm_export(&mut self, export: Export) {
        self.last_read_tag += 1;
        let tag = Tag(self.last_read_tag);

        if self.leader.is_none() {
            return;
        }
        self.clock.resume();
        if !self.submit(tag, quorate_raft::Command::Read) {
            return;
        }

        if let Some(leader) = &mut self.leader {
            leader.work.exports.insert(tag, export);
        }
    }

    /// Handles the result of the `ReadIndex` request. An export that is not confirmed is dropped, and
    /// its caller retries it.
    pub(super) fn on_export_ended(&mut self, tag: Tag, is_confirmed: bool, out: &mut Out) {
        let Some(export) = self.work().and_then(|work| work.exports.remove(&tag)) else { return };
        if is_confirmed {
            out.emit(Event::Export(export));
        }
    }
}
