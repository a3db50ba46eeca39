#![forbid(unsafe_code)]
// The first definition of a link wins, so `links.md` overrides the links of the README in rustdoc.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

mod backup;
mod directory;
mod error;
mod export;
mod group;
mod id;
pub mod machine;
pub mod operations;
mod part;
mod queue_map;
mod read_back;
mod replicated_state;
mod request;
mod running;
mod settings;
mod small_bytes;
mod state;

// Types of the public interface, so that users depend on this crate alone.
pub use quorate_host::{Address, CertificateFiles, Limits};
pub use quorate_replica::{
    Encoding, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine, Unreadable, ValuePath,
};
pub use quorate_service::block_on;

pub use crate::{
    backup::{Backup, BackupError, Loss, Rescue},
    directory::pending::{Operation, Pending},
    error::{Broken, Error},
    machine::status::{PartStatus, Status},
    part::{Key, Part},
    running::{Config, Ended, PartCopy, Shards, StartError},
    settings::{Layout, Settings},
};
