//! Reads the recordings of a scene.

use std::ops::RangeInclusive;

use serde_json::Value;

/// A time after the end of every recording.
pub(crate) const END: u64 = u64::MAX;

pub(crate) fn recordings(scene: &str) -> Vec<Recording> {
    let Value::Array(recordings) = crate::record(scene) else { unreachable!("no list") };
    recordings.into_iter().map(Recording).collect()
}

pub(crate) fn list(value: &Value) -> impl DoubleEndedIterator<Item = &Value> {
    value.as_array().expect("a list").iter()
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}

pub(crate) fn number(value: &Value) -> u64 {
    value.as_u64().expect("a whole number")
}

/// The recording of one protocol, as the page receives it. `src/recording.rs` explains its keys: `news` are
/// the events, `mail` the messages, `looks` the views of a node, and `rulings` the consistency verdicts.
/// Views and verdicts are pairs of a time and a value.
#[derive(Debug)]
pub(crate) struct Recording(pub(crate) Value);

impl Recording {
    /// The events whose caption contains this text.
    pub(crate) fn events(&self, part: &str) -> impl Iterator<Item = &Value> {
        list(&self.0["news"]).filter(move |event| text(&event["text"]).contains(part))
    }

    /// The time of the first caption that contains this text.
    pub(crate) fn time_of(&self, part: &str) -> u64 {
        number(&self.events(part).next().expect(part)["at"])
    }

    /// Pairs of a time and the node's state from then on.
    pub(crate) fn views(&self, node: usize) -> &[Value] {
        self.0["nodes"][node - 1]["looks"].as_array().expect("a node")
    }

    /// The visible state of a node at a time, in microseconds.
    pub(crate) fn view(&self, node: usize, at: u64) -> &Value {
        &self.views(node).iter().rfind(|view| number(&view[0]) <= at).expect("a started node")[1]
    }

    pub(crate) fn nodes(&self) -> RangeInclusive<usize> {
        1..=list(&self.0["nodes"]).count()
    }

    pub(crate) fn roles(&self, at: u64) -> Vec<&str> {
        self.nodes().map(|node| text(&self.view(node, at)["role"])).collect()
    }

    /// Whether a node stores this value. The durability is `memory`, `disk`, or `final` for a committed
    /// value.
    pub(crate) fn has_value(&self, node: usize, at: u64, value: &str, durability: &str) -> bool {
        list(&self.view(node, at)["cells"]).any(|cell| cell["text"] == value && cell["safety"] == durability)
    }

    pub(crate) fn lacks_value(&self, node: usize, at: u64, value: &str) -> bool {
        list(&self.view(node, at)["cells"]).all(|cell| text(&cell["text"]) != value)
    }

    /// The label of each node that becomes leader after this time, such as `term 2`.
    pub(crate) fn leaders(&self, since: u64) -> Vec<&str> {
        let mut labels = Vec::new();
        for node in self.nodes() {
            for pair in self.views(node).windows(2) {
                let before = &pair[0][1];
                let after = &pair[1][1];
                let changed_at = number(&pair[1][0]);
                if before["role"] != "leader" && after["role"] == "leader" && changed_at > since {
                    labels.push(text(&after["caption"]));
                }
            }
        }

        labels
    }

    /// The strongest consistency model that holds at the end.
    pub(crate) fn verdict(&self) -> &str {
        text(&list(&self.0["rulings"]).next_back().expect("a response")[1]["holds"])
    }
}
