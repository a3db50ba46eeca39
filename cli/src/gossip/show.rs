//! Prints events. Other members choose keys, values and messages, so control characters in them are escaped.

use std::net::SocketAddr;

use quorate_group::{Event, Why};
use serde_json::{Value, json};

use crate::{display::quoted, terminal};

/// How events are printed.
#[derive(Clone, Copy, Debug)]
pub(super) enum OutputFormat {
    Text,
    Json,
}

impl OutputFormat {
    /// Prints that this member has started, with the address at which others reach it.
    pub(super) fn ready(self, id: u64, address: SocketAddr, is_advertised: bool) {
        match self {
            Self::Text if is_advertised => terminal::print(format_args!("member {id} advertises {address}")),
            Self::Text => terminal::print(format_args!("member {id} listens on {address}")),
            Self::Json => terminal::print(json!({ "event": "ready", "id": id, "address": address })),
        }
    }

    pub(super) fn event(self, event: &Event) {
        terminal::print(match self {
            Self::Text => text(event),
            Self::Json => terminal::escaped(json(event)),
        });
    }
}

fn text(event: &Event) -> String {
    match event {
        Event::Up { id, address } => format!("member {} is up at {address}", id.0),
        Event::Gone { id, why } => match why {
            Why::Left => format!("member {} has left", id.0),
            Why::Silent { by } => format!("member {} is gone: it did not respond to member {}", id.0, by.0),
            Why::Restarted => format!("member {} is gone: it has restarted", id.0),
        },
        Event::Set { id, key, value: Some(value) } => {
            format!("member {} sets {} to {}", id.0, quoted(key), quoted(value))
        }
        Event::Set { id, key, value: None } => format!("member {} unsets {}", id.0, quoted(key)),
        Event::Told { id, message } => format!("member {} broadcasts {}", id.0, quoted(message)),
        Event::Replaced { by } => format!("another process has this id, at {by}"),
        Event::Full => "the group is full: new members are ignored".to_owned(),
        other => format!("{other:?}"),
    }
}

fn json(event: &Event) -> Value {
    let lossy = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match event {
        Event::Up { id, address } => json!({ "event": "up", "id": id.0, "address": address }),
        Event::Gone { id, why } => match why {
            Why::Left => json!({ "event": "gone", "id": id.0, "why": "left" }),
            Why::Silent { by } => json!({ "event": "gone", "id": id.0, "why": "silent", "by": by.0 }),
            Why::Restarted => json!({ "event": "gone", "id": id.0, "why": "restarted" }),
        },
        Event::Set { id, key, value } => {
            json!({ "event": "set", "id": id.0, "key": lossy(key), "value": value.as_deref().map(lossy) })
        }
        Event::Told { id, message } => json!({ "event": "told", "id": id.0, "message": lossy(message) }),
        Event::Replaced { by } => json!({ "event": "replaced", "by": by }),
        Event::Full => json!({ "event": "full" }),
        other => json!({ "event": format!("{other:?}") }),
    }
}

#[cfg(test)]
mod tests {
    use quorate_group::{Event, NodeId};

    use super::{json, terminal, text};

    #[test]
    fn control_characters_in_a_broadcast_are_escaped() {
        let message = "\u{1b}[2J\u{9b}2J\u{7f}\"é";
        let event = Event::Told { id: NodeId(2), message: message.into() };
        assert_eq!(text(&event), r#"member 2 broadcasts "\x1b[2J\xc2\x9b2J\x7f\"é""#);
        let line = terminal::escaped(json(&event));
        assert!(!line.contains(char::is_control), "{line}");
        let read: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!(read["message"], message);
    }
}
