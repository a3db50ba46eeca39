//! Puts the stored messages in causal order.

use alloc::vec::Vec;

use super::entry::{Entry, Origin, entry_bytes};
use crate::{
    CausalBuffer, Dot, VClock,
    delivery::{CausalMessage, Received},
};

/// Which stored messages are delivered, and which wait for their causes.
#[derive(Clone, Debug)]
pub(super) struct DeliveryBuffer {
    /// The payload of each message is its size in bytes.
    causal: CausalBuffer<Origin, usize>,
    /// The size of the messages that wait.
    waiting_bytes: usize,
}

impl DeliveryBuffer {
    /// An empty buffer that has delivered the messages up to this cut.
    pub(super) fn starting(cut: VClock<Origin>) -> Self {
        Self { causal: CausalBuffer::starting(cut, usize::MAX), waiting_bytes: 0 }
    }

    pub(super) fn causal(&self) -> &CausalBuffer<Origin, usize> {
        &self.causal
    }

    pub(super) fn delivered(&self) -> &VClock<Origin> {
        self.causal.delivered()
    }

    pub(super) fn waiting_bytes(&self) -> usize {
        self.waiting_bytes
    }

    /// Inserts a persisted message. Adds every message that is ready now to `ready`.
    pub(super) fn insert(&mut self, entry: &Entry, ready: &mut Vec<Dot<Origin>>) {
        let message =
            CausalMessage { dot: entry.dot, after: entry.after.clone(), payload: entry_bytes(entry) };
        let mut delivered = 0;
        // The buffer never rejects a message: the store limits how many there are.
        let received = self.causal.receive(message, |message| {
            delivered += message.payload;
            ready.push(message.dot);
        });

        if let Ok(Received::Delivered(_) | Received::Waiting) = received {
            self.waiting_bytes = (self.waiting_bytes + entry_bytes(entry)).saturating_sub(delivered);
        }
    }

    pub(super) fn check(&self) {
        debug_assert_eq!(self.waiting_bytes == 0, self.causal.is_empty(), "the size and the buffer disagree");
    }
}
