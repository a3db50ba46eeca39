//! Causal broadcast as a [machine](quorate_machine::Machine): every member delivers every message, and never before
//! the messages that caused it, even if messages get lost and processes crash.
//!
//! # How it works
//! - A message is an [`Entry`]: its dot, and the clock of what its sender had delivered when it was submitted. The
//!   sender persists it before sending it, and each receiver persists it before delivering it.
//!   [`CausalBuffer`](crate::CausalBuffer) restores the causal order (Birman, Schiper and Stephenson 1991, §5.1).
//! - The sender sends each message once to each member. To repair losses, members whose clocks differ exchange what
//!   they have delivered ([`Message::Digest`]). A member that has lacked a message for a whole interval requests it
//!   ([`Want`]) from any member that has it, so the repair does not depend on the sender being alive. When all
//!   members agree, no messages are sent.
//! - A message that every member has on disk is [stable](crate::MatrixClock) ([`Event::Stable`]). The store drops it
//!   once the application has provided a snapshot that includes it ([`Command::Compact`]).
//! - A member that lacks dropped messages is sent the [`Snapshot`], and then the messages after it.
//! - Changes of the membership are messages, too ([`Command::Admit`], [`Command::Remove`]), so every member applies
//!   them at the same place of the causal order. If an admission and a removal are concurrent, the admission wins on
//!   every member.
//! - A node that has lost its disk comes back as another [`Origin`]: a new birth is part of its name, so it never
//!   reuses a dot. Messages of its former birth are treated like those of any other node, but late digests of the
//!   former birth are ignored.
//!
//! # Limits
//! A member that is down stops messages from becoming stable. Once a sender's window is full, its broadcasts are
//! refused until that member is back or removed. If applications compact, the group then catches up, however full the
//! stores are. A message whose causes were lost with a disk stays in the store; such messages take at most half of it.
//! A removed node is not served, and may not learn that it was removed.
//! Members are trusted to follow the protocol; invalid messages are ignored and counted. A clock has an entry for
//! each origin that ever sent, including removed ones. Digests cost O(members²) messages for each interval in which
//! something was delivered.
//!
//! ```
//! use std::time::Duration;
//!
//! use quorate_machine::{Lab, NodeId};
//! use quorate_vclock::broadcast::{Broadcast, Command, Config, Event};
//!
//! let members = [1, 2, 3].map(NodeId);
//! let mut lab: Lab<Broadcast> = Lab::new();
//! for id in members {
//!     lab.start(id, Config::new(id, 1, members.to_vec()))?;
//! }
//! lab.submit(NodeId(2), Command::Broadcast("hello".into()));
//! let mut heard = vec![];
//! while let Some((id, event)) = lab.next_event(Duration::from_secs(1)) {
//!     if let Event::Delivered { entries, .. } = event {
//!         heard.extend(entries.iter().map(|_| id));
//!     }
//! }
//! heard.sort();
//! assert_eq!(heard, members);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod compact;
mod config;
mod deliver;
mod durable;
mod entry;
mod event;
mod members;
mod message;
mod persist;
mod record;
mod repair;
mod room;
#[cfg(feature = "serde")]
mod serial;
mod state;
mod status;
mod step;
mod submit;

pub use self::{
    config::{Config, ConfigError},
    durable::RecoverError,
    entry::{Content, Entry, Origin, Snapshot},
    event::{Command, Event, Refusal},
    members::Members,
    message::{Message, Want},
    record::{Image, Record, RecordError},
    state::Broadcast,
    status::{Counters, Status},
};
