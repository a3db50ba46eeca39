//! The limits of `Config`, as its documentation states them.

use bytes::Bytes;
use quorate_replication::store::{Command, Config, Message, Refusal};

use super::{
    Checked,
    outcomes::Request,
    replica::{Replica, State},
    require,
};

fn size(key: &Bytes, value: Option<&Bytes>) -> usize {
    key.len() + value.map_or(0, Bytes::len) + 128
}

impl State {
    pub(super) fn bytes(&self) -> usize {
        let mut bytes = 0;
        for (key, versions) in &self.keys {
            for version in versions {
                bytes += size(key, version.value.as_ref());
            }
        }
        bytes
    }
}

impl Replica {
    /// The rejection that is due as soon as this command is submitted.
    pub(super) fn refusal_at_submission(&self, command: &Command) -> Option<Refusal> {
        let Config { key_bytes_max, value_bytes_max, requests_max, .. } = self.config;
        match command {
            _ if command.key().len() > key_bytes_max => {
                Some(Refusal::TooLarge { bytes: command.key().len(), max: key_bytes_max })
            }
            Command::Put { value: Some(value), .. } if value.len() > value_bytes_max => {
                Some(Refusal::TooLarge { bytes: value.len(), max: value_bytes_max })
            }
            _ if self.requests.len() >= requests_max => Some(Refusal::Busy),
            _ => None,
        }
    }

    /// The rejection that the node's current state calls for.
    pub(super) fn refusal_of_write(&self, request: &Request) -> Option<Refusal> {
        let Command::Put { key, value, .. } = &request.command else { return None };
        let state = self.state();
        let read = &request.token.read;
        let values = state.values(key).count();
        let unread_values = || state.values(key).filter(|version| !read.contains(&version.dot));
        if unread_values().any(|version| request.token.dropped.contains(version.dot)) {
            return Some(Refusal::Unread);
        }

        let unread = unread_values().count();
        if value.is_none() {
            return if values > 0 && unread == values { Some(Refusal::Unread) } else { None };
        }

        let unsynced =
            self.unsynced_writes().filter(|(other, value)| *other == key && value.is_some()).count();
        if unread + unsynced >= self.config.siblings_max {
            return Some(Refusal::Siblings { max: self.config.siblings_max });
        }

        let added = size(key, value.as_ref());
        let mut own_bytes = 0;
        for version in unread_values().filter(|version| version.dot.actor.node == self.config.id) {
            own_bytes += size(key, version.value.as_ref());
        }
        for (_, value) in self.unsynced_writes().filter(|(other, value)| *other == key && value.is_some()) {
            own_bytes += size(key, value);
        }
        if own_bytes > 0 && (own_bytes + added) * self.config.members.len() > self.config.sibling_bytes_max {
            return Some(Refusal::Siblings { max: unread + unsynced });
        }

        let unsynced_bytes: usize = self.unsynced_writes().map(|(key, value)| size(key, value)).sum();
        let fits = state.bytes() + unsynced_bytes + added <= self.config.bytes_max;

        let replaced = state.keys[key].iter().filter(|version| read.contains(&version.dot));
        let freed: usize = replaced.map(|version| size(key, version.value.as_ref())).sum();
        let cannot_enlarge = added <= freed && unsynced == 0;
        if fits || cannot_enlarge { None } else { Some(Refusal::Full) }
    }
}

/// Only a single key may exceed the size limit of a message.
pub(super) fn check_message(config: &Config, message: &Message) -> Checked {
    let (Message::Tell(changes) | Message::Answer { changes, .. }) = message else { return Ok(()) };
    if changes.keys.len() <= 1 {
        return Ok(());
    }

    let encoded = crate::properties::encode(&changes.keys);
    require(encoded.len() <= config.message_bytes_max, "its keys exceed `message_bytes_max`")
}
