#![forbid(unsafe_code)]
// The first definition of a link wins: that of `links.md` in rustdoc, that of the README in the repository.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]
#![allow(clippy::disallowed_types, reason = "a journal writes on threads, so it needs clocks and locks")]
#![allow(clippy::std_instead_of_core, clippy::std_instead_of_alloc, reason = "all of this crate needs std")]

mod batch;
mod checkpoint;
#[doc(hidden)]
pub mod conflict;
mod directory;
mod disk;
mod error;
mod files;
mod folder;
#[cfg(doc)]
/// [an old copy]: quorate_machine::recovery#an-old-copy-of-a-disk
#[doc = include_str!("../docs/data-directory.md")]
pub mod guide {}
mod inbox;
mod journal;
mod limits;
mod members;
mod open;
#[doc(hidden)]
pub mod platform;
mod private;
mod read_only;
mod recover;
mod report;
pub mod restore;
mod runner;
mod signal;
mod tail;
mod thread;
mod worker;

// Types of the public interface, so that users depend on this crate alone.
pub use bytes::Bytes;
pub use quorate_machine::{
    Durable, Effect, Input, InputOf, Lab, Machine, NodeId, Outbox, OutboxOf, Seed, Tag, Ticket, Time,
};
pub use quorate_wire::{Codec, Postcard};

#[doc(hidden)]
pub use crate::{directory::Directory, read_only::Contents};
pub use crate::{
    error::{JournalFolderError, OpenError, RunError, WriteError},
    folder::{Folder, FolderError, FolderId, Identity},
    inbox::{Ended, Inbox},
    journal::Journal,
    limits::Limits,
    open::Recovery,
    read_only::{DroppedTail, ReadOnlyFolder},
    report::Report,
    runner::{Output, OutputOf, Runner},
};
