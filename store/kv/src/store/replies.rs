//! The replies to one log entry, which need no more memory than the store and that entry.
//!
//! A reply shares the buffer of the value that it has read, so an `APPEND` after it would have to copy that value. An entry
//! that alternates both would then hold as many copies as it has reads. But each of those reads is a prefix of the last
//! value. So the replies give their buffers up while a value grows, and get slices of them at the end of the entry.

use core::mem;
use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};

use crate::reply::Reply;

#[derive(Default)]
pub(super) struct Replies {
    list: Vec<Reply>,
    /// How many of the first replies have given up their values.
    emptied: usize,
    /// What those values were, in their order.
    prefixes: Vec<Prefix>,
    /// Each of those values once, with all that was appended to it since.
    buffers: Vec<Bytes>,
    /// The index of each buffer.
    indexes: BTreeMap<BufferId, usize>,
}

struct Prefix {
    /// An index of [`Replies::buffers`].
    buffer: usize,
    length: usize,
}

/// The memory of a value. It affects what is copied, but neither the store nor a reply.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BufferId {
    address: usize,
    length: usize,
}

impl BufferId {
    fn of(value: &Bytes) -> Self {
        Self { address: value.as_ptr().addr(), length: value.len() }
    }
}

impl Replies {
    pub(super) fn with_capacity(replies: usize) -> Self {
        Self { list: Vec::with_capacity(replies), ..Self::default() }
    }

    pub(super) fn push(&mut self, reply: Reply) {
        self.list.push(reply);
    }

    /// Appends to a value. It is copied only if something other than these replies shares it.
    pub(super) fn append_to(&mut self, value: Bytes, tail: &[u8]) -> Bytes {
        self.take_values();
        let Some(index) = self.indexes.remove(&BufferId::of(&value)) else { return extend(value, tail) };

        self.buffers[index] = Bytes::new();
        let longer = extend(value, tail);
        self.buffers[index] = longer.clone();
        self.indexes.insert(BufferId::of(&longer), index);
        longer
    }

    /// Returns the replies, each with the values that it had when it was pushed.
    pub(super) fn finish(mut self) -> Vec<Reply> {
        let values = self.list[..self.emptied].iter_mut().flat_map(values_of);
        for (value, prefix) in values.zip(self.prefixes) {
            *value = self.buffers[prefix.buffer].slice(..prefix.length);
        }
        self.list
    }

    fn take_values(&mut self) {
        for value in self.list[self.emptied..].iter_mut().flat_map(values_of) {
            let value = mem::take(value);
            let buffer = *self.indexes.entry(BufferId::of(&value)).or_insert(self.buffers.len());
            self.prefixes.push(Prefix { buffer, length: value.len() });
            if buffer == self.buffers.len() {
                self.buffers.push(value);
            }
        }
        self.emptied = self.list.len();
    }
}

/// The value in a reply, or those in the array of `MGET`.
fn values_of(reply: &mut Reply) -> impl Iterator<Item = &mut Bytes> {
    let items =
        if let Reply::Array(items) = reply { items.as_mut_slice() } else { core::slice::from_mut(reply) };
    items.iter_mut().filter_map(|item| if let Reply::Bulk(value) = item { Some(value) } else { None })
}

/// Grows the buffer in place, unless it is shared.
fn extend(value: Bytes, tail: &[u8]) -> Bytes {
    let mut value = value.try_into_mut().unwrap_or_else(|shared| BytesMut::from(&*shared));
    value.extend_from_slice(tail);
    value.freeze()
}
