//! The leaderless store of `replication`: the values of one key on each replica.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_replication::{
    Seen, Store,
    store::{Command, Config, Copies, Event, Message, Version},
};

use crate::{
    clients::{CALLS, Clients, KEY, Wish},
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show, listed, text},
};

#[derive(Default)]
pub(crate) struct Copy {
    clients: Clients,
}

impl Show for Copy {
    type Machine = Store;

    const TITLE: &'static str = "Leaderless store: eventually consistent";
    const PROMISE: &'static str =
        "Every replica responds immediately, so reads can be stale and writes can conflict.";
    const CALLS: &'static [&'static str] = CALLS;

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        Some(Config { compare_every: Duration::from_millis(200), ..Config::new(id, nodes.iter().copied()) })
    }

    /// A client reads before it writes, so that its value replaces what it has seen.
    fn call(&mut self, call: &str, context: &mut Context<'_, Store>) {
        let key = Bytes::from_static(KEY.as_bytes());
        self.clients.ask(call, context, |_| Command::Get { key, copies: Copies::One, seen: Seen::default() });
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Store>) {
        let id = context.node;
        match event {
            Event::Got { tag, values, seen } => {
                if let Some(Wish::Write(value)) = self.clients.wish(tag) {
                    let (key, value) = (Bytes::from_static(KEY.as_bytes()), Some(Bytes::from(value.clone())));
                    return self.clients.go_on(
                        tag,
                        Command::Put { key, value, copies: Copies::One, seen },
                        context,
                    );
                }
                let all = listed(values.iter().map(|value| text(value)));
                let text = format!("{id} returns {all} from its own replica.");
                self.clients.has_read(
                    tag,
                    if values.is_empty() { String::new() } else { all },
                    context,
                    text,
                );
            }
            Event::Stored { tag, .. } => {
                let text =
                    format!("{id} acknowledges the write immediately, and replicates it in the background.");
                self.clients.written(tag, context, text);
            }
            Event::Refused { tag, refusal, .. } => {
                self.clients.refused(tag, context, format!("{id} rejects the request: {refusal}."));
            }
            Event::Unknown { tag } => {
                self.clients.unanswered(
                    tag,
                    context,
                    format!("{id} times out: the outcome of the write is unknown."),
                );
            }
            Event::DiskLost | _ => {}
        }
    }

    fn crash(&mut self, context: &mut Context<'_, Store>) {
        self.clients.crash(context);
    }

    fn look(&self, _: NodeId, store: &Store) -> Look {
        let values = values(store.versions(KEY.as_bytes()));
        let caption = format!("{KEY} = {}", listed(&values));
        Look::new("peer", caption, values.into_iter().map(|text| Cell { text, safety: Safety::Disk }))
    }

    fn label(message: &Message) -> Label {
        let changes = match message {
            Message::Have { .. } => return Label::new(Kind::Yes, "Stored on disk."),
            Message::Ask { .. } => return Label::new(Kind::Ask, "Asks for the clock, or for missed writes."),
            Message::Tell(changes) | Message::Answer { changes, .. } => changes,
        };
        let values: Vec<_> = changes.keys.iter().flat_map(|change| values(&change.versions)).collect();
        if values.is_empty() {
            return Label::new(Kind::Yes, "Reports its clock.");
        }
        Label::data(&values, format!("Replicates {}.", listed(&values)))
    }

    fn news(&self, id: NodeId, before: &Store, after: &Store) -> Vec<(News, String)> {
        let [was, is] = [before, after].map(|store| values(store.versions(KEY.as_bytes())));
        let all = listed(&is);
        let (news, text) = match (was.len(), is.len()) {
            _ if was == is => return Vec::new(),
            (0 | 1, 2..) => {
                (News::Big, format!("{id} has the concurrent writes {all}, and keeps them as siblings."))
            }
            (2.., 1) => {
                (News::Big, format!("{id} replaces the siblings with {all}, whose writer had seen them."))
            }
            _ => (News::Small, format!("{id} has {all} on disk.")),
        };
        vec![(news, text)]
    }
}

fn values(versions: &[Version]) -> Vec<String> {
    versions.iter().filter_map(|version| version.value.as_ref()).map(|value| text(value)).collect()
}
