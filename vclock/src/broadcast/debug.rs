//! `Debug` for the types that carry payloads or batches. These can have megabytes, so only their start is
//! printed. Clocks and members are printed in full.

use alloc::sync::Arc;
use core::fmt::{self, Debug, Formatter};

use bytes::Bytes;

use super::{
    entry::{Content, Entry, Snapshot},
    event::{Command, Event},
    message::Message,
    record::Record,
};

const SHOWN_BYTES: usize = 32;
const SHOWN_ENTRIES: usize = 3;

/// Prints the first bytes, and the length if there are more.
struct FirstBytes<'a>(&'a Bytes);

impl Debug for FirstBytes<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self(bytes) = self;
        if bytes.len() <= SHOWN_BYTES {
            return Debug::fmt(bytes, f);
        }
        write!(f, "{:?}… {} B", bytes.slice(..SHOWN_BYTES), bytes.len())
    }
}

/// Prints the first entries, and how many more there are.
struct FirstEntries<'a>(&'a [Arc<Entry>]);

impl Debug for FirstEntries<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self(entries) = self;
        let mut list = f.debug_list();
        list.entries(entries.iter().take(SHOWN_ENTRIES));
        if entries.len() > SHOWN_ENTRIES {
            list.entry(&format_args!("… {} more", entries.len() - SHOWN_ENTRIES));
        }
        list.finish()
    }
}

impl Debug for Content {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Payload(bytes) => f.debug_tuple("Payload").field(&FirstBytes(bytes)).finish(),
            Self::Admit(node) => f.debug_tuple("Admit").field(node).finish(),
            Self::Remove(node) => f.debug_tuple("Remove").field(node).finish(),
        }
    }
}

impl Debug for Snapshot {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { cut, members, state } = self;
        f.debug_struct("Snapshot")
            .field("cut", cut)
            .field("members", members)
            .field("state", &FirstBytes(state))
            .finish()
    }
}

impl Debug for Message {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Data { entries } => {
                f.debug_struct("Data").field("entries", &FirstEntries(entries)).finish()
            }
            Self::Digest { birth, delivered, answer, want } => f
                .debug_struct("Digest")
                .field("birth", birth)
                .field("delivered", delivered)
                .field("answer", answer)
                .field("want", want)
                .finish(),
            Self::Snapshot { snapshot, entries } => f
                .debug_struct("Snapshot")
                .field("snapshot", snapshot)
                .field("entries", &FirstEntries(entries))
                .finish(),
        }
    }
}

impl Debug for Record {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Birth(origin) => f.debug_tuple("Birth").field(origin).finish(),
            Self::Entries(entries) => f.debug_tuple("Entries").field(&FirstEntries(entries)).finish(),
            Self::Snapshot { snapshot, entries } => f
                .debug_struct("Snapshot")
                .field("snapshot", snapshot)
                .field("entries", &FirstEntries(entries))
                .finish(),
            Self::Pruned(base) => f.debug_tuple("Pruned").field(base).finish(),
        }
    }
}

impl Debug for Command {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broadcast(bytes) => f.debug_tuple("Broadcast").field(&FirstBytes(bytes)).finish(),
            Self::Admit(node) => f.debug_tuple("Admit").field(node).finish(),
            Self::Remove(node) => f.debug_tuple("Remove").field(node).finish(),
            Self::Compact { cut, state } => {
                f.debug_struct("Compact").field("cut", cut).field("state", &FirstBytes(state)).finish()
            }
        }
    }
}

impl Debug for Event {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delivered { entries, delivered } => f
                .debug_struct("Delivered")
                .field("entries", &FirstEntries(entries))
                .field("delivered", delivered)
                .finish(),
            Self::Restored { snapshot } => f.debug_struct("Restored").field("snapshot", snapshot).finish(),
            Self::Members { members } => f.debug_struct("Members").field("members", members).finish(),
            Self::Stable { clock } => f.debug_struct("Stable").field("clock", clock).finish(),
            Self::Done { tag, dot } => f.debug_struct("Done").field("tag", tag).field("dot", dot).finish(),
            Self::Compacted { tag } => f.debug_struct("Compacted").field("tag", tag).finish(),
            Self::Refused { tag, command, refusal } => f
                .debug_struct("Refused")
                .field("tag", tag)
                .field("command", command)
                .field("refusal", refusal)
                .finish(),
            Self::Impostor { seen } => f.debug_struct("Impostor").field("seen", seen).finish(),
        }
    }
}
