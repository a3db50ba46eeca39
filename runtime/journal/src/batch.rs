//! What the journal hands to the journal's thread.

use std::{error::Error, mem};

use quorate_machine::Ticket;
use quorate_wire::journal::{Header, Writer};

use crate::checkpoint::Checkpoint;

/// Above this many bytes, an emptied buffer is freed instead of reused.
pub(crate) const BUFFER_BYTES_KEPT: usize = 4 << 20;

/// Encodes one record and appends its frame.
pub(crate) type Encode =
    Box<dyn FnOnce(&mut Writer, &mut Vec<u8>) -> Result<(), Box<dyn Error + Send + Sync>> + Send>;

/// The records of a burst that are left for the WAL thread to encode, so that the driver can continue.
pub(crate) struct Deferred {
    pub(crate) frames: Writer,
    pub(crate) records: Vec<Encode>,
}

/// Records in order: first the encoded ones, then `deferred`.
pub(crate) struct Batch {
    pub(crate) bytes: Vec<u8>,
    pub(crate) deferred: Option<Deferred>,
    /// The highest ticket among the records. `None` if none of them has to be acknowledged.
    pub(crate) ticket: Option<Ticket>,
    /// The sequence number of the last frame.
    pub(crate) sequence: u64,
    pub(crate) records: u64,
}

impl Batch {
    pub(crate) const EMPTY: Self =
        Self { bytes: Vec::new(), deferred: None, ticket: None, sequence: 0, records: 0 };

    /// An estimate of its encoded length, which assumes that the records in `deferred` are as long as the
    /// others on average.
    pub(crate) fn length(&self) -> usize {
        let deferred = self.deferred.as_ref().map_or(0, |deferred| deferred.records.len());
        let encoded = usize::try_from(self.records).unwrap_or(usize::MAX).saturating_sub(deferred).max(1);
        (self.bytes.len() / encoded).saturating_mul(deferred).saturating_add(self.bytes.len())
    }

    /// Whether `more` can be appended to this batch.
    pub(crate) fn has_capacity_for(&self, more: &Self) -> bool {
        let encoded = self.deferred.is_none() && more.deferred.is_none();
        encoded && self.bytes.len() + more.bytes.len() <= BUFFER_BYTES_KEPT
    }

    /// Appends the records of `more`, which keeps its emptied buffer.
    pub(crate) fn take_from(&mut self, more: &mut Self) {
        self.bytes.extend_from_slice(&more.bytes);
        self.ticket = more.ticket.or(self.ticket);
        self.sequence = more.sequence;
        self.records += more.records;

        more.bytes.clear();
        *more = Self { bytes: mem::take(&mut more.bytes), ..Self::EMPTY };
    }
}

/// The order to append to a new file from now on.
#[derive(Debug)]
pub(crate) struct Rotation {
    pub(crate) generation: u64,
    pub(crate) header: Header,
    /// The checkpoint that replaces the files before it, if they have become long.
    pub(crate) checkpoint: Option<Checkpoint>,
}
