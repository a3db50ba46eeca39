//! READONLY, READWRITE, QUORATE.SEEN and ROLE: a client's read mode and session token, and the node's role.

use bytes::Bytes;
use quorate_replica::Seen;

use super::{STOPPED, Shared, role::Replication};
use crate::{command, core::Core, reply::Reply};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Session {
    /// Whether this node answers reads from its own state.
    reads_locally: bool,
    /// What the client has seen on other nodes. What it has seen here is in this node's state.
    seen: Seen,
}

/// A command for the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// READONLY (`true`) or READWRITE (`false`).
    ReadLocally(bool),
    /// QUORATE.SEEN with a token, which is merged into that of the session.
    Add(Seen),
    /// QUORATE.SEEN without arguments, which returns the session's token.
    Show,
    /// ROLE.
    Role,
}

impl Step {
    /// Returns `None` for all other commands. The words have been parsed before, so they are valid.
    pub(super) fn of(words: &[Bytes]) -> Option<Self> {
        let (name, rest) = words.split_first()?;
        match (command::find(name)?.name, rest) {
            ("readonly", _) => Some(Self::ReadLocally(true)),
            ("readwrite", _) => Some(Self::ReadLocally(false)),
            ("role", _) => Some(Self::Role),
            ("quorate.seen", []) => Some(Self::Show),
            ("quorate.seen", [text, ..]) => command::token(text).ok().map(Self::Add),
            _ => None,
        }
    }
}

impl Session {
    /// What the node's own state must include for a read. `None` for a linearizable read.
    pub(super) fn local_read_token(&self) -> Option<Seen> {
        self.reads_locally.then_some(self.seen)
    }

    pub(super) async fn execute(&mut self, step: Step, shared: &Shared) -> Reply {
        match step {
            Step::ReadLocally(local) => self.reads_locally = local,
            Step::Add(seen) => self.seen = self.seen.merge(seen),
            Step::Role => {
                let replication = Replication::fetch(shared).await;
                return replication.map_or(Reply::error(STOPPED), Replication::into_reply);
            }
            Step::Show => {
                let local = shared.handle.inspect(|core: &Core, _| core.seen()).await;
                let token = local.map(|local| self.seen.merge(local).to_string());
                return token.map_or(Reply::error(STOPPED), Reply::bulk);
            }
        }

        Reply::OK
    }
}
