//! The leaderless store of `replication`: the values of one key on each replica.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_replication::{
    Seen, Store,
    store::{Command, Config, Copies, Event, Message, Version},
};

use crate::{
    clients::{ClientRequest, Clients, KEY, REQUESTS},
    demo::{Context, Demo, join_names, utf8},
    recording::{Cell, Durability, Importance, Label, MessageKind, NodeView},
};

#[derive(Default)]
pub(crate) struct StoreDemo {
    clients: Clients,
    /// The session token of each node's client.
    tokens: BTreeMap<NodeId, Seen>,
}

impl Demo for StoreDemo {
    type Machine = Store;

    const TITLE: &'static str = "Leaderless store: eventually consistent";
    const GUARANTEE: &'static str =
        "Every replica responds immediately, so reads can be stale and writes can conflict.";
    const REQUESTS: &'static [&'static str] = REQUESTS;

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        Some(Config { compare_every: Duration::from_millis(200), ..Config::new(id, nodes.iter().copied()) })
    }

    /// A client reads before it writes, so that its value replaces what it has seen.
    fn on_request(&mut self, request: &str, context: &mut Context<'_, Store>) {
        let key = Bytes::from_static(KEY.as_bytes());
        let seen = self.tokens.get(&context.node).cloned().unwrap_or_default();
        self.clients.send(request, context, |_| Command::Get { key, copies: Copies::One, seen });
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Store>) {
        let id = context.node;
        match event {
            Event::Got { tag, values, seen } => {
                self.tokens.insert(id, seen.clone());

                // This read may be the first half of a write.
                if let Some(ClientRequest::Write(value)) = self.clients.pending_request(tag) {
                    let key = Bytes::from_static(KEY.as_bytes());
                    let value = Some(Bytes::from(value.clone()));
                    let put = Command::Put { key, value, copies: Copies::One, seen };
                    self.clients.continue_with(tag, put, context);
                    return;
                }

                let joined = join_names(values.iter().map(|value| utf8(value)));
                let text = format!("{id} returns {joined} from its own replica.");
                let value = if values.is_empty() { String::new() } else { joined };
                self.clients.complete_read(tag, value, context, text);
            }
            Event::Stored { tag, seen } => {
                self.tokens.insert(id, seen);
                let text =
                    format!("{id} acknowledges the write immediately, and replicates it in the background.");
                self.clients.complete_write(tag, context, text);
            }
            Event::Refused { tag, refusal, .. } => {
                self.clients.reject(tag, context, format!("{id} rejects the request: {refusal}."));
            }
            Event::Unknown { tag } => {
                let text = format!("{id} times out: the outcome of the write is unknown.");
                self.clients.mark_unknown(tag, context, text);
            }
            Event::DiskLost | _ => {}
        }
    }

    fn on_crash(&mut self, context: &mut Context<'_, Store>) {
        // The client's session ends with its connection.
        self.tokens.remove(&context.node);
        self.clients.crash(context);
    }

    fn view(&self, _: NodeId, store: &Store) -> NodeView {
        let values = values(store.versions(KEY.as_bytes()));
        let caption = format!("{KEY} = {}", join_names(&values));
        NodeView::new(
            "peer",
            caption,
            values.into_iter().map(|text| Cell { text, durability: Durability::Disk }),
        )
    }

    fn label(message: &Message) -> Label {
        let changes = match message {
            Message::Have { .. } => return Label::new(MessageKind::Accept, "Stored on disk."),
            Message::Ask { .. } => {
                return Label::new(MessageKind::Request, "Asks for the clock, or for missed writes.");
            }
            Message::Tell(changes) | Message::Answer { changes, .. } => changes,
        };

        let values: Vec<_> = changes.keys.iter().flat_map(|change| values(&change.versions)).collect();
        if values.is_empty() {
            return Label::new(MessageKind::Accept, "Reports its clock.");
        }
        Label::data(&values, format!("Replicates {}.", join_names(&values)))
    }

    fn describe_step(&mut self, id: NodeId, before: &Store, after: &Store) -> Vec<(Importance, String)> {
        let [old, new] = [before, after].map(|store| values(store.versions(KEY.as_bytes())));
        if old == new {
            return Vec::new();
        }

        let joined = join_names(&new);
        // Several values of one key are siblings.
        let (importance, text) = match (old.len(), new.len()) {
            (0 | 1, 2..) => (
                Importance::Major,
                format!("{id} has the concurrent writes {joined}, and keeps them as siblings."),
            ),
            (2.., 1) => (
                Importance::Major,
                format!("{id} replaces the siblings with {joined}, whose writer had seen them."),
            ),
            _ => (Importance::Minor, format!("{id} now has {joined}.")),
        };

        vec![(importance, text)]
    }
}

fn values(versions: &[Version]) -> Vec<String> {
    versions.iter().filter_map(|version| version.value.as_ref()).map(|value| utf8(value)).collect()
}
