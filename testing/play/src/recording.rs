//! The recording that the page plays back. Times are in microseconds of simulated time.
//!
//! The serialized names are those that the scripts in `page/` read.

use std::time::Duration;

use quorate_machine::{NodeId, Time};
use serde::Serialize;

use crate::{figure::Figure, plan::Plan};

/// The recording of one protocol.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Recording {
    pub(crate) title: &'static str,
    /// The protocol's guarantee, in one sentence.
    #[serde(rename = "promise")]
    pub(crate) guarantee: &'static str,
    /// The requests that a user can send to a node.
    #[serde(rename = "calls")]
    pub(crate) requests: &'static [&'static str],
    pub(crate) nodes: Vec<NodeTimeline>,
    #[serde(rename = "mail")]
    pub(crate) messages: Vec<InFlightMessage>,
    #[serde(rename = "news")]
    pub(crate) events: Vec<CaptionedEvent>,
    /// Each change of the consistency verdict, with its time.
    #[serde(rename = "rulings")]
    pub(crate) verdicts: Vec<(u64, ConsistencyVerdict)>,
    /// The time at which the recording has reached its limit of messages, and ends before the scene does.
    #[serde(rename = "limit")]
    pub(crate) truncated_at: Option<u64>,
    /// The fault schedule that replays the scene in the simulator.
    pub(crate) plan: Option<Plan>,
    pub(crate) figure: Option<Figure>,
}

/// The consistency verdict on the client history so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct ConsistencyVerdict {
    /// The strongest model that holds.
    #[serde(rename = "holds")]
    pub(crate) model: &'static str,
    /// The response that violates linearizability, if any.
    #[serde(rename = "proof")]
    pub(crate) counterexample: String,
}

/// The states of one node over time.
#[derive(Debug, Default, Serialize)]
pub(crate) struct NodeTimeline {
    #[serde(rename = "looks")]
    pub(crate) views: Vec<(u64, NodeView)>,
    /// Each change of the state machine's deadline, with its time. 0 means no deadline.
    #[serde(rename = "timers")]
    pub(crate) deadlines: Vec<(u64, u64)>,
}

/// The visible state of a node.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(crate) struct NodeView {
    /// The node's role, such as `leader`, `pre-candidate` or `down`. The page has a style for each.
    pub(crate) role: &'static str,
    /// The node's label.
    pub(crate) caption: String,
    /// What the node stores.
    pub(crate) cells: Vec<Cell>,
    /// In a log, the index of the first cell.
    #[serde(rename = "first", skip_serializing_if = "Option::is_none")]
    pub(crate) first_index: Option<u64>,
    /// In gossip, how many nodes it considers alive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) alive: Option<usize>,
    /// In gossip, whether it suspects a peer.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) suspects: bool,
    /// The nodes on its hash ring.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) members: Vec<u64>,
}

/// A log entry or another value that a node stores.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Cell {
    pub(crate) text: String,
    #[serde(rename = "safety")]
    pub(crate) durability: Durability,
}

/// How durable a value is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Durability {
    Memory,
    Disk,
    #[serde(rename = "final")]
    Committed,
}

/// A message in flight.
#[derive(Debug, Serialize)]
pub(crate) struct InFlightMessage {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) sent: u64,
    pub(crate) arrives: u64,
    /// Whether the message never arrives, because the link is cut.
    pub(crate) is_lost: bool,
    #[serde(flatten)]
    pub(crate) label: Label,
}

/// The description of a message.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Label {
    pub(crate) kind: MessageKind,
    /// The values that it carries.
    pub(crate) values: String,
    pub(crate) text: String,
}

/// Determines the symbol with which the page draws a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum MessageKind {
    #[serde(rename = "ask")]
    Request,
    #[serde(rename = "yes")]
    Accept,
    #[serde(rename = "no")]
    Reject,
    /// A heartbeat, or other background traffic.
    #[serde(rename = "beat")]
    Background,
    /// A message that carries values.
    Data,
}

impl Label {
    pub(crate) fn new(kind: MessageKind, text: impl Into<String>) -> Self {
        Self { kind, values: String::new(), text: text.into() }
    }

    pub(crate) fn data(values: &[String], text: impl Into<String>) -> Self {
        Self { kind: MessageKind::Data, values: values.join(" "), text: text.into() }
    }
}

/// The importance of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum Importance {
    #[serde(rename = "small")]
    Minor,
    #[serde(rename = "big")]
    Major,
    /// A request succeeds.
    #[serde(rename = "good")]
    Success,
    /// A request fails, or a guarantee is violated.
    #[serde(rename = "bad")]
    Failure,
}

/// An event with its caption.
#[derive(Debug, Serialize)]
pub(crate) struct CaptionedEvent {
    pub(crate) at: u64,
    /// The node that the event concerns, or 0 if it concerns no single node.
    pub(crate) node: u64,
    #[serde(rename = "kind")]
    pub(crate) importance: Importance,
    pub(crate) text: String,
}

impl Recording {
    /// Returns the title, all events except the minor ones, and the last verdict as text.
    pub(crate) fn transcript(&self) -> String {
        let mut lines = vec![self.title.to_owned()];
        for event in &self.events {
            if event.importance != Importance::Minor {
                let millis = event.at / 1000;
                lines.push(format!("{millis:>5}  {}", event.text));
            }
        }

        if let Some((_, ConsistencyVerdict { model, counterexample })) = self.verdicts.last() {
            lines.push(format!("       The history is {model}. {counterexample}"));
        }

        lines.join("\n").trim_end().to_owned() + "\n"
    }

    pub(crate) fn add_caption(
        &mut self,
        at: Time,
        node: Option<NodeId>,
        importance: Importance,
        text: String,
    ) {
        let node = node.map_or(0, |node| node.0);
        self.events.push(CaptionedEvent { at: micros(at), node, importance, text });
    }
}

impl NodeView {
    pub(crate) fn new(
        role: &'static str,
        caption: impl Into<String>,
        cells: impl IntoIterator<Item = Cell>,
    ) -> Self {
        Self { role, caption: caption.into(), cells: cells.into_iter().collect(), ..Self::default() }
    }

    pub(crate) fn with_role(self, role: &'static str) -> Self {
        Self { role, ..self }
    }
}

impl NodeTimeline {
    /// Records the node's state if it has changed.
    pub(crate) fn record(&mut self, at: Time, view: NodeView, deadline: Option<Time>) {
        push_if_changed(&mut self.views, micros(at), view);
        push_if_changed(&mut self.deadlines, micros(at), deadline.map_or(0, micros));
    }
}

/// Adds a value that holds from now on. A value replaces an earlier one with the same time.
fn push_if_changed<T: PartialEq>(values: &mut Vec<(u64, T)>, at: u64, value: T) {
    if values.last().is_some_and(|(before, _)| *before == at) {
        values.pop();
    }
    if values.last().is_none_or(|(_, last)| *last != value) {
        values.push((at, value));
    }
}

pub(crate) fn micros(time: Time) -> u64 {
    duration_micros(time.since(Time::ZERO))
}

pub(crate) fn duration_micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
